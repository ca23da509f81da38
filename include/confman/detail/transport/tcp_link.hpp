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

// The candidate addresses of one peer. They come from the member list, the options, the peer's hello and its
// connections' source. Any may be stale, so all are tried, and the peer proves its identity. This class has
// no I/O and is not thread-safe.
class peer_addresses {
 public:
  peer_addresses() = default;
  explicit peer_addresses(host_port configured) : configured_(std::move(configured)) {}

  // Records the address from add_peer(). Returns false if it is unchanged.
  bool told(host_port address) {
    if (told_ == address) return false;
    left_ = std::exchange(told_, std::move(address));
    return true;
  }
  // Records the address from the peer's hello on a connection from `from`. Returns false if nothing is new.
  bool heard(const host_port& advertised, const asio::ip::address& from) {
    const std::optional<asio::ip::address> ip = numeric_address(advertised.host);
    if (advertised.port == 0) return false;
    const bool nowhere = ip && ip->is_unspecified();
    const host_port seen{from.to_string(), advertised.port};
    const std::vector<host_port> before = all();
    // The peer has left its listed address, so it may be returning to its previous one.
    if (!nowhere && advertised_ == told_ && advertised != advertised_) left_.reset();
    if (!nowhere) advertised_ = advertised;
    seen_ = seen;
    return all() != before;
  }

  // Returns the distinct addresses, the most trustworthy first.
  [[nodiscard]] std::vector<host_port> all() const {
    std::vector<host_port> list;
    for (const auto* source : {&told_, &configured_, &advertised_, &seen_})
      if (*source && std::find(list.begin(), list.end(), **source) == list.end()) list.push_back(**source);
    return list;
  }

  // Returns whether only the member list or the options have this address.
  [[nodiscard]] bool is_hearsay(const host_port& address) const {
    return address != advertised_ && address != seen_;
  }
  [[nodiscard]] const std::optional<host_port>& advertised() const noexcept { return advertised_; }

  // Returns the address that is only inferred from a connection's source. A failure there is not reported.
  [[nodiscard]] std::optional<host_port> guess() const {
    return seen_ == told_ || seen_ == configured_ || seen_ == advertised_ ? std::nullopt : seen_;
  }

  // Returns whether the member list should get the address at which the peer has just answered. `silent`
  // means that nobody answered at the listed address.
  [[nodiscard]] bool is_news(const host_port& reached, bool silent) const {
    if (!told_ || reached == *told_) return false;
    return !may_await_move(reached) && (advertised_ == reached || (silent && configured_ == reached));
  }
  // Returns whether the list may have been changed ahead of a move from this address.
  [[nodiscard]] bool may_await_move(const host_port& reached) const { return left_ == reached; }
  [[nodiscard]] const std::optional<host_port>& in_list() const noexcept { return told_; }

 private:
  std::optional<host_port> told_;
  // The previous told_, until the peer has reached the new one and moves again.
  std::optional<host_port> left_;
  std::optional<host_port> configured_;
  std::optional<host_port> advertised_;
  std::optional<host_port> seen_;
};

// Keeps a connection to one peer: dials, sends, and reconnects when the connection fails. Firewalls silently
// drop idle connections, so if a write after an idle period is not acknowledged soon, a second connection is
// dialled concurrently and replaces the first. When a process ends, its kernel closes its connections and
// refuses new ones. So the link dials at once after a loss, and reports the peer as down if that is refused.
//
// Invariants:
//   1. between attempts there is neither a connection nor a dial, and the queue is empty.
//   2. a portion leaves the queue for exactly one write on one connection, so no frame is sent twice.
//   3. a guest connection carries only join requests.
class tcp_link : public std::enable_shared_from_this<tcp_link> {
 public:
  CONFMAN_DECL tcp_link(std::shared_ptr<tcp_context> context, node_id peer, peer_addresses addresses);

  CONFMAN_DECL void start();
  CONFMAN_DECL void stop();
  CONFMAN_DECL void send(const message& m);
  CONFMAN_DECL void flush();
  // Disconnects the peer if it cannot read the format that the cluster now requires.
  CONFMAN_DECL void check_format();
  // Sets the address from the member list, and drops a connection to any other address.
  CONFMAN_DECL void told(const host_port& address);
  // Records the address that the peer advertised when it connected. For `again`, see tcp_context::on_peer.
  // `bound` means that the peer has its id's data directory, as far as is known, and so replaces any other.
  // `doubtful` is hello::source_is_doubtful.
  CONFMAN_DECL void heard(const host_port& advertised, const asio::ip::address& from, bool doubtful,
                          bool again, bool bound);
  // Decides whether the sender of a hello may connect, although this link has reached another process with
  // the same data directory. That process may be gone, so the link dials again, and returns busy meanwhile.
  // The one of the two that does not answer gets already_a_member from then on.
  [[nodiscard]] CONFMAN_DECL failure check_process(const hello& theirs);

  [[nodiscard]] bool up() const noexcept { return connection_ != nullptr; }
  // Returns whether the link is up, and not only as a guest.
  [[nodiscard]] bool member() const noexcept { return up() && !guest_; }
  [[nodiscard]] std::size_t bulk_room() const noexcept { return member() ? queue_.bulk_room() : 0; }
  // Returns the local address of the connection. Precondition: up().
  [[nodiscard]] CONFMAN_DECL asio::ip::address local_address() const;
  // Returns the local address of the route to the peer, if one is known at which this node, now listening at
  // `here`, could also listen. It sends nothing.
  [[nodiscard]] CONFMAN_DECL std::optional<asio::ip::address> way_out(
      const asio::ip::tcp::endpoint& here) const;

 private:
  void connect();
  void dial();
  [[nodiscard]] std::vector<host_port> candidates() const;
  void on_up(const connection_ptr& c);
  void on_failed(std::vector<failure> why);
  void on_names_late(failure why);
  void report_address(const tcp_connection& c, bool list_silent);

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
  std::shared_ptr<connection_counters::link> metrics_;
  peer_addresses addresses_;
  std::optional<host_port> answered_;                      // the address at which the peer last answered
  std::optional<asio::ip::tcp::endpoint> answered_there_;  // that address, resolved
  asio::steady_timer timer_;                               // until the next try
  std::uint64_t timer_turn_ = 0;  // distinguishes a rearmed timer from one that has already fired
  asio::steady_timer watch_timer_;
  std::shared_ptr<tcp_dial> dial_;
  connection_ptr connection_;
  bool guest_ = false;             // whether the peer has welcomed this node as a guest
  bool names_late_ = false;        // name resolution is overdue, so nothing is queued
  bool queued_as_member_ = false;  // Something other than a join request waits for the connection.
  outbox queue_;
  format_number speaks_ = newest_format;  // the last negotiated format, in which the queue is encoded
  std::chrono::steady_clock::time_point last_write_{};
  std::chrono::steady_clock::time_point probes_from_{};  // A lost connection is not probed before this time.
  unsigned probes_left_ = 0;                             // So many more dials may show that the peer is down.
  bool stopped_ = false;
  bool source_is_doubtful_ = false;
  bool has_reported_stay_ = false;
  std::uint64_t challenger_ = 0;  // The current dial began after a hello with this token.
  std::uint64_t challenged_ = 0;  // The link had reached the process with this token then.
  std::uint64_t copy_ = 0;        // The process with this token runs beside the one that the link reaches.
  std::chrono::milliseconds backoff_;
  std::uint64_t random_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/transport/impl/tcp_link.ipp"
#endif
