// A process_agent connects a member or reader that names its program to the fleet.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "confman/config.hpp"
#include "confman/detail/fleet/process_row.hpp"
#include "confman/settings/process_options.hpp"

namespace confman::detail {

// A node gives these to its agent through settings_of_map::report_process(). The agent calls the functions on
// any thread, one at a time, and only between the map's start and the return of settings_of_map::leave().
// They must not block, and must not call the map's settings.
struct process_host {
  std::uint64_t member = 0;  // This is the member's id, or 0 for a reader.
  // This function takes each new state of the row. The first one comes when the node is ready and fresh.
  // `catalog` is never null. It is the JSON of row.catalog, and the same pointer until that hash changes.
  std::function<void(fleet::process_row row, std::shared_ptr<const std::string> catalog)> publish{};
  // This function works like reader::age(). A member returns the time since it last heard from a leader and
  // had applied what was committed, or since a majority last answered it as the leader.
  std::function<std::optional<std::chrono::milliseconds>()> age{};
  // This function returns whether the member is the leader. A reader leaves it empty.
  std::function<bool()> leads{};
};

}  // namespace confman::detail
