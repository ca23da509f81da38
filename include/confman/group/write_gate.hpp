// Decides whether a write may be proposed.
#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <system_error>

#include "confman/config.hpp"
#include "confman/error.hpp"
#include "confman/map/command.hpp"
#include "confman/map/map_state.hpp"

namespace confman {

// Refuses what can't be decoded and what would bring the state above its bound, and tells what other members
// may not know yet. It stands where a write is asked for and again where it is proposed, never where it is
// applied: replicas stay equal whatever their options say. Free of I/O; belongs to a group and follows its
// rules.
class write_gate {
 public:
  // max_state_bytes: 0: no bound.
  write_gate(const map_state& map, std::size_t max_state_bytes) : map_(map), limit_(max_state_bytes) {}

  struct verdict {
    std::error_code code;   // none, bad_command, format_unsupported or state_full
    std::size_t bytes = 0;  // what the write can add to the state
    // Not 0: it is of this format, which the cluster doesn't write yet. The leader decides.
    format_number needs = 0;
  };
  [[nodiscard]] CONFMAN_DECL verdict check(const shared_bytes& command);

  // The format that the cluster writes.
  [[nodiscard]] format_number written() const noexcept { return map_.format(); }

  // A write that passed will be at this place: it counts until it is applied, or another entry in its place.
  CONFMAN_DECL void proposed(log_index at, std::size_t bytes);
  CONFMAN_DECL void applied(log_index last);

  // Forgets this node's proposals: they may have lost their place in the log, and the next leader counts its
  // own. Otherwise they would count for ever on a node that writes nothing because of them.
  CONFMAN_DECL void lost_leadership() noexcept;

  // The warnings to report, each once until the state is well below its bound again: that nine
  // tenths are taken, and that a write was refused. Ask at every tick.
  [[nodiscard]] CONFMAN_DECL failure notice();

 private:
  struct proposal {
    log_index at;
    std::size_t bytes;
  };
  void drop(const proposal& p) noexcept { in_flight_ -= p.bytes; }
  [[nodiscard]] std::string used_text(std::size_t used) const {
    return "the map uses " + std::to_string(used) + " bytes, and the limit (options.max_state_bytes) is " +
           std::to_string(limit_) + " bytes";
  }

  const map_state& map_;
  std::size_t limit_;
  std::size_t in_flight_ = 0;
  std::deque<proposal> proposals_;  // by place
  failure refused_;                 // the first since the state was well below its bound
  bool told_ = false;
  bool warned_ = false;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/group/impl/write_gate.ipp"
#endif
