#pragma once

#include "confman/detail/core/raft_core.hpp"

namespace confman::detail {

// After a crash the log either reaches the snapshot's end, with the same entry there: then it goes on after
// it. Or the crash came between a snapshot's arrival and the log's reset: then the reset is done now (paper,
// section 7: a snapshot stands for everything up to its last entry, whatever the log says).
CONFMAN_DECL void raft_core::recover_log(recovered_log& recovered) {
  log_.reset({recovered.base, recovered.base_hash});
  stored_first_ = recovered.base.index + 1;
  stored_base_ = log_place{recovered.base, recovered.base_hash};
  snapshot_ = std::move(recovered.snapshot);
  if (snapshot_) configurations_.reset(snapshot_->members_at, snapshot_->members);
  const log_index from = snapshot_ ? snapshot_->at.index : log_index{};
  const auto follow = [&](const entry& e) {
    if (e.type != entry_type::configuration || e.index <= from) return;
    if (auto members = decode_configuration(e.payload.view()))
      configurations_.append(e.index, *std::move(members));
  };
  applied_ = from;
  if (const auto& left = recovered.left) {
    for (const entry& e : left->configurations) follow(e);
    log_.skip_to({left->end.at, left->end.hash}, left->terms);
    applied_ = std::max(from, left->end.at.index);
  }
  for (entry& e : recovered.entries) {
    follow(e);
    log_.append(std::move(e));
  }
  apply_handed_ = applied_;
  if (snapshot_ && applied_ == from && log_.place_at(from) != log_place{snapshot_->at, snapshot_->hash})
    begin_at(*snapshot_);
}

// Everything before the snapshot's end is replaced by it, everything after it is void.
CONFMAN_DECL void raft_core::begin_at(const snapshot_meta& meta) {
  CONFMAN_ASSERT(!is_leader(), "a leader never truncates");
  const log_place end{meta.at, meta.hash};
  log_.reset(end);
  writes_.reset(end);
  configurations_.reset(meta.members_at, meta.members);
  uncommitted_bytes_ = 0;
  stored_first_ = meta.at.index + 1;
  stored_base_ = end;
  state_.commit = applied_ = apply_handed_ = meta.at.index;
}

CONFMAN_DECL std::error_code raft_core::check_history(node_id leader, std::span<const term_span> shown) {
  const log_index end = state_.commit;
  for (const term_span& s : shown) {
    if (s.first > end) {
      // Terms never fall along a log, so there is none above this one at our last committed entry.
      if (s.term < log_.term_at(end)) return check_place(leader, {s.term, end});
      continue;
    }
    for (const log_index i : {s.first, std::min(s.last, end)})
      if (const std::error_code error = check_place(leader, {s.term, i})) return error;
  }
  return {};
}

CONFMAN_DECL bool raft_core::install(const snapshot_meta& meta) {
  if (meta.at.term > highest_term || !meta.at.index || meta.at.index > highest_index) return false;
  if (meta.at.index <= state_.commit) {
    // We already have all that the snapshot contains. The leader still has to hear that, or it would go on
    // offering snapshots.
    acknowledge(state_.commit);
    return false;
  }
  const bool known = log_.matches(meta.at);
  // Equal places have equal histories (log matching, paper 5.3), and a leader has every committed entry
  // (paper, 5.4.3). A violation means a stale data directory, or broken hardware or code, so no data is
  // discarded.
  if (known ? log_.hash_at(meta.at.index) != meta.hash : is_leader()) return false;
  if (meta.at.term > state_.term) become_follower(meta.at.term, node_id{});
  if (known) {
    // "If existing log entry has same index and term as snapshot's last included entry, retain log entries
    // following it and reply" (paper, figure 13, 6). Only what is committed gets into a snapshot.
    commit_to(meta.at.index);
  } else {
    begin_at(meta);  // "discard the entire log" (paper, figure 13, 7 and 8)
    snapshot_ = meta;
  }
  acknowledge(meta.at.index);
  check_invariants();
  return !known;
}

CONFMAN_DECL void raft_core::acknowledge(log_index match) {
  if (leader_ && leader_ != options_.self) send_when_durable(leader_, append_ok{match});
}

CONFMAN_DECL snapshot_meta raft_core::describe_snapshot() const {
  CONFMAN_ASSERT(applied_, "a snapshot contains something");
  // The configuration in force at that place: a later one is not committed yet, or not in this state
  // (thesis, 5.1.1).
  const configuration_log::placed& in_force = configurations_.at(applied_);
  const log_place end = *log_.place_at(applied_);
  return {end.at, end.hash, in_force.second, in_force.first};
}

CONFMAN_DECL void raft_core::compacted(const snapshot_meta& meta, log_index keep_from) {
  if (snapshot_ && meta.at.index < snapshot_->at.index) return;
  CONFMAN_ASSERT(meta.at.index <= state_.commit, "a snapshot contains only what is committed");
  CONFMAN_ASSERT(keep_from <= meta.at.index + 1, "only what a snapshot holds is released");
  CONFMAN_ASSERT(log_.hash_at(meta.at.index).value_or(meta.hash) == meta.hash, "a snapshot is of this log");
  snapshot_ = meta;
  configurations_.compact_to(std::min(meta.at.index, applied_));
  keep_from = std::min(keep_from, applied_ + 1);
  if (keep_from > stored_first_) {
    const log_index last_gone = keep_from - 1;
    stored_base_ = log_.place_at(last_gone);
    if (last_gone == meta.at.index) stored_base_ = log_place{meta.at, meta.hash};
    stored_first_ = keep_from;
    writes_.release(keep_from);
  }
  trim();
  check_invariants();
}

// Memory keeps what a follower is likely to need next, and all that is not applied or not durable yet. Every
// entry is dropped once: O(1) amortised. But a snapshot may release all that the cache holds, and freeing
// that at once would hold everything else up. So one call drops at most max_trimmed_entries, and on top of
// them as many as its input has made droppable (`just_droppable`), so that no backlog grows; ticks and later
// inputs drop the rest.
CONFMAN_DECL void raft_core::trim(std::size_t just_droppable) {
  const log_index droppable = std::min(applied_, writes_.stable());
  const log_index limit = std::min(droppable, log_.base().index + (max_trimmed_entries + just_droppable));
  log_.compact_to(std::min(stored_first_ - 1, limit));
  while (log_.bytes() > options_.max_cached_bytes && log_.base().index < limit) {
    log_.compact_to(log_.base().index + 1);
  }
  if (log_.bytes() > options_.max_spare_bytes) {
    log_index spare = limit;
    if (const leader_role* const self = as_leader())
      for (const progress& p : self->peers) spare = std::min(spare, p.match);
    for (log_index next = log_.first_index(); next <= spare && log_.bytes() > options_.max_spare_bytes;
         ++next)
      log_.compact_to(next);
  }
  log_.raise_floor(stored_first_ - 1);
}

// Cuts off the part of an append that is before the entries in memory: what was dropped from memory is
// committed, and check_append() has compared its end.
CONFMAN_DECL void raft_core::skip_compacted(append_request& body) {
  const version base = log_.base();
  const std::size_t known = static_cast<std::size_t>(base.index - body.previous.index);
  CONFMAN_ASSERT(known < body.entries.size(), "an append of nothing new has been answered");
  body.previous = base;
  body.entries.erase(body.entries.begin(), body.entries.begin() + static_cast<std::ptrdiff_t>(known));
}

// The place that the next append to this follower has to name as the one before it; nothing if only the disk
// knows it.
CONFMAN_DECL std::optional<log_place> raft_core::place_before(const progress& peer) const {
  const log_index index = peer.next - 1;
  if (std::optional<log_place> place = log_.place_at(index)) return place;
  if (stored_base_ && stored_base_->at.index == index) return stored_base_;
  if (peer.before && peer.before->at.index == index) return peer.before;
  if (snapshot_ && snapshot_->at.index == index) return log_place{snapshot_->at, snapshot_->hash};
  return std::nullopt;
}

// The follower needs entries that are not in memory. They are read from the disk, off this queue; if they
// were released, the follower gets a snapshot instead (paper, section 7: "the leader must occasionally send
// snapshots to followers that lag behind").
CONFMAN_DECL void raft_core::read_or_snapshot(progress& peer, log_index from) {
  if (from < stored_first_) return want_snapshot(peer);
  peer.fetching = from;
  const log_index last = std::min(log_.base().index, peer.next - 1 + options_.max_append_entries);
  fetches_.push_back({peer.id, from, last, options_.max_append_bytes});
}

CONFMAN_DECL void raft_core::want_snapshot(progress& peer) {
  CONFMAN_ASSERT(snapshot_, "what is released, a snapshot holds");
  peer.become_snapshot();
  snapshots_wanted_.push_back(peer.id);
}

CONFMAN_DECL bool raft_core::is_of_log(log_index from, const std::vector<entry>& entries) const {
  for (const entry& e : entries) {
    if (e.index != from || log_.term_at(e.index) != e.term) return false;
    from = from + 1;
  }
  return !entries.empty();
}

// What was asked for is durable and committed, so that it can't change until the answer comes; but the
// follower may need something else by then.
CONFMAN_DECL void raft_core::entries_fetched(node_id peer, log_index from, std::vector<entry> entries) {
  leader_role* self = as_leader();
  progress* p = self ? self->find(peer) : nullptr;
  if (!p || p->fetching != from) return;
  p->fetching.reset();
  if (from != p->next && from + 1 != p->next) return;
  if (!is_of_log(from, entries)) {
    // The entries are unreadable, or were released meanwhile. If no snapshot helps, the leader tries again
    // when it next hears the follower.
    if (snapshot_ && snapshot_->at.index >= p->next) return want_snapshot(*p);
    p->become_probe(p->state == progress_state::probe ? p->next : p->match + 1);
    p->probe_sent = true;
    return;
  }
  if (from + 1 == p->next) {
    p->before = log_place{{entries.front().term, from}, entries.front().hash};
    entries.erase(entries.begin());
  }
  if (entries.size() > options_.max_append_entries) entries.resize(options_.max_append_entries);
  const std::optional<log_place> previous = place_before(*p);
  if (entries.empty() || !previous || !(p->state == progress_state::probe || window_open(*p))) return;
  send_entries(*p, *previous, std::move(entries));
}

// Asks, by an append at the end of the log, where a follower stands: the answer tells whether it needs a
// snapshot. The leader sends it when it hears the follower again, or at the latest after an election timeout.
CONFMAN_DECL void raft_core::ask_again(progress& peer) {
  peer.become_probe(last_for(peer) + 1);
  peer.probe_sent = true;
}

CONFMAN_DECL void raft_core::snapshot_failed(node_id peer) {
  leader_role* self = as_leader();
  progress* p = self ? self->find(peer) : nullptr;
  if (p && p->state == progress_state::snapshot) ask_again(*p);
}

// Once per election timeout the leader asks a follower that gave no news: a snapshot, its acknowledgement or
// a probe may be lost.
CONFMAN_DECL void raft_core::ask_silent_peers() {
  leader_role* self = as_leader();
  if (!self) return;
  for (progress& p : self->peers) {
    const bool waits = p.state == progress_state::snapshot || p.probe_sent;
    p.probe_ticks = waits ? p.probe_ticks + 1 : 0;
    if (p.probe_ticks < options_.election_ticks) continue;
    p.probe_ticks = 0;
    if (p.state == progress_state::snapshot) p.become_probe(last_for(p) + 1);
    p.probe_sent = false;
  }
}

}  // namespace confman::detail
