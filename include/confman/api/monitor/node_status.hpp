// config_map::status() returns this description of a member.
#pragma once

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/role.hpp"

namespace confman {

// The status serves operators and health checks. Its fields may be sampled at slightly different times.
struct node_status {
  node_id id;
  confman::role role = confman::role::follower;
  node_id leader;  // The leader, or 0 if none is known.
  term_t term;
  log_index last;     // The last entry in the log.
  log_index stable;   // The last entry that is durable on this member.
  log_index commit;   // The last entry that is known to be committed.
  log_index applied;  // The last entry that reads can see.
  bool running = false;
  log_index first;                // The oldest log entry that is in memory.
  log_index snapshot;             // The last entry in the newest durable snapshot, or 0 if there is none.
  configuration members;          // The effective configuration, which may not be committed yet.
  bool change_under_way = false;  // A membership change is in progress.
  node_id refused_by;             // A member that says this id is bound to another data directory, or 0.
};

}  // namespace confman
