// config_map::status() returns this description of a member.
#pragma once

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/role.hpp"
#include "confman/error.hpp"

namespace confman {

// The status serves operators and health checks. Its fields may be sampled at slightly different times.
struct node_status {
  node_id id;
  confman::role role = confman::role::follower;
  node_id leader;  // The field names the leader, or is 0 if none is known.
  term_t term;
  log_index last;     // The log ends at this index.
  log_index stable;   // Entries up to this index are durable on this member.
  log_index commit;   // Entries up to this index are known to be committed.
  log_index applied;  // Reads can see the entries up to this index.
  bool running = false;
  log_index first;     // The log in memory begins at this index.
  log_index snapshot;  // The newest durable snapshot ends at this index; 0 means there is none.
  // This configuration is in effect, but may not be committed yet. It is empty while a running member waits
  // for a cluster to accept its request to join.
  configuration members;
  bool change_under_way = false;  // A membership change is in progress.
  // This peer says that `id` is bound to another data directory; 0 means none.
  node_id refused_by;
  // With options.auto_join, this error says why the member has no leader or has not joined, and what to do.
  failure problem{};
};

}  // namespace confman
