// One try to reach a peer at any of its addresses.
#pragma once

#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include "confman/detail/transport/tcp_connection.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

struct dial_plan {
  node_id peer;
  std::vector<host_port> addresses;                 // in the order in which they are tried
  std::optional<asio::ip::tcp::endpoint> answered;  // the first one's, where the peer answered last
  bool guest = false;                               // says so in the hello
  std::optional<host_port> guess;                   // of the addresses: its failure isn't told
  bool asks = false;  // wants to know which cluster the peer is of, whatever it is
};

// Connects to addresses side by side, the next one when those before are silent for a moment (RFC 8305), and
// says hello on one connection at a time, since a peer keeps only the newest. The first welcome wins, the
// others are closed. Names are looked up meanwhile; for them no time counts.
//
// Invariants:
//   1. each connection is in under_way_ until it has failed or won.
//   2. after stop(), or after `up` or `failed` was called, nothing is called any more.
class tcp_dial : public std::enable_shared_from_this<tcp_dial> {
 public:
  // Called on the executor, never inside start().
  struct listener {
    std::function<void(const connection_ptr&)> up;  // welcomed
    // Each address that was tried, and why it was no use.
    std::function<void(std::vector<failure>)> failed;
    // There is nothing to try yet, because the look-ups of names take long. Goes on.
    std::function<void(failure)> waits;
  };

  CONFMAN_DECL tcp_dial(std::shared_ptr<tcp_context> context, dial_plan plan, listener to);

  CONFMAN_DECL void start();
  CONFMAN_DECL void stop();
  // Tries this address too, unless it is known already.
  CONFMAN_DECL void also(const host_port& address);
  // Whether somebody could have answered there, and nobody did.
  [[nodiscard]] CONFMAN_DECL bool silent(const host_port& address) const;

 private:
  struct place {
    asio::ip::tcp::endpoint endpoint;
    host_port address;
  };

  void begin(const host_port& address);
  void look_up(const host_port& address);
  void on_found(const host_port& address, const result<host_addresses>& found);
  void add(const host_addresses& found, const host_port& address);
  void add(const asio::ip::tcp::endpoint& endpoint, const host_port& address);
  void try_next();
  void on_connect(const connection_ptr& c, std::error_code error);
  void greet(const connection_ptr& c);
  void say_hello(const connection_ptr& c);
  void read(const connection_ptr& c);
  void on_read(const connection_ptr& c, std::error_code error, std::size_t size);
  void on_frame(const connection_ptr& c, const frame& f);
  void on_welcome(const connection_ptr& c, hello theirs);
  void limit(const connection_ptr& c, std::chrono::milliseconds time);
  [[nodiscard]] std::chrono::milliseconds hello_time() const;
  void fail(const connection_ptr& c, failure why);
  void advance();
  void wait_for_names();
  [[nodiscard]] bool has(const connection_ptr& c) const;
  [[nodiscard]] std::string name(const host_port& address) const;

  std::shared_ptr<tcp_context> context_;
  dial_plan plan_;
  listener to_;
  asio::steady_timer timer_;  // until the next address, or until names take long
  bool timer_armed_ = false;
  std::size_t looking_up_ = 0;
  std::deque<place> places_;  // to be tried
  std::vector<place> tried_;
  std::vector<connection_ptr> under_way_;
  std::deque<connection_ptr> connected_;  // of those, waiting to say hello
  connection_ptr greeting_;               // of those, saying hello
  std::vector<failure> failures_;
  bool ended_ = false;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_dial.ipp"
#endif
