// Each process that names its program reports its state in one row. Rows stay in memory, and have no values.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/detail/wire/archive.hpp"

namespace confman::detail::fleet {

using duration = std::chrono::microseconds;
using instant = std::chrono::microseconds;  // It is a reading of the caller's monotonic clock.

using process_id = std::uint64_t;    // A process draws a random one at each start. It is never 0.
using catalog_hash = std::uint64_t;  // 0 means that the process has not published a catalog yet.

inline constexpr std::size_t max_rows = 65'536;
inline constexpr std::size_t max_exceptions = 8;  // A row lists at most this many.
inline constexpr std::size_t max_candidate_reports = 32;
inline constexpr std::size_t max_labels = 8;
inline constexpr std::size_t max_name_bytes = 64;     // It also applies to the name and the value of a label.
inline constexpr std::size_t max_reason_bytes = 256;  // Longer reasons are truncated.

enum class exception_kind : std::uint8_t {
  refused,          // The process cannot use the key's value.
  environment,      // The value comes from an environment variable.
  overridden,       // The value comes from a setting_override.
  callback_failed,  // A callback threw or hangs.
};

// An exception describes a setting that does not simply follow its key.
struct setting_exception {
  std::string key;  // This is the whole key in the map.
  exception_kind kind = exception_kind::refused;
  std::uint64_t revision = 0;  // The map's value with this revision is in force; 0 means that none is.
  std::string reason{};        // It never has the value of a secret.

  friend bool operator==(const setting_exception&, const setting_exception&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(key, kind, revision, reason);
  }
};

enum class candidate_state : std::uint8_t {
  accepted,  // In a trial, the process has checked the candidate without using it.
  refused,   // The process cannot use the candidate, or a callback failed with it.
  in_use,    // The process uses the candidate, and its callbacks have returned.
  dropped,   // The process has given the candidate up until the next stage, because its lease ended.
  applying,  // The process has taken the candidate, but its callbacks have not returned.
};

// A process reports this about a rollout whose current stage includes it.
struct candidate_report {
  std::uint64_t rollout = 0;
  std::uint64_t stage_revision = 0;  // The stage began at this revision.
  candidate_state state = candidate_state::accepted;
  bool healthy_before = true;  // The process was healthy when it first took this rollout's candidate.
  // With a state other than `refused`, this says why the process has turned unhealthy in this stage.
  std::string reason{};
  bool baked = false;  // The process has survived the stage's bake by its own clock.

  friend bool operator==(const candidate_report&, const candidate_report&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(rollout, stage_revision, state, healthy_before, reason, baked);
  }
};

struct label {
  std::string name, value;

  friend bool operator==(const label&, const label&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(name, value);
  }
};

// This label has the operating system's id of the process. Release 0.3.0 passes it on like any other.
inline constexpr const char* pid_label = "confman-pid";

struct process_row {
  process_id id = 0;
  std::uint64_t sequence = 0;  // The process raises it with each change, so the higher one wins a merge.
  std::string name{};
  std::vector<label> labels{};
  std::uint64_t member = 0;  // This is the member's id, or 0 for a reader.
  catalog_hash catalog = 0;
  std::uint64_t first_revision = 0;  // The process's first fresh state had this revision.
  // The settings have taken all changes of their keys up to this revision, and their callbacks have returned.
  // Changes of other keys do not raise it.
  std::uint64_t handled = 0;
  std::string unhealthy{};                      // This is the reason, or empty if the process is healthy.
  std::vector<setting_exception> exceptions{};  // Refusals come first, the newest one at the front.
  std::uint32_t more_exceptions = 0;            // This many are not listed.
  std::vector<candidate_report> candidates{};
  bool left = false;  // The process has stopped in an orderly way.
  // A process that gives its row to two tables sets their known_process::token here. It is not sent.
  std::uint64_t token = 0;

  friend bool operator==(const process_row&, const process_row&) = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(id, sequence, name, labels, member, catalog, first_revision, handled, unhealthy, exceptions,
            more_exceptions, candidates, left);
  }
};

// Returns "" if the process has not reported its id.
[[nodiscard]] inline std::string pid_of(const process_row& row) {
  return !row.labels.empty() && row.labels.back().name == pid_label ? row.labels.back().value : "";
}

// A confman::node on a listed machine reports this about that machine's member. It travels as the report of
// rollout 0, which does not exist, so that release 0.3.0 passes it on and ignores it.
struct member_report {
  std::uint64_t id = 0;
  bool has_problem = false;
  std::string problem{};  // It is empty for a caller who may not read all keys.

  friend bool operator==(const member_report&, const member_report&) = default;
};

inline void add_member_report(process_row& row, const member_report& report) {
  if (row.candidates.size() >= max_candidate_reports) return;
  row.candidates.push_back({0, report.id,
                            report.has_problem ? candidate_state::refused : candidate_state::accepted, true,
                            report.problem});
}

[[nodiscard]] inline std::optional<member_report> member_report_of(const process_row& row) {
  if (row.candidates.empty() || row.candidates.back().rollout != 0) return std::nullopt;
  const candidate_report& last = row.candidates.back();
  return member_report{last.stage_revision, last.state == candidate_state::refused, last.reason};
}

enum class ending : std::uint8_t {
  stop,       // The map was stopped or destroyed.
  exit,       // The process called exit() while the map ran.
  exception,  // An exception destroyed the node.
};

// The last row of a process has this. It travels as the report of a rollout that does not exist.
struct departure {
  ending how = ending::stop;
  duration uptime = duration::max();
  bool was_exposed = true;  // The process has used a candidate at some time.
  bool survived = false;    // It has used its present candidates for job_proof_time.
};
inline constexpr std::uint64_t departure_id = ~std::uint64_t{0};
inline constexpr duration job_proof_time = std::chrono::seconds(10);

// The row of an earlier release gives the default departure.
[[nodiscard]] inline departure departure_of(const process_row& row) noexcept {
  if (!row.left || row.candidates.empty() || row.candidates.front().rollout != departure_id) return {};
  const candidate_report& mark = row.candidates.front();
  const ending how = mark.state == candidate_state::refused   ? ending::exception
                     : mark.state == candidate_state::dropped ? ending::exit
                                                              : ending::stop;
  return {how, duration(mark.stage_revision & (departure_id >> 1)), mark.healthy_before, mark.baked};
}

// Returns the last row of a process that does not die abruptly.
[[nodiscard]] inline process_row last_row(process_row row, departure end) {
  ++row.sequence;
  row.left = true;
  const auto is_used = [](const candidate_report& r) {
    return r.rollout != 0 && (r.state == candidate_state::in_use || r.state == candidate_state::applying);
  };
  for (const candidate_report& r : row.candidates)
    if (end.how == ending::exit && r.rollout != 0 && r.state != candidate_state::refused && !r.reason.empty())
      end.how = ending::stop;
  // A leader of release 0.3.0 takes a reason for harm, as it does with these ends of its own processes.
  for (candidate_report& r : row.candidates) {
    if (end.how == ending::stop || !is_used(r) || !r.reason.empty()) continue;
    r.healthy_before = true;
    r.reason = end.how == ending::exit ? "it has called exit()" : "an exception has ended it";
  }
  const candidate_state state = end.how == ending::exception ? candidate_state::refused
                                : end.how == ending::exit    ? candidate_state::dropped
                                                             : candidate_state::accepted;
  row.candidates.insert(row.candidates.begin(), {departure_id,
                                                 static_cast<std::uint64_t>(end.uptime.count()),
                                                 state,
                                                 end.was_exposed,
                                                 {},
                                                 end.survived});
  return row;
}

enum class presence : std::uint8_t {
  live,
  left,     // It has stopped in an orderly way.
  lost,     // Its source lives, but nobody has heard from the process for 10 s.
  unknown,  // A source between it and this table is gone.
};

// A table knows this about one process.
struct process_status {
  process_row row;
  presence state = presence::live;
  std::uint64_t absent_ms = 0;  // The process has not been live for this long.
  bool binding = true;          // The roles of the process and of the relays above it allow it to declare.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(row, state, absent_ms, binding);
  }
};

}  // namespace confman::detail::fleet

namespace confman::detail {
template <>
inline constexpr std::uint64_t last_enumerator<fleet::exception_kind> = 3;
template <>
inline constexpr std::uint64_t last_enumerator<fleet::candidate_state> = 4;
template <>
inline constexpr std::uint64_t last_enumerator<fleet::presence> = 3;
}  // namespace confman::detail
