// The difference of two values, line by line.
import {counted, decoded, element, hexLines, isBinary, shown, sizeInWords} from './text.js';

const context = 3; // equal lines around a change
const mostEdits = 1000; // bounds the search's time and memory
const mostRows = 1000;
const longestPart = 2000; // characters of a line, or of its part that differs

// The shortest script that turns a into b (Myers, 1986), as a string of ' ', '-' and '+'; null if too long.
function shortestScript(a, b) {
  const reached = []; // [edits][diagonal + edits]: how far into a
  const comesFromAbove = (d, k) => k === -d || (k !== d && reached[d - 1][k + d - 2] < reached[d - 1][k + d]);
  const start = (d, k) =>
    d === 0 ? 0 : comesFromAbove(d, k) ? reached[d - 1][k + d] : reached[d - 1][k + d - 2] + 1;
  for (let d = 0; d <= mostEdits; ++d) {
    reached.push(new Int32Array(2 * d + 1));
    for (let k = -d; k <= d; k += 2) {
      let x = start(d, k);
      while (x < a.length && x - k < b.length && a[x] === b[x - k]) ++x;
      reached[d][k + d] = x;
      if (x < a.length || x - k < b.length) continue;
      let script = '';
      for (; d > 0; --d) {
        const added = comesFromAbove(d, k);
        script = (added ? '+' : '-') + ' '.repeat(reached[d][k + d] - start(d, k)) + script;
        k += added ? 1 : -1;
      }
      return ' '.repeat(reached[0][0]) + script;
    }
  }
  return null;
}

// How many items a and b share at their beginnings, and then at their ends.
function sharedEnds(a, b) {
  const most = Math.min(a.length, b.length);
  let head = 0,
    tail = 0;
  while (head < most && a[head] === b[head]) ++head;
  while (tail < most - head && a[a.length - 1 - tail] === b[b.length - 1 - tail]) ++tail;
  return [head, tail];
}

export function editScript(a, b) {
  const [head, tail] = sharedEnds(a, b);
  const [old, now] = [a.slice(head, a.length - tail), b.slice(head, b.length - tail)];
  const middle = shortestScript(old, now) ?? '-'.repeat(old.length) + '+'.repeat(now.length);
  return ' '.repeat(head) + middle + ' '.repeat(tail);
}

const front = (text, most) => (text.length > most ? text.slice(0, most) + '…' : text);
const back = (text, most) => (text.length > most ? '…' + text.slice(-most) : text);
const part = text => shown(text, {lines: true});

// A line that has taken the place of `other`, or the other way round: marks where they differ.
function lineBeside(line, other) {
  const letters = [...line];
  const [head, tail] = sharedEnds(letters, [...other]);
  if (head + tail === 0) return [part(front(line, longestPart))];
  const piece = (from, to) => letters.slice(from, to).join('');
  const end = letters.length - tail;
  return [
    part(back(piece(0, head), 200)),
    element('mark', {}, part(front(piece(head, end), longestPart))),
    part(front(piece(end), 200)),
  ];
}

function row(sign, numbers, line, other) {
  const [tag, style] = {' ': ['span', ''], '-': ['del', 'removed'], '+': ['ins', 'added']}[sign];
  const plain = text => text.replace(/\n$/, '');
  const content =
    other === undefined ? [part(front(plain(line), longestPart))] : lineBeside(plain(line), plain(other));
  if (other?.endsWith('\n') && !line.endsWith('\n'))
    content.push(' ', element('span', {class: 'escape'}, 'no line feed at the end'));
  return element(
    'div',
    {class: `line ${style}`},
    ...numbers.map(n => element('span', {class: 'number', 'aria-hidden': true}, n)),
    element('span', {class: 'sign'}, sign === '-' ? '−' : sign),
    element(tag, {}, ...content),
  );
}

const remark = text => element('p', {}, text);

function rowsOf(a, b, script) {
  const rows = [];
  let i = 0,
    j = 0;
  const room = () => rows.length < mostRows;
  for (const {0: run, index} of script.matchAll(/ +|[-+]+/g)) {
    if (run[0] === ' ') {
      const before = index === 0 ? 0 : context,
        after = index + run.length === script.length ? 0 : context;
      const left = run.length - before - after;
      for (let n = 0; n < run.length && room(); ++n) {
        if (left < 2 || n < before || n >= before + left)
          rows.push(row(' ', [i + n + 1, j + n + 1], a[i + n]));
        else if (n === before) rows.push(remark(`⋯ ${counted(left, 'equal line')}`));
      }
      i += run.length;
      j += run.length;
    } else {
      const removed = run.replaceAll('+', '').length,
        added = run.length - removed;
      const other = (lines, at) => (removed === added ? lines[at] : undefined);
      for (let n = 0; n < removed && room(); ++n)
        rows.push(row('-', [i + n + 1, ''], a[i + n], other(b, j + n)));
      for (let n = 0; n < added && room(); ++n)
        rows.push(row('+', ['', j + n + 1], b[j + n], other(a, i + n)));
      i += removed;
      j += added;
    }
  }
  if (!room()) rows.push(remark(`The page shows no more than ${counted(mostRows, 'line')} of a diff.`));
  return rows;
}

// The elements that show it. A value is {bytes, size, cut}, or null where the key didn't exist. A value
// that the page can't show is {hidden: why}.
export function shownDifference(from, to) {
  if (from?.hidden || to?.hidden) return [remark(from?.hidden ?? to.hidden)];
  if (!from && !to) return [remark('The key exists in neither version.')];
  const sizes = [from, to].map(value => (value ? sizeInWords(value.size) : 'no key')).join(' → ');
  if (from?.cut || to?.cut) return [remark(`Too large to compare here: ${sizes}.`)];
  if (from?.bytes === to?.bytes) return [remark('The values are equal.')];
  const both = [from?.bytes ?? '', to?.bytes ?? ''];
  const binary = both.some(bytes => isBinary(bytes));
  const [a, b] = both.map(bytes =>
    binary ? hexLines(bytes) : (decoded(bytes).match(/[^\n]*\n|[^\n]+/g) ?? []),
  );
  const script = editScript(a, b);
  const kept = script.replace(/[-+]/g, '').length;
  const summary = `${counted(a.length - kept, 'line')} removed, ${counted(b.length - kept, 'line')} added`;
  return [remark(`${summary} · ${sizes}${binary ? ' · binary, in hex' : ''}`), ...rowsOf(a, b, script)];
}
