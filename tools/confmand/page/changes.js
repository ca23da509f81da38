// Changes as they come. However fast that is, the page keeps the newest few, draws them a few times a
// second, and hangs up for a while if it is sent more than anybody could read.
import * as api from './api.js';
import {isSecret} from './settings.js';
import {
  arrange,
  byId,
  counted,
  element,
  fragmentOf,
  oneTabStop,
  say,
  shown,
  shownKey,
  shownTime,
  sizeInWords,
} from './text.js';

const kept = 100,
  drawEveryMs = 200,
  mostPerSecond = 2000;
const tooFast = 'Changes arrived too fast: some are not shown.';
const list = byId('changes');
const settle = oneTabStop(list);

const newest = []; // oldest first: changes, and {gap: why}
let source = null,
  connected = false,
  paused = false,
  unseen = 0,
  drawing = 0,
  onChange;
let after; // the stream has told all up to this revision; undefined: begin at the present
let told = new Set(),
  toldRevision = 0; // a stream that broke within a transaction repeats that
let second = 0,
  inSecond = 0,
  restUntil = 0,
  waits = 0;

function rowOf(change) {
  if (change.gap) return element('li', {class: 'gap'}, change.gap);
  const what = change.erased
    ? 'erased'
    : `put, ${isSecret(change.key) ? 'secret' : sizeInWords(change.size)}`;
  const facts = element(
    'p',
    {class: 'quiet'},
    shownTime(change.time ?? new Date(), {withDay: false}),
    ` · ${what}`,
  );
  if (change.actor) facts.append(' · ', shown(change.actor));
  return element(
    'li',
    {},
    element('a', {href: fragmentOf(change.key), tabindex: -1}, shownKey(change.key)),
    facts,
  );
}

function stateInWords(inside) {
  const waiting = unseen ? ` ${counted(unseen, 'change')} since.` : '';
  if (paused) return `Paused.${waiting}`;
  if (inside) return `Updates are paused while you use the list.${waiting}`;
  if (performance.now() < restUntil) return 'There are too many changes to show each one.';
  if (!connected) return 'Not connected. Trying again.';
  return newest.length ? 'Live, newest first.' : 'Live. Nothing has changed yet.';
}

function draw() {
  drawing = 0;
  const inside = list.contains(document.activeElement); // rows must not go from under the focus
  if (!paused && !inside) {
    unseen = 0;
    arrange(list, newest.map(change => (change.row ??= rowOf(change))).reverse());
    settle();
  }
  say(byId('feed-state'), stateInWords(inside));
}

function drawSoon() {
  drawing ||= setTimeout(draw, drawEveryMs);
}

function add(change) {
  if (newest.push(change) > kept) newest.shift();
  drawSoon();
}

export const isLive = () => connected;

export function hangUp() {
  source?.close();
  source = null;
  connected = false;
  drawSoon();
}

// Goes on at the present, and says that the list has a hole.
function skip(why) {
  hangUp();
  after = undefined;
  toldRevision = 0;
  if (newest.at(-1)?.gap !== why) add({gap: why});
  onChange();
}

function onEvent(event) {
  const change = api.changeOfEvent(event);
  after = Number(event.lastEventId);
  if (change.revision !== toldRevision) [told, toldRevision] = [new Set(), change.revision];
  if (told.has(change.key)) return;
  told.add(change.key);
  ++unseen;
  add(change);
  onChange(change.key);

  const now = performance.now();
  if (now - second > 1000) [second, inSecond] = [now, 0];
  if (++inSecond <= mostPerSecond) return;
  restUntil = now + 2000;
  skip(tooFast);
}

// The server's last word on a stream has data; the browser's own event for a broken one has none.
function onError(event) {
  const code = event.data && JSON.parse(event.data).code;
  if (code === 'watch_lagged') skip(tooFast);
  else if (code === 'compacted')
    skip("The server's history doesn't go back this far: changes may be missing.");
  else hangUp();
}

// Opens the stream unless it is open. The page reconnects by itself, since a browser gives up at a 503.
export function connect(status) {
  if (source || performance.now() < restUntil) return;
  const revision = api.revisionIn(status);
  // A member that has just started is behind for a while; one that is level with its leader was restored.
  if (after > revision) {
    if (!status.leader || status.applied < status.last || ++waits < 5) return;
    skip('The revision went backwards: the cluster may have been restored from a backup.');
  }
  waits = 0;
  if (after === undefined) {
    after = revision;
    onChange();
  }
  source = api.watch(after);
  source.addEventListener('open', () => {
    connected = true;
    draw();
  });
  source.addEventListener('put', onEvent);
  source.addEventListener('erase', onEvent);
  source.addEventListener('error', onError);
}

// `changed(key)` hears of each change, also during a pause; without a key, any key may have changed.
export function start(changed, onChoice) {
  onChange = changed;
  byId('pause').addEventListener('click', () => {
    paused = !paused;
    say(byId('pause'), paused ? 'Resume' : 'Pause');
    draw();
  });
  list.addEventListener('focusin', drawSoon);
  list.addEventListener('focusout', drawSoon);
  list.addEventListener('click', event => event.target.closest('a') && onChoice());
}
