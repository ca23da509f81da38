// A connection that this node made.
#pragma once

#include <asio/buffer.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "confman/detail/transport/framing.hpp"
#include "confman/detail/transport/outbox.hpp"
#include "confman/detail/transport/stream.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

// Belongs to a tcp_dial until the peer has welcomed this node, then to its tcp_link. Owned by its pending
// operations as well, because their buffers are in it; whoever gives it up closes the socket, and the
// handlers find that it is nobody's any more.
struct tcp_connection {
  explicit tcp_connection(const asio::any_io_executor& executor)
      : wire(executor), limit(executor), reader(max_greeting_bytes, 512) {}

  void close() {
    wire.close();
    limit.cancel();
  }

  stream wire;
  asio::steady_timer limit;  // of the time until the welcome
  frame_reader reader;
  // Its bytes. Not in `buffers`: Asio looks at those of a write once more when that has ended, which may be
  // after the welcome.
  std::string greeting;
  std::vector<asio::const_buffer> buffers;
  outbox::portion in_flight;
  bool writing = false;  // in_flight
  host_port address;     // as it was written, maybe a name
  asio::ip::tcp::endpoint endpoint;
  hello welcome;  // what the peer said of itself
  std::chrono::steady_clock::time_point up_since;
};
using connection_ptr = std::shared_ptr<tcp_connection>;

}  // namespace confman::detail
