// These functions quiesce and wake groups (ADR 30).
//
// A leader quiesces its group, and puts it on a list for each follower that has the whole log. Each beat
// names that list, and so counts as a heartbeat of every group on it. A follower stays quiesced only while
// beats name a list with its group. So a lost message is harmless: the follower wakes, and Raft continues.
#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/partition/host/host_groups.hpp"

namespace confman::detail {

[[nodiscard]] inline const quiesced_group* find_quiesced_group(const std::vector<quiesced_group>& marks,
                                                               group_id group) {
  const auto of = [](const quiesced_group& mark) { return replica_route::unpack(mark.route).group; };
  const auto at = std::partition_point(marks.begin(), marks.end(),
                                       [&](const quiesced_group& m) { return of(m) < group; });
  return at != marks.end() && of(*at) == group ? &*at : nullptr;
}

// Returns whether the leader's list lets the follower be quiesced with its current term and log.
[[nodiscard]] inline bool quiesced_by(const std::vector<quiesced_group>& marks, const hosted_replica& r) {
  const quiesced_group* const mark = find_quiesced_group(marks, r.id.group);
  return mark && mark->term == r.core().term() && mark->commit == r.core().log().last_index();
}

// --- peers ---

CONFMAN_DECL const host_peer* host_groups::peer(node_id id) const noexcept {
  const auto found = peers_.find(id);
  return found == peers_.end() ? nullptr : &found->second;
}

CONFMAN_DECL host_peer* host_groups::meet(node_id id) {
  if (const auto found = peers_.find(id); found != peers_.end()) return &found->second;
  if (peers_.size() >= 2 * std::size_t{max_hosts}) return nullptr;
  host_peer& p = peers_[id];
  p.heard_at = now_;
  return &p;
}

CONFMAN_DECL void host_groups::follow(const configuration& hosts) {
  for (const node_id id : hosts.ids())
    if (id != raft().self) (void)meet(id);
  for (auto& [id, p] : peers_) {
    const member* const listed = hosts.find_member(id);
    p.listed = listed != nullptr;
    p.bound = listed ? listed->incarnation : incarnation_id{};
  }
}

// Each group checks the sender of its heartbeat itself, because its configuration may be newer.
CONFMAN_DECL std::error_code host_groups::receive_beat(const message& m, std::string_view bytes) {
  result<coalesced_heartbeat> beat = decode_beat(bytes);
  if (!beat) return beat.error().code;
  host_peer* const p = meet(m.from);
  if (p && (!p->bound || p->bound == m.incarnation)) hear(m.from, *p, m, *beat);
  for (const group_heartbeat& group_beat : beat->group_beats) {
    message one{m.cluster, group_beat.route, m.from, m.to, m.incarnation, group_beat.term, {}, m.reads};
    if (group_beat.answer)
      one.body = heartbeat_response{group_beat.round, group_beat.clock};
    else
      one.body = heartbeat{group_beat.commit, group_beat.round, group_beat.clock};
    (void)deliver(std::move(one), false);
  }
  return {};
}

CONFMAN_DECL void host_groups::hear(node_id id, host_peer& p, const message& m, coalesced_heartbeat& beat) {
  const bool same = p.speaks == m.incarnation;
  // A host that starts on an old image of its disk repeats numbers, so silence ends their order.
  const bool repeats = same && std::pair(beat.mine.boot, beat.sequence) <= std::pair(p.boot, p.sequence);
  if (repeats && !p.silent) return;
  const bool restarted = !same || repeats || beat.mine.boot != p.boot;
  if (restarted) {
    take_list(id, p, {});
    p.theirs_id = {};
    if (p.speaks && listener) listener->on_unreachable(id);
  }
  if (restarted || p.silent) {
    p.there_since = now_;
    news = true;
    if (p.silent) wake_led_with(id);  // They may have continued without that host.
  }
  if (std::exchange(p.stopping, beat.stopping) != beat.stopping) news = true;
  p.speaks = m.incarnation;
  p.boot = beat.mine.boot;
  p.sequence = beat.sequence;
  p.reads = m.reads;
  p.heard_at = now_;
  p.silent = p.broken = p.rejects = false;
  const host_time::distance boot = since_boot();
  p.clock = host_time::distance_of(beat.own_time, boot);
  if (!time_.agreed()) compare_clocks(host_time::distance_of(beat.cluster_time, boot));
  p.has_mine = beat.yours == quiesced_list_id{raft().boot, p.mine_number};
  if (beat.marks && beat.mine != p.theirs_id) {
    take_list(id, p, *std::move(beat.marks));
    p.theirs_id = beat.mine;
  }
  if (beat.mine != p.theirs_id) return;
  p.proved_at = now_;
  p.doubted = false;
}

CONFMAN_DECL void host_groups::take_list(node_id id, host_peer& p, std::vector<quiesced_group>&& marks) {
  for (const quiesced_group& old : p.theirs) {
    hosted_replica* const r = find(replica_route::unpack(old.route).group);
    if (r && r->quiesced && r->core().leader() == id && !quiesced_by(marks, *r)) touch(*r);
  }
  p.theirs = std::move(marks);
}

CONFMAN_DECL void host_groups::watch_peers() {
  for (auto at = peers_.begin(); at != peers_.end();) {
    const node_id id = at->first;
    host_peer& p = at->second;
    if (!p.doubted && since(p.proved_at) >= timeout()) {
      take_list(id, p, {});
      p.theirs_id = {};  // The peer then sends the list again.
      p.doubted = true;
    }
    if (!p.silent && since(p.heard_at) >= timeout()) {
      p.silent = news = true;
      wake_led_with(id);  // They may have lost their majority.
      if (listener) listener->on_unreachable(id);
    }
    bool needed = p.listed || !p.silent;
    if (!needed)
      for_each([&](const hosted_replica& r) { needed = needed || r.core().members().contains(id); });
    at = needed ? std::next(at) : peers_.erase(at);
  }
}

// Network delay makes a peer's clock look late, never early.
CONFMAN_DECL void host_groups::compare_clocks(std::optional<host_time::distance> peer_estimate) {
  const std::vector<member>& voters = find(meta_group)->core().members().incoming;
  std::vector<host_time::distance> heard;
  for (const member& voter : voters) {
    std::optional<host_time::distance> clock;
    if (voter.id == raft().self) {
      const std::int64_t own = owner_.wall_time();
      clock = host_time::distance_of(own, since_boot());
    } else if (const host_peer* const p = peer(voter.id); p && !p->silent) {
      clock = p->clock;
    }
    if (clock) heard.push_back(*clock);
  }
  const bool knew = time_.agreed().has_value();
  time_.agree(heard, voters.size(), peer_estimate);
  if (!time_.agreed()) return;
  owner_.on_time(*time_.agreed());
  news = news || !knew;  // The host may be ready now.
}

// --- waking ---

CONFMAN_DECL void host_groups::wake_led_with(node_id id) {
  for_each([&](hosted_replica& r) {
    if (r.leads() && r.core().members().contains(id)) touch(r);
  });
}

// A follower's election timer advances by the time for which its leader's host has been silent. So it
// campaigns and votes no later than if it had been awake, apart from the grace period.
CONFMAN_DECL void host_groups::wake(hosted_replica& r) {
  r.quiesced = false;
  if (!r.is_meta_group()) owner_.on_quiesced(partition_of(r.id.group), false);
  awake_.push_back(&r);
  ++wakes;
  const tick_count elapsed = turn_at_ - r.raft.now();
  tick_count missed = 0;
  if (r.leads()) {
    lists_stale_ = true;
  } else if (const host_peer* const leader = peer(r.core().leader())) {
    missed = std::min({elapsed, since(leader->proved_at + grace()), 2 * tick_count{raft().election_ticks}});
  }
  r.raft.skip_ticks(elapsed - missed);
  r.raft.tick(missed);
}

// A follower that is awake while its leader is quiesced gets its heartbeats from the list.
CONFMAN_DECL void host_groups::remind(hosted_replica& r) {
  for (const auto& [id, p] : peers_) {
    if (p.theirs.empty() || since(p.proved_at) > idle_beat_) continue;
    const quiesced_group* const mark = find_quiesced_group(p.theirs, r.id.group);
    if (!mark || mark->term < r.core().term()) continue;
    (void)deliver({raft().cluster, mark->route, id, raft().self, p.speaks, mark->term,
                   heartbeat{mark->commit, no_answer_needed}, p.reads},
                  false);
  }
}

// --- quiescing ---

CONFMAN_DECL bool host_groups::leader_may_quiesce(const hosted_replica& r) {
  if (stopping || now_ - r.worked_at < options_.quiesce_after) return false;
  const raft_core& core = r.core();
  for (const node_id id : core.members().ids()) {
    if (id == raft().self) continue;
    const host_peer* const p = meet(id);
    if (!p || (!p->silent && core.progress_of(id)->match != core.log().last_index())) return false;
  }
  const auto there = [this](const member& m) { return std::optional<bool>(alive(m.id)); };
  return count_votes(core.members(), there) == vote_result::won;
}

CONFMAN_DECL bool host_groups::follower_may_quiesce(const hosted_replica& r) const {
  const host_peer* const leader = peer(r.core().leader());
  return leader && !leader->doubted && quiesced_by(leader->theirs, r);
}

CONFMAN_DECL void host_groups::quiesce_idle_groups() {
  if (options_.quiesce_after == 0) return;
  std::erase_if(awake_, [this](hosted_replica* r) {
    if (r->due || r->held || r->collects || !r->raft.idle()) return false;
    r->quiesced = r->leads() ? leader_may_quiesce(*r) : follower_may_quiesce(*r);
    lists_stale_ = lists_stale_ || (r->quiesced && r->leads());
    if (r->quiesced && !r->is_meta_group()) owner_.on_quiesced(partition_of(r->id.group), true);
    return r->quiesced;
  });
}

// --- beats ---

CONFMAN_DECL void host_groups::make_lists() {
  for (auto& [id, p] : peers_) {
    std::vector<quiesced_group> marks;
    for (const auto& r : replicas_) {
      const progress* const follower = r && r->quiesced ? r->core().progress_of(id) : nullptr;
      if (follower && follower->match == r->core().commit())
        marks.push_back({r->route_to(id), r->core().term(), follower->match});
    }
    if (marks == p.mine) continue;
    p.mine = std::move(marks);
    p.mine_number = ++sequence_;
    p.has_mine = false;
  }
}

// Between turns, only the heartbeats of reads and elections are sent, and their answers.
CONFMAN_DECL void host_groups::send_beats(bool in_turn) {
  if (in_turn && std::exchange(lists_stale_, false)) make_lists();
  const bool to_all = in_turn && since(beat_at_) >= idle_beat_;
  if (to_all) {
    beat_at_ = turn_at_;
    compare_clocks(std::nullopt);
  }
  heartbeats_wait_ = false;
  const std::int64_t own_time = owner_.wall_time(), cluster_time = time_.at(since_boot());
  for (auto& [id, p] : peers_) {
    const bool known = p.listed || !p.mine.empty() || !p.theirs.empty();
    const bool with_list = in_turn && !p.has_mine && !p.silent;
    if (p.group_beats.empty() && !(known && (to_all || with_list))) continue;
    coalesced_heartbeat beat{++sequence_, stopping, {raft().boot, p.mine_number},
                             p.theirs_id, {},       std::move(p.group_beats)};
    if (with_list) beat.marks = p.mine;
    beat.own_time = own_time;
    beat.cluster_time = cluster_time;
    ++beats;
    send(id, 0, encode_beat(beat));
    p.group_beats = std::move(beat.group_beats);
    p.group_beats.clear();
  }
}

CONFMAN_DECL tick_count host_groups::quiet_ticks() const {
  if (!awake_.empty() || lists_stale_) return until_turn();
  tick_count next = beat_at_ + idle_beat_;
  for (const auto& [id, p] : peers_) {
    if (!p.silent) next = std::min(next, p.has_mine || !p.listed ? p.heard_at + timeout() : turn_at_);
    if (!p.doubted) next = std::min(next, p.proved_at + timeout());
  }
  const tick_count turn = raft().heartbeat_ticks;
  return until_turn() + (next > turn_at_ ? (next - turn_at_ - 1) / turn * turn : 0);
}

}  // namespace confman::detail
