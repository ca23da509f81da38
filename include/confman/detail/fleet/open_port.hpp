// A process reports a port that authenticates nobody with a label, so that `confman check` can name it.
#pragma once

#include <cstddef>
#include <string>

#include "confman/detail/fleet/process_row.hpp"
#include "confman/settings/process_options.hpp"

namespace confman::detail::fleet {

inline constexpr const char* open_port_label = "open-port";

// It does nothing if the process has no row, or no room for another label.
inline void report_open_port(process_options& process, const std::string& port) {
  constexpr std::size_t room = 55;  // A label has 64 bytes in all.
  if (!process.program.empty() && process.labels.size() < max_labels)
    process.labels[open_port_label] = port.substr(0, room);
}

}  // namespace confman::detail::fleet
