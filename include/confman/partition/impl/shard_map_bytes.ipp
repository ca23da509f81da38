#pragma once

#include <string>

#include "confman/partition/shard_map.hpp"
#include "confman/wire/archive.hpp"

namespace confman {

namespace detail {

inline constexpr std::uint8_t shard_map_version = 1;

// A count, and then `each` of so many. `least`: the bytes of the smallest.
template <class T, class Each>
void read_shard_list(bounded_reader& a, std::vector<T>& list, std::size_t least, std::size_t most,
                     Each&& each) {
  const std::size_t count = a.take_count(least);
  if (count == 0 || count > most) return a.fail("a list is empty or too long");
  list.resize(count);
  for (T& one : list) each(one);
}

// Why nobody can have written this shard; null if somebody can.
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

}  // namespace detail

CONFMAN_DECL std::string encode_shard_map(const shard_map& map) {
  std::string bytes;
  bounded_writer a(bytes);
  const auto count = [&a](const auto& list) { a(static_cast<std::uint32_t>(list.size())); };
  a(detail::shard_map_version, map.replicas);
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
  if (written > detail::shard_map_version)
    return failure(errc::format_unsupported,
                   "the shard map was written by a newer confman: run that version on this host, with the "
                   "same data directory");
  a(map.replicas);
  if (written == 0 || map.replicas == 0 || map.replicas > max_replicas) a.fail("its header is invalid");
  detail::read_shard_list(a, map.founders, 16, max_hosts, [&](member& m) { a(m.id, m.incarnation); });
  detail::read_shard_list(a, map.hosts, 9, max_hosts, [&](shard_host& h) {
    a(h.id, h.state);
    if (h.state > host_state::leaving) a.fail("a host's state is unknown");
  });
  if (!detail::has_rising_ids(map.founders) || !detail::has_rising_ids(map.hosts))
    a.fail("the host ids are not in ascending order");
  detail::read_shard_list(a, map.shards, 30, max_partitions, [&](shard& s) {
    a(s.leader, s.generations, s.moving);
    detail::read_shard_list(a, s.replicas, 13, max_hosts,
                            [&](shard_replica& r) { a(r.host, r.generation, r.leaving); });
    if (const char* fault = detail::fault_of_shard(map, s)) a.fail(fault);
  });
  if (!a.complete())
    return failure(errc::bad_command, a.error(errc::bad_command, "the shard map is invalid").what +
                                          "; keep the data directory, and report this as a bug");
  return map;
}

}  // namespace confman
