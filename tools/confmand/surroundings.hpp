// What confmand arranges with the machine that it runs on.
#pragma once

#include <string_view>

#include "confman/error.hpp"
#include "log.hpp"
#include "settings.hpp"

namespace confmand {

// Makes the data directory from a backup or from what a lost cluster has left, if that is asked for and
// wasn't done at an earlier start. Blocks.
[[nodiscard]] confman::failure make_directory(const settings& s, const logger& log);

// Lets the process open as many files as it may, and lowers the bounds of connections until the map's own
// files are sure to have room: a member that can't open its log ends.
void share_out_files(settings& s, const logger& log);

// Tells systemd, if that has started this process as a service of Type=notify: "READY=1". See sd_notify(3).
void notify_service_manager(std::string_view state);

}  // namespace confmand
