// Reads the values that a reader has saved, for when its cluster has lost them.
#pragma once

#include <string>

#include "keys/model.hpp"

namespace confman::cli {

// Returns all keys of the file `path`, or of the newest state in the data directory `path`. Throws
// command_error if there is none, or if it cannot be read.
// It also throws if the reader's prefix does not cover `directory`.
[[nodiscard]] key_list read_saved_state(const std::string& path, const std::string& directory);

}  // namespace confman::cli
