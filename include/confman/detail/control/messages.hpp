// The command line and confmand ask a member about catalogs, the fleet and rollouts with these messages.
// docs/format/control.md specifies the encoding.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/fleet/process_row.hpp"
#include "confman/detail/rollout/rollout_status.hpp"
#include "confman/error.hpp"

namespace confman::detail::control {

// A write may skip some of the checks.
enum class skipped_checks : std::uint8_t {
  none,
  staging,  // It may change a setting that is declared as `staged`.
  all,
};

// --- Answers

struct done {
  std::uint64_t revision = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(revision);
  }
};

struct catalog_summary {
  fleet::catalog_hash hash = 0;
  std::string program{}, version{};
  bool pinned = false;          // It was added by hand, and stays without a process.
  bool binding = true;          // Members validate writes against it.
  std::uint32_t processes = 0;  // This many live processes have it.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(hash, program, version, pinned, binding, processes);
  }
};

struct catalog_list {
  bool upgraded = false;  // The cluster's format can store catalogs, rollouts and durable history.
  bool complete = true;   // See fleet_summary.
  std::vector<catalog_summary> catalogs{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(upgraded, complete, catalogs);
  }
};

// It has only the settings that the caller may read.
struct catalog_text {
  std::string json;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(json);
  }
};

struct finding {
  std::string key;
  std::string message;  // It is one line without a final period, and names the key.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(key, message);
  }
};

struct verdict {
  std::vector<finding> refusals{}, warnings{};
  std::vector<std::string> declared{};  // These keys of settings would change.
  bool needs_trial = false;             // Only a running process can check some of the values.
  std::uint32_t unlisted = 0;           // This many more findings are not listed.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(refusals, warnings, declared, needs_trial, unlisted);
  }
};

// A group of processes gets a setting's value from this source.
enum class value_source : std::uint8_t {
  key,          // The process uses the key's current value, or its default if there is no key.
  pending,      // The process has not handled the key's last change yet.
  candidate,    // The process uses the value of a rollout.
  refused,      // The process has refused the key's value, and uses an earlier one or its default.
  environment,  // The process takes the value from an environment variable.
  overridden,   // The process has a setting_override.
  failed,       // A callback threw or hangs.
  unlisted,     // The process has more exceptions than its row lists.
  unreachable,  // The process is lost or unknown.
};

struct process_group {
  value_source source = value_source::key;
  std::uint64_t revision = 0;  // The value in force has this revision; 0 means that it is not the map's.
  // This is the value in force if it is known. It is truncated, and "(secret)" for a secret.
  std::optional<std::string> value{};
  std::string reason{};
  std::uint32_t processes = 0;
  std::vector<std::string> names{};  // These are the first few processes.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(source, revision, value, reason, processes, names);
  }
};

struct key_usage {
  std::string key;
  bool split = false;  // Processes that follow the map use different revisions, apart from those pending.
  std::vector<process_group> groups{};  // The largest group comes first.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(key, split, groups);
  }
};

struct fleet_summary {
  bool upgraded = false;
  std::uint32_t live = 0, left = 0, lost = 0, unknown = 0, unhealthy = 0;
  std::uint32_t unreported =
      0;  // This many known readers and members send no row: they are old or anonymous.
  std::vector<key_usage> keys{};
  bool truncated = false;  // Ask again with the last key as `start_after`.
  // It is false while the member may lack the rows of running processes, as in the seconds after its start.
  bool complete = true;
  std::vector<std::string> problems{};  // These limits are exceeded.
  // These say which processes are unguarded, unhealthy or out of reach. The second list concerns strict
  // programs.
  std::vector<std::string> remarks{}, violations{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(upgraded, live, left, lost, unknown, unhealthy, unreported, keys, truncated, complete, problems);
    appended(archive, remarks, violations);
  }
};

struct listed_process {
  fleet::process_status status;  // It has only the exceptions that the caller may read.
  std::string program{}, version{};
  std::optional<process_group> usage{};  // It concerns the request's key.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(status, program, version, usage);
  }
};

struct process_page {
  std::vector<listed_process> processes{};  // They are sorted by id.
  bool truncated = false;
  bool complete = true;  // See fleet_summary.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(processes, truncated, complete);
  }
};

struct rollout_list {
  std::vector<rollout::status> rollouts{};  // The newest one comes first.
  bool truncated = false;                   // Older ones are left out.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(rollouts, truncated);
  }
};

struct key_names {
  std::vector<std::string> keys{};
  std::vector<std::string> strict{};  // A strict program declares these of them.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(keys);
    appended(archive, strict);
  }
};

// --- Requests. Each names its answer. Those that write fail with format_unsupported before `upgrade`.

struct list_catalogs {
  using answer = catalog_list;

  template <class Archive>
  void serialize(Archive&) {}
};

// Errors: bad_option (there is none).
struct get_catalog {
  using answer = catalog_text;
  fleet::catalog_hash hash = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(hash);
  }
};

// Stores and pins a catalog before its program is deployed.
struct add_catalog {
  using answer = done;
  std::string json;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(json);
  }
};

// Erases the catalogs of a program, or of one version, which may be given by a hash. It fails while a live
// process has one of them. The answer has the revision 0 if there was none.
struct forget_catalogs {
  using answer = done;
  std::string program, version{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(program, version);
  }
};

// Validates transaction::encoded() as a write would, and writes nothing.
struct check_change {
  using answer = verdict;
  std::string items;
  skipped_checks skipped = skipped_checks::none;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(items, skipped);
  }
};

// Describes the declared keys that begin with `prefix`, or else those of `keys`.
struct summarize_fleet {
  using answer = fleet_summary;
  std::string prefix{};
  std::vector<std::string> keys{};
  std::string start_after{};
  std::uint64_t revision = 0;  // The member first waits for this revision, which may be that of an erase.
  // Processes that have been absent for longer are not `unreachable`, and are left out.
  std::optional<std::uint64_t> absent_ms{};
  bool only_problems = false;  // It lists only keys with a refusal, a failed callback or a split.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(prefix, keys, start_after, revision, absent_ms, only_problems);
  }
};

// Lists the processes that declare `key`, or all if it is empty.
struct list_processes {
  using answer = process_page;
  std::string key{};
  fleet::process_id start_after = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(key, start_after);
  }
};

// Starts a rollout or a trial of transaction::encoded(), which has one branch. Its note becomes that of the
// promotion. The answer has the new rollout.
struct start_rollout {
  using answer = rollout_list;
  std::string items;
  rollout::plan planned{};
  std::uint64_t token = 0;  // It is random. A repeated request gets the rollout that the first one started.
  bool dry_run = false;     // The request fails as a start would, and otherwise answers with no rollout.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(items, planned, token, dry_run);
  }
};

// Lists the rollout `id`, or the running and recent ones if it is 0. Errors: bad_option (there is none).
struct list_rollouts {
  using answer = rollout_list;
  std::uint64_t id = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(id);
  }
};

// Aborts or promotes a rollout. The answer has the rollout, which may have ended in another way before.
struct end_rollout {
  using answer = rollout_list;
  std::uint64_t id = 0;
  bool promote = false;
  std::string actor{};  // The name in the caller's certificate takes precedence.

  template <class Archive>
  void serialize(Archive& archive) {
    archive(id, promote, actor);
  }
};

// Raises the cluster's format, after which no member of release 0.2.0 can take part.
struct upgrade {
  using answer = done;

  template <class Archive>
  void serialize(Archive&) {}
};

// Erases the durable history of a key.
struct purge_history {
  using answer = done;
  std::string key;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(key);
  }
};

// Lists the secret settings that begin with `prefix` or lie above it. That includes the secrets that no
// catalog declares any more, while they have a value.
struct list_secrets {
  using answer = key_names;
  std::string prefix{};

  template <class Archive>
  void serialize(Archive& archive) {
    archive(prefix);
  }
};

// Lists the keys below `directory` that have a durable history and no value.
struct list_erased {
  using answer = key_names;
  std::string directory;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(directory);
  }
};

// Has running processes check each branch of transaction::encoded(), and answers when they have. If they have
// not, the verdict still has `needs_trial`, and its warning says why.
struct try_change {
  using answer = verdict;
  std::string items;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(items);
  }
};

// Ends the pause of a rollout. A repeated request cannot end a later pause, because it names the stage.
struct continue_rollout {
  using answer = rollout_list;
  std::uint64_t id = 0;
  std::uint32_t stage_index = 0;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(id, stage_index);
  }
};

// The position of an alternative is its kind on the wire, so add new ones at the end.
using request = std::variant<list_catalogs, get_catalog, add_catalog, forget_catalogs, check_change,
                             summarize_fleet, list_processes, start_rollout, list_rollouts, end_rollout,
                             upgrade, purge_history, list_secrets, list_erased, try_change, continue_rollout>;
using answer = std::variant<done, catalog_list, catalog_text, verdict, fleet_summary, process_page,
                            rollout_list, key_names>;

[[nodiscard]] CONFMAN_DECL std::string encode(const request& message);
[[nodiscard]] CONFMAN_DECL std::string encode(const answer& message);
// Errors: bad_frame.
[[nodiscard]] CONFMAN_DECL result<request> decode_request(std::string_view bytes);
[[nodiscard]] CONFMAN_DECL result<answer> decode_answer(std::string_view bytes);

}  // namespace confman::detail::control

namespace confman::detail {
template <>
inline constexpr std::uint64_t last_enumerator<control::skipped_checks> = 2;
template <>
inline constexpr std::uint64_t last_enumerator<control::value_source> = 8;
}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/control/impl/messages.ipp"
#endif
