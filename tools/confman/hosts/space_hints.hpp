// A key may be in the other space of a partitioned cluster than its user thinks. These functions notice that.
// Most do nothing in a cluster that is not partitioned. A `name` is a key, or a directory that ends with '/'.
#pragma once

#include <string>
#include <vector>

#include "cluster/cluster.hpp"

namespace confman::cli {

// Warns if `key` is also a directory, in any cluster.
void mention_directory(cluster& in, const std::string& key);

// Returns " in the config space" or " in the partitioned space", or else "".
[[nodiscard]] std::string in_which_space(cluster& in);
// Returns what to append to the message that `name` is missing: the space, and whether the other one has it.
[[nodiscard]] std::string where_missing(cluster& in, const std::string& name);
// Warns if --space was not given, and the config space has `name` too.
void mention_config_space(cluster& in, const invocation& asked, const std::string& name);
// Throws if a host would refuse to put one of these partitioned keys, because it names a declared setting.
void refuse_settings(cluster& in, const invocation& asked, const std::vector<std::string>& keys);
// Call this for a command that reads the config space's history. Throws if --space was not given, and `name`
// may mean partitioned keys.
void require_config_history(cluster& in, const invocation& asked, const std::string& name);

}  // namespace confman::cli
