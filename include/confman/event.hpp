// What a member tells its host's log: options.on_log.
#pragma once

#include <cstdint>
#include <string>
#include <system_error>

namespace confman {

enum class severity : std::uint8_t {
  info,     // the cluster works as it should
  warning,  // the member goes on, and somebody should look if it lasts
  error,    // the member has ended, or can't do its work until somebody acts
};

// What an event is about. Later versions add kinds at the end.
enum class event_kind : std::uint8_t {
  life,      // this member starts or ends
  leader,    // another member leads, or none
  members,   // who belongs to the cluster, and where they are
  peer,      // the connection to another member
  lag,       // a follower is behind, or has caught up
  disk,      // a slow, full or failing disk
  snapshot,  // snapshots and backups
  bound,     // a queue, the map or the number of connections has reached its bound
  security,  // certificates, and what was not allowed
  client,    // the connection of a client
  host,      // options, settings and callbacks of the program that embeds the map
};

struct event {
  confman::severity severity = confman::severity::info;
  event_kind kind = event_kind::life;
  std::error_code code;  // nothing where all is well
  std::string what;      // one line for a person
};

}  // namespace confman
