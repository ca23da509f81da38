// These functions convert a simulation run (a scenario and its decisions) to and from text for replay.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "confman/config.hpp"
#include "confman/error.hpp"
#include "confman/sim/detail/decision.hpp"
#include "confman/sim/scenario.hpp"

namespace confman::sim {

// A world can replay a script's decisions instead of drawing its own. A script is a value type.
struct script {
  scenario plan;
  std::vector<detail::decision> decisions;
};

// Returns the name that `kind` has in the text form.
[[nodiscard]] const char* name_of(detail::decision_kind kind) noexcept;

// Returns `d` as "at TIME KIND FIELD=VALUE ...", without a newline. It omits fields that have their default.
[[nodiscard]] std::string to_text(const detail::decision& d);

// Returns one line for each field of the scenario ("NAME VALUE"), and then one for each decision.
[[nodiscard]] std::string to_text(const script& s);

// Parses the output of to_text(). It skips empty lines and lines that begin with #, and gives missing fields
// their defaults. Fails with errc::bad_option, naming the line, if the script is invalid or cannot be run.
[[nodiscard]] result<script> read_script(std::string_view text);

// Parses the script at `path`. Fails with errc::bad_option, naming the file, if it is unreadable or invalid.
[[nodiscard]] result<script> read_script_file(const std::string& path);

}  // namespace confman::sim
