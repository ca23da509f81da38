// Joins the parts of the page. The URL's fragment says which key is chosen.
import * as changes from './changes.js';
import * as key from './key.js';
import * as members from './members.js';
import * as rollouts from './rollouts.js';
import * as search from './search.js';
import * as settings from './settings.js';
import {byId, decoded, fragmentOf, keyOfFragment} from './text.js';
import * as tree from './tree.js';

// Calls `work` again and again, never twice at once, and not while nobody looks.
async function repeat(everyMs, work) {
  try {
    if (!document.hidden) await work();
  } finally {
    setTimeout(repeat, everyMs, everyMs, work);
  }
}

function showChosen() {
  const named = keyOfFragment(location.hash);
  const chosen = !named || named.startsWith('/') ? named : '/' + named;
  document.title = chosen ? `${decoded(chosen)} – confman` : 'confman';
  const hadFocus = byId('key').contains(document.activeElement);
  key.show(chosen);
  settings.show(chosen);
  if (hadFocus) byId('key-title').focus();
  tree.select(chosen);
}

// A change only marks what it makes stale. Those parts ask again at their own pace.
function changed(which) {
  tree.changed(which);
  key.changed(which);
  settings.changed(which);
}

tree.start(chosen => {
  location.hash = fragmentOf(chosen);
});
const focusKey = () => byId('key-title').focus();
key.start(rollouts.refresh);
changes.start(changed, focusKey);
settings.start(focusKey);
search.start(focusKey);
addEventListener('hashchange', showChosen);
// A browser has six connections to a server for all its tabs, and a stream takes one.
document.addEventListener('visibilitychange', () => document.hidden && changes.hangUp());
addEventListener('keydown', event => {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target.matches('[type=text], dialog *'))
    return;
  event.preventDefault();
  byId('find-text').focus();
  byId('find-text').select();
});

showChosen();
repeat(1000, async () => {
  const status = await members.refresh();
  if (!status) return changes.hangUp();
  for (const part of [key, rollouts]) part.setReadOnly(Boolean(status.read_only));
  if (!document.hidden) changes.connect(status);
  // Without a stream nothing tells of changes.
  if (!changes.isLive()) changed();
});
repeat(300, tree.refresh);
repeat(300, key.refresh);
repeat(1000, settings.refresh);
repeat(1000, rollouts.refresh);
