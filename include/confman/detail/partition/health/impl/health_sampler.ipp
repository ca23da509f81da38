#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/partition/health/health_sampler.hpp"
#include "confman/detail/partition/host/host.hpp"

namespace confman::detail {

CONFMAN_DECL bool health_sampler::sample(const host& below, health_time now,
                                         const std::vector<host_health>& hosts, bool hosts_changed) {
  const bool disk_changed = sample_disk(below, now);
  const std::uint64_t turns = below.figures().group_turns;
  const bool starting = !below.ready();
  if (std::exchange(report_.starting, starting) != starting) undecided_ = true;
  if (std::exchange(group_turns_, turns) == turns && !undecided_ && !hosts_changed) return disk_changed;
  undecided_ = false;
  report_.led.clear();
  report_.backlogs.clear();
  report_.unheard.clear();
  report_.old_leaders.clear();
  for (const host_health& h : hosts)
    if (h.liveness != host_liveness::live) report_.unheard.push_back(h.id);
  usage_ = {0, 0, 0, below.options().group.max_state_bytes};
  for (const replica_id replica : below.replicas()) {
    const group_id id = replica.group;
    const group& g = *below.find(id);
    const bool leads = g.core().role() == role::leader;
    if (groups_.size() <= id.value()) groups_.resize(id.value() + 1);
    sample_backlog(id, g, now);
    if (leads) sample_followers(below, id, g, now);
    if (const node_id leader = g.core().leader(); leader && below.reads(leader) < reports_since)
      report_.old_leaders.push_back({id, leader});
    if (id == meta_group) continue;
    const map_state& state = *below.state(id);
    if (leads) usage_.led_keys += state.read().size();
    usage_.bytes += state.state_bytes();
    usage_.largest_partition_bytes =
        std::max<std::uint64_t>(usage_.largest_partition_bytes, state.state_bytes());
  }
  return true;
}

CONFMAN_DECL bool health_sampler::sample_disk(const host& below, health_time now) {
  const std::uint64_t writes = below.figures().writes;
  if (std::exchange(writes_, writes) != writes) write_seen_ = now;
  std::optional<health_time> since;
  if (below.write_in_flight() && now - write_seen_ >= behind_from * election_) since = write_seen_;
  return std::exchange(report_.disk_stalled_since, since) != since;
}

CONFMAN_DECL void health_sampler::sample_backlog(group_id id, const group& g, health_time now) {
  sampled_group& s = groups_[id.value()];
  const log_index commit = g.core().commit(), applied = g.core().applied();
  // If the commit index has fallen, this is a new replica of the group.
  if (applied >= s.awaited || commit < s.awaited) {
    s.awaited = commit;
    s.awaited_since = now;
  }
  if (applied >= s.awaited) return;
  if (now - s.awaited_since >= behind_from * election_)
    report_.backlogs.push_back({id, {s.awaited_since, commit - applied}});
  else
    undecided_ = true;
}

CONFMAN_DECL void health_sampler::sample_followers(const host& below, group_id id, const group& g,
                                                   health_time now) {
  const raft_core& core = g.core();
  sampled_group& s = groups_[id.value()];
  if (std::exchange(s.led_in, core.term()) != core.term()) s.followers.clear();
  std::vector<node_id> members = core.members().ids();
  std::sort(members.begin(), members.end());
  std::erase_if(s.followers,
                [&](const follower& f) { return !std::binary_search(members.begin(), members.end(), f.id); });
  report_.led.push_back({id, core.term()});
  std::vector<reported_replica>& replicas = report_.led.back().replicas;
  replicas.reserve(members.size());
  std::size_t next = 0;  // The followers are sorted like the members.
  for (const node_id member_id : members) {
    replicas.push_back({member_id, core.members().is_voter(member_id), !below.silent(member_id)});
    const progress* const known = core.progress_of(member_id);
    if (member_id == below.self() || !known) continue;
    if (next == s.followers.size() || s.followers[next].id != member_id)
      s.followers.insert(s.followers.begin() + static_cast<std::ptrdiff_t>(next), follower{member_id, now});
    reported_replica& r = replicas.back();
    r.lag = lag_of(s.followers[next++], g, now);
    if (r.voter || id == meta_group) continue;
    const auto [sent, size] = g.snapshot_senders().sent_to(member_id);
    r.fill = known->state == progress_state::snapshot
                 ? reported_fill{true, sent, size}
                 : reported_fill{false, known->match.value(), core.log().last_index().value()};
  }
}

// The lag counts from the leader's last entry and not from its commit index, which would stand still if most
// followers hung.
CONFMAN_DECL std::optional<reported_lag> health_sampler::lag_of(follower& f, const group& g,
                                                                health_time now) {
  const raft_core& core = g.core();
  const progress& known = *core.progress_of(f.id);
  const log_index last = core.log().last_index();
  const auto lag =
      std::chrono::duration_cast<health_time>(f.times.lag(commit_times::time_point(now), last, known.match));
  const bool overdue = lag >= behind_from * election_;
  // In the first election timeout the lag is underestimated, because the earlier history is unknown.
  const bool measured =
      now - f.first_seen >= election_ || known.match + core.options().promotion_lag >= core.commit();
  if (overdue || !known.match || known.state == progress_state::snapshot)
    f.behind = true;
  else if (lag < election_ && measured)
    f.behind = false;
  if (!overdue && (f.behind || known.match < last)) undecided_ = true;
  if (!f.behind) return std::nullopt;
  // Until the follower has answered this leader, the number of entries that it lacks is unknown.
  return reported_lag{now - lag, known.match && known.match < last ? last - known.match : 0};
}

}  // namespace confman::detail
