// These functions read a cluster's catalogs, and what they say about its keys and processes. They throw as
// the calls of `cluster` do.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "cluster.hpp"
#include "fleet_health.hpp"
#include "secrets.hpp"
#include "settings_views.hpp"

namespace confman::cli {

// Throws unless the cluster is upgraded. `what` is the command or flag that needs it.
void require_upgrade(cluster& in, std::string_view what);

// These three functions return nothing for a cluster that is not upgraded.
[[nodiscard]] std::vector<control::catalog_summary> catalog_summaries(cluster& in);
// Returns the catalogs of `program`, or of all programs if that is empty.
[[nodiscard]] std::vector<catalog::entry> read_catalogs(cluster& in, std::string_view program = {});
// Returns the secret settings that begin with `prefix` or lie above it.
[[nodiscard]] secret_keys read_secrets(cluster& in, const std::string& prefix);

// Returns the keys of these settings and the keys of their fields, and all keys in the directories `whole`.
[[nodiscard]] catalog::value_map read_stored(cluster& in, const std::vector<setting_row>& settings,
                                             std::vector<std::string> whole = {});
// Checks the cluster's values against the binding ones of these catalogs.
[[nodiscard]] catalog::verdict check_stored_values(cluster& in, std::vector<catalog::entry> catalogs);

// Returns all pages of the summary.
[[nodiscard]] result<control::fleet_summary> summarize(cluster& in, control::summarize_fleet request);
// A part that cannot be read has an error; nothing is thrown.
[[nodiscard]] std::shared_ptr<const fleet_report> report_on_fleet(cluster& in);

}  // namespace confman::cli
