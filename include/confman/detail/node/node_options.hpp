// What the node needs to know, checked and translated from the user's options.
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
  failure invalid;      // why these options can't be used; reported when the node is run
  group_options group;  // raft.cluster, group and self are set; incarnation and boot come from storage
  configuration members;
  std::string directory;
  expected_cluster cluster;  // how the node tells which cluster its directory belongs to
  log_options log;
  snapshot_options snapshots;
  bool snapshot_on_stop = false;
  std::chrono::milliseconds tick{10};
  std::chrono::milliseconds request_timeout{5000};
  history_limits history;
  watch_limits watch;
  std::size_t mailbox_capacity = 1 << 16;
  std::function<void(const failure&)> on_event;
  std::function<void(const event&)> on_log;
  bool own_callbacks = false;  // the host has no executor: its callbacks run on a thread of the map's own
};

}  // namespace confman::detail
