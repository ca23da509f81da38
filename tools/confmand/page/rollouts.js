// The running and recent rollouts, each with its progress and buttons to continue, promote or abort it.
import * as api from './api.js';
import {
  arrange,
  byId,
  counted,
  element,
  fragmentOf,
  redraw,
  say,
  shown,
  shownKey,
  shownShort,
  shownTime,
  spanInWords,
} from './text.js';

const mostEnded = 5,
  mostChanges = 5;
const states = {
  running: ['active', 'Running'],
  paused: ['warn', 'Paused'],
  holding: ['warn', 'Waiting for processes'],
  promoted: ['good', 'Completed'],
  refused: ['bad', 'Refused in the trial'],
  unanswered: ['warn', 'No process answered the trial'],
  rolled_back: ['bad', 'Rolled back'],
  aborted: ['warn', 'Aborted'],
};

let cards = new Map(), // id -> <li>
  readOnly = false,
  asked = 0;

async function act(id, action, button) {
  if (button.getAttribute('aria-disabled') === 'true') return;
  const question = `Skip the remaining stages of rollout ${id}, and give its value to all processes now?`;
  if (action === 'promote' && !confirm(question)) return;
  say(byId('rollouts-problem'), '');
  try {
    await api.actOnRollout(id, action, byId('edit-actor').value.trim() || byId('actor').value.trim());
  } catch (error) {
    say(byId('rollouts-problem'), error.message);
  }
  refresh();
}

function newCard(rollout) {
  const title = element('h3', {tabindex: -1}, `Rollout ${rollout.id}`);
  const buttons = ['Continue', 'Promote', 'Abort'].map(word => {
    const action = word.toLowerCase(),
      label = `${word} rollout ${rollout.id}`;
    const button = element('button', {type: 'button', class: action, 'aria-label': label}, word);
    button.addEventListener('click', () => act(rollout.id, action, button));
    return button;
  });
  const changes = rollout.changes.slice(0, mostChanges).map(({key, value}) => {
    const link = element('a', {href: fragmentOf(key)}, shownKey(key));
    return element('p', {}, link, ...(value ? [' → ', shownShort(value)] : [' is erased']));
  });
  const more = rollout.changes.length + rollout.more_changes - changes.length;
  if (more) changes.push(element('p', {}, `and ${counted(more, 'more key')}`));
  const origin = [
    shownTime(rollout.started),
    ' · ',
    element('strong', {}, shown(rollout.actor)),
    ' ',
    shown(rollout.comment, {lines: true}),
  ];
  return element(
    'li',
    {},
    element('div', {class: 'bar'}, title, ...buttons),
    ...changes,
    element('p', {class: 'quiet'}, ...origin),
    element('p', {class: 'outcome', role: 'status'}),
    element('ol', {class: 'stages', 'aria-label': 'Stages'}),
    element('progress', {max: 1, 'aria-label': 'Bake time of this stage'}),
    element('p', {class: 'quiet cohort'}),
  );
}

function cohortInWords({cohort, stage, bake_ms: bake}, elapsed) {
  if (!stage) return 'Running processes check the value without using it.';
  const others = ['pending', 'unhealthy', 'lost', 'unknown', 'left'].filter(name => cohort[name]);
  return [
    `In use in ${cohort.in_use} of ${counted(cohort.size, 'process', 'processes')}`,
    ...others.map(name => `${cohort[name]} ${name}`),
    elapsed < bake ? `at least ${spanInWords(bake - elapsed)} to go` : 'about to end the stage',
  ].join(' · ');
}

function cardOf(rollout, now) {
  const card = cards.get(rollout.id) ?? newCard(rollout);
  const part = selector => card.querySelector(selector);
  const {state, stage, stages, ended} = rollout;
  const reason = state === 'paused' ? '' : rollout.reason; // It would name the command line.
  const [tone, words] = states[state] ?? ['unknown', state];
  const where = stage && state !== 'promoted' ? ` in stage ${stage} of ${stages.length - 1}` : '';
  redraw(part('.outcome'), [state, stage, reason], () => [
    element('span', {class: `state ${tone}`}, words + where + (reason ? ': ' : '.')),
    shown(reason),
  ]);
  redraw(part('.stages'), stage, () =>
    stages.map((name, i) =>
      element(
        'li',
        i === stage ? {class: 'role leader', 'aria-current': 'step'} : {class: 'role'},
        shown(name),
      ),
    ),
  );
  const elapsed = Math.max(0, now - rollout.changed);
  part('progress').value = stage ? Math.min(1, elapsed / Math.max(1, rollout.bake_ms)) : 0;
  say(part('.cohort'), cohortInWords(rollout, elapsed));
  const actions = {continue: state === 'paused', promote: stage, abort: true};
  for (const [action, applies] of Object.entries(actions)) {
    const button = part(`.${action}`);
    button.setAttribute('aria-disabled', readOnly);
    if ((ended || !applies) && document.activeElement === button) part('h3').focus();
    button.hidden = ended || !applies;
  }
  part('.stages').hidden = ended;
  for (const selector of ['progress', '.cohort']) part(selector).hidden = ended || state === 'paused';
  return card;
}

export async function refresh() {
  const ticket = ++asked;
  try {
    const {rollouts, now} = await api.rollouts();
    if (ticket !== asked) return;
    let ended = 0;
    const listed = rollouts.filter(rollout => !rollout.ended || ++ended <= mostEnded);
    // Running rollouts come first, but a card must not move while it has the focus.
    const order = [...cards.keys()];
    const busy = byId('rollout-list').contains(document.activeElement);
    listed.sort((a, b) => (busy ? order.indexOf(a.id) - order.indexOf(b.id) : a.ended - b.ended));
    cards = new Map(listed.map(rollout => [rollout.id, cardOf(rollout, now)]));
    arrange(byId('rollout-list'), [...cards.values()]);
    byId('rollouts').hidden = !listed.length;
    say(byId('rollouts-note'), '');
  } catch (error) {
    say(byId('rollouts-note'), `The rollouts may be out of date. ${error.message}`);
  }
}

export function setReadOnly(now) {
  readOnly = now;
}
