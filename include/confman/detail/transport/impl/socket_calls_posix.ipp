#pragma once

#include "confman/detail/platform/inherited.hpp"
#include "confman/detail/platform/standard_streams.hpp"
#include "confman/detail/transport/socket_calls.hpp"

#if !defined(_WIN32)

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <memory>

namespace confman::detail {

[[nodiscard]] inline std::error_code last_socket_error() noexcept {
  return {errno, asio::error::get_system_category()};
}

inline void set_tcp_option(int descriptor, int name, int value) noexcept {
  (void)::setsockopt(descriptor, IPPROTO_TCP, name, &value, sizeof value);
}

// --- where macOS differs from Linux ---

#if defined(__APPLE__)

inline constexpr int without_signal = 0;
inline constexpr int idle_time_option = TCP_KEEPALIVE;
inline constexpr int machine_is_offline = ENETDOWN;

// Asio sends without a flag against SIGPIPE here, so a socket without the option could end the process.
[[nodiscard]] inline int made_private(int descriptor) noexcept {
  const int on = 1;
  if (descriptor < 0 || (::fcntl(descriptor, F_SETFD, FD_CLOEXEC) == 0 &&
                         ::setsockopt(descriptor, SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof on) == 0))
    return descriptor;
  const int error = errno;
  (void)::close(descriptor);
  errno = error == EINVAL ? ECONNABORTED : error;  // a connection that was reset takes no options
  return -1;
}

[[nodiscard]] inline int private_socket(int family, int type, int protocol) noexcept {
  return made_private(::socket(family, type, protocol));
}

[[nodiscard]] inline int private_accept(int listener) noexcept {
  return made_private(::accept(listener, nullptr, nullptr));
}

inline void limit_resending(int descriptor, std::chrono::milliseconds time) noexcept {
  set_tcp_option(descriptor, TCP_RXT_CONNDROPTIME, whole_seconds(time));
}

#else

inline constexpr int without_signal = MSG_NOSIGNAL;
inline constexpr int idle_time_option = TCP_KEEPIDLE;
inline constexpr int machine_is_offline = ENONET;

[[nodiscard]] inline int private_socket(int family, int type, int protocol) noexcept {
  return ::socket(family, type | SOCK_CLOEXEC, protocol);
}

[[nodiscard]] inline int private_accept(int listener) noexcept {
  return ::accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
}

// This option decides alone when an idle connection is dead, too: TCP_KEEPCNT then counts for nothing.
inline void limit_resending(int descriptor, std::chrono::milliseconds time) noexcept {
  set_tcp_option(descriptor, TCP_USER_TIMEOUT, static_cast<int>(time.count()));
}

#endif

// --- descriptors ---

CONFMAN_DECL native_socket new_descriptor(int family, int type, int protocol,
                                          std::error_code& error) noexcept {
  const int descriptor = above_standard_streams(private_socket(family, type, protocol));
  error = descriptor < 0 ? last_socket_error() : std::error_code();
  keep_from_children(descriptor);
  return descriptor;
}

CONFMAN_DECL native_socket accept_descriptor(native_socket listener, std::error_code& error) noexcept {
  // Linux passes on the errors of a connection that has failed while it waited (accept(2)).
  constexpr std::array harmless{EAGAIN,     EINTR,       ECONNABORTED,      ENETDOWN,
                                EPROTO,     ENOPROTOOPT, EHOSTDOWN,         EHOSTUNREACH,
                                EOPNOTSUPP, ENETUNREACH, machine_is_offline};
  const int descriptor = above_standard_streams(private_accept(listener));
  error = descriptor < 0 ? last_socket_error() : std::error_code();
  keep_from_children(descriptor);
  if (std::find(harmless.begin(), harmless.end(), error.value()) != harmless.end())
    error = asio::error::would_block;
  return descriptor;
}

CONFMAN_DECL void close_descriptor(native_socket descriptor) noexcept {
  (void)::close(descriptor);
}

CONFMAN_DECL asio::ip::tcp protocol_of(native_socket descriptor) noexcept {
  sockaddr_storage local{};
  socklen_t size = sizeof local;
  (void)::getsockname(descriptor, reinterpret_cast<sockaddr*>(&local), &size);  // or its next use fails, too
  return local.ss_family == AF_INET6 ? asio::ip::tcp::v6() : asio::ip::tcp::v4();
}

CONFMAN_DECL std::optional<std::uint64_t> descriptor_limit() noexcept {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return std::nullopt;
  return files.rlim_cur;
}

CONFMAN_DECL void send_before_close(native_socket descriptor, std::string& bytes) noexcept {
  (void)::send(descriptor, bytes.data(), bytes.size(), without_signal | MSG_DONTWAIT);
  (void)::recv(descriptor, bytes.data(), bytes.size(), MSG_DONTWAIT);
}

CONFMAN_DECL void end_for_children(native_socket descriptor) noexcept {
  (void)::shutdown(descriptor, SHUT_RDWR);
}

// --- options ---

CONFMAN_DECL std::error_code take_address(asio::ip::tcp::acceptor& place,
                                          const asio::ip::tcp::endpoint& where) {
  std::error_code error;
  place.set_option(asio::socket_base::reuse_address(true), error);
  if (!error) place.bind(where, error);
  return error;
}

// The port from which the socket calls may be one that a member of this machine is to listen at.
CONFMAN_DECL void prepare_call(tcp_socket& socket, const asio::ip::tcp::endpoint&) {
  std::error_code ignored;
  socket.set_option(asio::socket_base::reuse_address(true), ignored);
}

CONFMAN_DECL void tune_socket(tcp_socket& socket, std::chrono::milliseconds dead_peer_timeout) {
  std::error_code ignored;
  socket.set_option(asio::ip::tcp::no_delay(true), ignored);
  socket.set_option(asio::socket_base::keep_alive(true), ignored);
  const int descriptor = socket.native_handle();
  const int pause = whole_seconds(dead_peer_timeout / questions_for_life);
  set_tcp_option(descriptor, idle_time_option, pause);
  set_tcp_option(descriptor, TCP_KEEPINTVL, pause);
  set_tcp_option(descriptor, TCP_KEEPCNT, questions_for_life);
  // Bytes that aren't on their way yet; those that are don't count, so it costs no throughput on long links.
  set_tcp_option(descriptor, TCP_NOTSENT_LOWAT, 256 * 1024);
  // Without it a connection cut by a partition lives on for 15 minutes and retries ever more rarely, so that
  // the peer stays away long after the network has healed.
  limit_resending(descriptor, dead_peer_timeout);
}

// --- names and errors ---

CONFMAN_DECL result<host_addresses> ask_system_for(const std::string& host) {
  addrinfo wanted{};
  wanted.ai_family = AF_UNSPEC;
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  const int error = ::getaddrinfo(host.c_str(), nullptr, &wanted, &list);
  if (error == EAI_SYSTEM) {
    const std::error_code code(errno, std::generic_category());
    return failure(code, code.message());
  }
  if (error == EAI_AGAIN)
    return failure(std::make_error_code(std::errc::resource_unavailable_try_again), ::gai_strerror(error));
  if (error != 0) return failure(errc::bad_address, ::gai_strerror(error));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(list, ::freeaddrinfo);
  host_addresses found;
  for (const addrinfo* one = list; one; one = one->ai_next) {
    asio::ip::tcp::endpoint endpoint;
    if (one->ai_addrlen > endpoint.capacity()) continue;
    std::memcpy(endpoint.data(), one->ai_addr, one->ai_addrlen);
    found.push_back(endpoint.address());
  }
  return found;
}

CONFMAN_DECL std::string socket_error_text(std::error_code error) {
  return error.message();
}

CONFMAN_DECL bool out_of_sockets(std::error_code error) noexcept {
  // Asio's category doesn't know these as conditions.
  const bool of_system =
      error.category() == asio::error::get_system_category() || error.category() == std::system_category();
  return of_system && (error.value() == EMFILE || error.value() == ENFILE);
}

CONFMAN_DECL bool foreign_address(std::error_code error) noexcept {
  return error == std::error_code(EADDRNOTAVAIL, asio::error::get_system_category());
}

}  // namespace confman::detail

#endif
