// These functions name hosts and partitions in the messages about cluster changes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/partition/key_hash.hpp"
#include "confman/api/partition/shard_map.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Returns "host 3", "hosts 3 and 4", or "hosts 1, 2, 3, 4, 5, 6, 7, 8 and 5 more".
template <class T, class Number>
[[nodiscard]] std::string name_numbered(const std::string& noun, const std::vector<T>& all, Number&& number) {
  const std::size_t shown = std::min<std::size_t>(all.size(), 8);
  std::string text = noun + (all.size() == 1 ? " " : "s ");
  for (std::size_t i = 0; i < shown; ++i)
    text += (i == 0 ? "" : i + 1 == all.size() ? " and " : ", ") + std::to_string(number(all[i]));
  return shown == all.size() ? text : text + " and " + std::to_string(all.size() - shown) + " more";
}

[[nodiscard]] inline std::string name_hosts(const std::vector<node_id>& hosts) {
  return name_numbered("host", hosts, [](node_id id) { return id.value(); });
}
[[nodiscard]] inline std::string name_partitions(const std::vector<partition_id>& partitions) {
  return name_numbered("partition", partitions, [](partition_id partition) { return partition; });
}
[[nodiscard]] inline std::string host_name(node_id id) {
  return "host " + std::to_string(id.value());
}
// Returns "host 3 is down" or "hosts 3 and 4 are down".
[[nodiscard]] inline std::string hosts_are_down(const std::vector<node_id>& hosts) {
  return name_hosts(hosts) + (hosts.size() == 1 ? " is down" : " are down");
}
// Returns a text such as "host 3 is down, and host 4 has a stalled disk". It is empty if all hosts work.
[[nodiscard]] inline std::string name_faults(const host_facts& facts) {
  std::string text = facts.down.empty() ? "" : hosts_are_down(facts.down);
  if (facts.stalled.empty()) return text;
  return text + (text.empty() ? "" : ", and ") + name_hosts(facts.stalled) +
         (facts.stalled.size() == 1 ? " has a stalled disk" : " have stalled disks");
}
// Returns that text after a semicolon, or nothing.
[[nodiscard]] inline std::string and_faults(const host_facts& facts) {
  return facts.all_work() ? "" : "; " + name_faults(facts);
}

[[nodiscard]] inline failure no_such_host(node_id id) {
  return {errc::not_a_member,
          "there is no " + host_name(id) + " in this cluster; `confman hosts` lists the hosts"};
}

}  // namespace confman::detail
