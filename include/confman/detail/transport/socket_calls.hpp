// The transport's system calls beside Asio: one function for one job, with bodies for POSIX and Windows.
//
// Child processes inherit the sockets that Asio opens and accepts, and forbidding that afterwards races with
// other threads (open(2), O_CLOEXEC). The transport therefore creates its own descriptors. macOS cannot do
// that in one call.
#pragma once

#include "confman/config.hpp"

#include <asio/error.hpp>
#include <asio/ip/tcp.hpp>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <system_error>

#include "confman/detail/transport/native_socket.hpp"
#include "confman/error.hpp"
#include "confman/transport/host_addresses.hpp"

namespace confman::detail {

using tcp_socket = asio::ip::tcp::socket;

// --- descriptors. The functions with `error` return none that is open if they set it. ---

[[nodiscard]] CONFMAN_DECL native_socket new_descriptor(int family, int type, int protocol,
                                                        std::error_code& error) noexcept;
// `listener` must not block. asio::error::would_block: no connection waits, or it has failed meanwhile.
[[nodiscard]] CONFMAN_DECL native_socket accept_descriptor(native_socket listener,
                                                           std::error_code& error) noexcept;
CONFMAN_DECL void close_descriptor(native_socket descriptor) noexcept;
[[nodiscard]] CONFMAN_DECL asio::ip::tcp protocol_of(native_socket descriptor) noexcept;
// How many the process may have; nothing where the system sets no such limit.
[[nodiscard]] CONFMAN_DECL std::optional<std::uint64_t> descriptor_limit() noexcept;
// Sends what the kernel takes at once, and reads as much into `bytes`: closing with unread bytes would reset
// the connection. The socket must not block.
CONFMAN_DECL void send_before_close(native_socket descriptor, std::string& bytes) noexcept;
// Ends the connection, or the listening, also where a child that this process has forked keeps the
// descriptor: closing alone would leave it open there. Call it before close(). macOS ends no listening so.
CONFMAN_DECL void end_for_children(native_socket descriptor) noexcept;

// As socket.assign(), but closes the descriptor if that fails or throws.
template <class Socket>
[[nodiscard]] std::error_code give_descriptor(Socket& socket, const typename Socket::protocol_type& protocol,
                                              native_socket descriptor) {
  std::error_code error;
  try {
    socket.assign(protocol, descriptor, error);
  } catch (...) {
    close_descriptor(descriptor);
    throw;
  }
  if (error) close_descriptor(descriptor);
  return error;
}

// As socket.open().
template <class Socket>
[[nodiscard]] std::error_code open_socket(Socket& socket, const typename Socket::protocol_type& protocol) {
  std::error_code error;
  const native_socket descriptor =
      new_descriptor(protocol.family(), protocol.type(), protocol.protocol(), error);
  return error ? error : give_descriptor(socket, protocol, descriptor);
}

// --- options ---

// Binds so that the connections of an earlier listener are not in the way, and no second listener gets the
// same address. asio::error::address_in_use: the port is not to be had.
[[nodiscard]] CONFMAN_DECL std::error_code take_address(asio::ip::tcp::acceptor& place,
                                                        const asio::ip::tcp::endpoint& where);
// Sets an open socket's options before connect(). Failures are harmless.
CONFMAN_DECL void prepare_call(tcp_socket& socket, const asio::ip::tcp::endpoint& to);
// Options every connection gets; failures are of no consequence. The kernel's send queue is kept short: what
// is in it can't be passed by anything more urgent.
CONFMAN_DECL void tune_socket(tcp_socket& socket, std::chrono::milliseconds dead_peer_timeout);

// An idle connection is asked for a sign of life so often within dead_peer_timeout.
inline constexpr int questions_for_life = 5;
// Rounded up, and at least 1.
[[nodiscard]] inline int whole_seconds(std::chrono::milliseconds time) noexcept {
  const auto seconds = static_cast<int>(std::chrono::ceil<std::chrono::seconds>(time).count());
  return seconds < 1 ? 1 : seconds;
}

// --- names and errors ---

// Blocks. The addresses may repeat. The text of a failure is the system's reason alone.
[[nodiscard]] CONFMAN_DECL result<host_addresses> ask_system_for(const std::string& host);

// As error.message(), but in UTF-8, and for the usual errors in the same words on every system.
[[nodiscard]] CONFMAN_DECL std::string socket_error_text(std::error_code error);
[[nodiscard]] CONFMAN_DECL bool out_of_sockets(std::error_code error) noexcept;
// Of a bind: no interface of this machine has the address.
[[nodiscard]] CONFMAN_DECL bool foreign_address(std::error_code error) noexcept;

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/socket_calls_posix.ipp"
#include "confman/detail/transport/impl/socket_calls_windows.ipp"
#endif
