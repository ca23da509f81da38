// The views of the processes and of the values that they use. No I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/control/messages.hpp"
#include "text/json.hpp"

namespace confman::cli {

// This explains an answer that is not `complete`.
inline constexpr std::string_view incomplete_fleet =
    "the member that answered has not heard from all processes, so some may be missing: it has probably just "
    "started, so try again in a few seconds";

namespace control = detail::control;

[[nodiscard]] std::string fleet_view(const control::fleet_summary& fleet, bool json);
// Adds the members `keys` and `unreported`.
void add_usage(json_line& json, const control::fleet_summary& fleet);

// These processes declare `key`. If it is empty, they are all processes.
struct key_processes {
  std::string key;
  std::vector<control::listed_process> processes{};
};
[[nodiscard]] std::string processes_view(const std::vector<key_processes>& lists, bool json);

// Returns "host-7", or "host-7, host-9 and 3 more".
[[nodiscard]] std::string names_in_words(const control::process_group& group);

// This says how far the processes have handled a write. A later value takes precedence over an earlier one.
enum class uptake { complete, pending, refused };
[[nodiscard]] uptake uptake_of(const control::fleet_summary& fleet);
// Returns one line for each key, such as "9,999 processes use it, 1 takes it from its environment". The keys
// were written at `revision`.
[[nodiscard]] std::string uptake_text(const control::fleet_summary& fleet, std::uint64_t revision);

}  // namespace confman::cli
