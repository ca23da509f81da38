#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "confman/api/partition/shard_map.hpp"
#include "confman/detail/partition/placement/shard_planner.hpp"
#include "confman/detail/partition/placement/shard_texts.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/sip_hash.hpp"

namespace confman::detail {

inline void rebalance_shards(shard_map& map, const host_facts& facts) {
  (void)replenish(map, facts);
  shard_planner planner(map, facts);
  planner.balance_replicas();
  planner.balance_leaders();
}

// Returns why the host can't be given replicas now, if there is a reason.
[[nodiscard]] inline failure refuse_faulty_host(node_id id, const host_facts& facts,
                                                const char* alternative) {
  if (facts.works(id)) return {};
  return {errc::bad_change,
          host_name(id) +
              (facts.is_down(id) ? " is down: no other host hears from it. Start that host, or "
                                 : " has a stalled disk. Repair that disk, or ") +
              alternative};
}

[[nodiscard]] inline failure begin_move(shard_map& map, const shard_change& change, const host_facts& facts) {
  shard& s = map.shards[change.partition];
  const std::string what = "partition " + std::to_string(change.partition);
  const shard_replica* const from = s.find(change.host);
  const shard_host* const to = map.find(change.to);
  if (!to) return no_such_host(change.to);
  if (!from)
    return {errc::not_a_member, host_name(change.host) + " has no replica of " + what +
                                    "; the shard map shows which hosts have one"};
  if (s.restarting)
    return {errc::change_in_flight, what + " is being recovered; retry when the recovery has finished"};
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
  if (failure faulty = refuse_faulty_host(change.to, facts, "choose another host")) return faulty;
  if (s.generations == max_generation)
    return {errc::bad_change,
            what + " can't be moved again: it has reached the maximum number of moves for a partition"};
  shard_planner(map, facts).move(s, change.host, change.to);
  return {};
}

// A host that is down can be preferred, because it gets the leadership only after it has returned.
[[nodiscard]] inline failure begin_lead(shard_map& map, const shard_change& change) {
  shard& s = map.shards[change.partition];
  if (!shard_planner::stays_on(s, change.host))
    return {errc::not_a_member, host_name(change.host) + " has no replica of partition " +
                                    std::to_string(change.partition) +
                                    ", or its replica is moving away; first move a replica to that host"};
  s.leader = change.host;
  return {};
}

// With `may_drop`, a replica that no host can take is dropped, unless it is the last one.
[[nodiscard]] inline failure vacate_host(shard_map& map, shard_host& host, host_state state, bool may_drop,
                                         const host_facts& facts) {
  host.state = state;
  shard_planner planner(map, facts);
  for (std::size_t p = 0; p < map.shards.size(); ++p) {
    shard& s = map.shards[p];
    if (!shard_planner::stays_on(s, host.id) || planner.replace(s, host.id)) continue;
    if (!may_drop || shard_planner::staying(s) == 1)
      return {may_drop ? errc::last_voter : errc::bad_change,
              "no other host can take the replica of partition " + std::to_string(p) + " from " +
                  host_name(host.id) + and_faults(facts) +
                  (facts.all_work() ? ". Let" : ". Start or repair the faulty hosts, let") +
                  " another host join first, or wait for the current moves to finish"};
    planner.move(s, host.id, {});
  }
  planner.balance_leaders();
  return {};
}

// The moves away from a host that is down continue, because its replicas may have to be filled again.
inline void reinstate_host(shard_map& map, shard_host& host, const host_facts& facts) {
  if (std::exchange(host.state, host_state::active) == host_state::active) return;
  shard_planner planner(map, facts);
  for (shard& s : map.shards) planner.keep(s, host.id);
  rebalance_shards(map, facts);
}

[[nodiscard]] inline failure begin_host_change(shard_map& map, const shard_change& change,
                                               const host_facts& facts) {
  const auto named = [&](const shard_host& h) { return h.id == change.host; };
  const auto host = std::find_if(map.hosts.begin(), map.hosts.end(), named);
  if (host == map.hosts.end()) return no_such_host(change.host);
  if (change.what == shard_change::action::remove)
    return vacate_host(map, *host, host_state::leaving, true, facts);
  if (host->state == host_state::leaving && change.what != shard_change::action::cancel)
    return {errc::bad_change,
            host_name(host->id) +
                " is being removed, so it can't be drained or resumed; cancel the removal, or "
                "let the host rejoin with an empty directory after it has finished"};
  if (change.what == shard_change::action::drain)
    return vacate_host(map, *host, host_state::draining, change.force, facts);
  if (change.what == shard_change::action::resume)
    if (failure faulty =
            refuse_faulty_host(host->id, facts, "cancel its drain, which moves no replicas to it yet"))
      return faulty;
  reinstate_host(map, *host, facts);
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

// Incarnations are random, and the first leader binds its electors before it writes the first map. Every
// client learns the timeline, so it must not reveal an incarnation, which is the key of sessions' proofs.
CONFMAN_DECL timeline_id founding_timeline(const shard_map& map) noexcept {
  if (map.founders.empty()) return {};
  std::uint64_t sum = 0;
  for (const member& m : map.founders) sum += sip_hash(m.incarnation.value(), m.id.value(), "timeline");
  return timeline_id(std::max<std::uint64_t>(sum, 1));
}

CONFMAN_DECL result<shard_map> begin_change(shard_map map, const shard_change& change,
                                            const host_facts& facts) {
  using action = shard_change::action;
  failure error;
  if (change.what == action::rebalance)
    rebalance_shards(map, facts);
  else if (change.what == action::recover)
    error = {errc::bad_change, "a recovery needs the hosts' answers; this is a bug, please report it"};
  else if (change.what != action::move && change.what != action::lead)
    error = begin_host_change(map, change, facts);
  else if (change.partition >= map.shards.size())
    error = {errc::bad_change, "there is no partition " + std::to_string(change.partition) +
                                   "; the cluster has " + std::to_string(map.shards.size()) +
                                   ", numbered from 0"};
  else
    error = change.what == action::move ? begin_move(map, change, facts) : begin_lead(map, change);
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
    case shard_change::action::recover:
      for (const node_id id : change.lost)
        if (map.find(id) && map.find(id)->state == host_state::leaving) return false;
      break;
    case shard_change::action::resume:
    case shard_change::action::rebalance:
    case shard_change::action::cancel:
      break;
  }
  return std::none_of(map.shards.begin(), map.shards.end(), [](const shard& s) { return s.moving; });
}

CONFMAN_DECL failure check_arrival(const shard_map& map, const shard_change& change) {
  if (change.what != shard_change::action::move) return {};
  const shard& s = map.shards[change.partition];
  if (s.find(change.host) ? shard_planner::stays_on(s, change.to) : s.find(change.to) != nullptr) return {};
  std::vector<node_id> holders;
  for (const shard_replica& r : s.replicas)
    if (!r.leaving) holders.push_back(r.host);
  std::sort(holders.begin(), holders.end());
  return {errc::change_undone,
          "the move to " + host_name(change.to) + " was cancelled or followed by another move, and " +
              name_partitions({change.partition}) + " is on " + name_hosts(holders) +
              "; check whether the target host is down, has a stalled disk, or was removed"};
}

CONFMAN_DECL std::string explain_missing_replicas(const shard_map& map) {
  std::vector<partition_id> too_few;
  for (partition_id p = 0; p < map.shards.size(); ++p)
    if (shard_planner::staying(map.shards[p]) < map.replicas) too_few.push_back(p);
  if (too_few.empty()) return {};
  return name_partitions(too_few) + (too_few.size() == 1 ? " has" : " have") + " fewer than " +
         std::to_string(map.replicas) +
         " replicas, because no other host can take one; start or resume a host, or let one join";
}

CONFMAN_DECL std::vector<partition_id> awaited_partitions(const shard_map& map, const shard_change& change) {
  using action = shard_change::action;
  const bool of_host = change.what == action::drain || change.what == action::remove;
  const bool of_partition = change.what == action::move || change.what == action::lead;
  std::vector<partition_id> awaited;
  for (partition_id p = 0; p < map.shards.size(); ++p)
    if (of_host ? map.shards[p].find(change.host) != nullptr
                : map.shards[p].moving && (!of_partition || p == change.partition))
      awaited.push_back(p);
  return awaited;
}

// If replenish() finds no other host, the same proof of arrival ends the move next. The superseded replicas
// must then make room, because a host has only one replica of a group.
CONFMAN_DECL void finish_move(shard& moved) {
  if (std::exchange(moved.restarting, false) && moved.replicas.size() > 1) {
    moved.restarted_as = moved.find(moved.leader)->generation;
    return;
  }
  std::erase_if(moved.replicas, [](const shard_replica& r) { return r.leaving; });
  moved.moving = false;
  moved.restarted_as = 0;
}

CONFMAN_DECL void add_host(shard_map& map, node_id id, bool rebalance, const host_facts& facts) {
  const auto later = [id](const shard_host& h) { return h.id > id; };
  map.hosts.insert(std::find_if(map.hosts.begin(), map.hosts.end(), later), {id, host_state::active});
  if (rebalance) rebalance_shards(map, facts);
}

CONFMAN_DECL bool replenish(shard_map& map, const host_facts& facts) {
  shard_planner planner(map, facts);
  bool changed = false;
  for (shard& s : map.shards) {
    // A recovery may have restarted the partition on a host that is being drained or removed.
    for (std::size_t i = 0; i < s.replicas.size(); ++i) {
      const shard_replica r = s.replicas[i];
      if (!r.leaving && map.find(r.host)->state != host_state::active && planner.replace(s, r.host))
        changed = true;
    }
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

// Release 0.2.0 would drop the replica from which a partition restarts, so it must refuse such a map.
inline constexpr std::uint8_t shard_map_version = 1, restarting_shard_map_version = 2;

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
  if (s.restarting && (!s.moving || shard_planner::staying(s) != 1))
    return "a partition is restarting, but not from exactly one replica";
  if (s.restarted_as > (s.moving ? s.generations : 0))
    return "a partition's restart has an invalid generation";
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
  const bool restarts = std::any_of(map.shards.begin(), map.shards.end(),
                                    [](const shard& s) { return s.restarting || s.restarted_as != 0; });
  a(restarts ? restarting_shard_map_version : shard_map_version, map.replicas);
  count(map.founders);
  for (const member& m : map.founders) a(m.id, m.incarnation);
  count(map.hosts);
  for (const shard_host& h : map.hosts) a(h.id, h.state);
  count(map.shards);
  for (const shard& s : map.shards) {
    a(s.leader, s.generations, s.moving);
    if (restarts) a(s.restarting, s.restarted_as);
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
  if (written > restarting_shard_map_version)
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
    if (written == restarting_shard_map_version) a(s.restarting, s.restarted_as);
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
