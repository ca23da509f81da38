#pragma once

#include <algorithm>
#include <set>
#include <string>

#include "confman/detail/monitor/lag_times.hpp"
#include "confman/detail/partition/health/health_events.hpp"
#include "confman/detail/partition/health/health_text.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"

namespace confman::detail {

// --- topics

CONFMAN_DECL void health_topic::note(health_time now, health_time delay, node_id subject) {
  fault& f = faults_.try_emplace(subject, fault{now, now, delay}).first->second;
  f.noted_at = now;
  f.delay = delay;
}

CONFMAN_DECL bool health_topic::open(node_id subject) const {
  const auto found = faults_.find(subject);
  return found != faults_.end() && found->second.announced_at;
}

CONFMAN_DECL health_topic::news health_topic::take(health_time now, health_time quiet_period) {
  const bool may_announce = now + (burst - 1) * interval >= refilled_at_;
  news due;
  for (auto at = faults_.begin(); at != faults_.end();) {
    fault& f = at->second;
    const bool present = f.noted_at == now;
    if (!present && (!f.announced_at || now - f.noted_at >= quiet_period)) {
      if (f.announced_at) due.recovered.push_back(at->first);
      at = faults_.erase(at);
      continue;
    }
    if (present && may_announce && now - f.since >= f.delay &&
        (!f.announced_at || now - *f.announced_at >= reminder)) {
      f.announced_at = now;
      due.faulty.push_back(at->first);
    }
    ++at;
  }
  if (!due.faulty.empty()) refilled_at_ = std::max(refilled_at_, now) + interval;
  return due;
}

CONFMAN_DECL void health_topic::pause(health_time now) {
  std::erase_if(faults_, [](const auto& each) { return !each.second.announced_at; });
  for (auto& each : faults_) each.second.noted_at = now;
}

// --- health

[[nodiscard]] inline std::vector<node_id> silent_hosts_in(const cluster_health& health) {
  std::vector<node_id> silent;
  for (const host_health& h : health.hosts)
    if (h.liveness == host_liveness::silent) silent.push_back(h.id);
  return silent;
}

CONFMAN_DECL void health_events::update(health_time now, const cluster_health& health) {
  if (health.known) follow_isolation(now, health);
  if (!health.known || health.cut_off) {
    for (health_topic* const topic : {&silent_, &lagging_, &stalled_}) topic->pause(now);
    for (health_topic& topic : groups_) topic.pause(now);
    return;
  }
  follow_silence(now, health);
  follow_lag(now, health);
  follow_groups(now, health);
  follow_moves(now, health);
}

CONFMAN_DECL void health_events::follow_isolation(health_time now, const cluster_health& health) {
  if (health.cut_off) cut_off_.note(now, fault_delay * election_);
  const health_topic::news news = cut_off_.take(now, 2 * election_);
  if (!news.recovered.empty())
    sink_({severity::info, event_kind::peer, {}, "this host is no longer cut off from its cluster"});
  if (news.faulty.empty()) return;
  const std::vector<node_id> silent = silent_hosts_in(health);
  sink_({severity::warning, event_kind::peer, errc::no_leader,
         "this host is cut off: it hears only " + std::to_string(health.hosts.size() - silent.size()) +
             " of " + std::to_string(health.hosts.size()) +
             " hosts, counting itself. Writes through it fail for " +
             partitions_text(health, group_condition::no_majority) +
             " and for the directory group. Check this host's network; if it works, check whether " +
             name_hosts(silent) + (silent.size() == 1 ? " is running" : " are running")});
}

CONFMAN_DECL void health_events::end_host_faults(const cluster_health& health,
                                                 const std::vector<node_id>& hosts, event_kind kind,
                                                 const char* text) {
  std::vector<node_id> present, removed;
  for (const node_id id : hosts) (health.find(id) ? present : removed).push_back(id);
  const auto tell = [&](const std::vector<node_id>& list, const char* state) {
    if (!list.empty())
      sink_({severity::info, kind, {}, name_hosts(list) + (list.size() == 1 ? " is " : " are ") + state});
  };
  tell(present, text);
  tell(removed, "no longer part of the cluster");
}

CONFMAN_DECL void health_events::follow_silence(health_time now, const cluster_health& health) {
  for (const host_health& h : health.hosts)
    if (h.liveness == host_liveness::silent)
      silent_.note(now, (h.stopping ? orderly_stop_delay : fault_delay) * election_, h.id);
  const health_topic::news news = silent_.take(now, 2 * election_);
  end_host_faults(health, news.recovered, event_kind::peer, "back");
  if (news.faulty.empty()) return;
  health_time shortest = health_time::max();
  for (const node_id id : news.faulty) shortest = std::min(shortest, health.find(id)->silence);
  sink_({severity::warning, event_kind::peer, errc::timed_out,
         name_hosts(news.faulty) + (news.faulty.size() == 1 ? " has" : " have") + " been silent for " +
             rough_time(shortest) +
             ": start or restart the process, or check the network; remove a host that is permanently lost"});
}

// A host that returns has a large lag at once, so it gets the same time to catch up as any other.
CONFMAN_DECL void health_events::follow_lag(health_time now, const cluster_health& health) {
  for (const host_health& h : health.hosts) {
    const bool live = h.liveness == host_liveness::live;
    if (live ? h.replicas_behind != 0 : lagging_.open(h.id))
      lagging_.note(now, h.lagging ? fault_delay * election_ : health_topic::never, h.id);
  }
  health_topic::news news = lagging_.take(now, 2 * election_);
  end_host_faults(health, news.recovered, event_kind::lag, "no longer behind");
  if (news.faulty.empty()) return;
  std::string what =
      lag_text(*health.find(news.faulty.front())) + ": check its disk, its load and the network";
  news.faulty.erase(news.faulty.begin());
  if (!news.faulty.empty()) what += ". The same applies to " + name_hosts(news.faulty);
  sink_({severity::warning, event_kind::lag, errc::timed_out, std::move(what)});
}

// Says what to do about under-replicated groups if no host is silent. A silent voter then has a broken link.
[[nodiscard]] inline std::string remedy_among_live_hosts(const cluster_health& health) {
  std::set<node_id> unlinked;
  const auto search = [&unlinked](const group_health& g) {
    for (const replica_health& r : g.replicas)
      if (r.voter && r.state == replica_state::silent) unlinked.insert(r.host);
  };
  search(health.directory);
  for (const group_health& g : health.partitions) search(g);
  if (!unlinked.empty())
    return "check the network between " + name_hosts({unlinked.begin(), unlinked.end()}) +
           " and the other hosts";
  if (!std::all_of(health.hosts.begin(), health.hosts.end(), std::mem_fn(&host_health::healthy)))
    return "check the hosts that are behind";
  return health.move_counts.moving != 0 ? "wait until the moves have finished"
                                        : "add a host, or resume one that is drained";
}

// Returns the warning about the `count` partitions in this condition, and about the directory group.
[[nodiscard]] inline std::string group_warning(const cluster_health& health, group_condition condition,
                                               std::uint32_t count) {
  const bool directory = health.directory.condition == condition, one = count + (directory ? 1 : 0) == 1;
  std::string what = count == 0 ? "" : partitions_text(health, condition);
  if (directory) what += count == 0 ? "the directory group" : " and the directory group";
  const std::vector<node_id> silent = silent_hosts_in(health);
  if (condition == group_condition::no_leader)
    return what + (one ? " has" : " have") +
           " no leader, so writes fail: check that the hosts reach each other, and that their disks work";
  const std::string start = silent.empty() ? "" : "start " + name_hosts(silent);
  if (condition == group_condition::no_majority)
    return what + (one ? " has" : " have") + " no majority, so writes fail: " +
           (silent.empty() ? "check the hosts' disks and the network between them"
                           : start + "; recover the partitions only if the hosts' data is permanently lost");
  return what + (one ? " is" : " are") + " under-replicated: " +
         (silent.empty() ? remedy_among_live_hosts(health) : start + ", or remove what is permanently lost") +
         ". Do not stop another host meanwhile";
}

CONFMAN_DECL void health_events::follow_groups(health_time now, const cluster_health& health) {
  const partition_totals& totals = health.partition_counts;
  const std::array counts{totals.under_replicated, totals.no_leader, totals.no_majority};
  constexpr std::array conditions{group_condition::under_replicated, group_condition::no_leader,
                                  group_condition::no_majority};
  constexpr std::array all_clear{"no partition is under-replicated any more",
                                 "no partition lacks a leader any more",
                                 "no partition lacks a majority any more"};
  bool restart = false, outage = false;
  for (const host_health& h : health.hosts)
    if (h.liveness == host_liveness::silent)
      (h.stopping && h.silence < orderly_stop_delay * election_ ? restart : outage) = true;
  bool this_or_worse = false;
  for (std::size_t i = conditions.size(); i-- != 0;) {
    const bool present = counts[i] != 0 || health.directory.condition == conditions[i];
    const bool mild = conditions[i] == group_condition::under_replicated;
    this_or_worse = this_or_worse || present;
    if (present && !(mild && restart && !outage))
      groups_[i].note(now, (mild ? under_replicated_delay : fault_delay) * election_);
    else if (this_or_worse && groups_[i].open())
      groups_[i].note(now, health_topic::never);
    const health_topic::news news = groups_[i].take(now, 2 * election_);
    const event_kind kind = mild ? event_kind::lag : event_kind::leader;
    if (!news.faulty.empty())
      sink_({severity::warning, kind, mild ? errc::timed_out : errc::no_leader,
             group_warning(health, conditions[i], counts[i])});
    if (news.recovered.empty()) continue;
    std::string what = all_clear[i];
    if (totals.unknown != 0)
      what += ", but the state of " + partitions_text(health, group_condition::unknown) + " is unknown";
    sink_({severity::info, kind, {}, std::move(what)});
  }
}

CONFMAN_DECL void health_events::follow_moves(health_time now, const cluster_health& health) {
  const move_totals& totals = health.move_counts;
  const std::vector<move_health>& moves = health.moves;
  if (totals.stalled != 0) stalled_.note(now, health_time(0));
  const health_topic::news news = stalled_.take(now, 2 * election_);
  if (!news.recovered.empty())
    sink_({severity::info, event_kind::members, {}, "no partition move is stalled any more"});
  if (!news.faulty.empty()) {
    const move_health& first = *std::find_if(moves.begin(), moves.end(), std::mem_fn(&move_health::stalled));
    sink_({severity::warning, event_kind::members, errc::timed_out,
           std::to_string(totals.stalled) + (totals.stalled == 1 ? " move has" : " moves have") +
               " stalled, with no progress for " + rough_time(first.idle) + " (" + move_text(first) +
               "): check the target host and its disk; if it is permanently lost, remove it"});
  }
  if (moves.empty()) return progress_at_.reset();
  if (!progress_at_) progress_at_ = now + first_progress * election_;
  if (now < *progress_at_ || totals.stalled == totals.moving) return;
  progress_at_ = now + later_progress * election_;
  const auto running = std::find_if(moves.begin(), moves.end(), [](const move_health& m) {
    return !m.stalled && m.phase > move_phase::waiting;
  });
  sink_({severity::info,
         event_kind::members,
         {},
         std::to_string(totals.finished) + " of " + std::to_string(totals.finished + totals.moving) +
             " partition moves have finished (" +
             move_text(running == moves.end() ? moves.front() : *running) + ")"});
}

// --- the shard map

CONFMAN_DECL void log_shard_map_changes(const shard_map& before, const shard_map& after, node_id self,
                                        const std::function<void(event)>& sink) {
  const auto tell = [&sink](node_id id, const char* news) {
    sink({severity::info, event_kind::members, {}, "host " + std::to_string(id.value()) + news});
  };
  for (const shard_host& h : after.hosts) {
    const shard_host* const known = before.find(h.id);
    if (before.hosts.empty() || (known && *known == h)) continue;
    if (h.state == host_state::active) tell(h.id, known ? " accepts partitions again" : " has joined");
    if (h.state == host_state::draining)
      tell(h.id, " is being drained: its partitions are moving to other hosts");
    if (h.state == host_state::leaving)
      tell(h.id, " is being removed: other hosts are taking over its partitions");
  }
  for (const shard_host& h : before.hosts)
    if (!after.find(h.id)) tell(h.id, " was removed");
  const auto moves = [](const shard_map& map) {
    return std::any_of(map.shards.begin(), map.shards.end(), [](const shard& s) { return s.moving; });
  };
  if (moves(before) != moves(after))
    tell(self, moves(after) ? " reports that partitions have started to move"
                            : " reports that all partition moves have finished");
}

}  // namespace confman::detail
