// The tree of keys, after the WAI-ARIA pattern "Tree View". An open directory shows one page of its entries,
// so the size of the map doesn't matter.
import * as api from './api.js';
import * as search from './search.js';
import {arrange, byId, bytesOfText, decoded, element, say, shownKey} from './text.js';

const pageSize = 100;
const tree = byId('tree');
const entryOf = new WeakMap(); // treeitem -> {name, directory} or {name, key} or {turn}
let chosen = '',
  current = null,
  choose;
let typed = '',
  typedAt = 0;

const items = () => [...tree.querySelectorAll('[role=treeitem]')];
const parentOf = item => item.parentElement.closest('[role=treeitem]');

// The one item that Tab stops at.
function makeCurrent(item) {
  if (current) current.tabIndex = -1;
  current = item ?? null;
  if (current) current.tabIndex = 0;
}

function focus(item) {
  if (!item) return;
  makeCurrent(item);
  item.focus({preventScroll: true});
  item.firstElementChild.scrollIntoView({block: 'nearest'});
}

let labels = 0;
function makeItem(label, entry) {
  const row = element('div', {class: 'row', id: `row-${++labels}`}, label);
  const item = element('li', {role: 'treeitem', tabindex: -1, 'aria-labelledby': row.id}, row);
  entryOf.set(item, entry);
  return item;
}

class Directory {
  constructor(path, item = null) {
    this.path = path;
    this.item = item;
    this.list = item ? null : tree; // null while it is closed
    this.children = new Map();
    this.starts = ['']; // the last entry before each page up to the one that is shown
    this.asked = 0;
    this.stale = true;
  }

  subdirectories() {
    return [...this.children.values()].map(item => entryOf.get(item).directory).filter(d => d?.list);
  }

  async open() {
    if (this.list) return;
    this.list = this.item.appendChild(element('ul', {role: 'group'}));
    this.item.setAttribute('aria-expanded', true);
    await this.load();
  }

  close() {
    if (this.item.contains(current)) makeCurrent(this.item);
    this.list.remove();
    this.list = null;
    this.item.setAttribute('aria-expanded', false);
    this.children.clear();
    this.starts = [''];
    ++this.asked;
  }

  // Shows the page that `starts` ends with. False if that failed, or a later call took over.
  async load(starts = this.starts) {
    const ticket = ++this.asked;
    this.stale = false;
    this.loading = true;
    try {
      const page = await api.level(this.path, starts.at(-1), pageSize);
      if (ticket !== this.asked || !this.list) return false;
      this.starts = starts;
      this.show(page);
      say(byId('tree-note'), tree.firstElementChild ? '' : 'The map has no keys yet.');
      return true;
    } catch (error) {
      this.stale = true;
      say(byId('tree-note'), `The keys may be out of date. ${error.message}`);
      return false;
    } finally {
      if (ticket === this.asked) this.loading = false;
    }
  }

  itemFor({path, directory}) {
    const bytes = path.slice(this.path.length);
    const label = bytes ? shownKey(bytes) : element('span', {class: 'quiet'}, '(empty name)');
    const entry = {name: decoded(bytes).toLowerCase()};
    const item = makeItem(label, entry);
    if (directory) entry.directory = new Directory(path, item);
    else entry.key = path;
    item.setAttribute(directory ? 'aria-expanded' : 'aria-selected', !directory && path === chosen);
    return item;
  }

  pager(label, turn) {
    const item = makeItem(label, {turn});
    item.className = 'pager';
    return item;
  }

  show({entries, more}) {
    const old = this.children,
      now = new Map();
    const keep = (id, make) => now.set(id, old.get(id) ?? make());
    // A page that find() has turned to doesn't know the one before it.
    const back = this.starts.at(-1) === this.jumpedTo ? 'First entries' : 'Earlier entries';
    if (this.starts.length > 1) keep(back, () => this.pager(back, () => this.turn(false)));
    for (const entry of entries) keep(entry.path, () => this.itemFor(entry));
    if (more) keep('on', () => this.pager('Later entries', () => this.turn(true)));
    this.children = now;
    this.last = entries.at(-1)?.path;

    // If the current item goes, its nearest neighbour takes over, and the focus with it if it had that.
    const before = [...old.values()],
      after = [...now.values()],
      stays = item => after.includes(item);
    const going = before.findIndex(item => item.contains(current) && !stays(item));
    const hadFocus = going >= 0 && document.activeElement === current;
    arrange(this.list, after);
    if (going >= 0) {
      const heir = before.slice(going).find(stays) ?? before.findLast(stays) ?? after[0] ?? this.item;
      makeCurrent(heir);
      if (hadFocus) (heir ?? byId('find-text')).focus();
    }
    if (!current) makeCurrent(tree.firstElementChild);
  }

  async turn(forward) {
    if (this.turning) return;
    this.turning = true;
    const toLast = !forward && this.starts.at(-1) !== this.jumpedTo;
    const turned = await this.load(forward ? [...this.starts, this.last] : this.starts.slice(0, -1));
    this.turning = false;
    if (!turned || !tree.contains(document.activeElement)) return;
    const entries = [...this.children.values()].filter(item => !entryOf.get(item).turn);
    focus(entries.at(toLast ? -1 : 0));
  }

  // The first item whose path begins with `path`; turns to a page that starts there if this one lacks it.
  async find(path) {
    const look = () => [...this.children].find(([id]) => id.startsWith(path))?.[1];
    if (!look() || this.starts.at(-1) >= path) await this.load(['']);
    if (!look() && this.children.has('on')) {
      this.jumpedTo = justBefore(path);
      if ((await this.load(['', this.jumpedTo])) && !look()) await this.load(['']);
    }
    return look();
  }
}

// Sorts before `path`, and behind what else does.
function justBefore(path) {
  const last = path.charCodeAt(path.length - 1);
  return last <= 1 ? path.slice(0, -1) : path.slice(0, -1) + String.fromCharCode(last - 1) + '\xff\xff';
}

const root = new Directory('/');
const openDirectories = (from = root) => [from, ...from.subdirectories().flatMap(d => openDirectories(d))];

// Opens the directories down to the first entry that begins with `path`, and gives its item.
async function reveal(path) {
  let directory = root;
  if (root.stale) await root.load();
  for (;;) {
    const slash = path.indexOf('/', directory.path.length);
    if (!directory.list) return null; // closed meanwhile
    const item = await directory.find(slash < 0 ? path : path.slice(0, slash + 1));
    if (!item || slash < 0) return item;
    directory = entryOf.get(item).directory;
    await directory.open();
  }
}

function activate(item) {
  const {directory, key, turn} = entryOf.get(item);
  if (turn) turn();
  else if (key) choose(key);
  else if (directory.list) directory.close();
  else directory.open();
}

function typeAhead(letter, all, at) {
  typed = (performance.now() - typedAt < 700 ? typed : '') + letter.toLowerCase();
  typedAt = performance.now();
  const from = typed.length === 1 ? at + 1 : at;
  focus([...all.slice(from), ...all.slice(0, from)].find(item => entryOf.get(item).name?.startsWith(typed)));
}

function onKey(event) {
  const item = event.target,
    {directory} = entryOf.get(item) ?? {};
  if (!entryOf.has(item) || event.ctrlKey || event.altKey || event.metaKey || event.key === '/') return;
  const all = items(),
    at = all.indexOf(item);
  const action = {
    ArrowDown: () => focus(all[at + 1]),
    ArrowUp: () => focus(all[at - 1]),
    ArrowRight: () => (directory?.list ? focus(directory.list.firstElementChild) : directory?.open()),
    ArrowLeft: () => (directory?.list ? directory.close() : focus(parentOf(item))),
    Home: () => focus(all[0]),
    End: () => focus(all.at(-1)),
    PageDown: () => focus(all[at + 10] ?? all.at(-1)),
    PageUp: () => focus(all[at - 10] ?? all[0]),
    Enter: () => activate(item),
    ' ': () => activate(item),
  }[event.key];
  if (!action && [...event.key].length !== 1) return;
  event.preventDefault();
  if (!action) return typeAhead(event.key, all, at);
  typed = '';
  action();
}

async function onFind(event) {
  event.preventDefault();
  const field = byId('find-text'),
    text = field.value;
  const path = bytesOfText(text.startsWith('/') ? text : '/' + text);
  const item = await reveal(path);
  if (document.activeElement !== field) return;
  if (!item) return search.search({enter: true});
  search.clear();
  focus(item);
  if (entryOf.get(item).key === path) choose(path);
}

// Marks the chosen key and scrolls to it; the focus stays where it is.
export async function select(key) {
  chosen = key;
  const keys = items().filter(item => entryOf.get(item).key);
  for (const item of keys) item.setAttribute('aria-selected', entryOf.get(item).key === key);
  if (!key) return;
  const item = keys.find(item => entryOf.get(item).key === key) ?? (await reveal(key));
  if (!item || chosen !== key || entryOf.get(item).key !== key || tree.contains(document.activeElement))
    return;
  makeCurrent(item);
  tree.scrollTop +=
    item.getBoundingClientRect().top - tree.getBoundingClientRect().top - tree.clientHeight / 2;
}

// A key was written or erased; without `key`, any may have been.
export function changed(key) {
  for (const directory of openDirectories()) directory.stale ||= !key || key.startsWith(directory.path);
}

export async function refresh() {
  for (const directory of openDirectories())
    if (directory.stale && directory.list && !directory.loading) await directory.load();
}

export function start(onChoice) {
  choose = onChoice;
  tree.addEventListener('keydown', onKey);
  tree.addEventListener('focusin', event => entryOf.has(event.target) && makeCurrent(event.target));
  tree.addEventListener('click', event => {
    const item = event.target.closest('.row')?.parentElement;
    if (item) activate(item);
  });
  byId('find').addEventListener('submit', onFind);
}
