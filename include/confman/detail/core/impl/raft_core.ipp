#pragma once

#include <string>

#include "confman/detail/base/rejoin_advice.hpp"
#include "confman/detail/core/impl/incarnations.ipp"
#include "confman/detail/core/raft_core.hpp"

namespace confman::detail {

// Whether the log has an entry of the same index and term as the snapshot's end, but after another history.
[[nodiscard]] inline bool diverges(const recovered_log& recovered, const snapshot_meta& snapshot) {
  const log_index end = snapshot.at.index;
  const log_place before = recovered.before();
  if (recovered.left && before.at.index == end) return before != log_place{snapshot.at, snapshot.hash};
  if (end <= before.at.index || end > before.at.index + recovered.entries.size()) return false;
  const std::size_t count = static_cast<std::size_t>(end - before.at.index);
  if (recovered.entries[count - 1].term != snapshot.at.term) return false;
  chain_hash hash = before.hash;
  for (std::size_t i = 0; i < count; ++i) {
    const entry& e = recovered.entries[i];
    hash = extend_chain(hash, e.term, static_cast<std::uint8_t>(e.type), e.payload.view());
  }
  return hash != snapshot.hash;
}

// Terms never decrease along a log, and none is above what a peer may have.
[[nodiscard]] inline failure check_terms(const recovered_log& recovered) {
  const auto bad = [](const std::string& where, term_t term) {
    return failure(errc::log_damaged,
                   where + " has term " + std::to_string(term.value()) +
                       ", which is impossible, so the data is corrupt; keep the data directory for analysis, "
                       "and let the member join again with an empty one");
  };
  term_t before = recovered.base.term;
  if (recovered.left)
    for (const version& begin : recovered.left->terms) {
      if (begin.term < before) return bad("log entry " + std::to_string(begin.index.value()), begin.term);
      before = begin.term;
    }
  for (const entry& e : recovered.entries) {
    if (e.term < before) return bad("log entry " + std::to_string(e.index.value()), e.term);
    before = e.term;
  }
  if (before > highest_term) return bad("the end of the log", before);
  if (recovered.state.term > highest_term) return bad("the stored election state", recovered.state.term);
  if (recovered.snapshot && recovered.snapshot->at.term > highest_term)
    return bad("the newest snapshot", recovered.snapshot->at.term);
  return {};
}

CONFMAN_DECL failure snapshot_of_another_log(const snapshot_meta& snapshot) {
  return {errc::log_diverged,
          "the newest snapshot, at log entry " + std::to_string(snapshot.at.index.value()) +
              ", differs from this member's log at the same index; check this member's disk and memory, keep "
              "its data directory for analysis, and let it join again with an empty one"};
}

CONFMAN_DECL failure check_recovered(const recovered_log& recovered) {
  if (failure f = detail::check_terms(recovered)) return f;
  const std::vector<entry> none;
  for (const auto* entries : {recovered.left ? &recovered.left->configurations : &none, &recovered.entries})
    for (const entry& e : *entries)
      if (e.type == entry_type::configuration && !decode_configuration(e.payload.view()))
        return {errc::format_unsupported, "log entry " + std::to_string(e.index.value()) +
                                              " holds a member list that this version of confman can't read; "
                                              "start the version that wrote it"};
  // Equal index and term mean equal histories (log matching, paper 5.3); to begin at the snapshot would drop
  // the log, which may be the sound one of the two.
  if (recovered.snapshot && detail::diverges(recovered, *recovered.snapshot))
    return snapshot_of_another_log(*recovered.snapshot);
  if (!recovered.base.index) return {};
  const std::string gone = "log entries up to " + std::to_string(recovered.base.index.value()) +
                           " were compacted into a snapshot, but ";
  const std::string advice =
      std::string("; put the same snapshot file back (an older one does not work). Otherwise ") +
      rejoin_advice();
  if (!recovered.snapshot) return {errc::log_damaged, gone + "no readable snapshot exists" + advice};
  const log_place held{recovered.snapshot->at, recovered.snapshot->hash};
  if (held.at.index < recovered.base.index)
    return {errc::log_damaged, gone + "the newest readable snapshot ends at entry " +
                                   std::to_string(held.at.index.value()) + advice};
  if (held.at.index == recovered.base.index && held != log_place{recovered.base, recovered.base_hash})
    return {errc::log_damaged,
            gone +
                "the snapshot on disk doesn't match the log (its last entry has a different term or hash)" +
                advice};
  return {};
}

CONFMAN_DECL raft_core::raft_core(const raft_options& options, configuration bootstrap,
                                  recovered_log recovered)
    : options_(options),
      random_(options.seed),
      state_(recovered.state),
      configurations_(log_index(0), std::move(bootstrap)),
      writes_(recovered.end().at.index, recovered.state),
      follower_reads_(options.boot, options.incarnation) {
  recover_log(recovered);
  // A crash may have kept a write's entries and lost the term that was written after them. This node had told
  // nobody of either, and had given no vote in that term: a vote would have been durable in an earlier write.
  if (log_.last().term > state_.term) {
    state_.term = log_.last().term;
    state_.vote = node_id{};
  }
  // The commit hint may have reached the disk in a write whose entries another write's truncation voided.
  state_.commit = std::max(applied_, std::min(state_.commit, log_.last_index()));
  for (log_index i = state_.commit + 1; i <= log_.last_index(); ++i) uncommitted_bytes_ += cost(log_.at(i));
  trim(recovered.entries.size());
  checked_term_ = state_.term;
  checked_vote_ = state_.vote;
  checked_commit_ = state_.commit;
  checked_applied_ = applied_;
  reset_election_timer();
}

template <class T, class... Types>
concept one_of = (std::is_same_v<T, Types> || ...);

template <class... Function>
struct overloaded : Function... {
  using Function::operator()...;
};
template <class... Function>
overloaded(Function...) -> overloaded<Function...>;

CONFMAN_DECL std::error_code raft_core::check_envelope(const message& m) const {
  if (m.cluster != options_.cluster || m.group != options_.group) return errc::wrong_cluster;
  if (m.to != options_.self || m.from == options_.self || !m.from) return errc::unknown_peer;
  return {};
}

CONFMAN_DECL std::error_code raft_core::check_sender(const message& m) {
  if (const std::error_code error = check_envelope(m)) return error;
  if (m.term > highest_term) return errc::bad_command;
  if (const member* sender = members().find_member(m.from)) return check_incarnation(*sender, m);
  return detail::accepted_from_non_members(m.body) ? std::error_code{} : errc::unknown_peer;
}

CONFMAN_DECL std::error_code raft_core::admit(const message& m) {
  if (const std::error_code error = check_sender(m)) return error;
  (void)pass_term_gate(m);
  check_invariants();
  return {};
}

CONFMAN_DECL std::error_code raft_core::step(message&& m) {
  if (const std::error_code error = check_sender(m)) return error;
  if (!pass_term_gate(m)) return {};
  const std::error_code error = dispatch(m);
  check_invariants();
  return error;
}

// Terms are compared once, before dispatch (paper, figure 2, "Rules for Servers"). False: the message ends
// here.
CONFMAN_DECL bool raft_core::pass_term_gate(const message& m) {
  const bool pre_vote = std::holds_alternative<pre_vote_request>(m.body);
  const bool vote = std::holds_alternative<vote_request>(m.body);
  if (m.term > state_.term) {
    // A pre-vote must not raise terms (thesis, 9.6), nor may a candidate while we hear a leader (leader
    // stickiness: thesis, 4.2.3).
    if (pre_vote) return true;
    if (vote && hears_leader() && !std::get<vote_request>(m.body).transfer) return false;
    become_follower(m.term, node_id{});
    return true;
  }
  if (m.term == state_.term) return true;
  if (pre_vote) return true;  // answered by a refusal, whose term brings the sender up to date
  // The answer to a pre-vote bears the voter's term, which may be lower than ours: the question raised
  // nobody's term.
  if (std::holds_alternative<pre_vote_response>(m.body)) return true;
  // A refusal of our data directory holds whatever its term.
  if (std::holds_alternative<refused>(m.body)) return true;
  if (vote) send(m.from, vote_response{false, m.incarnation});
  const bool from_leader = std::holds_alternative<append_request>(m.body) ||
                           std::holds_alternative<heartbeat>(m.body) ||
                           std::holds_alternative<commit_notice>(m.body);
  // A deposed leader, or one whose term a lone candidate has passed: tell it, or it would lead in vain for
  // ever.
  if (from_leader) send(m.from, stale_term{});
  return false;
}

// The last handler ignores what the core's owner handles, and stale_term, which has said all with its term.
CONFMAN_DECL std::error_code raft_core::dispatch(message& m) {
  const detail::overloaded handlers{
      [&](const pre_vote_request& body) { return on_pre_vote_request(m, body); },
      [&](const pre_vote_response& body) { return on_pre_vote_response(m, body); },
      [&](const vote_request& body) { return on_vote_request(m, body); },
      [&](const vote_response& body) { return on_vote_response(m, body); },
      [&](append_request& body) { return on_append_request(m, body); },
      [&](const append_ok& body) { return on_append_ok(m, body); },
      [&](const append_reject& body) { return on_append_reject(m, body); },
      [&](const heartbeat& body) { return on_heartbeat(m, body); },
      [&](const heartbeat_response& body) { return on_heartbeat_response(m, body); },
      [&](const commit_notice& body) { return on_commit_notice(m, body); },
      [&](const read_index_request& body) { return on_read_index_request(m, body); },
      [&](const read_index_response& body) { return on_read_index_response(m, body); },
      [&](const durable_notice& body) { return on_durable_notice(m, body); },
      [&](const timeout_now&) { return on_timeout_now(m); },
      [&](const refused& body) { return on_refused(m, body); },
      [](const detail::one_of<stale_term, forward_request, forward_response, snapshot_piece,
                              snapshot_piece_response, join_request, join_response, live_request,
                              live_response, host_message, extended_forward_request, lease_renewal_request,
                              lease_renewal_response, metadata_notice, snapshot_erasures,
                              control_message> auto&) { return std::error_code{}; },
  };
  return std::visit(handlers, m.body);
}

CONFMAN_DECL void raft_core::tick() {
  ++election_elapsed_;
  ++heartbeat_elapsed_;
  if (leader_role* self = as_leader()) {
    tick_leader(*self);
  } else if (election_elapsed_ >= election_timeout_) {
    if (may_campaign())
      become_pre_candidate();
    else
      miss_leader();
  }
  if (heartbeat_elapsed_ >= options_.heartbeat_ticks) {
    heartbeat_elapsed_ = 0;
    if (leader_role* self = as_leader()) {
      send_heartbeats(*self);
      push_transfer(*self);  // the request may have been lost
    } else {
      retry_reads();
    }
  }
  ask_silent_peers();
  trim();
  check_invariants();
}

CONFMAN_DECL std::uint32_t raft_core::quiet_ticks() const noexcept {
  const log_index droppable = std::min(applied_, writes_.stable());
  const bool trims = log_.base().index < droppable &&
                     (log_.bytes() > options_.max_cached_bytes || log_.first_index() < stored_first_);
  if (trims) return 1;
  const std::uint32_t beat = left(heartbeat_elapsed_, options_.heartbeat_ticks);
  if (const auto* self = std::get_if<leader_role>(&role_)) return std::min(beat, quiet_ticks(*self));
  const std::uint32_t timeout = left(election_elapsed_, election_timeout_);
  return leader_ && follower_reads_.waiting() ? std::min(beat, timeout) : timeout;
}

// A leader has work between heartbeats, too: it looks after a transfer, asks followers that give no news,
// notices that one has become silent, and looks for a better leader.
CONFMAN_DECL std::uint32_t raft_core::quiet_ticks(const leader_role& self) const noexcept {
  const std::uint32_t timeout = options_.election_ticks;
  std::uint32_t quiet = left(self.period_elapsed, timeout);
  for (const progress& p : self.peers) {
    if (p.id == options_.self) continue;
    if (self.transfer_to || p.state == progress_state::snapshot) return 1;
    if (p.probe_sent) quiet = std::min(quiet, left(p.probe_ticks, timeout));
    if (p.asked && !is_silent(p))
      quiet =
          std::min(quiet, std::max(left(p.unheard_ticks, 2 * timeout), left(p.unanswered_ticks, timeout)));
  }
  return quiet;
}

CONFMAN_DECL void raft_core::persisted(write_seq seq) {
  const log_index before = writes_.stable();
  writes_.persisted(seq);
  const auto news = static_cast<std::size_t>(std::max(before, writes_.stable()) - before);
  release_held();
  if (leader_role* self = as_leader()) {
    // The leader's disk is one voter among others (thesis, 10.2.1): it counts when its write is durable.
    self->find(options_.self)->match = writes_.stable();
    advance_commit();
  }
  if (leader_role* self = as_leader())
    announce(*self);
  else
    commit_early();
  trim(news);
  check_invariants();
}

CONFMAN_DECL void raft_core::applied(log_index index) {
  CONFMAN_ASSERT(index <= apply_handed_, "the state machine applied what it was not given");
  // Entries that were handed out before a snapshot was installed are in the snapshot.
  if (index <= applied_) return;
  const auto news = static_cast<std::size_t>(index - applied_);
  applied_ = index;
  trim(news);
  check_invariants();
}

CONFMAN_DECL void raft_core::unreachable(node_id peer) {
  leader_role* self = as_leader();
  progress* p = self ? self->find(peer) : nullptr;
  if (!p) return;
  p->heard = false;
  p->asked = true;  // its silence counts from here on
  if (p->state == progress_state::replicate) p->become_probe(p->match + 1);
  if (p->state == progress_state::snapshot) ask_again(*p);
}

CONFMAN_DECL bool raft_core::has_ready(bool storage_idle) const {
  if (!outbox_.empty() || !answered_reads_.empty() || apply_handed_ < state_.commit || reads_due())
    return true;
  if (!snapshots_wanted_.empty() || follower_reads_.any_committed(state_.commit)) return true;
  if (storage_idle && writes_.dirty(log_, state_)) return true;
  if (const auto* self = std::get_if<leader_role>(&role_))
    for (const progress& p : self->peers)
      if (replication_due(p)) return true;
  return false;
}

CONFMAN_DECL ready raft_core::take_ready(bool storage_idle) {
  begin_reads();
  follower_reads_.take_committed(state_.commit, answered_reads_);
  if (leader_role* self = as_leader()) replicate(*self);
  ready work;
  work.messages = std::move(outbox_);
  outbox_.clear();
  if (storage_idle && writes_.dirty(log_, state_)) work.write = writes_.take(log_, state_);
  work.apply_first = apply_handed_ + 1;
  apply_handed_ = std::min(state_.commit, apply_handed_ + options_.max_apply_entries);
  work.apply_last = apply_handed_;
  work.reads = std::move(answered_reads_);
  answered_reads_.clear();
  work.snapshots_wanted.swap(snapshots_wanted_);
  work.fetches.swap(fetches_);
  return work;
}

CONFMAN_DECL const progress* raft_core::progress_of(node_id id) const noexcept {
  if (const auto* self = std::get_if<leader_role>(&role_))
    for (const progress& p : self->peers)
      if (p.id == id) return &p;
  return nullptr;
}

CONFMAN_DECL message raft_core::envelope(node_id to, message_body body) const {
  return {options_.cluster,     options_.group, options_.self,  to,
          options_.incarnation, state_.term,    std::move(body)};
}

CONFMAN_DECL void raft_core::send(node_id to, message_body body) {
  outbox_.push_back(envelope(to, std::move(body)));
}

// A promise to a peer (or to ourselves): it leaves when the present log and state are durable. The core holds
// it back, not the runtime, so that no runtime can send it too early.
CONFMAN_DECL void raft_core::send_when_durable(node_id to, message_body body) {
  const std::optional<write_seq> after = writes_.barrier(log_, state_);
  if (!after) {
    CONFMAN_ASSERT(to != options_.self, "a promise to ourselves always follows a change of state");
    send(to, std::move(body));
    return;
  }
  const bool same_write = !held_.empty() && held_.back().after == *after;
  if (same_write && held_.back().m.to == to && held_.back().m.term == state_.term &&
      std::holds_alternative<append_ok>(body) && std::holds_alternative<append_ok>(held_.back().m.body)) {
    // One acknowledgement per write is enough: matches of one term only grow, but a late duplicate may say
    // less.
    auto& waiting = std::get<append_ok>(held_.back().m.body);
    waiting.match = std::max(waiting.match, std::get<append_ok>(body).match);
    return;
  }
  held_.push_back({*after, envelope(to, std::move(body))});
}

CONFMAN_DECL void raft_core::release_held() {
  std::vector<message> own;
  while (!held_.empty() && held_.front().after <= writes_.durable()) {
    message m = std::move(held_.front().m);
    held_.pop_front();
    // What an older term promised is moot; sending it under its old term would be harmless and useless.
    if (m.term != state_.term) continue;
    (m.to == options_.self ? own : outbox_).push_back(std::move(m));
  }
  for (message& m : own) dispatch(m);
}

CONFMAN_DECL void raft_core::check_invariants() {
  CONFMAN_ASSERT(writes_.stable() <= log_.last_index(), "stable <= last");
  CONFMAN_ASSERT(applied_ <= state_.commit && state_.commit <= log_.last_index(),
                 "applied <= commit <= last");
  CONFMAN_ASSERT(log_.base().index <= applied_ && stored_first_ <= applied_ + 1,
                 "what is not applied is kept");
  CONFMAN_ASSERT(state_.term >= checked_term_, "terms never go back");
  CONFMAN_ASSERT(state_.term > checked_term_ || !checked_vote_ || state_.vote == checked_vote_,
                 "one vote per term");
  CONFMAN_ASSERT(state_.commit >= checked_commit_, "the commit index never goes back");
  CONFMAN_ASSERT(applied_ >= checked_applied_, "the applied index never goes back");
  CONFMAN_ASSERT(log_.last().term <= state_.term, "the log holds no term above the current one");
  CONFMAN_ASSERT(!is_leader() || leader_ == options_.self, "a leader knows itself");
  checked_term_ = state_.term;
  checked_vote_ = state_.vote;
  checked_commit_ = state_.commit;
  checked_applied_ = applied_;
}

}  // namespace confman::detail
