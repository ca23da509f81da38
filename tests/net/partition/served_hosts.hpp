// Hosts whose ports are open to clients.
#pragma once

#include "hosts.hpp"

#include "confman/detail/client/command_line.hpp"
#include "confman/partitioned_client.hpp"
#include "net/client/harness.hpp"

namespace confman::testing {

// The constructor waits until the founders are ready.
class served_hosts : public socket_hosts {
 public:
  explicit served_hosts(std::uint64_t founders = 3, std::uint32_t replicas = 3,
                        const std::function<void(options&)>& more = {},
                        const std::function<void(std::uint64_t, partitioned_map&)>& prepare = {})
      : socket_hosts(founders, replicas) {
    change = [more](options& o) {
      o.clients.plain = client_role::everything();
      o.clients.busy_time_percent = o.clients.time_percent = 100;
      if (more) more(o);
    };
    before_start = prepare;
    start_founders();
  }

  // Returns the options of a client that begins at this host.
  [[nodiscard]] client_options at(std::uint64_t id, bool config_space = false) const {
    client_options o = patient({address(id)});
    o.config_space = config_space;
    return o;
  }
};

// Returns a transaction that writes "/k/..." in the partitions 1 and 2.
inline transaction in_two_partitions(std::string_view value) {
  transaction t;
  t.put(key_in(1), value).put(key_in(2), value);
  return t;
}

}  // namespace confman::testing
