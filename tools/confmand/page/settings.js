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

const mostRows = 200;
const body = byId('settings-rows');

let all = [],
  fleet = {keys: new Map(), problems: []},
  chosen = '',
  stale = true,
  askedAt = 0,
  rows = new Map(), // key -> <tr>
  settle;

const covers = (setting, key) =>
  key === setting.key || (setting.takesKeys && key.startsWith(setting.key + '/'));

// The key's own setting, or the nearest struct or map above it.
export const settingOf = key => all.findLast(setting => covers(setting, key));
export const isSecret = key => all.some(setting => setting.secret && covers(setting, key));
export const keysContaining = text =>
  all.map(setting => setting.key).filter(key => decoded(key).toLowerCase().includes(text.toLowerCase()));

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
  const [first] = setting.declarations,
    usage = fleet.keys.get(setting.key);
  const [, description, type, value, summary] = row.children;
  const limits = shownLimits(first);
  const marks = ['staged', 'secret'].flatMap(mark => (setting[mark] ? [' ', badge(mark)] : []));
  redraw(description, first, () => [shown(first.description)]);
  redraw(type, setting, () => [shown(first.type), ...(limits.length ? [', ', ...limits] : []), ...marks]);
  redraw(value, setting, () => shownValue(setting));
  redraw(summary, usage, () => shownSummary(usage));
  row.classList.toggle('chosen', setting === settingOf(chosen));
  return row;
}

function showTable() {
  const wanted = byId('settings-filter').value.trim().toLowerCase();
  const textOf = ({key, declarations}) => [
    decoded(key),
    ...declarations.flatMap(d => [d.description, ...d.programs]),
  ];
  const found = all.filter(setting => textOf(setting).some(text => text.toLowerCase().includes(wanted)));
  rows = new Map(found.slice(0, mostRows).map(setting => [setting.key, rowOf(setting)]));
  arrange(body, [...rows.values()]);
  settle();
  byId('settings').hidden = !all.length;
  byId('settings-box').hidden = !found.length;
  const notes = [...fleet.problems];
  if (fleet.complete === false) notes.push('This member has not heard from all processes yet.');
  if (!found.length) notes.push('No setting contains that text.');
  if (found.length > mostRows)
    notes.push(`The first ${mostRows} of ${counted(found.length, 'setting')}: use the filter.`);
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

export function show(key) {
  chosen = key;
  showTable();
  showChosen();
}

// A key was written or erased; without `key`, any may have been.
export function changed(key) {
  stale ||= !key || Boolean(settingOf(key));
}

// No event announces a new catalog, so the list is also read every few seconds.
export async function refresh() {
  try {
    if (stale || performance.now() - askedAt > 3000) {
      [stale, askedAt] = [false, performance.now()];
      const listed = await api.settings();
      all = listed.settings;
      byId('upgrade').hidden = listed.upgraded;
    }
    if (all.length) fleet = await api.fleet();
    show(chosen);
  } catch (error) {
    stale = true;
    say(byId('settings-note'), `The settings may be out of date. ${error.message}`);
  }
}

export function start(onChoice) {
  settle = oneTabStop(body);
  body.addEventListener('click', event => event.target.closest('a') && onChoice());
  byId('settings-filter').addEventListener('input', showTable);
}
