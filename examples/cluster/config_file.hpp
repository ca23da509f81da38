// confmand's configuration file: TOML, read by toml++, whose names are those of the flags.
#pragma once

#include <string>
#include <vector>

#include "confman/error.hpp"

namespace demo {

// A flag and its value as the command line has them.
struct given_flag {
  std::string flag;
  std::string value;
  std::string where;  // "FILE, line N: "; empty on the command line
};

// Errors: bad_option, with the line and what to write instead.
[[nodiscard]] confman::result<std::vector<given_flag>> read_config_file(const std::string& path);

}  // namespace demo
