// What the commands print: a table for people, or with `json` one object. No I/O.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/health.hpp"
#include "keys/model.hpp"
#include "text/json.hpp"

namespace confman::cli {

// Adds the revision or the position at which the keys were read.
void add_read_at(json_line& json, const key_list& all);
[[nodiscard]] std::string item_json(const item& one);
[[nodiscard]] std::string listing_json(const key_list& all, bool values);
[[nodiscard]] std::string listing_text(const key_list& all, bool long_form);
[[nodiscard]] std::string tree_text(const key_list& all, const std::string& directory, bool values);

// One line of `watch`.
[[nodiscard]] std::string event_view(const key_change& change, timeline_id timeline, bool values, bool json);
// These two are lines of a watch of partitioned keys, which can resume at `after` once it has printed them.
[[nodiscard]] std::string partition_event_view(const key_change& change, const partition_position& after,
                                               bool values, bool json);
[[nodiscard]] std::string resync_view(std::uint32_t partition, const partition_position& after, bool json);
[[nodiscard]] std::string history_view(const std::vector<key_change>& changes, std::uint64_t oldest,
                                       bool json, bool with_keys = false);
[[nodiscard]] std::string diff_view(const std::vector<key_change>& changes, std::uint64_t from,
                                    std::uint64_t to, bool json);
// Of changes that are still to be made. The text has `most` of them.
[[nodiscard]] std::string plan_text(const std::vector<key_change>& changes, std::size_t most);
// `revision`: of the last write; 0: nothing was written.
void add_plan(json_line& json, const std::vector<key_change>& changes, std::uint64_t revision,
              const std::vector<std::string>& notes = {});
[[nodiscard]] std::string plan_json(const std::vector<key_change>& changes, std::uint64_t revision,
                                    const std::vector<std::string>& notes = {});
// "add 2 keys and erase 1 key", or in the past tense.
[[nodiscard]] std::string plan_summary(const std::vector<key_change>& changes, bool past);

// Finds the lock of each key that is a place in a queue, and sorts by name(), each queue from its holder on.
[[nodiscard]] std::vector<leased_key> in_queue_order(std::vector<leased_key> keys);
// Both take the result of in_queue_order().
[[nodiscard]] std::string leases_text(const std::vector<leased_key>& keys);
[[nodiscard]] std::string leases_json(const std::vector<leased_key>& keys);

[[nodiscard]] std::string members_view(const configuration& members, node_id leader, bool json);
[[nodiscard]] std::string status_view(const survey& all, bool json);
[[nodiscard]] std::string findings_view(const std::vector<finding>& findings, bool json);

}  // namespace confman::cli
