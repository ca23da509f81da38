#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail {

// The planner changes a shard map so that the active hosts have about equal loads.
class shard_planner {
 public:
  explicit shard_planner(shard_map& map) : map_(map) {
    for (const shard_host& h : map.hosts)
      if (h.state == host_state::active) loads_[h.id] = 0;
    for (const shard& s : map.shards)
      for (const shard_replica& r : s.replicas)
        if (!r.leaving) count(r.host, 1);
  }

  [[nodiscard]] static std::size_t staying(const shard& s) {
    const auto stays = [](const shard_replica& r) { return !r.leaving; };
    return static_cast<std::size_t>(std::count_if(s.replicas.begin(), s.replicas.end(), stays));
  }
  [[nodiscard]] static bool stays_on(const shard& s, node_id host) {
    const shard_replica* r = s.find(host);
    return r && !r->leaving;
  }

  // Returns the active host with the fewest replicas that can take one of this shard, or 0.
  [[nodiscard]] node_id taker(const shard& s) const {
    node_id best;
    for (const auto& [id, load] : loads_)
      if (can_take(s, id) && (!best || load < loads_.at(best))) best = id;
    return best;
  }

  void give(shard& s, node_id to) {
    s.replicas.push_back({to, ++s.generations, false});
    s.moving = true;
    count(to, 1);
  }
  // Moves the replica to the host `to`, or drops it if `to` is 0. Precondition: one replica remains.
  void move(shard& s, node_id from, node_id to) {
    if (to) give(s, to);
    for (shard_replica& r : s.replicas) r.leaving = r.leaving || r.host == from;
    s.moving = true;
    count(from, -1);
    if (s.leader != from) return;
    for (const shard_replica& r : s.replicas)
      if (!r.leaving) s.leader = r.host;
  }

  void balance_replicas() {
    while (move_one()) {
    }
  }

  void balance_leaders() {
    std::map<node_id, int> led;
    for (const auto& host : loads_) led[host.first] = 0;
    for (const shard& s : map_.shards) ++led[s.leader];
    for (bool again = true; again;) {
      again = false;
      for (const auto& host : loads_)
        while (shed_leader(host.first, led)) again = true;
    }
  }

 private:
  [[nodiscard]] static bool can_take(const shard& s, node_id host) {
    return !s.find(host) && s.generations < max_generation;
  }
  void count(node_id host, int more) {
    if (const auto found = loads_.find(host); found != loads_.end()) found->second += more;
  }

  // Moves one replica from a more loaded host to a less loaded one, if some shard allows it.
  bool move_one() {
    std::vector<std::pair<int, node_id>> order;
    order.reserve(loads_.size());
    for (const auto& [id, load] : loads_) order.emplace_back(load, id);
    std::sort(order.begin(), order.end());
    for (const auto& [least, to] : order)
      for (auto from = order.rbegin(); from != order.rend() && from->first > least + 1; ++from)
        if (shard* s = movable(from->second, to)) return move(*s, from->second, to), true;
    return false;
  }
  // Prefers a shard that isn't moving, so that each shard has a single learner to fill.
  [[nodiscard]] shard* movable(node_id from, node_id to) {
    shard* found = nullptr;
    for (shard& s : map_.shards) {
      if (!stays_on(s, from) || !can_take(s, to)) continue;
      if (!s.moving) return &s;
      if (!found) found = &s;
    }
    return found;
  }

  // Moves one leadership from `from` to a host that leads at least two fewer. The two may share no group, so
  // the search passes through hosts that take one group and give another.
  bool shed_leader(node_id from, std::map<node_id, int>& led) {
    std::map<node_id, shard*> reached_by{{from, nullptr}};
    std::vector<node_id> open{from};
    for (std::size_t next = 0; next < open.size(); ++next) {
      for (shard& s : map_.shards) {
        if (s.leader != open[next]) continue;
        for (const shard_replica& r : s.replicas) {
          if (r.leaving || loads_.count(r.host) == 0 || !reached_by.emplace(r.host, &s).second) continue;
          open.push_back(r.host);
          if (led[r.host] + 1 >= led[from]) continue;
          --led[from];
          ++led[r.host];
          for (node_id at = r.host; at != from;) at = std::exchange(reached_by[at]->leader, at);
          return true;
        }
      }
    }
    return false;
  }

  shard_map& map_;
  std::map<node_id, int> loads_;  // It counts each active host's staying replicas.
};

[[nodiscard]] inline std::string host_name(node_id id) {
  return "host " + std::to_string(id.value());
}

[[nodiscard]] inline failure no_such_host(node_id id) {
  return {errc::not_a_member, "there is no " + host_name(id) + " in this cluster; status() lists the hosts"};
}

inline void rebalance_shards(shard_map& map) {
  (void)replenish(map);
  shard_planner planner(map);
  planner.balance_replicas();
  planner.balance_leaders();
}

[[nodiscard]] inline failure begin_move(shard_map& map, const shard_change& change) {
  shard& s = map.shards[change.partition];
  const std::string what = "partition " + std::to_string(change.partition);
  const shard_replica* const from = s.find(change.host);
  const shard_host* const to = map.find(change.to);
  if (!to) return no_such_host(change.to);
  if (!from)
    return {errc::not_a_member, host_name(change.host) + " has no replica of " + what +
                                    "; the shard map in status() shows which hosts have one"};
  if (from->leaving && shard_planner::stays_on(s, change.to)) return {};
  if (shard_planner::stays_on(s, change.to))
    return {errc::already_a_member,
            host_name(change.to) + " already has a replica of " + what + "; choose another host"};
  if (from->leaving || s.find(change.to))
    return {errc::change_in_flight, what + " is still moving away from " +
                                        host_name(from->leaving ? change.host : change.to) +
                                        "; retry when the move has finished"};
  if (to->state != host_state::active)
    return {errc::bad_change, host_name(change.to) +
                                  " is being drained or removed, and can't take partitions; resume that "
                                  "host, or choose another host"};
  if (s.generations == max_generation)
    return {errc::bad_change,
            what + " can't be moved again: it has reached the maximum number of moves for a partition"};
  shard_planner(map).move(s, change.host, change.to);
  return {};
}

[[nodiscard]] inline failure begin_lead(shard_map& map, const shard_change& change) {
  shard& s = map.shards[change.partition];
  if (!shard_planner::stays_on(s, change.host))
    return {errc::not_a_member, host_name(change.host) + " has no replica of partition " +
                                    std::to_string(change.partition) +
                                    ", or its replica is moving away; first move a replica to that host"};
  s.leader = change.host;
  return {};
}

// Draining must preserve the number of replicas. Removal need not, because the host may be dead.
[[nodiscard]] inline failure vacate_host(shard_map& map, shard_host& host, host_state state) {
  host.state = state;
  shard_planner planner(map);
  for (std::size_t p = 0; p < map.shards.size(); ++p) {
    shard& s = map.shards[p];
    if (!shard_planner::stays_on(s, host.id)) continue;
    const node_id to = planner.taker(s);
    if (!to && (state == host_state::draining || shard_planner::staying(s) == 1))
      return {state == host_state::draining ? errc::bad_change : errc::last_voter,
              "no other host can take the replica of partition " + std::to_string(p) + " from " +
                  host_name(host.id) +
                  "; let another host join first, or wait for the current moves to finish"};
    planner.move(s, host.id, to);
  }
  planner.balance_leaders();
  return {};
}

[[nodiscard]] inline failure begin_host_change(shard_map& map, const shard_change& change) {
  const auto named = [&](const shard_host& h) { return h.id == change.host; };
  const auto host = std::find_if(map.hosts.begin(), map.hosts.end(), named);
  if (host == map.hosts.end()) return no_such_host(change.host);
  if (change.what == shard_change::action::remove) return vacate_host(map, *host, host_state::leaving);
  if (host->state == host_state::leaving)
    return {errc::bad_change, host_name(host->id) +
                                  " is being removed, so it can't be drained or resumed; after the removal "
                                  "has finished, it can rejoin with an empty directory"};
  if (change.what == shard_change::action::drain) return vacate_host(map, *host, host_state::draining);
  if (std::exchange(host->state, host_state::active) != host_state::active) rebalance_shards(map);
  return {};
}

CONFMAN_DECL shard_map found_shard_map(const std::vector<member>& founders, std::uint32_t partitions,
                                       std::uint32_t replicas) {
  shard_map map;
  map.replicas = replicas;
  for (const member& m : founders) {
    map.founders.push_back({m.id, m.incarnation});
    map.hosts.push_back({m.id, host_state::active});
  }
  for (partition_id p = 0; p < partitions; ++p) {
    shard& s = map.shards.emplace_back();
    for (const member& m : founding_members(map, p).incoming) s.replicas.push_back({m.id, 0, false});
    s.leader = founders[p % founders.size()].id;
  }
  return map;
}

CONFMAN_DECL configuration founding_members(const shard_map& map, partition_id partition) {
  configuration members;
  const std::size_t hosts = map.founders.size();
  for (std::size_t i = 0; i < hosts; ++i)
    if ((i + hosts - partition % hosts) % hosts < map.replicas) members.incoming.push_back(map.founders[i]);
  return members;
}

// Incarnations are random, and the first leader binds its electors before it writes the first map.
CONFMAN_DECL timeline_id founding_timeline(const shard_map& map) noexcept {
  if (map.founders.empty()) return {};
  std::uint64_t sum = 0;
  for (const member& m : map.founders) sum += m.incarnation.value();
  return timeline_id(std::max<std::uint64_t>(sum, 1));
}

CONFMAN_DECL result<shard_map> begin_change(shard_map map, const shard_change& change) {
  using action = shard_change::action;
  failure error;
  if (change.what == action::rebalance)
    rebalance_shards(map);
  else if (change.what != action::move && change.what != action::lead)
    error = begin_host_change(map, change);
  else if (change.partition >= map.shards.size())
    error = {errc::bad_change, "there is no partition " + std::to_string(change.partition) +
                                   "; the cluster has " + std::to_string(map.shards.size()) +
                                   ", numbered from 0"};
  else
    error = change.what == action::move ? begin_move(map, change) : begin_lead(map, change);
  if (error) return error;
  return map;
}

CONFMAN_DECL bool change_is_done(const shard_map& map, const shard_change& change) {
  const shard_host* const host = map.find(change.host);
  switch (change.what) {
    case shard_change::action::move: {
      const shard_replica* const from = map.shards[change.partition].find(change.host);
      return !from || !from->leaving;
    }
    case shard_change::action::lead:
      return true;
    case shard_change::action::drain:
      return !host || host->state == host_state::active || replicas_on(map, change.host) == 0;
    case shard_change::action::remove:
      return !host || host->state != host_state::leaving;
    case shard_change::action::resume:
    case shard_change::action::rebalance:
    case shard_change::action::cancel:
    case shard_change::action::recover:
      break;
  }
  return std::none_of(map.shards.begin(), map.shards.end(), [](const shard& s) { return s.moving; });
}

CONFMAN_DECL void finish_move(shard& moved) {
  std::erase_if(moved.replicas, [](const shard_replica& r) { return r.leaving; });
  moved.moving = false;
}

CONFMAN_DECL void add_host(shard_map& map, node_id id, bool rebalance) {
  const auto later = [id](const shard_host& h) { return h.id > id; };
  map.hosts.insert(std::find_if(map.hosts.begin(), map.hosts.end(), later), {id, host_state::active});
  if (rebalance) rebalance_shards(map);
}

CONFMAN_DECL bool replenish(shard_map& map) {
  shard_planner planner(map);
  bool changed = false;
  for (shard& s : map.shards) {
    while (shard_planner::staying(s) < map.replicas) {
      const node_id to = planner.taker(s);
      if (!to) break;
      planner.give(s, to);
      changed = true;
    }
  }
  if (changed) planner.balance_leaders();
  return changed;
}

CONFMAN_DECL std::size_t replicas_on(const shard_map& map, node_id host) noexcept {
  const auto has = [host](const shard& s) { return s.find(host) != nullptr; };
  return static_cast<std::size_t>(std::count_if(map.shards.begin(), map.shards.end(), has));
}

inline constexpr std::uint8_t shard_map_version = 1;

// Reads a count, and calls `each` for that many items. `least` is the size in bytes of the smallest item.
template <class T, class Each>
void read_shard_list(bounded_reader& a, std::vector<T>& list, std::size_t least, std::size_t most,
                     Each&& each) {
  const std::size_t count = a.take_count(least);
  if (count == 0 || count > most) return a.fail("a list is empty or too long");
  list.resize(count);
  for (T& one : list) each(one);
}

// Returns why the shard is invalid, or null if it is valid.
[[nodiscard]] inline const char* fault_of_shard(const shard_map& map, const shard& s) {
  if (s.generations > max_generation) return "a replica's generation number is too high";
  for (const shard_replica& r : s.replicas) {
    if (!map.find(r.host) || s.find(r.host) != &r)
      return "a replica is on an unknown host, or one host has two replicas of a partition";
    if (r.generation > s.generations) return "a replica's generation number is too high";
    if (r.leaving && !s.moving) return "a replica is marked as leaving, but its partition is not moving";
  }
  const shard_replica* const leader = s.find(s.leader);
  return leader && !leader->leaving
             ? nullptr
             : "the host chosen to lead a partition has no replica of it, or that replica is moving away";
}

template <class T>
[[nodiscard]] bool has_rising_ids(const std::vector<T>& list) {
  node_id before;
  for (const T& one : list)
    if (std::exchange(before, one.id) >= one.id) return false;
  return true;
}

CONFMAN_DECL std::string encode_shard_map(const shard_map& map) {
  std::string bytes;
  bounded_writer a(bytes);
  const auto count = [&a](const auto& list) { a(static_cast<std::uint32_t>(list.size())); };
  a(shard_map_version, map.replicas);
  count(map.founders);
  for (const member& m : map.founders) a(m.id, m.incarnation);
  count(map.hosts);
  for (const shard_host& h : map.hosts) a(h.id, h.state);
  count(map.shards);
  for (const shard& s : map.shards) {
    a(s.leader, s.generations, s.moving);
    count(s.replicas);
    for (const shard_replica& r : s.replicas) a(r.host, r.generation, r.leaving);
  }
  return bytes;
}

CONFMAN_DECL result<shard_map> decode_shard_map(std::string_view bytes) {
  bounded_reader a(bytes);
  shard_map map;
  std::uint8_t written = 0;
  a(written);
  if (written > shard_map_version)
    return failure(errc::format_unsupported,
                   "the shard map was written by a newer confman: run that version on this host, with the "
                   "same data directory");
  a(map.replicas);
  if (written == 0 || map.replicas == 0 || map.replicas > max_replicas) a.fail("its header is invalid");
  read_shard_list(a, map.founders, 16, max_hosts, [&](member& m) { a(m.id, m.incarnation); });
  read_shard_list(a, map.hosts, 9, max_hosts, [&](shard_host& h) {
    a(h.id, h.state);
    if (h.state > host_state::leaving) a.fail("a host's state is unknown");
  });
  if (!has_rising_ids(map.founders) || !has_rising_ids(map.hosts))
    a.fail("the host ids are not in ascending order");
  read_shard_list(a, map.shards, 30, max_partitions, [&](shard& s) {
    a(s.leader, s.generations, s.moving);
    read_shard_list(a, s.replicas, 13, max_hosts,
                    [&](shard_replica& r) { a(r.host, r.generation, r.leaving); });
    if (const char* fault = fault_of_shard(map, s)) a.fail(fault);
  });
  if (!a.complete())
    return failure(errc::bad_command, a.error(errc::bad_command, "the shard map is invalid").what +
                                          "; keep the data directory, and report this as a bug");
  return map;
}

}  // namespace confman::detail
