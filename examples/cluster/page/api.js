// confmand's routes (../README.md). Keys and values come and go as bytes: see text.js.
import {bytesOfArray, bytesOfText, pathOf, percentEncoded} from './text.js';

export const largestValue = 1 << 20; // the page reads no further

// `code` is that of the server's problem, or 'no_answer'.
class Problem extends Error {
  constructor(code, message) {
    super(message);
    this.code = code;
  }
}

function address(path, parameters = {}) {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== '');
  const query = given.map(([name, value]) => `${name}=${percentEncoded(String(value))}`).join('&');
  return `v1/${path}${query && '?' + query}`;
}

// Browsers resolve "." and ".." in a path, however they are written, so such a key's slashes go as %2F.
const addressOfKey = (route, key, parameters) =>
  address(route + (/\/\.\.?(\/|$)/.test(key) ? percentEncoded(key) : pathOf(key)), parameters);

async function ask(url, {seconds = 8, read = response => response.json(), ...options} = {}) {
  try {
    const response = await fetch(url, {
      cache: 'no-store',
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
    );
  } catch (error) {
    throw error instanceof Problem ? error : new Problem('no_answer', "The server doesn't answer.");
  }
}

const keyIn = json => ('key' in json ? bytesOfText(json.key) : atob(json.key_base64));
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

// Newest first. `until` is the last revision at which the key had that version, and so the last by which
// the history can reach it.
export async function history(key, limit) {
  const page = await ask(addressOfKey('history', key, {limit, keys_only: 1}));
  const versions = page.changes.map((change, i) => ({
    ...changeIn(change),
    until: i ? page.changes[i - 1].revision - 1 : revisionIn(page),
    newest: !i,
  }));
  return {versions, more: page.more, oldest: page.oldest_revision};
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

export const addressOfValue = (key, revision) => addressOfKey('kv', key, {revision});

// {bytes, cut, size} of a version that history() gave; null for an erase.
export async function value(key, version) {
  if (version.erased) return null;
  const get = revision => ask(addressOfValue(key, revision), {read: beginningOf});
  // The present value is there without a history, too.
  let got = version.newest ? await get().catch(() => null) : null;
  if (got?.tag !== `"${version.revision}"`) got = await get(version.until);
  return {bytes: got.bytes, cut: got.cut, size: version.size};
}

// Fails with 'compare_failed' unless `seen` is still the key's newest version.
export const rollBack = (key, target, seen, actor, comment) =>
  ask(
    address('rollback', {key, to: target.until, actor: bytesOfText(actor), comment: bytesOfText(comment)}),
    {
      method: 'POST',
      headers: seen.erased ? {'If-None-Match': '*'} : {'If-Match': `"${seen.revision}"`},
      seconds: 20,
    },
  );

export const watch = after => new EventSource(address('watch', {prefix: '/', keys_only: 1, after}));

export function changeOfEvent(event) {
  const json = JSON.parse(event.data);
  return {...changeIn(json), erased: event.type === 'erase', key: keyIn(json)};
}
