// Formats ids, indices and terms for the oracle's messages.
#pragma once

#include <string>

#include "confman/api/core/ids.hpp"

namespace confman::sim::detail {

inline std::string text(node_id n) {
  return "node " + std::to_string(n.value());
}
inline std::string text(log_index i) {
  return std::to_string(i.value());
}
inline std::string text(term_t t) {
  return std::to_string(t.value());
}

}  // namespace confman::sim::detail
