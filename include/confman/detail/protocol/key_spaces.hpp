// A client and a host must agree on these rules for requests about partitioned keys.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/protocol/protocol.hpp"

namespace confman::detail::protocol {

template <class... Kinds>
[[nodiscard]] bool is_any_of(const request_body& body) noexcept {
  return (std::holds_alternative<Kinds>(body) || ...);
}

// Returns whether the request reads or writes a user's keys, rather than locks, leases or the cluster.
[[nodiscard]] inline bool concerns_keys(const request_body& body) noexcept {
  return is_any_of<get, list, write, commit, watch, history, diff, revert>(body) && !concerns_leases(body);
}

// Returns whether only a host of a partitioned cluster can serve the request.
[[nodiscard]] inline bool needs_host(const request_body& body) {
  return is_any_of<get_many, watch_partitions, inspect_hosts, change_hosts>(body) ||
         std::visit(
             [](const auto& request) {
               if constexpr (requires { request.partitioned; })
                 return static_cast<bool>(request.partitioned);
               else if constexpr (requires { request.partition; })
                 return request.partition.has_value();
               else
                 return false;
             },
             body);
}

[[nodiscard]] inline failure no_history() {
  return {errc::bad_option,
          worded("partitioned keys have no history, because each partition counts its own revisions: keep "
                 "such keys in the config space, and set [[client_options.config_space]]")};
}
[[nodiscard]] inline failure not_a_host(const std::string& member) {
  return {errc::bad_option,
          member +
              " belongs to a config_map, not to a partitioned cluster: use the calls of confman::client "
              "itself, or correct the address"};
}

[[nodiscard]] inline failure check_versions(const version_vector& versions) {
  if (versions.entries().empty() || versions.entries().back().writer < max_partitions) return {};
  return {errc::bad_option, "the version vector names partition " +
                                std::to_string(versions.entries().back().writer) +
                                ", which no cluster has: pass the versions of an earlier result"};
}

// Returns the partition of all keys of a transaction, or nothing if it spans several. Precondition: count >
// 0.
[[nodiscard]] inline std::optional<partition_id> sole_partition(std::string_view items, std::uint32_t count) {
  std::optional<partition_id> found;
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item);) {
    if (item.describes() || item.kind == item_kind::otherwise) continue;
    const partition_id its = partition_of(item.key, count);
    const bool reaches_all = item.kind == item_kind::erase_below && !hash_tag(item.key) && count > 1;
    if (reaches_all || found.value_or(its) != its) return std::nullopt;
    found = its;
  }
  return found;
}

// These two compute and apply partition_changes::moved. A position can go back while a partition resyncs.
[[nodiscard]] inline std::vector<version_vector::entry> moves_between(const version_vector& from,
                                                                      const version_vector& to) {
  std::vector<version_vector::entry> moved;
  for (const version_vector::entry& each : to.entries())
    if (from.changes_of(each.writer) != each.changes) moved.push_back(each);
  for (const version_vector::entry& each : from.entries())
    if (to.changes_of(each.writer) == 0) moved.push_back({each.writer, 0});
  return moved;
}
inline void apply_moves(version_vector& position, const std::vector<version_vector::entry>& moved) {
  for (const version_vector::entry& each : moved) {
    if (each.changes < position.changes_of(each.writer)) {
      version_vector others;
      for (const version_vector::entry& kept : position.entries())
        if (kept.writer != each.writer) others.raise(kept.writer, kept.changes);
      position = std::move(others);
    }
    position.raise(each.writer, each.changes);
  }
}

}  // namespace confman::detail::protocol
