// A relay accepts the connections of other readers at this port.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <list>
#include <memory>
#include <random>
#include <string>

#include "confman/config.hpp"
#include "confman/detail/reader/feed_messages.hpp"
#include "confman/detail/service/connection_limiter.hpp"
#include "confman/detail/service/server.hpp"
#include "confman/detail/transport/asio_loop.hpp"
#include "confman/detail/transport/socket_kinds.hpp"

namespace confman::detail {

namespace service {

[[nodiscard]] inline std::uint64_t draw_seed() {
  std::random_device device;
  return std::uint64_t{device()} << 32 | device();
}

}  // namespace service

// Passes each connection to the client service once it has sent a client's preamble. Only the executor's
// thread may use it, and it must outlive the executor's last handler.
class relay_port {
 public:
  // `served` and `o` must outlive the port.
  CONFMAN_DECL relay_port(const asio::io_context::executor_type& on, service::served_source& served,
                          std::shared_ptr<service::feed_server> feeds, const options& o);

  // Starts listening. It blocks during a name lookup. Errors: address_in_use, bad_address, system errors.
  [[nodiscard]] CONFMAN_DECL failure listen(const std::string& address);
  [[nodiscard]] std::uint16_t port() const noexcept { return port_; }
  // Frees the port and closes all connections.
  CONFMAN_DECL void close();

 private:
  struct handshake;

  [[nodiscard]] CONFMAN_DECL std::error_code open_at(const asio::ip::tcp::endpoint& where);
  CONFMAN_DECL void await();
  CONFMAN_DECL void accept();
  CONFMAN_DECL void expect_preamble(const std::shared_ptr<handshake>& who);
  CONFMAN_DECL void read_preamble(std::list<std::shared_ptr<handshake>>::iterator place);

  const std::shared_ptr<connection_counters> counters_ = std::make_shared<connection_counters>();
  service::connection_limiter limiter_;
  asio_loop loop_;
  service::server server_;
  listening_socket acceptor_;
  asio::ip::tcp protocol_ = asio::ip::tcp::v4();
  std::uint16_t port_ = 0;
  asio::steady_timer pause_;
  std::list<std::shared_ptr<handshake>> handshakes_;
};

}  // namespace confman::detail
