// The question before a roll back. The request names the version that the dialog shows as the present one,
// and the cluster refuses it if the key has another by then: nobody undoes a write that they haven't seen.
import * as api from './api.js';
import {shownDifference} from './diff.js';
import {byId, say, shown, shownKey} from './text.js';

const dialog = byId('confirm'),
  yes = byId('confirm-yes');
let question = null; // {key, target, seen, ready, sending, done}

function setReady(ready) {
  question.ready = ready;
  yes.setAttribute('aria-disabled', !ready);
}

function wordsFor(error) {
  if (error.code === 'compare_failed')
    return 'The key has changed since you opened it, so this request was not applied. Cancel and review it.';
  if (error.code === 'outcome_unknown' || error.code === 'no_answer')
    return 'No clear answer: the key may or may not have been rolled back. It is safe to try again.';
  if (error.code === 'trial_unanswered')
    return (
      'Nothing was rolled back, because no process has checked the value in time. ' +
      'Try again, or use Edit to enter the value and skip the checks.'
    );
  return `Nothing was rolled back. ${error.refusals?.map(one => one.text).join('; ') ?? error.message}`;
}

async function onSubmit(event) {
  event.preventDefault();
  const q = question;
  if (!q.ready) return;
  const actor = byId('actor').value.trim();
  if (!actor) {
    say(byId('confirm-problem'), 'Enter your name: the history records who rolled back.');
    return byId('actor').focus();
  }
  setReady(false);
  say(byId('confirm-problem'), '');
  say(yes, 'Rolling back…');
  q.sending = true;
  try {
    const comment = byId('comment').value.trim() || `Roll back to revision ${q.target.revision}`;
    const answer = await api.rollBack(q.key, q.target, q.seen, actor, comment);
    q.done = answer.changed
      ? `Rolled back to revision ${q.target.revision}. The rollback itself is revision ${answer.revision}.`
      : 'The key already matches that revision: nothing was written.';
    dialog.close();
  } catch (error) {
    byId('confirm-problem').replaceChildren(shown(wordsFor(error)));
    setReady(error.code !== 'compare_failed');
  }
  q.sending = false;
  say(yes, 'Roll back');
}

byId('confirm-form').addEventListener('submit', onSubmit);
byId('cancel').addEventListener('click', () => dialog.close());
// A request that is under way can't be taken back, so the dialog stays for its answer.
dialog.addEventListener('close', () => {
  if (question.sending) dialog.showModal();
  else if (!dialog.open) question.finish(question.done);
});

// Asks whether `key` shall go from the version `seen` back to `target`, and does it. Gives a sentence about
// what was done, or nothing.
export function ask(key, target, seen, valueOf) {
  const q = (question = {key, target, seen});
  setReady(false);
  say(byId('confirm-title'), `Roll back to revision ${target.revision}?`);
  byId('confirm-text').replaceChildren(
    shownKey(key),
    target.erased ? ' will be erased, because it did not exist then.' : ' gets the value that it had then.',
    ` This undoes all changes up to revision ${seen.revision}`,
    ...(seen.actor ? [' by ', shown(seen.actor)] : []),
    '.',
  );
  for (const id of ['confirm-diff', 'confirm-problem']) byId(id).replaceChildren();
  byId('comment').value = '';
  dialog.showModal();
  Promise.all([valueOf(seen), valueOf(target)]).then(
    values => {
      if (q !== question) return;
      byId('confirm-diff').replaceChildren(...shownDifference(...values));
      setReady(true);
    },
    error => q === question && say(byId('confirm-problem'), error.message),
  );
  return new Promise(finish => {
    q.finish = finish;
  });
}
