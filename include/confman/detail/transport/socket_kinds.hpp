// The sockets that listen, and those that change their executor after they were accepted.
//
//   listening_socket  an acceptor that can wait for a connection
//   loose_socket      a connection whose descriptor release() gives up, for any executor to take
//   moving_socket     a connection whose handlers run on one executor, and on another after move_on()
//
// Here Asio's sockets do all that. Windows has its own, with the same members.
#pragma once

#include "confman/detail/transport/socket_calls.hpp"

#include <asio/any_io_executor.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/ip/v6_only.hpp>
#include <system_error>
#include <utility>

#include "confman/detail/transport/socket_kinds_windows.hpp"

namespace confman::detail {

#if !defined(_WIN32)

using listening_socket = asio::ip::tcp::acceptor;
using loose_socket = tcp_socket;

class moving_socket : public tcp_socket {
 public:
  explicit moving_socket(const asio::any_io_executor& here) : tcp_socket(here) {}
  moving_socket(const asio::any_io_executor& here, asio::any_io_executor destination)
      : tcp_socket(here), destination_(std::move(destination)) {}

  // Once, if it has a destination. Precondition: nothing is pending.
  [[nodiscard]] std::error_code move_on() {
    tcp_socket there(destination_);
    std::error_code error;
    const native_socket descriptor = release(error);
    if (error) return error;
    tcp_socket::operator=(std::move(there));
    error = give_descriptor(*this, protocol_of(descriptor), descriptor);
    destination_ = {};  // last, because the tcp_acceptor calls this again after a bad_alloc above
    return error;
  }

 private:
  asio::any_io_executor destination_;
};

#endif

// Opens `place`, so that it listens there and doesn't block. Errors: as of take_address(); the system's.
[[nodiscard]] inline std::error_code listen_at(listening_socket& place,
                                               const asio::ip::tcp::endpoint& where) {
  std::error_code error = open_socket(place, where.protocol());
  if (!error) place.non_blocking(true, error);
  // [::] stands for every address of this machine, whatever the system's default is (ipv6(7), bindv6only).
  if (!error && where.address().is_v6() && where.address().is_unspecified())
    place.set_option(asio::ip::v6_only(false), error);
  if (!error) error = take_address(place, where);
  if (!error) place.listen(asio::socket_base::max_listen_connections, error);
  return error;
}

// Gives `socket` the next connection of `place`. Errors: as of accept_descriptor().
[[nodiscard]] inline std::error_code accept_into(loose_socket& socket, listening_socket& place,
                                                 const asio::ip::tcp& protocol) {
  std::error_code error;
  const native_socket descriptor = accept_descriptor(place.native_handle(), error);
  return error ? error : give_descriptor(socket, protocol, descriptor);
}

}  // namespace confman::detail
