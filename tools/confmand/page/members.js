// The members, who leads and who lags, and one sentence that says whether all is well.
import * as api from './api.js';
import {arrange, byId, counted, element, say, shown, sizeInWords, spanInWords} from './text.js';

// An idle follower is asked only now and then, and a busy one always lacks the newest entries.
const silentMs = 5000,
  behindMs = 1000;

let last = null,
  lastAnswer = null;

// {tone, words} for a member's card; `trouble` for the sentence, without figures that change, since screen
// readers read that aloud each time it does.
function stateOf(id, status, lag) {
  if (!status.leader)
    return {tone: 'unknown', words: id === status.id ? 'Looks for a leader' : 'State not known'};
  if (id === status.leader) return {tone: 'good', words: `Leads in term ${status.term}`};
  const follower = lag.followers?.[id];
  if (!follower) return {tone: 'unknown', words: 'Lag not known'};
  const behind = `${counted(follower.lag_entries, 'entry', 'entries')} behind`;
  if (!follower.connected || !(follower.healthy || follower.heard_ms < silentMs)) {
    const since =
      'heard_ms' in follower ? `Silent for ${spanInWords(follower.heard_ms)}` : 'Has never answered';
    return {
      tone: 'bad',
      words: `${since}, ${behind}`,
      trouble: `Node ${id} doesn't answer the leader.`,
      gone: true,
    };
  }
  if (follower.lag_ms >= behindMs)
    return {
      tone: 'warn',
      words: `${behind}, for ${spanInWords(follower.lag_ms)}`,
      trouble: `Node ${id} is behind.`,
    };
  return {tone: 'good', words: follower.lag_entries ? `Keeps up, ${behind}` : 'Up to date'};
}

function verdictOf(status, lag, states) {
  if (!status.running) return ['bad', `confman has stopped on node ${status.id}. Its log has the cause.`];
  if (status.refused_by)
    return [
      'bad',
      `Node ${status.refused_by} refuses this member, whose id belongs to another data directory. ` +
        "See this member's log.",
    ];
  if (!status.leader)
    return [
      'bad',
      `Node ${status.id} has no known leader: writes through this node fail, ` +
        'and what you see may be out of date. ' +
        'If this persists, check that a majority of the voters are running and can reach each other.',
    ];
  const leads = `Node ${status.leader} leads`;
  if (!lag.followers)
    return ['warn', `${leads}, but this member can't determine the followers' lag: ${lag.detail}`];
  const troubles = states.flatMap(state => state.trouble ?? []);
  if (!troubles.length)
    return ['good', states.length > 1 ? `${leads}, and all members keep up.` : `${leads}, alone.`];
  const voters = states.filter(state => state.kind !== 'learner');
  const spare = voters.filter(state => !state.gone).length - Math.floor(voters.length / 2) - 1;
  if (spare < 0) return ['bad', `${troubles.join(' ')} ${leads}, but without a majority: writes fail.`];
  const risk =
    spare === 0 && voters.some(state => state.gone) ? ' If one more voter fails, writes stop.' : '';
  return ['warn', `${troubles.join(' ')} ${leads}, and writes continue.${risk}`];
}

const cards = new Map();

function showCards(status, states) {
  arrange(
    byId('members'),
    states.map(({id, kind, address, tone, words}) => {
      const role = id === status.leader ? 'leader' : kind === 'voter' && status.leader ? 'follower' : kind;
      const name = JSON.stringify([id, role, address, status.id]);
      if (!cards.has(name)) {
        const roles = [element('span', {class: role === 'leader' ? 'role leader' : 'role'}, role)];
        if (id === status.id) roles.push(' ', element('span', {class: 'role'}, 'this server'));
        const title = element('span', {}, element('strong', {}, `Node ${id}`), ' ', ...roles);
        cards.set(
          name,
          element(
            'li',
            {},
            element('div', {class: 'bar'}, title, shown(address, {style: 'quiet'})),
            element('p', {class: 'state'}),
          ),
        );
      }
      const card = cards.get(name);
      card.className = tone;
      say(card.lastElementChild, words);
      return card;
    }),
  );
}

function showVerdict(tone, words) {
  byId('verdict').className = tone;
  say(byId('verdict'), words);
}

const membersOf = status =>
  Object.entries(status.members).map(([id, member]) => ({id: Number(id), ...member}));

function showSilence(error) {
  const others = last
    ? membersOf(last)
        .filter(m => m.id !== last.id && m.http)
        .map(m => m.http)
    : [];
  showVerdict(
    'bad',
    (error.code === 'no_answer' ? "This server doesn't answer." : error.message) +
      (last ? ` What you see is from ${lastAnswer.toTimeString().slice(0, 8)}.` : '') +
      ' The page keeps trying.' +
      (others.length ? ` Other members: ${others.join(', ')}.` : ''),
  );
  if (last)
    showCards(
      {id: last.id},
      membersOf(last).map(m => ({...m, tone: 'unknown', words: 'State not known'})),
    );
}

// Gives the server's status, or null if there is none.
export async function refresh() {
  let status;
  try {
    status = await api.status();
  } catch (error) {
    showSilence(error);
    return null;
  }
  [last, lastAnswer] = [status, new Date()];
  const lag = status.followers || !status.leader ? status : await api.lag().catch(e => ({detail: e.message}));
  const states = membersOf(status).map(member => ({...member, ...stateOf(member.id, status, lag)}));
  showCards(status, states);
  showVerdict(...verdictOf(status, lag, states));
  const facts = [
    status.cluster,
    counted(status.keys, 'key'),
    sizeInWords(status.bytes),
    `revision ${api.revisionIn(status)}`,
    status.read_only && 'read-only',
  ];
  say(byId('about'), facts.filter(Boolean).join(' · '));
  return status;
}
