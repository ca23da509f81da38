#pragma once

#include <algorithm>
#include <new>
#include <utility>
#include <variant>

#include "confman/detail/core/quorum.hpp"
#include "confman/detail/monitor/node_monitor.hpp"

namespace confman::detail {

[[nodiscard]] inline std::string members_text(const configuration& members) {
  std::string text = members.joint() ? "the voters are changing from " + names_of(members.outgoing) + " to "
                                     : std::string("voters: ");
  text += names_of(members.incoming);
  return members.learners.empty() ? text : text + "; learners: " + names_of(members.learners);
}

[[nodiscard]] inline event lag_event(alarm::news news, const std::string& name,
                                     const follower_monitor& monitor) {
  if (news == alarm::news::ended) return {severity::info, event_kind::lag, {}, name + " has caught up"};
  const peer_metrics& peer = monitor.stats();
  const std::string entries =
      std::to_string(peer.lag_entries) + (peer.lag_entries == 1 ? " entry" : " entries");
  // `match` is 0 until the follower accepts entries from this leader, so the number that it lacks is unknown.
  std::string what = name;
  if (!monitor.answers()) {
    what += " has not answered for " + rough_time(peer.silence);
    if (peer.match && peer.lag_entries != 0) what += ", and is " + entries + " behind";
    what += ": start it, or check the network; if it is permanently lost, remove it";
  } else {
    what += " is " + (peer.match ? entries + " and " : "") + rough_time(peer.lag) + " behind" +
            (peer.needs_snapshot ? ": it is being sent a snapshot"
                                 : ": check its disk, its load and the network");
  }
  return {severity::warning, event_kind::lag, errc::timed_out, std::move(what)};
}

[[nodiscard]] inline event join_event(alarm::duration waited) {
  return {severity::warning, event_kind::leader, errc::no_leader,
          "no cluster has accepted this member's request to join for " + rough_time(waited) +
              worded(": check that the members in [[options.members]] are running and have a leader. If "
                     "[[options.join]] is set on every member, there is no cluster: to bootstrap one, "
                     "restart them without it")};
}

CONFMAN_DECL node_monitor::node_monitor(const group_options& options, std::chrono::milliseconds tick,
                                        std::size_t mailbox_capacity, std::function<void(event)> sink)
    : self_(options.raft.self),
      tick_(tick),
      election_ticks_(options.raft.election_ticks),
      election_timeout_(tick * election_ticks_),
      sink_(std::move(sink)),
      slow_disk_(quiet_timeouts * election_timeout_),
      queues_([full = alarm(quiet_timeouts * election_timeout_)] {
        const char* const requests = "max_pending_requests";
        return std::array<bounded_queue, 5>{{
            {queue_kind::mailbox, "requests waiting for the member's thread", requests, full},
            {queue_kind::writes, "pending writes", requests, full},
            {queue_kind::reads, "reads waiting for up-to-date state", requests, full},
            {queue_kind::uncommitted_entries, "entries waiting for a majority", requests, full},
            {queue_kind::uncommitted_bytes, "bytes waiting for a majority", "max_uncommitted_bytes", full},
        }};
      }()) {
  published_.id = self_;
  const auto bound = [this](queue_kind kind, std::size_t most) {
    published_.queues[static_cast<std::size_t>(kind)].bound = most;
  };
  bound(queue_kind::mailbox, mailbox_capacity);
  bound(queue_kind::writes, options.max_waiting);
  bound(queue_kind::reads, options.max_waiting);
  bound(queue_kind::uncommitted_entries, options.raft.max_uncommitted_entries);
  bound(queue_kind::uncommitted_bytes, options.raft.max_uncommitted_bytes);
  bound(queue_kind::state, options.max_state_bytes);
}

CONFMAN_DECL void node_monitor::started(const group& g, const std::string& directory,
                                        std::chrono::seconds snapshot_time) {
  started_ = true;
  leader_seen_ = now_;
  snapshot_ = g.newest_snapshot().value_or(snapshot_file{});
  snapshot_time_ = snapshot_time;
  const log_index last = g.core().log().last_index();
  sink_({severity::info,
         event_kind::life,
         {},
         "node " + std::to_string(self_.value()) +
             " has started: confman " CONFMAN_VERSION_STRING ", directory '" + directory +
             (last ? "', log up to entry " + std::to_string(last.value()) : "', empty log")});
  members(g.core().members());
}

CONFMAN_DECL void node_monitor::stopped() noexcept {
  if (!std::exchange(started_, false)) return;
  try {
    sink_({severity::info, event_kind::life, {}, "node " + std::to_string(self_.value()) + " has stopped"});
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the end needs no line in a log
  }
}

CONFMAN_DECL void node_monitor::members(const configuration& members) {
  std::vector<follower> next;
  for (const node_id id : members.ids()) {
    if (id == self_) continue;
    const follower* const known = find(id);
    next.push_back(known ? *known : follower{{id, election_timeout_, election_ticks_}, {}, {}});
    next.back().monitor.set_voter(members.is_voter(id));
    next.back().name = name_of(*members.find_member(id));
  }
  {
    const std::lock_guard lock(mutex_);
    published_.peers.reserve(next.size());  // This ensures that publish() cannot fail.
    published_.learners = members.learners.size();
    published_.voters = members.ids().size() - members.learners.size();
  }
  followers_ = std::move(next);
  if (members.incoming.empty()) return;  // A joining member knows no members yet.
  std::string text = members_text(members);
  if (text == reported_members_) return;  // Only a priority or an incarnation has changed.
  reported_members_ = text;
  members_limiter_.offer({severity::info, event_kind::members, {}, std::move(text)});
  emit_due(members_limiter_);
}

CONFMAN_DECL node_monitor::follower* node_monitor::find(node_id id) noexcept {
  for (follower& f : followers_)
    if (f.monitor.stats().id == id) return &f;
  return nullptr;
}

CONFMAN_DECL void node_monitor::sent(const message& m) noexcept {
  const auto* const beat = std::get_if<heartbeat>(&m.body);
  if (!beat || (beat->round & no_answer_needed) != 0) return;
  if (follower* const f = find(m.to)) f->monitor.asked(now_);
}

CONFMAN_DECL void node_monitor::received(node_id from, bool answers_heartbeat) noexcept {
  follower* const f = find(from);
  if (!f) return;
  f->monitor.heard(now_);
  if (answers_heartbeat) f->monitor.answered(now_);
}

CONFMAN_DECL std::uint64_t node_monitor::used(queue_kind kind, const group& g) noexcept {
  if (kind == queue_kind::writes) return g.waiting_writes();
  if (kind == queue_kind::reads) return g.waiting_reads();
  // The limits on uncommitted entries and bytes apply only to the leader.
  if (g.core().role() != role::leader) return 0;
  if (kind == queue_kind::uncommitted_entries) return g.core().log().last_index() - g.core().commit();
  return kind == queue_kind::uncommitted_bytes ? g.core().uncommitted_bytes() : 0;
}

CONFMAN_DECL void node_monitor::look_at_queues(const group& g) noexcept {
  for (bounded_queue& q : queues_) {
    const bool full = q.kind == queue_kind::mailbox
                          ? mailbox_full_.load(std::memory_order_relaxed) && mailbox_full_.exchange(false)
                          : used(q.kind, g) >= published_.queues[static_cast<std::size_t>(q.kind)].bound;
    q.was_full = q.was_full || full;
  }
}

CONFMAN_DECL void node_monitor::look_at_disk(const group& g) noexcept {
  const tick_count waited = g.disk().waited(g.now());
  const auto time = tick_ * static_cast<std::int64_t>(waited);
  // A write is slow after a third of the time at which a leader would step down.
  if (3 * waited >= g.disk().allowance() && time >= quick_write) slow_write_ = std::max(slow_write_, time);
}

CONFMAN_DECL void node_monitor::end_turn(const group& g, const map_state& map, bool running,
                                         const group_owner& wall) noexcept {
  try {
    follow_elections(g.core());
    follow_snapshots(g, wall);
    follow_followers(g.core(), running);
    if (running) {
      follow_leader(g.core());
      look_at_disk(g);
      follow_disk();
      follow_queues();
      emit_due(members_limiter_);
    }
  } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): a line in a log must not end the member
  }
  publish(g, map, running);
}

CONFMAN_DECL void node_monitor::follow_elections(const raft_core& core) noexcept {
  const bool stands = core.role() == role::candidate, leads = core.role() == role::leader;
  if (candidate_term_ && !(stands && core.term() == candidate_term_)) {
    if (!(leads && core.term() == candidate_term_)) ++elections_lost_;
    candidate_term_ = {};
  }
  if (stands) candidate_term_ = core.term();
  if (!core.leader() || core.term() == led_term_) return;
  led_term_ = core.term();
  ++leader_changes_;
  if (leads) ++elections_won_;
}

// Every failover has a moment without a leader, which is reported only if it lasts.
CONFMAN_DECL void node_monitor::follow_leader(const raft_core& core) {
  const node_id leader = core.leader();
  if (leader) leader_seen_ = now_;
  // Only a member that waits to join knows no voters.
  const bool is_ignored = core.members().incoming.empty() && now_ - leader_seen_ >= 10 * election_timeout_;
  const alarm::news news =
      leaderless_.update(now_, reported_leader_ ? now_ - leader_seen_ >= 2 * election_timeout_ : is_ignored);
  const auto name = [this](node_id id) {
    return "node " + std::to_string(id.value()) + (id == self_ ? " (this one)" : "");
  };
  if (leader && (core.term() != reported_term_ || news == alarm::news::ended)) {
    std::string what = name(leader) + " leads in term " + std::to_string(core.term().value());
    if (reported_leader_ && reported_leader_ != leader)
      what += "; the previous leader was " + name(reported_leader_);
    leader_limiter_.offer({severity::info, event_kind::leader, {}, std::move(what)});
    reported_leader_ = leader;
    reported_term_ = core.term();
  } else if (news != alarm::news::none && !reported_leader_) {
    if (is_ignored) leader_limiter_.offer(join_event(now_ - leader_seen_));
  } else if (news != alarm::news::none) {
    leader_limiter_.offer(
        {severity::warning, event_kind::leader, errc::no_leader,
         "no leader for " + rough_time(now_ - leader_seen_) + "; the last leader was " +
             name(reported_leader_) +
             ". Writes are waiting; check that a majority of the voters are running and can "
             "reach each other"});
  }
  emit_due(leader_limiter_);
}

CONFMAN_DECL void node_monitor::follow_followers(const raft_core& core, bool running) {
  for (follower& f : followers_) {
    if (const progress* const known = running ? core.progress_of(f.monitor.stats().id) : nullptr) {
      const alarm::news news = f.monitor.lead(now_, core.term(), core.commit(), *known);
      if (news != alarm::news::none) f.limiter.offer(lag_event(news, f.name, f.monitor));
    } else {
      f.monitor.stop_leading();
    }
    emit_due(f.limiter);
  }
}

CONFMAN_DECL void node_monitor::follow_disk() {
  const std::chrono::milliseconds took = std::exchange(slow_write_, {});
  const alarm::news news = slow_disk_.update(now_, took.count() != 0);
  if (news == alarm::news::none) return;
  if (news == alarm::news::ended)
    return sink_(
        {severity::info,
         event_kind::disk,
         {},
         "the disk is fast again: no slow write for " + rough_time(quiet_timeouts * election_timeout_)});
  sink_({severity::warning, event_kind::disk, errc::timed_out,
         std::string(news == alarm::news::began ? "the disk is slow" : "the disk is still slow") +
             ": a write to the log has taken " + rough_time(took) + " or more, and the election timeout is " +
             rough_time(election_timeout_) +
             "; check what else uses the disk, or give the log a dedicated disk"});
}

CONFMAN_DECL void node_monitor::follow_queues() {
  for (bounded_queue& q : queues_) {
    const alarm::news news = q.full.update(now_, std::exchange(q.was_full, false));
    if (news == alarm::news::none) continue;
    const std::string which = "the queue of " + std::string(q.holds);
    if (news == alarm::news::ended) {
      sink_({severity::info, event_kind::bound, {}, which + " has room again"});
      continue;
    }
    sink_({severity::warning, event_kind::bound, errc::busy,
           which + (news == alarm::news::began ? " is full" : " is still full") + " (the limit is options." +
               q.option + " = " + std::to_string(published_.queues[static_cast<std::size_t>(q.kind)].bound) +
               "), so new requests fail as busy: check for a slow leader or slow followers, reduce the load, "
               "or raise that limit"});
  }
}

CONFMAN_DECL void node_monitor::follow_snapshots(const group& g, const group_owner& wall) {
  if (const std::optional<snapshot_file>& newest = g.newest_snapshot(); newest && *newest != snapshot_) {
    snapshot_ = *newest;
    snapshot_time_ =
        std::chrono::duration_cast<std::chrono::seconds>(std::chrono::microseconds(wall.wall_time()));
    snapshot_limiter_.offer({severity::info,
                             event_kind::snapshot,
                             {},
                             "a snapshot up to entry " + std::to_string(snapshot_.at.index.value()) +
                                 " was saved (" + std::to_string(snapshot_.bytes) + " bytes)"});
  }
  emit_due(snapshot_limiter_);
}

CONFMAN_DECL void node_monitor::emit_due(event_limiter& limiter) {
  if (std::optional<event> due = limiter.take(now_)) sink_(*std::move(due));
}

// In a joint configuration, the old and the new voters each need a majority.
CONFMAN_DECL std::int64_t node_monitor::failure_tolerance(const configuration& members) noexcept {
  const auto spare = [this](const std::vector<member>& voters) {
    const auto healthy = std::count_if(voters.begin(), voters.end(), [this](const member& m) {
      const follower* const f = find(m.id);
      return m.id == self_ || (f && f->monitor.stats().healthy);
    });
    return static_cast<std::int64_t>(healthy) - static_cast<std::int64_t>(majority(voters.size()));
  };
  return members.joint() ? std::min(spare(members.incoming), spare(members.outgoing))
                         : spare(members.incoming);
}

CONFMAN_DECL void node_monitor::publish(const group& g, const map_state& map, bool running) noexcept {
  const raft_core& core = g.core();
  const std::lock_guard lock(mutex_);
  published_.running = running;
  published_.leader = running ? core.leader() : node_id{};
  published_.term = core.term();
  published_.failure_tolerance = published_.is_leader() ? failure_tolerance(core.members()) : 0;
  published_.leader_changes = leader_changes_;
  published_.elections_won = elections_won_;
  published_.elections_lost = elections_lost_;
  published_.peers.clear();
  for (const follower& f : followers_) published_.peers.push_back(f.monitor.stats());
  for (const bounded_queue& q : queues_)
    published_.queues[static_cast<std::size_t>(q.kind)].used = used(q.kind, g);
  published_.disk_is_slow = slow_disk_.raised();
  published_.last_index = core.log().last_index();
  published_.commit_index = core.commit();
  published_.applied_index = core.applied();
  published_.snapshot_index = snapshot_.at.index;
  published_.snapshot_bytes = snapshot_.bytes;
  published_.snapshot_time = snapshot_time_;
  published_.sessions = map.session_count();
  published_.live_sessions = map.live().size();
  published_.queues[static_cast<std::size_t>(queue_kind::state)].used = published_.map_bytes =
      map.state_bytes();
  published_.log_cache_bytes = core.log().bytes();
  published_.history_bytes = map.history_bytes();
}

CONFMAN_DECL metrics node_monitor::read() const {
  const std::lock_guard lock(mutex_);
  return published_;
}

}  // namespace confman::detail
