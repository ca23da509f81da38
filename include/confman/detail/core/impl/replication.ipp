#pragma once

#include "confman/detail/core/raft_core.hpp"

namespace confman::detail {

CONFMAN_DECL raft_core::proposed raft_core::propose(shared_bytes command) {
  if (!is_leader()) return {errc::not_leader, {}};
  if (transferring_to()) return {errc::busy, {}};
  if (tail_full()) return {errc::busy, {}};
  append(entry_type::command, std::move(command));
  check_invariants();
  return {{}, log_.last()};
}

// As much waits to be committed as the options allow.
CONFMAN_DECL bool raft_core::tail_full() const noexcept {
  const std::size_t waiting = static_cast<std::size_t>(log_.last_index() - state_.commit);
  return waiting >= options_.max_uncommitted_entries || uncommitted_bytes_ >= options_.max_uncommitted_bytes;
}

// A leader only ever appends to its own log (paper, 5.3: leader append-only).
CONFMAN_DECL void raft_core::append(entry_type type, shared_bytes payload) {
  entry e{state_.term, log_.last_index() + 1, type, std::move(payload), {}};
  uncommitted_bytes_ += cost(e);
  log_.append(std::move(e));
}

// AppendEntries (paper, figure 2).
CONFMAN_DECL std::error_code raft_core::on_append_request(const message& m, append_request& body) {
  if (const std::error_code error = become_follower_of(m)) return error;
  if (const std::error_code error = check_append(m.from, body)) return error;
  // Overtaken or repeated: all up to our commit index is known to agree (state machine safety, paper 5.4.3).
  if (body.previous.index < state_.commit && body.entries.size() <= state_.commit - body.previous.index) {
    send_when_durable(m.from, append_ok{state_.commit});
    return {};
  }
  if (body.previous.index < log_.base().index) skip_compacted(body);
  if (!log_.matches(body.previous)) {
    const log_index limit = std::min(body.previous.index, log_.last_index());
    const version hint = log_.last_agreeing({body.previous.term, limit});
    send(m.from, append_reject{body.previous.index, hint});
    return {};
  }
  if (const std::error_code error = append_new(body)) return error;
  // Only what this leader has just confirmed may be committed: a longer log of ours may end in a stale
  // suffix.
  const log_index match = body.previous.index + body.entries.size();
  commit_to(std::min(body.commit, match));
  send_when_durable(m.from, append_ok{match});
  return {};
}

// Every leader has all that was committed before its term (paper, 5.4.3). A leader that has another entry
// where we have a committed one was elected by members that have lost it: their data directories were put
// back to an earlier state, or ours was. We take nothing from that leader, and acknowledge nothing. Below the
// floor, where we no longer know our terms, a term above the floor's shows the same, since terms never fall
// along a log.
CONFMAN_DECL std::error_code raft_core::check_place(node_id leader, version theirs) {
  if (!theirs.index) return {};
  const std::optional<term_t> own = log_.term_at(theirs.index);
  if (own ? *own == theirs.term : theirs.term <= log_.floor().term) return {};
  contradicted_ = contradiction{leader, theirs, own.value_or(log_.floor().term)};
  return errc::history_lost;
}

// Equal places have equal histories (log matching, paper 5.3), unless a term had two leaders, since a vote
// was forgotten with its data directory; or hardware or code is broken. `hash`: of the leader's log up to
// `place`.
CONFMAN_DECL std::error_code raft_core::check_content(node_id leader, version place, chain_hash hash) {
  if (!log_.matches(place) || log_.hash_at(place.index).value_or(hash) == hash) return {};
  if (!place.index || place.index > state_.commit) return errc::log_diverged;
  contradicted_ = contradiction{leader, place, place.term};
  return errc::history_lost;
}

// Errors of a broken leader or of a lost history. A log that only doesn't match yet is rejected by
// on_append_request().
CONFMAN_DECL std::error_code raft_core::check_append(node_id leader, const append_request& body) {
  version before = body.previous;
  if (before.index <= state_.commit)
    if (const std::error_code error = check_place(leader, before)) return error;
  if (!before.index && before.term) return errc::log_diverged;  // nothing stands before the first entry
  chain_hash hash = body.previous_hash;
  if (const std::error_code error = check_content(leader, before, hash)) return error;
  for (const entry& e : body.entries) {
    if (e.index != before.index + 1 || e.term < before.term || e.term > state_.term) return errc::bad_command;
    before = {e.term, e.index};
    if (e.index > log_.last_index()) continue;
    if (e.index <= state_.commit)
      if (const std::error_code error = check_place(leader, before)) return error;
    hash = extend_chain(hash, e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
    if (const std::error_code error = check_content(leader, before, hash)) return error;
  }
  return {};
}

// Appends what is new, removing a conflicting suffix first (paper, figure 2, AppendEntries 3 and 4).
CONFMAN_DECL std::error_code raft_core::append_new(const append_request& body) {
  const auto end = body.entries.end();
  auto next = body.entries.begin();
  while (next != end && log_.matches({next->term, next->index})) ++next;
  // Configurations are decoded before anything is removed: a refused append changes nothing.
  std::vector<configuration> read;
  for (auto e = next; e != end; ++e) {
    if (e->type != entry_type::configuration) continue;
    result<configuration> members = decode_configuration(e->payload.view());
    if (!members) return members.error().code;
    read.push_back(*std::move(members));
  }
  if (next != end && next->index <= log_.last_index()) truncate(next->index);
  auto members = read.begin();
  for (; next != end; ++next) {
    if (next->type == entry_type::configuration) configurations_.append(next->index, std::move(*members++));
    uncommitted_bytes_ += cost(*next);
    log_.append(*next);
  }
  return {};
}

CONFMAN_DECL void raft_core::truncate(log_index from) {
  CONFMAN_ASSERT(!is_leader(), "a leader never truncates");
  CONFMAN_ASSERT(from > state_.commit, "what is committed is never truncated");
  for (log_index gone = from; gone <= log_.last_index(); ++gone) uncommitted_bytes_ -= cost(log_.at(gone));
  log_.truncate_from(from);
  writes_.truncated(from);
  configurations_.truncate_from(from);
}

CONFMAN_DECL std::error_code raft_core::on_append_ok(const message& m, const append_ok& body) {
  leader_role* self = as_leader();
  progress* peer = self ? self->find(m.from) : nullptr;
  if (!peer || body.match > log_.last_index()) return peer ? errc::bad_command : std::error_code{};
  peer->hear();
  note_incarnation(*peer, m.incarnation, true);
  peer->note_format(m.reads);
  peer->verify = false;
  const bool news = body.match > peer->match;
  if (news) peer->match = body.match;
  peer->window.acknowledged(peer->match);
  if (peer->state == progress_state::probe && body.match + 1 >= peer->next) peer->become_replicate();
  if (peer->state == progress_state::snapshot && peer->match + 1 >= stored_first_) peer->become_replicate();
  if (peer->next <= peer->match) peer->next = peer->match + 1;
  if (!news) return {};
  bind_answered();
  if (self->transfer_to == m.from) push_transfer(*self);
  advance_commit();
  return {};
}

CONFMAN_DECL std::error_code raft_core::on_append_reject(const message& m, const append_reject& body) {
  leader_role* self = as_leader();
  progress* peer = self ? self->find(m.from) : nullptr;
  if (!peer) return {};
  peer->hear();
  note_incarnation(*peer, m.incarnation, false);
  // The follower's log is empty, and it asks whether it was its own data directory that acknowledged what we
  // count on.
  if (!body.rejected && peer->match) send(m.from, refused{m.incarnation});
  // Late or repeated: what is known to match stays matched, and a probe is only answered by its own
  // rejection.
  if (body.rejected <= peer->match || peer->state == progress_state::snapshot) return {};
  if (peer->state == progress_state::probe && body.rejected + 1 != peer->next) return {};
  // The follower names the last place that may agree from its side; ours may be earlier (paper, 5.3, end).
  const version agreeing = body.hint.index < log_.floor().index ? body.hint : log_.last_agreeing(body.hint);
  const log_index next = std::min(agreeing.index + 1, body.rejected);
  peer->become_probe(next);
  return {};
}

CONFMAN_DECL void raft_core::commit_to(log_index index) {
  const log_index limit = std::min(index, log_.last_index());
  while (state_.commit < limit) {
    ++state_.commit;
    uncommitted_bytes_ -= cost(log_.at(state_.commit));
  }
}

// A leader commits only entries of its own term by counting; all before them are committed with them (paper,
// 5.4.2). A majority may hold an entry of an earlier term, and a later leader may still replace it (figure
// 8).
CONFMAN_DECL void raft_core::advance_commit() {
  const auto held = [this](const member& m) { return acknowledged(m); };
  const log_index index = quorum_reached<log_index>(members(), held);
  if (index > state_.commit && log_.term_at(index) == state_.term) {
    commit_to(index);
    confirm_reads(*as_leader());
    follow_commit();  // may end this role
  }
}

CONFMAN_DECL bool raft_core::window_open(const progress& peer) const noexcept {
  return peer.window.count() < options_.max_window_appends && peer.window.bytes() < options_.max_window_bytes;
}

// Learners get committed entries only. Otherwise a learner's log could be newer than that of the only voter
// able to win; it would refuse its vote, and nobody could lead (ADR 11).
CONFMAN_DECL log_index raft_core::last_for(const progress& peer) const noexcept {
  return peer.is_voter ? log_.last_index() : state_.commit;
}

CONFMAN_DECL bool raft_core::replication_due(const progress& peer) const noexcept {
  if (peer.id == options_.self || peer.state == progress_state::snapshot || peer.fetching) return false;
  // A newcomer's log stays empty until its addition is committed. If the addition were lost after the first
  // entries, the newcomer would look like a removed member, which must not ask to join (ADR 11).
  if (!peer.is_voter && !configurations_.names_from(state_.commit, peer.id)) return false;
  if (peer.state == progress_state::probe) return !peer.probe_sent;
  if (peer.verify) return true;
  const bool more = peer.next <= last_for(peer);
  if (more) return window_open(peer);
  return peer.told_commit < std::min(state_.commit, peer.match);
}

// Called once per ready: what was proposed since the last one leaves as one append per follower.
CONFMAN_DECL void raft_core::replicate(leader_role& self) {
  for (progress& p : self.peers)
    while (replication_due(p)) send_appends(p);
}

CONFMAN_DECL void raft_core::send_appends(progress& peer) {
  const std::optional<log_place> previous = place_before(peer);
  if (!previous) return read_or_snapshot(peer, peer.next - 1);
  if (peer.state == progress_state::probe || (peer.next <= last_for(peer) && window_open(peer))) {
    if (peer.next < log_.first_index()) return read_or_snapshot(peer, peer.next);
    peer.verify = false;
    send_entries(peer, *previous, entries_for(peer));
  } else if (peer.verify) {
    // An empty append at the end of what was sent: if anything before it was lost, it is rejected.
    peer.verify = false;
    send(peer.id, append_request{previous->at, previous->hash, state_.commit, {}});
  } else {
    // Nothing else is on its way: without this a follower's readers and watchers would wait for a heartbeat.
    peer.told_commit = std::min(state_.commit, peer.match);
    send(peer.id, commit_notice{peer.told_commit});
  }
}

// The entries in memory from peer.next on, as many as fit one message.
CONFMAN_DECL std::vector<entry> raft_core::entries_for(const progress& peer) const {
  constexpr std::size_t large_entry_bytes = std::size_t{192} << 10;
  std::vector<entry> entries;
  const log_index last = last_for(peer);
  if (peer.next > last) return entries;
  const std::size_t available = static_cast<std::size_t>(last + 1 - peer.next);
  entries.reserve(std::min(available, options_.max_append_entries));
  std::size_t bytes = 0;
  for (log_index i = peer.next; i <= last && entries.size() < options_.max_append_entries; ++i) {
    const entry& e = log_.at(i);
    if (!entries.empty() && bytes + cost(e) > options_.max_append_bytes) break;
    bytes += cost(e);
    entries.push_back(e);
    // A heartbeat waits for the message ahead of it, so the pieces of a large value travel one by one.
    if (cost(e) >= large_entry_bytes) break;
  }
  return entries;
}

CONFMAN_DECL void raft_core::send_entries(progress& peer, const log_place& previous,
                                          std::vector<entry> entries) {
  std::size_t bytes = 0;
  for (const entry& e : entries) bytes += cost(e);
  const log_index last = previous.at.index + entries.size();
  peer.told_commit = std::min(state_.commit, last);
  if (peer.state == progress_state::probe) {
    peer.probe_sent = true;
  } else {
    peer.next = last + 1;
    peer.window.sent(last, bytes);
    // The last entry may be gone from memory by the time that the next append has to name it.
    if (!entries.empty()) peer.before = log_place{{entries.back().term, last}, entries.back().hash};
  }
  send(peer.id, append_request{previous.at, previous.hash, state_.commit, std::move(entries)});
}

CONFMAN_DECL void raft_core::send_heartbeats(leader_role& self) {
  for (progress& p : self.peers)
    if (p.id != options_.self) send_heartbeat(self, p);
}

CONFMAN_DECL void raft_core::send_heartbeat(const leader_role& self, progress& p) {
  p.asked = p.asked || answer_due(self, p);
  if (!p.asked) p.match_at_heartbeat = p.match;  // as its answer would have said
  send(p.id,
       heartbeat{std::min(state_.commit, p.match), self.rounds.latest() | (p.asked ? 0 : no_answer_needed)});
}

// A follower that holds everything has nothing to tell. The leader asks it now and then whether it is there,
// often enough that a leader without a majority steps down in little more than two election timeouts.
CONFMAN_DECL bool raft_core::answer_due(const leader_role& self, const progress& peer) const noexcept {
  return !peer.heard || peer.state != progress_state::replicate || peer.match + 1 < peer.next ||
         peer.round < self.rounds.latest() ||
         peer.unheard_ticks >= options_.election_ticks + options_.election_ticks / 2;
}

// The commit index in a heartbeat or notice never exceeds what was acknowledged to the leader under our id,
// so no stale suffix is committed. If our log is shorter, our disk has lost what it had synced. If it is
// empty, another data directory of our id may have acknowledged those entries: the leader knows which one,
// and names it in its answer.
CONFMAN_DECL std::error_code raft_core::check_acknowledged(node_id leader, log_index commit) {
  if (commit <= log_.last_index()) return {};
  if (log_.last_index()) return errc::log_damaged;
  send(leader, append_reject{});
  return {};
}

CONFMAN_DECL std::error_code raft_core::on_heartbeat(const message& m, const heartbeat& body) {
  if (const std::error_code error = on_commit_notice(m, {body.commit})) return error;
  if (!(body.round & no_answer_needed)) send(m.from, heartbeat_response{body.round});
  return {};
}

CONFMAN_DECL std::error_code raft_core::on_heartbeat_response(const message& m,
                                                              const heartbeat_response& body) {
  leader_role* self = as_leader();
  progress* peer = self ? self->find(m.from) : nullptr;
  if (!peer) return {};
  // A round not begun yet would confirm reads that come after the answer.
  const std::uint64_t round = body.round & ~no_answer_needed;
  if (round > self->rounds.latest()) return errc::bad_command;
  peer->hear();
  peer->probe_sent = false;
  peer->note_format(m.reads);
  // Sent but not acknowledged since the last heartbeat: slow, or lost. Asking costs one empty message.
  if (peer->state == progress_state::replicate && peer->match + 1 < peer->next)
    peer->verify = peer->match == peer->match_at_heartbeat;
  peer->match_at_heartbeat = peer->match;
  if (round > peer->round) peer->round = round;
  confirm_reads(*self);
  return {};
}

CONFMAN_DECL std::error_code raft_core::on_commit_notice(const message& m, const commit_notice& body) {
  if (const std::error_code error = become_follower_of(m)) return error;
  if (const std::error_code error = check_acknowledged(m.from, body.commit)) return error;
  commit_to(body.commit);
  return {};
}

}  // namespace confman::detail
