// This function finds a port for a member whose address must be known before it listens.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <cstdint>
#include <system_error>

#include "confman/detail/transport/socket_calls.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Binds `holder` to a port of 127.0.0.1 that the system chooses, and returns that port.
[[nodiscard]] inline result<std::uint16_t> bind_free_port(asio::ip::tcp::acceptor& holder) {
  std::error_code error = open_socket(holder, asio::ip::tcp::v4());
  if (!error) error = take_address(holder, {asio::ip::address_v4::loopback(), 0});
  const std::uint16_t port = error ? 0 : holder.local_endpoint(error).port();
  if (error) return failure(error, "can't get a free port on 127.0.0.1: " + socket_error_text(error));
  return port;
}

// Returns a port that was free a moment ago.
[[nodiscard]] inline result<std::uint16_t> find_free_port() {
  asio::io_context context;
  asio::ip::tcp::acceptor holder(context);
  return bind_free_port(holder);
}

}  // namespace confman::detail
