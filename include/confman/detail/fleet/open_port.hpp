// A process reports a port that authenticates nobody with a label, so that `confman check` can name it.
#pragma once

#include <cstddef>
#include <string>

#include "confman/detail/fleet/process_row.hpp"

namespace confman::detail::fleet {

inline constexpr const char* open_port_label = "open-port";

// It does nothing if the process has no row, or no room for another label.
template <class ProcessOptions>
void report_open_port(ProcessOptions& process, const std::string& port) {
  constexpr std::size_t room = 55;  // A label has 64 bytes in all.
  if (!process.program.empty() && process.labels.size() < max_labels)
    process.labels[open_port_label] = port.substr(0, room);
}

}  // namespace confman::detail::fleet
