// What a node says of itself.
#pragma once

#include "confman/api/core/configuration.hpp"
#include "confman/api/core/ids.hpp"
#include "confman/api/core/role.hpp"

namespace confman {

// A moment of a node's life, for people and health checks. Fields may be of slightly different moments.
struct node_status {
  node_id id;
  confman::role role = confman::role::follower;
  node_id leader;  // 0: none known
  term_t term;
  log_index last;    // of the log
  log_index stable;  // durable here
  log_index commit;
  log_index applied;
  bool running = false;
  log_index first;        // the oldest entry that the log in memory holds
  log_index snapshot;     // what the newest durable snapshot contains; 0: there is none
  configuration members;  // the effective one
  bool change_under_way = false;
  node_id
      refused_by;  // a member that refuses this data directory, because this id is bound to another; 0: none
};

}  // namespace confman
