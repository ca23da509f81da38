// Lists the keys and settings whose names contain what the user types.
import * as api from './api.js';
import {keysContaining} from './settings.js';
import {byId, bytesOfText, element, fragmentOf, oneTabStop, say, shownKey} from './text.js';

const mostFound = 30,
  searchAfterMs = 250;
const field = byId('find-text'),
  list = byId('found');
let timer = 0,
  asked = 0,
  settle;

function showLinks(links) {
  list.replaceChildren(
    ...links.map(([key, ...label]) => element('li', {}, element('a', {href: fragmentOf(key)}, ...label))),
  );
  settle();
}

export function clear() {
  clearTimeout(timer);
  ++asked;
  list.replaceChildren();
  say(byId('find-note'), '');
}

// With `enter`, the first key that is found gets the focus.
export async function search({enter = false} = {}) {
  clearTimeout(timer);
  const text = field.value,
    ticket = ++asked;
  if (!text.replace('/', '')) return clear();
  try {
    const stored = await api.keysContaining(bytesOfText(text), mostFound + 1);
    if (ticket !== asked) return;
    const keys = [...new Set([...stored, ...keysContaining(text)])].sort();
    const links = keys.slice(0, mostFound).map(key => [key, shownKey(key)]);
    if (text.startsWith('/') && !text.endsWith('/') && !keys.includes(bytesOfText(text)))
      links.push([bytesOfText(text), 'New key ', shownKey(bytesOfText(text))]);
    showLinks(links);
    say(
      byId('find-note'),
      !keys.length
        ? 'No key begins with that text or contains it.'
        : keys.length > mostFound
          ? `The first ${mostFound} keys that contain it:`
          : `${keys.length === 1 ? '1 key contains' : keys.length + ' keys contain'} it:`,
    );
    if (enter && keys.length && document.activeElement === field) list.querySelector('a').focus();
  } catch (error) {
    if (ticket === asked) say(byId('find-note'), error.message);
  }
}

export function start(onChoice) {
  settle = oneTabStop(list);
  list.addEventListener('click', event => event.target.closest('a') && onChoice());
  field.addEventListener('input', () => {
    clearTimeout(timer);
    ++asked;
    timer = setTimeout(search, searchAfterMs);
  });
  field.addEventListener('keydown', event => {
    if (event.key !== 'ArrowDown' || !list.firstElementChild) return;
    event.preventDefault();
    list.querySelector('a').focus();
  });
}
