// This struct holds the user's options after they have been validated and translated for the node.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "confman/detail/group/group.hpp"
#include "confman/detail/node/expected_cluster.hpp"
#include "confman/detail/storage/snapshot_store.hpp"
#include "confman/error.hpp"
#include "confman/event.hpp"
#include "confman/storage/log_options.hpp"

namespace confman::detail {

struct node_options {
  failure invalid;      // If the options are invalid, the run fails with this error.
  group_options group;  // Its cluster, group and self are set. The storage supplies incarnation and boot.
  configuration members;
  std::string directory;
  expected_cluster cluster;
  log_options log;
  snapshot_options snapshots;
  bool snapshot_on_stop = false;
  bool reports_process = false;       // options.process names a program.
  bool validates_own_writes = false;  // That program is strict.
  bool keeps_format = false;          // The operator has chosen the old format, so it needs no warning.
  std::chrono::milliseconds tick{10};
  std::chrono::milliseconds request_timeout{5000};
  history_limits history;
  watch_limits watch;
  std::size_t mailbox_capacity = 1 << 16;
  std::function<void(const failure&)> on_event;
  std::function<void(const event&)> on_log;
  bool own_callbacks = false;  // The application has no executor, so callbacks run on a thread of the map.
};

}  // namespace confman::detail
