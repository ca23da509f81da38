#pragma once

#include "confman/config_map.hpp"
#include "confman/impl/config_map_node.hpp"

namespace confman {

CONFMAN_DECL tcp_options any_config_map::options_of_tcp() {
  tcp_options tcp = detail::translate_tcp(options_);
  tcp.tls = options_.tls;
  tcp.counters = connections_ = std::make_shared<connection_counters>();
  return tcp;
}

}  // namespace confman
