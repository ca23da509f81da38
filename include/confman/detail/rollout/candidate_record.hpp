// A `candidate` key holds one value of a rollout, and says which processes take it: docs/format/rollouts.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "confman/detail/fleet/process_row.hpp"
#include "confman/detail/rollout/rollout_status.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail::rollout {

// Every record of a rollout begins with this byte.
inline constexpr std::uint8_t record_version = 1;

template <class Record>
[[nodiscard]] std::string encode_record(const Record& fields) {
  std::string bytes;
  bounded_writer writer(bytes);
  writer(record_version, fields);
  return bytes;
}

// Accepts any bytes, and ignores trailing ones. The views in the result point into `bytes`.
template <class Record>
[[nodiscard]] std::optional<Record> decode_record(std::string_view bytes) {
  bounded_reader reader(bytes);
  std::uint8_t found = 0;
  Record fields;
  if (reader(found); found != record_version || !reader(fields).ok()) return {};
  return fields;
}

// Returns a process's place in a rollout, below whole_fleet. A share takes the places below it.
[[nodiscard]] constexpr std::uint32_t place_in(std::uint64_t rollout, fleet::process_id process) noexcept {
  return static_cast<std::uint32_t>(
      random_source(random_source(rollout).next() ^ process).below(whole_fleet));
}

// The default rule includes no process.
struct cohort_rule {
  bool trial = false;
  bool leader = false;  // The leader may take the candidate.
  std::uint32_t share = 0;
  std::vector<fleet::label> labels{};
  std::vector<fleet::process_id> named{};  // They are sorted.

  [[nodiscard]] bool names(fleet::process_id process) const noexcept {
    return std::binary_search(named.begin(), named.end(), process);
  }
  // Returns whether the share or a label applies to the process.
  [[nodiscard]] bool matches(std::uint64_t rollout, fleet::process_id process,
                             const std::vector<fleet::label>& its_labels) const {
    if (place_in(rollout, process) < share) return true;
    return std::find_first_of(labels.begin(), labels.end(), its_labels.begin(), its_labels.end()) !=
           labels.end();
  }

  template <class Archive>
  void serialize(Archive& archive) {
    archive(trial, leader, share, labels, named);
  }
};

// The record's modify revision is the revision at which the stage began.
struct candidate_record {
  std::uint64_t rollout = 0;
  std::optional<std::uint64_t> base_revision{};  // A trial that never writes has none.
  std::optional<std::string_view> value{};       // It is empty if the rollout erases the key.
  std::uint64_t bake_ms = 0;
  cohort_rule rule{};
  bool tests_starts = false;  // The controller may name a strict process as soon as it has started.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(rollout, base_revision, value, bake_ms, rule);
    appended(archive, tests_starts);
  }
};

}  // namespace confman::detail::rollout
