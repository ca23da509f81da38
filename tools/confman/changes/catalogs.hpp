// These functions read a cluster's catalogs, and what they say about its keys and processes. They throw as
// the calls of `cluster` do.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "changes/fleet_health.hpp"
#include "changes/secrets.hpp"
#include "changes/settings_views.hpp"
#include "cluster/cluster.hpp"

namespace confman::cli {

// Throws unless the cluster is upgraded. `what` is the command or flag that needs it.
void require_upgrade(cluster& in, std::string_view what);

// These three functions return nothing for a cluster that is not upgraded.
[[nodiscard]] std::vector<control::catalog_summary> catalog_summaries(cluster& in);
// Returns the catalogs of `program`, or of all programs if that is empty.
[[nodiscard]] std::vector<catalog::entry> read_catalogs(cluster& in, std::string_view program = {});
// Returns the secret settings that begin with `prefix` or lie above it.
[[nodiscard]] secret_keys read_secrets(cluster& in, const std::string& prefix);
// Returns those of them that a strict program declares. JSON listings hide only these.
[[nodiscard]] secret_keys read_strict_secrets(cluster& in, const std::string& prefix);
// Returns the binding catalogs that processes run, and with `pinned` also those that were added by hand.
[[nodiscard]] std::vector<catalog::entry> read_live_catalogs(cluster& in, bool pinned);
// Returns the stored keys beside the settings of `own` that neither it nor `others` declare or close.
[[nodiscard]] std::vector<std::string> unread_keys(cluster& in, const std::vector<catalog::entry>& own,
                                                   std::vector<catalog::entry> others = {});

// It reads the cluster's catalogs once, when a command first needs them. A partitioned cluster has none.
class declared_settings {
 public:
  explicit declared_settings(cluster& in) : in_(in) {}

  [[nodiscard]] const catalog::catalog_set& all();
  // Returns a setting of a strict program that reads one of the keys, or lies below one of the directories.
  [[nodiscard]] std::optional<std::string> find_strict(const std::vector<std::string>& names);

 private:
  cluster& in_;
  std::optional<catalog::catalog_set> all_;
};

// Returns the keys of these settings and the keys of their fields, and all keys in the directories `whole`.
[[nodiscard]] catalog::value_map read_stored(cluster& in, const std::vector<setting_row>& settings,
                                             std::vector<std::string> whole = {});
// Checks the cluster's values against the binding ones of these catalogs.
[[nodiscard]] catalog::verdict check_stored_values(cluster& in, std::vector<catalog::entry> catalogs);

// Returns all pages of the summary.
[[nodiscard]] result<control::fleet_summary> summarize(cluster& in, control::summarize_fleet request);

// Returns how long a command waits for a member that has not heard from all processes yet.
[[nodiscard]] std::chrono::milliseconds fleet_wait_of(const invocation& asked);

// Repeats ask() until it fails or its answer is `complete`, but for at most `limit`. Returns the last result.
template <class Ask>
[[nodiscard]] auto when_complete(std::chrono::milliseconds limit, const Ask& ask) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    auto got = ask();
    if (!got || got->complete || std::chrono::steady_clock::now() >= deadline) return got;
  }
}

// A part that cannot be read has an error; nothing is thrown. `wait` is the limit of when_complete().
[[nodiscard]] std::shared_ptr<const fleet_report> report_on_fleet(cluster& in,
                                                                  std::chrono::milliseconds wait);

// Returns the processes that the members know, or as many as can be listed now.
[[nodiscard]] std::vector<control::listed_process> listed_processes(cluster& in, const survey& all);
// Sets survey::machines and survey::open_ports.
void add_process_reports(cluster& in, survey& all);

}  // namespace confman::cli
