// Adapts the library's error messages to the command line. No I/O.
#pragma once

#include <string>
#include <string_view>

namespace confman::cli {

// Replaces the library's option and function names with flags and commands, marks a member's options as
// such, and drops advice that only a program can follow. Keys and quoted text are unchanged. A second call
// changes nothing.
[[nodiscard]] std::string in_terms_of_flags(std::string_view text);

}  // namespace confman::cli
