// The dialog that changes a key. The server checks the value as it is typed. The request names the version
// that the user has seen, so nobody overwrites another's change unawares.
import * as api from './api.js';
import {controlFor} from './control.js';
import {byId, bytesOfText, decoded, element, isBinary, say, shown, shownKey} from './text.js';

const checkAfterMs = 250,
  largestEdited = 64 << 10;
const dialog = byId('edit'),
  yes = byId('edit-yes');
let field = byId('edit-value');
let question = null; // {key, seen, setting, checks, sending, done, finish}
let timer = 0;

const staged = () => Boolean(question.setting) && byId('edit-staged').checked;

const wantedChange = () => ({
  key: question.key,
  value: byId('edit-erase').checked ? null : field.value,
  revision: question.seen && !question.seen.erased ? question.seen.revision : 0,
});

function showChoices() {
  field.disabled = byId('edit-erase').checked;
  byId('edit-plan').hidden = !staged();
  say(yes, question.sending ? 'Saving…' : staged() ? 'Start the rollout' : field.disabled ? 'Erase' : 'Save');
  yes.setAttribute('aria-disabled', Boolean(question.sending));
}

function showVerdict(tone, messages) {
  const lines = messages.map(message => element('p', {class: `state ${tone}`}, shown(message)));
  byId('edit-verdict').replaceChildren(...lines);
  field.setAttribute('aria-invalid', tone === 'bad');
  byId('edit-force-part').hidden = tone !== 'bad';
  if (tone !== 'bad') byId('edit-force').checked = false;
}

const messagesOf = findings => findings.map(finding => finding.text);

async function check() {
  const q = question,
    ticket = ++q.checks;
  let verdict;
  try {
    const {warnings, settings, needs_trial: needsTrial} = await api.check(wantedChange());
    const words = needsTrial ? 'Valid so far. A running process checks it when you save.' : 'Valid.';
    verdict = warnings ? ['warn', messagesOf(warnings)] : ['good', settings.length ? [words] : []];
  } catch (error) {
    verdict = error.refusals
      ? ['bad', messagesOf(error.refusals)]
      : ['warn', [`Not checked. ${error.message}`]];
  }
  if (q === question && ticket === q.checks) showVerdict(...verdict);
}

function onValue() {
  clearTimeout(timer);
  ++question.checks;
  timer = setTimeout(check, checkAfterMs);
  say(byId('edit-problem'), '');
  byId('edit-force').checked = false;
}

function wordsFor(error) {
  if (error.refusals) return 'Nothing was written, because the value is refused.';
  if (error.code === 'trial_unanswered') return 'Nothing was written. Try again, or skip the checks.';
  if (error.code === 'compare_failed')
    return 'The key has changed since you opened it, so this request was not applied. Cancel and review it.';
  if (error.code === 'outcome_unknown' || error.code === 'no_answer')
    return 'No clear answer: the change may or may not have been made. It is safe to try again.';
  return `Nothing was written. ${error.message}`;
}

async function send(actor) {
  const how = {
    actor: bytesOfText(actor),
    comment: bytesOfText(byId('edit-comment').value.trim()),
    force: byId('edit-force').checked ? 1 : undefined,
  };
  if (staged()) {
    for (const name of ['stages', 'bake', 'tolerate'])
      how[name] = bytesOfText(byId(`edit-${name}`).value.trim());
    const {id} = await api.startRollout(wantedChange(), how);
    return `Started rollout ${id}. The key changes when the last stage has passed.`;
  }
  const {revision, warnings = []} = await api.write(wantedChange(), how);
  return [`${field.disabled ? 'Erased' : 'Saved'} at revision ${revision}.`, ...messagesOf(warnings)].join(
    ' ',
  );
}

async function onSubmit(event) {
  event.preventDefault();
  const q = question;
  if (q.sending) return;
  const actor = byId('edit-actor').value.trim();
  say(byId('edit-problem'), actor ? '' : 'Enter your name: the history records who made the change.');
  if (!actor) return byId('edit-actor').focus();
  clearTimeout(timer);
  ++q.checks;
  q.sending = true;
  showChoices();
  try {
    q.done = await send(actor);
    dialog.close();
  } catch (error) {
    if (error.refusals) showVerdict('bad', messagesOf(error.refusals));
    // The change may be the cure for processes that hang, so the user must be able to force it.
    if (error.code === 'trial_unanswered') showVerdict('bad', ['No process has checked the value in time.']);
    byId('edit-problem').replaceChildren(shown(wordsFor(error)));
  }
  q.sending = false;
  showChoices();
}

byId('edit-form').addEventListener('submit', onSubmit);
byId('edit-form').addEventListener('change', showChoices);
byId('edit-erase').addEventListener('input', onValue);
byId('edit-cancel').addEventListener('click', () => dialog.close());
// A request that is under way can't be taken back, so the dialog stays for its answer.
dialog.addEventListener('close', () => {
  if (question.sending) return dialog.showModal();
  if (dialog.open) return;
  clearTimeout(timer);
  field.value = '';
  question.finish(question.done);
});

// Returns the text that the field starts with, and a note if that is not the key's value.
function startOf({key, seen, value, setting, secret}) {
  if (secret) return ['', 'This is a secret, so the page does not show it. Enter the whole new value.'];
  if (setting?.key === key && setting.fieldKeys && !setting.revision)
    return ['', 'The keys below this one hold its value now. A value here would hide all of them.'];
  if (!seen || seen.erased) return [setting?.key === key ? (setting.declarations[0].default ?? '') : '', ''];
  // A text field would turn each carriage return into a line feed.
  if (!value || value.size > largestEdited || isBinary(value.bytes) || value.bytes.includes('\r'))
    return ['', 'The page cannot edit the current value. What you enter replaces all of it.'];
  return [decoded(value.bytes), ''];
}

// Lets the user change `key`, whose newest version is `seen`. Gives a sentence if that was done.
export function ask(subject) {
  const {key, seen, setting, secret} = subject;
  const q = (question = {key, seen, setting, checks: 0});
  const [text, note] = startOf(subject);
  byId('edit-title').replaceChildren('Change ', shownKey(key));
  byId('edit-text').replaceChildren(
    shown([setting?.declarations[0].description, note].filter(Boolean).join(' · ')),
  );
  // Programs may declare a setting with different types, and then no single control suits it.
  const types = new Set(setting?.declarations.map(one => one.type));
  const isTyped = setting?.key === key && types.size === 1 && !secret;
  field = controlFor(isTyped ? setting.declarations[0] : undefined, text);
  byId('edit-value').replaceWith(field);
  field.id = 'edit-value';
  field.setAttribute('aria-describedby', 'edit-verdict');
  field.addEventListener('input', onValue);
  field.classList.toggle('masked', secret);
  byId('edit-erase').checked = false;
  byId('edit-erase-part').hidden = !seen || seen.erased;
  byId('edit-how').hidden = !setting;
  byId(setting?.staged ? 'edit-staged' : 'edit-now').checked = true;
  byId('edit-comment').value = '';
  say(byId('edit-problem'), '');
  showVerdict('good', []);
  showChoices();
  dialog.showModal();
  field.select?.();
  return new Promise(finish => {
    q.finish = finish;
  });
}
