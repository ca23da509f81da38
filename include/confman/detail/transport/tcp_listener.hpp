// Where this node accepts connections.
#pragma once

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include "confman/detail/transport/tcp_acceptor.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

// The warning for a port that other machines may use without TLS; nothing for any other. `tls` may be null.
[[nodiscard]] CONFMAN_DECL std::optional<event> plain_text_warning(const asio::ip::tcp::endpoint& port,
                                                                   const security* tls);

// The listen address may be a name: then it is looked up, which nobody waits for longer than a moment, and
// the port is taken as soon as the name is known. It is looked up again if the machine loses that address.
//
// With clients or TLS, the tcp_acceptor has its own thread. Accepts and handshakes then take no time from the
// transport's executor, and no member's message waits behind them.
class tcp_listener : public std::enable_shared_from_this<tcp_listener> {
 public:
  CONFMAN_DECL explicit tcp_listener(std::shared_ptr<tcp_context> context);

  // Takes the address, or begins to look it up. Sets context.advertised. Once.
  // Errors: address_in_use, bad_address; the system's, if there can be no thread.
  [[nodiscard]] CONFMAN_DECL failure listen();
  // Gives connections that may be members' to `accepted` from now on.
  CONFMAN_DECL void start(tcp_acceptor::member_handler accepted);
  // The port is free when this returns.
  CONFMAN_DECL void stop();
  // listen() succeeded.
  [[nodiscard]] bool listening() const noexcept { return listening_; }
  [[nodiscard]] std::uint16_t port() const noexcept { return wanted_.port; }

  // The one address that this node listens at, if its own name stands for loopback here and nobody can have
  // meant that; else nothing.
  [[nodiscard]] CONFMAN_DECL std::optional<asio::ip::address> only_loopback() const;
  // No peer has connected yet, though this node reaches them, or would, from `local`. In the case of
  // only_loopback() it listens there, too. Says what a person can do; nothing if there is no such reason,
  // unless that has lasted `for_long`.
  CONFMAN_DECL failure unreached(const asio::ip::address& local, bool for_long);

 private:
  struct own_loop {
    asio::io_context io{1};
    asio::executor_work_guard<asio::io_context::executor_type> work{io.get_executor()};
    std::thread thread;
  };

  [[nodiscard]] failure make_tcp_acceptor();
  [[nodiscard]] failure begin();
  [[nodiscard]] failure open_any(const host_addresses& found);
  [[nodiscard]] failure open_at(const asio::ip::tcp::endpoint& endpoint, bool is_first = true);
  [[nodiscard]] bool own_name() const;
  [[nodiscard]] bool is_local(const asio::ip::address& ip) const;
  [[nodiscard]] std::size_t count_local_places() const;
  void follow_name();
  void follow_name_after(std::chrono::milliseconds pause);
  void look_up();
  void look_up_later(const failure& why);
  void open_tcp_acceptor();
  void note_plain_text();

  std::shared_ptr<tcp_context> context_;
  host_port wanted_;
  asio::steady_timer timer_;
  std::unique_ptr<own_loop> loop_;  // null if the tcp_acceptor runs on the transport's executor
  std::shared_ptr<tcp_acceptor> port_acceptor_;
  // As a pending accept would, this keeps the context of the transport's executor from running out of work.
  std::optional<asio::any_io_executor> expecting_;
  std::list<tcp_acceptor::gate> unopened_;  // listening sockets that the tcp_acceptor does not have yet
  std::vector<asio::ip::tcp::endpoint> places_;
  host_addresses absent_;       // The name has these addresses, but the machine lacked them.
  std::size_t most_local_ = 1;  // The name is looked up again while fewer places are this machine's.
  bool started_ = false;
  bool listening_ = false;
  bool stopped_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_listener.ipp"
#endif
