// A value that crashes every member could never be changed again. After several short runs, a node therefore
// lets its member serve before its settings take any value.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "confman/api/map/map_view.hpp"

namespace confman::detail::startup {

// The machine's directory keeps this record. docs/format/log.md specifies the file.
struct start_record {
  // systemd allows five starts within 10 s by default.
  static constexpr std::uint64_t max_short_runs = 3;
  // A member that runs this long leaves time for a write.
  static constexpr std::chrono::seconds survival_time{5};
  // While a member is down, the others start no trial for 10 s.
  static constexpr std::chrono::seconds pause_with_leader{20};

  std::uint64_t short_runs = 0;  // This many starts have followed the last one that lasted.
  std::uint64_t revision = 0;    // That process had survived the settings of this revision.
  std::uint64_t digest = 0;      // They had this digest.
};

struct setting_revisions {
  std::uint64_t digest = 0;        // It is 0 if no setting has a value.
  std::vector<std::string> newer;  // These keys were written after the given revision.
};

// `keys` are those of the settings, in the map.
[[nodiscard]] setting_revisions revisions_of(const map_view& view, const std::vector<std::string>& keys,
                                             std::uint64_t after);

}  // namespace confman::detail::startup
