// The member's side of the clients' protocol: what all connections share.
#pragma once

#include <algorithm>
#include <array>
#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <system_error>
#include <unordered_map>
#include <utility>
#include <vector>

#include "confman/api/map/watch_options.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/lock_queue.hpp"
#include "confman/detail/service/connection_limiter.hpp"
#include "confman/detail/service/served_map.hpp"
#include "confman/error.hpp"
#include "confman/options.hpp"

namespace confman::detail::service {

// How much of a processor the clients' service may take. No clocks: its owner tells the times.

// A bucket of processor time that fills at the allowed share of the time that passes. The share is the
// smaller one while others write to the map: the host, or anybody at another member. The service tells that
// from the revisions that its own clients don't account for. Not thread-safe.
class time_share {
 public:
  using duration = std::chrono::nanoseconds;

  // `step`: the unit in which the system counts processor time. The bucket holds two steps more; otherwise an
  // idle service would have to rest whenever the system charges it one.
  time_share(unsigned percent, unsigned busy_percent, std::uint64_t revision, duration step = {}) noexcept
      : percent_(percent),
        busy_percent_(std::min(percent, busy_percent)),
        burst_(least_burst + 2 * step),
        revision_(revision) {}

  // A client's write is on its way, and takes so many entries of the log.
  void begin_write(std::uint64_t entries) noexcept {
    expected_ += entries;
    ++writing_;
  }
  void end_write() noexcept { --writing_; }
  // Work that a request causes on other threads and members. It counts only while others write.
  void charge(duration elsewhere) noexcept {
    if (busy()) credit_ -= elsewhere;
  }
  // The same for work that has to stay bounded at all times.
  void charge_always(duration elsewhere) noexcept { credit_ -= elsewhere; }

  // In the time `passed` since the last call the service has `used` so much, and the map has come to
  // `revision`. Returns how long the service has to rest now.
  [[nodiscard]] duration settle(duration passed, duration used, std::uint64_t revision) noexcept {
    observe(passed, revision);
    const std::int64_t percent = busy() ? busy_percent_ : percent_;
    const duration earned = std::min<duration>(passed, std::chrono::hours(1)) * percent / 100;
    credit_ = std::clamp(credit_ + earned - used, -most_debt, burst_);
    if (percent >= 100) credit_ = std::max(credit_, duration());
    return credit_ >= duration() ? duration() : std::min(-credit_ * 100 / percent, longest_pause);
  }

  [[nodiscard]] bool busy() const noexcept { return busy_for_ > duration(); }

 private:
  static constexpr duration least_burst = std::chrono::milliseconds(10);
  static constexpr duration most_debt = std::chrono::milliseconds(250);
  static constexpr duration longest_pause = std::chrono::seconds(2);  // leases and timeouts are looked after
  static constexpr duration window = std::chrono::milliseconds(100);
  static constexpr duration busy_lasts = std::chrono::seconds(1);
  static constexpr duration between_busy_writes = std::chrono::milliseconds(20);

  void observe(duration passed, std::uint64_t revision) noexcept {
    if ((observed_ += passed) < window) return;
    const std::uint64_t entries = revision - std::min(revision, revision_);
    const std::uint64_t own = std::min(entries, expected_);
    expected_ = writing_ == 0 ? 0 : expected_ - own;
    const bool others_write = entries - own >= static_cast<std::uint64_t>(observed_ / between_busy_writes);
    busy_for_ = others_write ? busy_lasts : std::max(busy_for_ - observed_, duration());
    revision_ = revision;
    observed_ = {};
  }

  const unsigned percent_;
  const unsigned busy_percent_;
  const duration burst_;
  duration credit_ = burst_;
  duration observed_{};  // since revision_
  duration busy_for_{};
  std::uint64_t revision_;
  std::uint64_t expected_ = 0;  // entries of clients' writes that haven't been seen yet
  std::uint64_t writing_ = 0;
};

// What clients may take of a member: counted for each connection, and for all together.

enum class resource : std::size_t { requests, request_bytes, answer_bytes, watches, locks, listings };
inline constexpr std::size_t resource_count = 6;

// How much of each is in use. Not thread-safe.
class usage {
 public:
  [[nodiscard]] std::size_t& operator[](resource what) noexcept {
    return used_[static_cast<std::size_t>(what)];
  }
  [[nodiscard]] std::size_t operator[](resource what) const noexcept {
    return used_[static_cast<std::size_t>(what)];
  }

 private:
  std::array<std::size_t, resource_count> used_{};
};

// An amount that counts for one connection and for all, as long as this lives. Both must outlive it.
class quota_guard {
 public:
  quota_guard(usage& one, usage& all, resource what, std::size_t amount = 0) noexcept
      : one_(one[what]), all_(all[what]) {
    set(amount);
  }
  quota_guard(quota_guard&& other) noexcept
      : one_(other.one_), all_(other.all_), amount_(std::exchange(other.amount_, 0)) {}
  ~quota_guard() { set(0); }

  void set(std::size_t amount) noexcept {
    one_ += amount - amount_;
    all_ += amount - amount_;
    amount_ = amount;
  }
  [[nodiscard]] std::size_t amount() const noexcept { return amount_; }

 private:
  std::size_t& one_;
  std::size_t& all_;
  std::size_t amount_ = 0;
};

struct bound {
  const char* option;  // behind "options.clients.max_"
  std::size_t per_connection;
  std::size_t in_all;

  // `here`: the connection's bound is reached, not that of all.
  [[nodiscard]] failure refusal(bool here) const {
    return {errc::busy, std::string(here ? "this connection has" : "the clients of this member have") +
                            " reached options.clients.max_" + option + (here ? "_per_connection (" : " (") +
                            std::to_string(here ? per_connection : in_all) + "): nothing was done; " +
                            (here ? "send fewer requests at a time" : "retry later or use another member") +
                            ", or raise the limit"};
  }
};

[[nodiscard]] inline bound bound_of(const options& o, resource what) noexcept {
  const client_access& c = o.clients;
  switch (what) {
    case resource::requests:  // the rest of the map's queues is the host's
      return {"requests", c.max_requests_per_connection,
              std::min(c.max_requests, std::max<std::size_t>(o.max_pending_requests / 4, 1))};
    case resource::request_bytes:
      return {"request_bytes", c.max_request_bytes_per_connection,
              std::min(c.max_request_bytes, o.max_uncommitted_bytes / 4)};
    case resource::answer_bytes:
      return {"answer_bytes", c.max_answer_bytes_per_connection, c.max_answer_bytes};
    case resource::watches:
      return {"watches", c.max_watches_per_connection, c.max_watches};
    case resource::locks:
      return {"locks", c.max_locks_per_connection, c.max_locks};
    case resource::listings:
      break;
  }
  return {"listings", c.max_listings_per_connection, c.max_listings};
}

class connection;
class feed_server;

using clock = std::chrono::steady_clock;

// Who owns whom: this owns the connections, each of those its tasks; what waits for the socket or the map
// owns its connection. Threads: that of the executor alone. Lifetime: the map and the options must outlive
// finish(), and this must outlive the executor's last handler.
class server {
 public:
  using executor_type = asio::io_context::executor_type;

  // `directory`: the data directory, as an absolute path.
  CONFMAN_DECL server(const executor_type& on, served_map& of, const options& given,
                      const std::string& directory, connection_counters& counts);
  // Of a relay: it serves nothing but feeds and gossip, by `feeds`.
  CONFMAN_DECL server(const executor_type& on, served_source& of, std::shared_ptr<feed_server> feeds,
                      const options& given, connection_counters& counts);
  server(server&&) = delete;
  CONFMAN_DECL ~server();

  // Owns the descriptor.
  CONFMAN_DECL void accept(native_socket descriptor, connection_limiter::ticket ticket);
  // Call it between handlers. Returns how long the thread has to rest.
  [[nodiscard]] CONFMAN_DECL std::chrono::nanoseconds rest();
  // The map is asked for nothing that waits any more.
  void end() noexcept { ended_ = true; }
  // After the map has answered everything: closes all connections. The executor then runs out of work.
  CONFMAN_DECL void finish();

  // --- for connections and their tasks ---

  const executor_type executor;
  served_source& source;
  const options& settings;
  connection_counters& counters;
  std::string backup_directory;
  std::shared_ptr<feed_server> readers;  // of a member: null until the first one comes
  usage used;
  time_share share;
  detail::lock_holders holders;
  std::weak_ptr<void> backup;  // there is one at a time
  // A request was refused for the bytes of others: until then slow requests have to give way.
  clock::time_point room_wanted_until;

  [[nodiscard]] bool is_relay() const noexcept { return map_ == nullptr; }
  // Precondition: this is no relay.
  [[nodiscard]] served_map& map() const noexcept { return *map_; }
  // A clock that stands still while the thread rests: that time is no client's fault.
  [[nodiscard]] clock::time_point unpaused_time() const noexcept { return clock::now() - paused_; }
  [[nodiscard]] bool ended() const noexcept { return ended_; }
  [[nodiscard]] bool full(resource what) const noexcept {
    return used[what] >= bound_of(settings, what).in_all;
  }
  // For a read whose bytes are used at once.
  [[nodiscard]] std::span<char> scratch() noexcept { return scratch_; }
  // Tells the host's log, unless much of that kind and code was told lately.
  CONFMAN_DECL void report(severity how, event_kind kind, std::error_code code, const std::string& what);
  // Calls connection::shake_hands(), now or when one of options.clients.max_handshakes is over.
  CONFMAN_DECL void queue_handshake(const std::shared_ptr<connection>& who);
  CONFMAN_DECL void end_handshake();
  [[nodiscard]] bool handshakes_wait() const noexcept { return !handshake_queue_.empty(); }
  CONFMAN_DECL void forget(const connection& closed);
  // Keeps the lock of a client that is gone, for as long as that may believe in it.
  CONFMAN_DECL void keep_until(std::shared_ptr<client_lock> lock, clock::time_point until);
  // Counts a watch of several keys or prefixes as long as the result lives; equal ones count once. Null:
  // options.clients.max_watch_combinations is reached.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<void> count_combination(const watch_options& what);

 private:
  struct told {
    clock::time_point since;
    unsigned events = 0;
    std::uint64_t left_out = 0;
  };

  CONFMAN_DECL void plan_round();
  CONFMAN_DECL void make_round();
  [[nodiscard]] CONFMAN_DECL std::vector<std::shared_ptr<connection>> all_connections() const;

  served_map* map_ = nullptr;
  std::vector<char> scratch_;
  std::map<std::pair<event_kind, int>, told> told_;
  std::map<std::pair<std::vector<std::string>, std::vector<std::string>>, std::size_t> combinations_;
  std::deque<std::weak_ptr<connection>> handshake_queue_;
  std::size_t handshakes_ = 0;
  std::multimap<clock::time_point, std::shared_ptr<client_lock>> left_locks_;
  usage left_locks_usage_;
  quota_guard left_locks_quota_{left_locks_usage_, used, resource::locks};
  asio::steady_timer timer_;
  clock::time_point settled_at_;
  std::chrono::nanoseconds settled_use_;
  std::chrono::nanoseconds paused_{};
  bool round_planned_ = false;
  bool ended_ = false;
  bool finished_ = false;
  std::unordered_map<const connection*, std::shared_ptr<connection>> connections_;  // last: they use the rest
};

}  // namespace confman::detail::service
