// What the shells' completions offer. They ask `confman __complete WORD... UNFINISHED`. No I/O of its own.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "invocation.hpp"

namespace confman::cli {

struct completions {
  bool files = false;  // the shell completes a file's name
  std::vector<std::string> words{};
};

// All get the flags of the line that say which cluster is meant. They may throw: then nothing is offered.
struct completion_sources {
  // The keys and directories that begin with `begun` and have no further slash but at their end.
  std::function<std::vector<std::string>(const std::vector<std::string>& flags, const std::string& begun)>
      keys;
  std::function<std::vector<std::string>(const std::vector<std::string>& flags)> member_ids;
  std::function<std::vector<std::string>(const std::vector<std::string>&flags)> rollout_ids{}, programs{};
};

// `words`: the line without the program's name; the last one is being typed, and may be empty.
[[nodiscard]] completions complete(std::vector<std::string> words, const completion_sources& sources);

// The script for bash, zsh or fish; empty for other shells.
[[nodiscard]] std::string_view completion_script(std::string_view shell);

}  // namespace confman::cli
