// These functions name the ports that authenticate nobody. They do no I/O.
#pragma once

#include <string>
#include <vector>

#include "cluster/health.hpp"

namespace confman::cli {

// Returns a sentence about the members that accept plain text beyond loopback, or "".
[[nodiscard]] std::string open_member_ports(const survey& all);

// Returns the findings of the check `ports`. None is a problem, because an operator may have asked for the
// port.
[[nodiscard]] std::vector<finding> examine_ports(const survey& all);

}  // namespace confman::cli
