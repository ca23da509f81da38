// The chosen key: its value, its history, and the difference of two of its versions.
import * as api from './api.js';
import {shownDifference} from './diff.js';
import * as edit from './edit.js';
import * as rollBack from './roll_back.js';
import {settingOf} from './settings.js';
import {
  arrange,
  byId,
  counted,
  decoded,
  element,
  hexLines,
  isBinary,
  say,
  shown,
  shownKey,
  shownShort,
  shownTime,
  sizeInWords,
} from './text.js';

const shownText = 64 << 10,
  shownBinary = 4 << 10; // bytes of a value
const firstVersions = 50,
  mostVersions = 1000;

// Made anew for each key, so that a late answer about the one before can tell that it is late.
let view = null;
let readOnly = false,
  onEdited;

const newView = key => ({
  key,
  stale: true,
  loading: false,
  secret: false,
  limit: firstVersions,
  versions: [], // newest first
  rows: new Map(), // revision -> <tr>
  values: new Map(), // revision -> value, of the versions on the screen
  from: 0,
  to: 0, // revisions
  picked: false, // by the user; until then they follow the newest change
  drawnValue: null,
  drawnDifference: null,
});

const versionAt = (v, revision) => v.versions.find(version => version.revision === revision);

async function valueOf(v, version) {
  if (v.secret && !version.erased) return {hidden: 'This is a secret, so the page does not show its values.'};
  if (!version.kept) return {hidden: `The history has not kept the value of revision ${version.revision}.`};
  for (const revision of v.values.keys())
    if (![v.from, v.to, v.versions[0]?.revision].includes(revision)) v.values.delete(revision);
  const value = v.values.get(version.revision) ?? (await api.value(v.key, version));
  v.values.set(version.revision, value);
  return value;
}

function showValue(v, version, value) {
  const facts = !version
    ? 'No value is stored: there is no such key, either now or in the history.'
    : version.erased
      ? `Erased at revision ${version.revision}${version.orEarlier ? ' or earlier' : ''}`
      : `Revision ${version.revision} · ${value.hidden ? 'secret' : sizeInWords(version.size)}`;
  say(byId('key-facts'), facts);
  byId('value-part').hidden = !value || Boolean(value.hidden);
  if (!value || value.hidden || v.drawnValue === version.revision) return;
  v.drawnValue = version.revision;
  const binary = isBinary(value.bytes, value.cut),
    most = binary ? shownBinary : shownText;
  const bytes = value.bytes.slice(0, most);
  byId('value').replaceChildren(
    !bytes
      ? element('span', {class: 'quiet'}, '(empty)')
      : binary
        ? hexLines(bytes).join('\n')
        : shown(decoded(bytes), {lines: true}),
  );
  say(
    byId('value-note'),
    (binary ? 'Binary, in hex. ' : '') +
      (value.size > most ? `The first ${sizeInWords(most)} of ${sizeInWords(value.size)}.` : ''),
  );
  byId('download').href = api.addressOfDownload(v.key);
  byId('download').download = decoded(v.key).split('/').at(-1) || 'value';
}

function rowOf(v, version) {
  const radio = (name, label) =>
    element(
      'td',
      {},
      element('input', {
        type: 'radio',
        name,
        value: version.revision,
        'aria-label': `${label} revision ${version.revision}`,
      }),
    );

  const absent = version.erased ? 'erased' : v.secret ? '(secret)' : '(not kept)';
  const who = version.actor
    ? element('strong', {}, shown(version.actor))
    : element('span', {class: 'quiet'}, 'no name given');
  return element(
    'tr',
    {},
    radio('from', 'From'),
    radio('to', 'To'),
    element('th', {scope: 'row'}, version.orEarlier ? '≤ ' : '', version.revision),
    element(
      'td',
      {},
      version.start && !v.secret ? shownShort(version.start) : element('span', {class: 'quiet'}, absent),
    ),
    element('td', {}, version.time ? shownTime(version.time) : 'not known'),
    element('td', {}, who, ' ', shown(version.comment, {lines: true})),
  );
}

function showHistory(v, {versions, more, oldest}) {
  const focused = byId('history').contains(document.activeElement) ? Number(document.activeElement.value) : 0;
  // Newer changes don't push out a version that the user has picked or stands on.
  const held = v.picked || focused ? [v.from, v.to, focused] : [];
  const older = v.versions.filter(
    old => held.includes(old.revision) && old.revision < versions.at(-1)?.revision,
  );
  v.versions = [...versions, ...older];
  if (!held.length || !versionAt(v, v.from) || !versionAt(v, v.to))
    [v.to, v.from] = [versions[0]?.revision, (versions[1] ?? versions[0])?.revision];
  v.rows = new Map(
    v.versions.map(version => [version.revision, v.rows.get(version.revision) ?? rowOf(v, version)]),
  );
  arrange(byId('history'), [...v.rows.values()]);
  for (const radio of byId('history').querySelectorAll('input'))
    radio.checked = Number(radio.value) === v[radio.name];
  byId('earlier').hidden = !more || v.limit >= mostVersions;
  say(
    byId('history-note'),
    more
      ? `The newest ${counted(versions.length, 'change')}${older.length ? ', and those you picked' : ''}.`
      : oldest
        ? `This member's complete history begins at revision ${oldest}.`
        : '',
  );
}

async function showDifference(v) {
  const [from, to] = [versionAt(v, v.from), versionAt(v, v.to)];
  byId('compare').hidden = v.versions.length < 2;
  if (v.versions.length < 2) return;
  const button = byId('roll-back');
  say(button, readOnly ? 'Read-only: no roll back' : `Roll back to revision ${from.revision}…`);
  button.setAttribute('aria-disabled', readOnly || from === v.versions[0]);
  const pair = () => `${v.from} to ${v.to}`,
    wanted = pair();
  if (v.drawnDifference === wanted) return;
  let rows,
    failed = false;
  try {
    rows = shownDifference(await valueOf(v, from), await valueOf(v, to));
  } catch (error) {
    rows = [element('p', {}, error.message)];
    failed = true;
    v.stale ||= error.code !== 'compacted';
  }
  if (v !== view || pair() !== wanted) return;
  v.drawnDifference = failed ? null : wanted;
  say(byId('diff-title'), `Difference from revision ${wanted}`);
  byId('diff').replaceChildren(...rows);
}

export async function refresh() {
  const v = view;
  if (!v?.stale || v.loading) return;
  [v.stale, v.loading] = [false, true];
  try {
    const history = await api.history(v.key, v.limit),
      [newest] = history.versions;
    if (v.secret !== history.secret)
      Object.assign(v, {secret: history.secret, rows: new Map(), drawnDifference: null});
    const value = newest && (await valueOf(v, newest));
    if (v !== view) return;
    const focused = byId('key').contains(document.activeElement) && document.activeElement;
    say(byId('key-problem'), '');
    byId('key-parts').hidden = !newest;
    byId('change').hidden = readOnly;
    say(byId('change'), newest && !newest.erased ? 'Edit…' : 'Set a value…');
    showValue(v, newest, value);
    showHistory(v, history);
    const drawn = showDifference(v);
    // What had the focus is gone, as the value of an erased key is: keep the user in this part.
    if (focused && !focused.offsetParent) byId('key-title').focus({preventScroll: true});
    await drawn;
  } catch (error) {
    v.stale ||= !/^(key_|bad_request|url_)/.test(error.code); // asking again won't mend a wrong key
    if (v === view) say(byId('key-problem'), error.message);
  } finally {
    v.loading = false;
  }
}

export function show(key) {
  view = key ? newView(key) : null;
  byId('key-title').replaceChildren(key ? shownKey(key) : 'No key chosen');
  say(
    byId('key-facts'),
    key ? 'Loading…' : 'Choose a setting or a key to see its value and history.',
  );
  for (const id of ['key-problem', 'key-done', 'history', 'diff']) byId(id).replaceChildren();
  for (const id of ['key-parts', 'value-part', 'change']) byId(id).hidden = true;
  refresh();
}

// A key was written or erased; without `key`, any may have been.
export function changed(key) {
  if (view && (!key || key === view.key)) view.stale = true;
}

export function setReadOnly(now) {
  if (readOnly !== now) changed();
  readOnly = now;
}

async function onRollBack() {
  const v = view;
  if (byId('roll-back').getAttribute('aria-disabled') === 'true') return;
  say(byId('key-done'), '');
  const done = await rollBack.ask(v.key, versionAt(v, v.from), v.versions[0], version => valueOf(v, version));
  finished(v, done);
}

async function onEdit() {
  const v = view,
    [seen] = v.versions;
  say(byId('key-done'), '');
  const value = seen && v.values.get(seen.revision);
  finished(v, await edit.ask({key: v.key, seen, value, setting: settingOf(v.key), secret: v.secret}));
  onEdited();
}

function finished(v, done) {
  if (v !== view) return;
  if (done) {
    say(byId('key-done'), done);
    v.picked = false;
  }
  v.stale = true;
  refresh();
}

export function start(edited) {
  onEdited = edited;
  byId('change').addEventListener('click', onEdit);
  byId('history').addEventListener('change', ({target}) => {
    view[target.name] = Number(target.value);
    view.picked = true;
    showDifference(view);
  });
  byId('earlier').addEventListener('click', () => {
    view.limit = Math.min(mostVersions, view.limit * 3);
    changed();
    refresh();
  });
  byId('roll-back').addEventListener('click', onRollBack);
}
