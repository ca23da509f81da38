// What a member allows the clients at its port: options.clients.
#pragma once

namespace confman {

struct client_access {
  // False: the port serves members alone, and the command line can't reach this program.
  bool enabled = true;
};

}  // namespace confman
