// Bytes, and how people get to see them.
//
// Keys and values need not be UTF-8, so the page holds them as "bytes": strings with one character from 0
// to 255 for each byte. These compare in the map's order. They reach the document through shown() alone,
// which makes text nodes: no part of the page parses markup.

export const byId = id => document.getElementById(id);

export function element(tag, attributes = {}, ...children) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

// Leaves equal text alone, so that a selection stays and a screen reader doesn't repeat it.
export function say(target, text) {
  if (target.textContent !== text) target.textContent = text;
}

// Makes `wanted` the children of `parent`. Those that stay aren't moved, since that would take their focus.
export function arrange(parent, wanted) {
  const stays = new Set(wanted);
  for (const child of [...parent.children]) if (!stays.has(child)) child.remove();
  let next = parent.firstElementChild;
  for (const child of wanted) {
    if (child === next) next = next.nextElementSibling;
    else parent.insertBefore(child, next);
  }
}

// Replaces the children of `target` with make(), but only if `facts` differ from those of the last call.
const drawn = new WeakMap();
export function redraw(target, facts, make) {
  const text = JSON.stringify([facts]);
  if (drawn.get(target) !== text) target.replaceChildren(...make());
  drawn.set(target, text);
}

// Makes the links in `list` one stop for Tab, with arrow keys between them. Call the result after a change.
export function oneTabStop(list) {
  const links = () => [...list.querySelectorAll('a')];
  const settle = () => {
    const current = list.contains(document.activeElement) ? document.activeElement : links()[0];
    for (const link of links()) link.tabIndex = link === current ? 0 : -1;
  };
  list.addEventListener('focusin', settle);
  list.addEventListener('keydown', event => {
    const all = links(),
      at = all.indexOf(event.target);
    const to = {ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: all.length - 1}[event.key];
    if (to === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    all[to]?.focus();
  });
  return settle;
}

export function bytesOfArray(array) {
  let bytes = '';
  for (let i = 0; i < array.length; i += 8192) bytes += String.fromCharCode(...array.subarray(i, i + 8192));
  return bytes;
}

export const bytesOfText = text => bytesOfArray(new TextEncoder().encode(text));

const hex = (number, digits = 2) => number.toString(16).toUpperCase().padStart(digits, '0');

export const percentEncoded = bytes => bytes.replace(/[^\w.~-]/g, c => '%' + hex(c.charCodeAt(0)));

export const pathOf = key => key.split('/').map(percentEncoded).join('/');
export const fragmentOf = key => '#' + pathOf(key);

export const keyOfFragment = fragment =>
  bytesOfText(fragment.slice(1)).replace(/%([0-9a-f]{2})/gi, (_, n) => String.fromCharCode(parseInt(n, 16)));

// One character of more than a byte (RFC 3629), or else a stray byte.
const beyondAscii = new RegExp(
  '[\xc2-\xdf][\x80-\xbf]|(?:\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|[\xe1-\xec\xee\xef][\x80-\xbf])[\x80-\xbf]|' +
    '(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf]{2}|[\x80-\xff]',
  'g',
);

// A stray byte becomes the lone surrogate U+DC00 + byte, which no real text has.
export const decoded = bytes =>
  bytes.replace(beyondAscii, found =>
    found.length === 1
      ? String.fromCharCode(0xdc00 + found.charCodeAt(0))
      : decodeURIComponent(percentEncoded(found)),
  );

// The last three bytes of a value that was cut short may be the beginning of a character.
export const isBinary = (bytes, cut = false) =>
  /[\0\p{Cs}]/u.test(decoded(cut ? bytes.replace(/[\xc2-\xf4][\x80-\xbf]{0,2}$/, '') : bytes));

// What can't be seen, or changes how its neighbours look: controls, marks of direction, stray bytes,
// and spaces at the ends of a name.
const hidden = /([\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]+|^\s+|\s+$)/u;
const hiddenInLines = /((?:(?![\n\t])[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}])+)/u;

function escaped(character) {
  const code = character.codePointAt(0);
  if (code >= 0xdc80 && code <= 0xdcff) return '\\x' + hex(code - 0xdc00);
  const short = {'\n': '\\n', '\r': '\\r', '\t': '\\t'}[character];
  return short ?? (code < 0x80 ? '\\x' + hex(code) : `\\u{${hex(code, 4)}}`);
}

// Users' text as an element. With `lines`, line feeds and tabs do their work.
export function shown(text, {lines = false, style = ''} = {}) {
  const made = element('span', {class: `text ${style}`});
  text.split(lines ? hiddenInLines : hidden).forEach((part, i) => {
    if (i % 2) made.append(element('span', {class: 'escape'}, Array.from(part, escaped).join('')));
    else if (part) made.append(part);
  });
  return made;
}

export const shownKey = bytes => shown(decoded(bytes), {style: 'name'});

export function hexLines(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const part = bytes.slice(at, at + 16);
    const digits = Array.from(part, c => hex(c.charCodeAt(0))).join(' ');
    lines.push(`${hex(at, 6)}  ${digits.padEnd(47)}  ${part.replace(/[^ -~]/g, '.')}`);
  }
  return lines;
}

export const counted = (n, one, many = one + 's') => `${n.toLocaleString('en')} ${n === 1 ? one : many}`;

export function sizeInWords(bytes) {
  if (bytes < 1024) return counted(bytes, 'byte');
  const power = Math.min(3, Math.floor(Math.log2(bytes) / 10));
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${' KMG'[power]}iB`;
}

// Shows a short form of a value. It takes {text}, or {bytes, size} where `bytes` may be only the beginning.
export function shownShort({bytes = '', size = bytes.length, text = decoded(bytes)}) {
  const quiet = words => element('span', {class: 'quiet'}, words);
  if (isBinary(bytes)) return quiet(`binary, ${sizeInWords(size)}`);
  if (!text) return quiet('(empty)');
  const line = [...text.split('\n')[0]].slice(0, 40).join('');
  if (line === text && size === bytes.length) return shown(text, {style: 'name'});
  const rest = size ? [' ', quiet(sizeInWords(size))] : [];
  return element('span', {}, shown(line + '…', {style: 'name'}), ...rest);
}

export function spanInWords(ms) {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120e3) return `${Math.round(ms / 1000)} s`;
  return ms < 7200e3 ? `${Math.round(ms / 60e3)} min` : `${Math.round(ms / 3600e3)} h`;
}

// In the browser's time zone; the tooltip has UTC, as logs do.
export function shownTime(date, {withDay = true} = {}) {
  const local = new Date(date - date.getTimezoneOffset() * 60e3).toISOString();
  const day = withDay ? [element('span', {}, local.slice(0, 10)), ' '] : [];
  const utc = date.toISOString();
  return element('time', {datetime: utc, title: utc}, ...day, element('span', {}, local.slice(11, 19)));
}
