// The settings that programs declare, and the values that their processes use.
import * as api from './api.js';
import {
  arrange,
  byId,
  counted,
  decoded,
  element,
  fragmentOf,
  oneTabStop,
  redraw,
  say,
  shown,
  shownKey,
  shownShort,
} from './text.js';

const rowsPerPage = 50;
const body = byId('settings-rows');

// There may be 10,000 settings, so the page reads values and processes only for those on the screen.
let all = new Map(), // key -> setting
  found = [], // These settings match the filter.
  first = 0, // The table begins at this index of `found`.
  values = new Map(), // key -> {revision, value, fieldKeys}
  fleet = {keys: new Map(), problems: []},
  chosen = '',
  stale = true,
  nextListing = 0,
  asked = 0,
  rows = new Map(), // key -> <tr>
  settle;

// Returns the key's own setting and the structs or maps above it, the nearest first.
function covering(key) {
  const settings = [];
  for (let end = key.length; end > 0; end = key.lastIndexOf('/', end - 1)) {
    const setting = all.get(key.slice(0, end));
    if (setting && (end === key.length || setting.takesKeys)) settings.push(setting);
  }
  return settings;
}

export function settingOf(key) {
  const [setting] = covering(key);
  return setting && {...setting, ...values.get(setting.key)};
}
export const isSecret = key => covering(key).some(setting => setting.secret);
export const keysContaining = text =>
  [...all.keys()].filter(key => decoded(key).toLowerCase().includes(text.toLowerCase()));

const quiet = (...children) => element('span', {class: 'quiet'}, ...children);
const badge = text => element('span', {class: 'role'}, text);
const code = text => (text ? shown(text, {style: 'name'}) : quiet('(empty)'));

function shownLimits({min, max}) {
  if (min === undefined && max === undefined) return [];
  if (min === undefined || max === undefined)
    return [min === undefined ? 'at most ' : 'at least ', code(min ?? max)];
  return [code(min), ' to ', code(max)];
}

function shownValue(setting) {
  if (setting.revision === undefined) return [quiet('…')];
  if (setting.revision) return [setting.secret ? quiet('(secret)') : shownShort(setting.value)];
  if (setting.fieldKeys) return [quiet(`from ${counted(setting.fieldKeys, 'key')} below it`)];
  const initial = setting.declarations[0].default;
  return initial === undefined ? [quiet('default')] : [shownShort({text: initial}), ' ', quiet('default')];
}

// For each source: its tone, its word in the summary, and its words in the table.
const sources = {
  key: ['good', 'up to date', 'Up to date'],
  default: ['good', 'up to date', 'Up to date'],
  pending: ['active', 'pending', 'Has not applied the last change'],
  rollout: ['active', 'in a rollout', 'Uses the value of a rollout'],
  refused: ['bad', 'refused', 'Has refused the value'],
  environment: ['unknown', 'from the environment', 'Takes it from the environment'],
  overridden: ['unknown', 'overridden', 'Overrides it in its code'],
  failed: ['bad', 'failed', 'A callback has failed'],
  unlisted: ['unknown', 'not known', 'Has too many exceptions to list'],
  unreachable: ['warn', 'unreachable', 'Unreachable'],
};

function shownSummary(usage) {
  if (!usage?.groups.length) return [quiet(fleet.complete ? 'no running process' : 'not known yet')];
  const counts = new Map();
  for (const {source, processes} of usage.groups) counts.set(source, (counts.get(source) ?? 0) + processes);
  const lines = [...counts].map(([source, n]) => [
    sources[source][0],
    `${n.toLocaleString('en')} ${sources[source][1]}`,
  ]);
  if (usage.split) lines.push(['warn', 'they use different values']);
  return lines.map(([tone, words]) => element('p', {class: `state ${tone}`}, words));
}

function rowOf(setting) {
  const link = () => element('a', {href: fragmentOf(setting.key), tabindex: -1}, shownKey(setting.key));
  const cells = () => [1, 2, 3, 4].map(() => element('td'));
  const row = rows.get(setting.key) ?? element('tr', {}, element('th', {scope: 'row'}, link()), ...cells());
  const [declared] = setting.declarations,
    usage = fleet.keys.get(setting.key);
  const [, description, type, value, summary] = row.children;
  const limits = shownLimits(declared);
  const marks = ['staged', 'secret'].flatMap(mark => (setting[mark] ? [' ', badge(mark)] : []));
  redraw(description, declared, () => [shown(declared.description)]);
  redraw(type, setting, () => [shown(declared.type), ...(limits.length ? [', ', ...limits] : []), ...marks]);
  redraw(value, setting, () => shownValue(setting));
  redraw(summary, [usage, fleet.complete, values.has(setting.key)], () =>
    values.has(setting.key) ? shownSummary(usage) : [],
  );
  row.classList.toggle('chosen', setting.key === covering(chosen)[0]?.key);
  return row;
}

function applyFilter() {
  const words = byId('settings-filter').value.toLowerCase().split(/\s+/);
  found = [...all.values()].filter(setting => words.every(word => setting.searched.includes(word)));
  if (first >= found.length) first = 0;
}

function showTable() {
  const page = found.slice(first, first + rowsPerPage);
  rows = new Map(page.map(({key}) => [key, rowOf(settingOf(key))]));
  arrange(body, [...rows.values()]);
  settle();
  byId('settings').hidden = !all.size;
  byId('settings-box').hidden = !found.length;
  byId('settings-pages').hidden = found.length <= rowsPerPage;
  const numbers = [first + 1, first + page.length, found.length].map(n => n.toLocaleString('en'));
  say(byId('settings-range'), `${numbers[0]} to ${numbers[1]} of ${numbers[2]}`);
  byId('settings-previous').setAttribute('aria-disabled', first === 0);
  byId('settings-next').setAttribute('aria-disabled', first + page.length === found.length);
  const notes = [...fleet.problems];
  if (fleet.complete === false) notes.push('This member has not heard from all processes yet.');
  if (!found.length) notes.push('No setting contains that text.');
  say(byId('settings-note'), notes.join(' '));
  const {live = 0, unreported, ...others} = fleet.processes ?? {};
  const troubles = ['unhealthy', 'lost', 'unknown']
    .filter(name => others[name])
    .map(name => `${others[name]} ${name}`);
  if (unreported) troubles.push(`${unreported} without a report`);
  say(byId('settings-facts'), [counted(live, 'live process', 'live processes'), ...troubles].join(' · '));
}

function shownDeclaration(declaration, secret) {
  const limits = shownLimits(declaration);
  const facts = [
    ['Type', shown(declaration.type), declaration.has_check ? ', with a check by the program' : ''],
    secret
      ? ['Default', quiet('(secret)')]
      : 'default' in declaration && ['Default', code(declaration.default)],
    limits.length && ['Limits', ...limits],
    declaration.environment && ['Variable', code(declaration.environment)],
    ['Declared by', shown(declaration.programs.join(', '))],
  ];
  const terms = facts
    .filter(Boolean)
    .flatMap(([name, ...it]) => [element('dt', {}, name), element('dd', {}, ...it)]);
  return element('div', {}, element('p', {}, shown(declaration.description)), element('dl', {}, ...terms));
}

function shownGroup(group) {
  const [tone, , words] = sources[group.source];
  const names = group.names.join(', ') + (group.names.length < group.processes ? ', …' : '');
  const value = group.value ? [shownShort(group.value)] : [];
  if (group.revision) value.push(' ', quiet(`revision ${group.revision}`));
  else if (!value.length)
    value.push(quiet(['default', 'refused'].includes(group.source) ? 'default' : 'not known'));
  return element(
    'tr',
    {},
    element('th', {scope: 'row'}, group.processes.toLocaleString('en'), ' ', quiet(shown(names))),
    element('td', {}, ...value),
    element('td', {}, element('p', {class: `state ${tone}`}, words), shown(group.reason)),
  );
}

// Shows the declaration of the chosen key, and who uses which value.
function showChosen() {
  const setting = settingOf(chosen),
    groups = fleet.keys.get(setting?.key)?.groups ?? [];
  byId('key-setting').hidden = !setting;
  byId('key-fleet').hidden = !groups.length;
  if (!setting) return;
  const link = element('a', {href: fragmentOf(setting.key)}, shownKey(setting.key));
  redraw(byId('key-setting'), [chosen, setting.declarations, setting.staged, setting.secret], () => [
    ...(setting.key === chosen ? [] : [element('p', {}, 'This key is a part of the setting ', link, '.')]),
    ...setting.declarations.map(declaration => shownDeclaration(declaration, setting.secret)),
    ...(setting.staged ? [element('p', {class: 'quiet'}, 'This setting changes by a staged rollout.')] : []),
  ]);
  redraw(byId('fleet-rows'), groups, () => groups.map(shownGroup));
}

// Reads the values and the processes of the rows and of the chosen setting.
async function loadVisible() {
  const ticket = ++asked,
    keys = [...new Set([...rows.keys(), ...covering(chosen).map(setting => setting.key)])];
  if (!keys.length) return;
  const mustRead = stale || keys.some(key => !values.has(key));
  stale = false;
  const answers = await Promise.all([mustRead ? api.valuesOfSettings(keys) : values, api.fleet(keys)]);
  if (ticket !== asked) return void (stale ||= mustRead);
  [values, fleet] = answers;
  showTable();
  showChosen();
}

function showFailure(error) {
  stale = true;
  say(byId('settings-note'), `The settings may be out of date. ${error.message}`);
}

export function show(key) {
  chosen = key;
  showTable();
  showChosen();
  loadVisible().catch(showFailure);
}

// A key was written or erased; without `key`, any may have been.
export function changed(key) {
  stale ||= !key || covering(key).length > 0;
}

// No event announces a new catalog, so the list is read every few seconds, and less often if it is long.
async function list() {
  const {settings, upgraded} = await api.settings();
  for (const setting of settings) {
    const texts = setting.declarations.flatMap(one => [one.description, ...one.programs]);
    setting.searched = [decoded(setting.key), ...texts].join('\n').toLowerCase();
  }
  all = new Map(settings.map(setting => [setting.key, setting]));
  nextListing = performance.now() + 2000 + 3 * all.size;
  byId('upgrade').hidden = upgraded;
  applyFilter();
  showTable();
  showChosen();
}

export async function refresh() {
  try {
    if (performance.now() >= nextListing) await list();
    await loadVisible();
  } catch (error) {
    showFailure(error);
  }
}

function turnTo(index) {
  if (index < 0 || (index > 0 && index >= found.length)) return;
  first = index;
  byId('settings-box').scrollTop = 0;
  show(chosen);
}

export function start(onChoice) {
  settle = oneTabStop(body);
  body.addEventListener('click', event => event.target.closest('a') && onChoice());
  byId('settings-filter').addEventListener('input', () => {
    applyFilter();
    turnTo(0);
  });
  byId('settings-previous').addEventListener('click', () => turnTo(first - rowsPerPage));
  byId('settings-next').addEventListener('click', () => turnTo(first + rowsPerPage));
}
