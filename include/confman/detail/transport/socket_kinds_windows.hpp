// The sockets of socket_kinds.hpp on Windows; empty elsewhere.
//
// An Asio socket is tied to the completion port of its io_context. Asio's release() unties it by a call that
// is documented for drivers only, and that Wine lacks. And Asio waits by reading no bytes, which fails at
// once on a socket that listens. So these sockets wait for an event instead, and a connection is tied to a
// port once: to that of the executor on which it stays.
#pragma once

#include "confman/detail/transport/socket_calls.hpp"

#if defined(_WIN32)

#include <asio/any_io_executor.hpp>
#include <asio/buffer.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>
#include <asio/windows/object_handle.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <system_error>
#include <utility>

#include "confman/detail/platform/windows.hpp"

namespace confman::detail {

// Waits on any executor until a socket is ready, one wait at a time. The handler may run although it is not.
// The socket doesn't block from the first wait on.
class socket_watch {
 public:
  using handler = std::function<void(std::error_code)>;

  explicit socket_watch(const asio::any_io_executor& executor) : event_(executor) {}

  [[nodiscard]] asio::any_io_executor executor() noexcept { return event_.get_executor(); }

  // `wanted`: FD_READ and the like.
  void async_wait(SOCKET socket, long wanted, handler done) {
    if (const std::error_code error = arm(socket, wanted))
      return asio::post(executor(), [error, done = std::move(done)] { done(error); });
    event_.async_wait(std::move(done));
  }
  void async_wait(SOCKET socket, asio::socket_base::wait_type what, handler done) {
    // The end of the other side's half stays signalled, so a writer that asked for it would spin.
    async_wait(socket, what == asio::socket_base::wait_read ? FD_READ | FD_CLOSE : FD_WRITE, std::move(done));
  }

  // A pending wait ends with asio::error::operation_aborted.
  void end(SOCKET socket) noexcept {
    if (!event_.is_open()) return;
    if (socket != INVALID_SOCKET) (void)::WSAEventSelect(socket, nullptr, 0);
    std::error_code ignored;
    event_.close(ignored);
  }

 private:
  // Winsock sets the event at once if the socket is ready already.
  [[nodiscard]] std::error_code arm(SOCKET socket, long wanted) {
    if (!event_.is_open()) {
      const HANDLE made = ::CreateEventW(nullptr, TRUE, FALSE, nullptr);
      if (!made) return asio::error::no_buffer_space;
      event_.assign(made);
    }
    (void)::ResetEvent(event_.native_handle());
    if (::WSAEventSelect(socket, event_.native_handle(), wanted) == 0) return {};
    return {::WSAGetLastError(), asio::error::get_system_category()};
  }

  asio::windows::object_handle event_;
};

class listening_socket : public asio::ip::tcp::acceptor {
 public:
  explicit listening_socket(const asio::any_io_executor& executor)
      : asio::ip::tcp::acceptor(executor), watch_(executor) {}

  void async_wait(wait_type, socket_watch::handler done) {
    watch_.async_wait(native_handle(), FD_ACCEPT, std::move(done));
  }
  void close(std::error_code& error) {
    watch_.end(native_handle());
    asio::ip::tcp::acceptor::close(error);
  }

 private:
  socket_watch watch_;
};

class loose_socket {
 public:
  using protocol_type = asio::ip::tcp;

  explicit loose_socket(const asio::any_io_executor& executor) : watch_(executor) {}
  loose_socket(loose_socket&& other) noexcept
      : watch_(std::move(other.watch_)), socket_(std::exchange(other.socket_, INVALID_SOCKET)) {}
  ~loose_socket() {
    std::error_code ignored;
    close(ignored);
  }

  void assign(const protocol_type&, SOCKET socket, std::error_code& error) noexcept {
    socket_ = socket;
    error.clear();
  }
  [[nodiscard]] bool is_open() const noexcept { return socket_ != INVALID_SOCKET; }
  [[nodiscard]] SOCKET native_handle() const noexcept { return socket_; }
  [[nodiscard]] SOCKET release(std::error_code& error) noexcept {
    error = is_open() ? std::error_code() : asio::error::bad_descriptor;
    watch_.end(socket_);
    return std::exchange(socket_, INVALID_SOCKET);
  }
  void close(std::error_code& error) noexcept {
    if (const SOCKET socket = release(error); !error) close_descriptor(socket);
  }

  void non_blocking(bool on, std::error_code& error) noexcept {
    u_long mode = on ? 1 : 0;
    error = outcome(::ioctlsocket(socket_, static_cast<long>(FIONBIO), &mode));
  }
  [[nodiscard]] asio::ip::tcp::endpoint remote_endpoint(std::error_code& error) const noexcept {
    asio::ip::tcp::endpoint other;
    int size = static_cast<int>(other.capacity());
    error = outcome(::getpeername(socket_, other.data(), &size));
    return error ? asio::ip::tcp::endpoint() : other;
  }
  [[nodiscard]] std::size_t read_some(asio::mutable_buffer into, std::error_code& error) noexcept {
    const int size = ::recv(socket_, static_cast<char*>(into.data()), static_cast<int>(into.size()), 0);
    error = size == 0 ? std::error_code(asio::error::eof) : outcome(size);
    return error ? 0 : static_cast<std::size_t>(size);
  }
  void async_wait(asio::socket_base::wait_type what, socket_watch::handler done) {
    watch_.async_wait(socket_, what, std::move(done));
  }

 private:
  [[nodiscard]] static std::error_code outcome(int returned) noexcept {
    if (returned != SOCKET_ERROR) return {};
    return {::WSAGetLastError(), asio::error::get_system_category()};
  }

  socket_watch watch_;
  SOCKET socket_ = INVALID_SOCKET;
};

// The socket is the destination's from the beginning. Until move_on() only calls that don't block are
// allowed, and the members below: those need no completion port.
class moving_socket : public tcp_socket {
 public:
  explicit moving_socket(const asio::any_io_executor& here) : tcp_socket(here) {}
  moving_socket(const asio::any_io_executor& here, const asio::any_io_executor& destination)
      : tcp_socket(destination), watch_(std::make_unique<socket_watch>(here)) {}

  [[nodiscard]] executor_type get_executor() noexcept {
    return watch_ ? watch_->executor() : tcp_socket::get_executor();
  }
  template <class Handler>
  void async_wait(wait_type what, Handler&& done) {
    if (watch_) return watch_->async_wait(native_handle(), what, std::forward<Handler>(done));
    tcp_socket::async_wait(what, std::forward<Handler>(done));
  }
  void close(std::error_code& error) {
    if (watch_) watch_->end(native_handle());
    tcp_socket::close(error);
  }
  [[nodiscard]] std::error_code move_on() {
    std::exchange(watch_, nullptr)->end(native_handle());
    return {};
  }

 private:
  std::unique_ptr<socket_watch> watch_;
};

}  // namespace confman::detail

#endif
