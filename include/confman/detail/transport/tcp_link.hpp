// The sending side of one peer.
#pragma once

#include <algorithm>
#include <asio/ip/address.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/core/message.hpp"
#include "confman/detail/transport/framing.hpp"
#include "confman/detail/transport/outbox.hpp"
#include "confman/detail/transport/tcp_connection.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/detail/transport/tcp_dial.hpp"
#include "confman/transport/address.hpp"
#include "confman/transport/host_addresses.hpp"

namespace confman::detail {

// Where one peer may be.

// Several sources say where a peer is, and any of them may be out of date: the members' list of the cluster,
// the options, the peer itself, and where its connections come from. All are tried; a peer proves who it is.
// Free of I/O. Not thread-safe.
class peer_addresses {
 public:
  peer_addresses() = default;
  explicit peer_addresses(host_port configured) : configured_(std::move(configured)) {}

  // Takes the address from add_peer(). False: it is the same as before.
  bool told(host_port address) {
    if (told_ == address) return false;
    left_ = std::exchange(told_, std::move(address));
    return true;
  }
  // Takes the address from the peer's hello, on a connection from `from`. False: that adds nothing new.
  bool heard(const host_port& advertised, const asio::ip::address& from) {
    const std::optional<asio::ip::address> ip = numeric_address(advertised.host);
    if (advertised.port == 0) return false;
    const bool nowhere = ip && ip->is_unspecified();
    const host_port seen{from.to_string(), advertised.port};
    const std::vector<host_port> before = all();
    // It was where the list has it, and has moved on: maybe back to where it was before.
    if (!nowhere && advertised_ == told_ && advertised != advertised_) left_.reset();
    if (!nowhere) advertised_ = advertised;
    seen_ = seen;
    return all() != before;
  }

  // Each once, the most trustworthy first.
  [[nodiscard]] std::vector<host_port> all() const {
    std::vector<host_port> list;
    for (const auto* source : {&told_, &configured_, &advertised_, &seen_})
      if (*source && std::find(list.begin(), list.end(), **source) == list.end()) list.push_back(**source);
    return list;
  }

  // An address that nobody wrote anywhere: that nobody is there is no news.
  [[nodiscard]] std::optional<host_port> guess() const {
    return seen_ == told_ || seen_ == configured_ || seen_ == advertised_ ? std::nullopt : seen_;
  }

  // Whether the members' list should have this address, at which the peer has just answered. `silent`: where
  // the list has it, nobody answered.
  [[nodiscard]] bool is_news(const host_port& reached, bool silent) const {
    if (!told_ || reached == *told_) return false;
    // The list was changed ahead of a move that hasn't come yet.
    if (left_ == reached) return false;
    return advertised_ == reached || (silent && configured_ == reached);
  }
  [[nodiscard]] const std::optional<host_port>& in_list() const noexcept { return told_; }

 private:
  std::optional<host_port> told_;
  std::optional<host_port> left_;  // what told_ was before, until the peer has been there and goes on
  std::optional<host_port> configured_;
  std::optional<host_port> advertised_;
  std::optional<host_port> seen_;
};

// Keeps a connection to one peer: dials, sends, and starts over when the connection dies.
//
// A connection that was idle may be dead without a sign: firewalls forget those. If what is written then
// isn't acknowledged soon, a second connection is tried beside it, and takes its place.
//
// Invariants:
//   1. while waiting for the next try there is neither a connection nor a dial, and the queue is empty.
//   2. a portion leaves the queue for exactly one write on one connection, and is dropped with it: no frame
//   is
//      ever sent twice.
//   3. where this node comes as a guest nothing is queued but join requests, until the peer says it knows it.
class tcp_link : public std::enable_shared_from_this<tcp_link> {
 public:
  CONFMAN_DECL tcp_link(std::shared_ptr<tcp_context> context, node_id peer, peer_addresses addresses);

  CONFMAN_DECL void start();
  CONFMAN_DECL void stop();
  CONFMAN_DECL void send(const message& m);
  CONFMAN_DECL void flush();
  // The cluster has agreed on a later format: ends the connection to a peer that can't read it.
  CONFMAN_DECL void check_format();
  // The members' list has this address now. What is connected elsewhere is given up.
  CONFMAN_DECL void told(const host_port& address);
  // The peer has connected to this node and said where it is. `again`: see tcp_context::on_peer. `bound`: it
  // has the data directory that the id belongs to, as far as is known; it takes the place of any other.
  CONFMAN_DECL void heard(const host_port& advertised, const asio::ip::address& from, bool again, bool bound);

  [[nodiscard]] bool up() const noexcept { return connection_ != nullptr; }
  // Up, and not merely as a guest.
  [[nodiscard]] bool member() const noexcept { return up() && !guest_; }
  [[nodiscard]] std::size_t bulk_room() const noexcept { return member() ? queue_.bulk_room() : 0; }
  // This node's address on the way to the peer. Precondition: up().
  [[nodiscard]] CONFMAN_DECL asio::ip::address local_address() const;
  // The address from which this machine would call the peer, where this node, which listens at `here`, could
  // listen, too; nothing if no such way is known. Sends nothing.
  [[nodiscard]] CONFMAN_DECL std::optional<asio::ip::address> way_out(
      const asio::ip::tcp::endpoint& here) const;

 private:
  void connect();
  void dial();
  void on_up(const connection_ptr& c);
  void on_failed(std::vector<failure> why);
  void on_names_late(failure why);
  void tell_address(const tcp_connection& c, bool list_silent);

  void read(const connection_ptr& c);
  void on_read(const connection_ptr& c, std::error_code error, std::size_t size);
  void take_frames(const connection_ptr& c);
  void on_answer(const connection_ptr& c, const frame& f);
  void write_next();
  void on_written(const connection_ptr& c, std::error_code error);

  [[nodiscard]] bool idle() const;
  void watch(std::chrono::milliseconds since, std::uint32_t resent);
  void doubt();

  void drop_connection();
  void fail(failure why);
  void retry();
  template <class F>
  void arm(std::chrono::milliseconds after, F f);
  [[nodiscard]] std::string name() const;

  std::shared_ptr<tcp_context> context_;
  node_id peer_;
  std::shared_ptr<connection_counters::link> figures_;
  peer_addresses addresses_;
  std::optional<host_port> answered_;                      // where it last did, as it is written ...
  std::optional<asio::ip::tcp::endpoint> answered_there_;  // ... and in numbers
  asio::steady_timer timer_;                               // until the next try
  std::uint64_t timer_turn_ = 0;  // tells a timer that was armed anew from one that had already fired
  asio::steady_timer watch_timer_;
  std::shared_ptr<tcp_dial> dial_;
  connection_ptr connection_;
  bool guest_ = false;       // comes as one, or is one
  bool names_late_ = false;  // nothing is queued: nobody knows when the dial gets to try anything
  outbox queue_;
  format_number speaks_ = newest_format;  // with this peer, as last agreed: what is queued is encoded for it
  std::chrono::steady_clock::time_point joining_until_{};  // says "guest" in its hello until then
  std::chrono::steady_clock::time_point last_write_{};
  bool stopped_ = false;
  std::chrono::milliseconds backoff_;
  std::uint64_t random_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_link.ipp"
#endif
