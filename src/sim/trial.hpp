// Runs one trial of shrinking in isolation, because each trial is expected to fail and may crash.
#pragma once

#include <functional>
#include <memory>

#include "confman/sim/detail/shrink.hpp"

namespace confman::sim::detail::shrink::detail {

// Makes a world, runs it as `how` says and tells how that ended. Where there is fork(), that happens in a
// process of its own. On Windows a run that crashes or never ends stops this process, which then says so.
[[nodiscard]] verdict trial(const std::function<std::unique_ptr<world>()>& make, const settings& how);

}  // namespace confman::sim::detail::shrink::detail
