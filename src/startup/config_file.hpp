// The configuration file of confmand and of a node is TOML, whose names are those of the options.
#pragma once

#include <string>
#include <vector>

#include "confman/detail/startup/given_options.hpp"

namespace confman::detail::startup {

// Returns the options in the file that `config` names, without checking their names. The source of each is
// "FILE, line N: ". Throws failure_exception with the line and what to write instead.
[[nodiscard]] std::vector<given_option> read_config_file(const given_option& config);

}  // namespace confman::detail::startup
