// confmand's routes (../README.md). Keys and values come and go as bytes: see text.js.
import {bytesOfArray, bytesOfText, pathOf, percentEncoded} from './text.js';

export const largestValue = 1 << 20; // the page reads no further

// `code` is that of the server's problem, or 'no_answer'. A change that fails validation has `refusals`.
class Problem extends Error {
  constructor(code, message, refusals) {
    super(message);
    this.code = code;
    this.refusals = refusals;
  }
}

// `confman ui` prints a URL with a token. The token leaves the URL, so that users can share links.
function takeToken() {
  const given = new URLSearchParams(location.search).get('token');
  try {
    if (!given) return localStorage.getItem('token') ?? undefined;
    localStorage.setItem('token', given);
    window.history.replaceState(null, '', location.pathname + location.hash);
  } catch {
    // The browser allows no storage, so the token stays in the URL.
  }
  return given ?? undefined;
}
const token = takeToken();

// An array repeats its parameter.
function address(path, parameters = {}) {
  const given = Object.entries(parameters)
    .flatMap(([name, values]) => [values].flat().map(value => [name, value]))
    .filter(([, value]) => value !== undefined && value !== '');
  const query = given.map(([name, value]) => `${name}=${percentEncoded(String(value))}`).join('&');
  return `v1/${path}${query && '?' + query}`;
}

// Browsers resolve "." and ".." in a path, however they are written, so such a key's slashes go as %2F.
const addressOfKey = (route, key, parameters) =>
  address(route + (/\/\.\.?(\/|$)/.test(key) ? percentEncoded(key) : pathOf(key)), parameters);

async function ask(url, {seconds = 8, read = response => response.json(), headers, ...options} = {}) {
  try {
    const response = await fetch(url, {
      cache: 'no-store',
      headers: {...headers, ...(token && {Authorization: `Bearer ${token}`})},
      signal: AbortSignal.timeout(seconds * 1000),
      ...options,
    });
    if (response.ok) return await read(response);
    // A proxy in between answers in its own way.
    const problem = await response.json().catch(() => ({}));
    throw new Problem(
      problem.code ?? 'no_answer',
      problem.code
        ? `${problem.title}: ${problem.detail}`
        : `The server or a proxy returned HTTP ${response.status}.`,
      problem.refusals,
    );
  } catch (error) {
    throw error instanceof Problem ? error : new Problem('no_answer', "The server doesn't answer.");
  }
}

function bytesIn(json, name) {
  if (name in json) return bytesOfText(json[name]);
  return `${name}_base64` in json ? atob(json[`${name}_base64`]) : undefined;
}
const keyIn = json => bytesIn(json, 'key');

// Returns {bytes, size}, where `bytes` may be only the beginning, or undefined if there is no value.
function valueIn(json) {
  const bytes = bytesIn(json, 'value');
  return bytes === undefined ? undefined : {bytes, size: json.value_bytes ?? bytes.length};
}

export const revisionIn = json => Number(json.version.split(':')[1]);

const changeIn = json => ({
  revision: json.revision,
  erased: json.kind === 'erase',
  size: json.value_bytes,
  time: json.time_us ? new Date(json.time_us / 1000) : null,
  actor: json.actor,
  comment: json.comment,
});

export const status = () => ask(address('status'), {seconds: 4});
export const lag = () => ask(address('lag'), {seconds: 4});

export async function level(prefix, after, limit) {
  const page = await ask(address('tree', {prefix, start_after: after, limit}));
  return {more: page.more, entries: page.entries.map(e => ({path: keyIn(e), directory: e.directory}))};
}

export async function keysContaining(contains, limit) {
  return (await ask(address('kv', {contains, limit, keys_only: 1}))).entries.map(keyIn);
}

// Newest first. A version can be read at the revision `readAt`. The history in memory keeps it longest at the
// last revision at which the key had it. The durable history may have gaps, so it needs the exact revision.
export async function history(key, limit) {
  const page = await ask(addressOfKey('history', key, {limit, truncate: 160}));
  // The durable history lacks an erase that had no note. It happened before the complete history begins.
  if (!page.exists && page.changes[0]?.kind === 'put')
    page.changes.unshift({kind: 'erase', revision: page.oldest_revision, comment: '', orEarlier: true});
  const versions = page.changes.map((change, i) => {
    const until = i ? page.changes[i - 1].revision - 1 : revisionIn(page);
    return {
      ...changeIn(change),
      start: valueIn(change),
      orEarlier: change.orEarlier,
      kept: change.value_kept ?? true,
      readAt: until >= page.oldest_revision ? until : change.revision,
      newest: !i,
    };
  });
  return {versions, more: page.more, oldest: page.oldest_revision, secret: page.secret};
}

async function beginningOf(response) {
  const reader = response.body.getReader();
  let bytes = '';
  while (bytes.length <= largestValue) {
    const {done, value} = await reader.read();
    if (done) break;
    bytes += bytesOfArray(value);
  }
  const cut = bytes.length > largestValue;
  if (cut) reader.cancel();
  return {bytes: bytes.slice(0, largestValue), cut, tag: response.headers.get('ETag')};
}

export const addressOfDownload = key => addressOfKey('kv', key, {token});

// {bytes, cut, size} of a version that history() gave; null for an erase.
export async function value(key, version) {
  if (version.erased) return null;
  const get = revision => ask(addressOfKey('kv', key, {revision}), {read: beginningOf});
  // The present value is there without a history, too.
  let got = version.newest ? await get().catch(() => null) : null;
  if (got?.tag !== `"${version.revision}"`) got = await get(version.readAt);
  return {bytes: got.bytes, cut: got.cut, size: version.size};
}

const expecting = revision => (revision ? {'If-Match': `"${revision}"`} : {'If-None-Match': '*'});

// Fails with 'compare_failed' unless `seen` is still the key's newest version.
export const rollBack = (key, target, seen, actor, comment) =>
  ask(
    address('rollback', {key, to: target.readAt, actor: bytesOfText(actor), comment: bytesOfText(comment)}),
    {method: 'POST', headers: expecting(seen.erased ? 0 : seen.revision), seconds: 30},
  );

// A change is {key, value, revision}. The key must have that revision. The value is text, or null to erase.
const send = ({key, value}, parameters, headers) =>
  ask(addressOfKey('kv', key, {...parameters, now: 1}), {
    method: value === null ? 'DELETE' : 'PUT',
    body: value,
    headers,
    seconds: 30,
  });
export const check = change => send(change, {dry_run: 1, skip_trial: 1});
export const write = (change, parameters) => send(change, parameters, expecting(change.revision));

export function startRollout({key, value, revision}, parameters) {
  const what = value === null ? {erase: true} : {value: value.toWellFormed?.() ?? value};
  const body = JSON.stringify({changes: [{key_base64: btoa(key), revision, ...what}]});
  return ask(address('rollouts', parameters), {method: 'POST', body, seconds: 30});
}

// `action` is 'abort', 'promote' or 'continue'.
export const actOnRollout = (id, action, actor) =>
  ask(address(`rollouts/${id}/${action}`, {actor: bytesOfText(actor)}), {method: 'POST', seconds: 30});

// `now` and `changed` are the server's times in milliseconds.
export async function rollouts() {
  const page = await ask(address('rollouts'));
  const listed = page.rollouts.map(rollout => ({
    ...rollout,
    changes: rollout.changes.map(change => ({key: keyIn(change), value: valueIn(change)})),
    started: new Date(rollout.started_us / 1000),
    changed: rollout.changed_us / 1000,
  }));
  return {rollouts: listed, now: page.time_us / 1000};
}

// Returns the last page, with the items of all pages in `list`.
async function allPages(route, list, parameters) {
  const items = [];
  for (let after; ;) {
    const page = await ask(address(route, {...parameters, start_after: after}));
    items.push(...page[list]);
    after = bytesIn(page, 'next_start_after');
    if (!after) return {...page, [list]: items};
  }
}

// Does the same for `keys`, in several requests if one URL would be too long.
async function pagesAbout(route, list, keys) {
  const batches = [[]];
  for (const key of keys) {
    if (address(route, {keys: batches.at(-1)}).length > 3000) batches.push([]);
    batches.at(-1).push(key);
  }
  const pages = [];
  for (const batch of batches) pages.push(await allPages(route, list, {keys: batch}));
  return {...pages[0], [list]: pages.flatMap(page => page[list])};
}

// Returns all settings, without their values.
export async function settings() {
  const page = await allPages('settings', 'settings', {keys_only: 1});
  const settingIn = json => ({...json, key: keyIn(json), takesKeys: json.takes_keys});
  return {upgraded: page.upgraded, settings: page.settings.map(settingIn)};
}

export async function valuesOfSettings(keys) {
  const page = await pagesAbout('settings', 'settings', keys);
  const storedIn = json => ({revision: json.revision, value: valueIn(json), fieldKeys: json.field_keys});
  return new Map(page.settings.map(json => [keyIn(json), storedIn(json)]));
}

export async function fleet(keys) {
  const page = await pagesAbout('fleet', 'keys', keys);
  const usageIn = ({split, groups}) => ({
    split,
    groups: groups.map(group => ({...group, value: valueIn(group)})),
  });
  return {...page, keys: new Map(page.keys.map(usage => [keyIn(usage), usageIn(usage)]))};
}

export const watch = after => new EventSource(address('watch', {prefix: '/', keys_only: 1, after, token}));

export function changeOfEvent(event) {
  const json = JSON.parse(event.data);
  return {...changeIn(json), erased: event.type === 'erase', key: keyIn(json)};
}
