// The server holds what all client connections of a member share, including the CPU throttle and the quotas.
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

// A token bucket that limits the service's CPU time to a share of the elapsed time. The smaller share applies
// while the application or anyone at another member writes to the map. The bucket detects that from revisions
// that this member's clients do not account for. It reads no clock, and is not thread-safe.
class time_share {
 public:
  using duration = std::chrono::nanoseconds;

  // `step` is the resolution of the system's CPU clock. The bucket holds two extra steps, so that an idle
  // service does not pause whenever the system charges it one.
  time_share(unsigned percent, unsigned busy_percent, std::uint64_t revision, duration step = {}) noexcept
      : percent_(percent),
        busy_percent_(std::min(percent, busy_percent)),
        burst_(least_burst + 2 * step),
        revision_(revision) {}

  // Records that a client's write has started, and will take this many log entries.
  void begin_write(std::uint64_t entries) noexcept {
    expected_ += entries;
    ++writing_;
  }
  void end_write() noexcept { --writing_; }
  // Charges work that a request causes on other threads and members. It counts only while others write.
  void charge(duration elsewhere) noexcept {
    if (busy()) credit_ -= elsewhere;
  }
  // Charges work on other threads and members, even while nobody else writes.
  void charge_always(duration elsewhere) noexcept { credit_ -= elsewhere; }

  // Accounts for the CPU time `used` in the time `passed` since the last call. `revision` is the map's
  // current revision. Returns how long the service must pause.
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
  static constexpr duration longest_pause = std::chrono::seconds(2);  // Leases must still be renewed.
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
  duration observed_{};  // The time since revision_ was recorded.
  duration busy_for_{};
  std::uint64_t revision_;
  std::uint64_t expected_ = 0;  // The entries of clients' writes that have not been observed yet.
  std::uint64_t writing_ = 0;
};

// A member limits these resources for each connection, and for all clients together.
enum class resource : std::size_t { requests, request_bytes, answer_bytes, watches, locks, listings };
inline constexpr std::size_t resource_count = 6;

// Counts how much of each resource is in use. It is not thread-safe.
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

// Counts an amount against one connection and the total while it lives. Both counters must outlive it.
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
  const char* option;  // The option's name after "options.clients.max_".
  std::size_t per_connection;
  std::size_t in_all;

  // Returns the error for the connection's limit if `here` is true, and otherwise for the total limit.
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
    case resource::requests:  // The rest of the map's queues is reserved for the application.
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

// The server owns the connections, and each connection owns its tasks. A handler that waits for the socket or
// the map also owns its connection. Only the executor's thread uses the server. The map and the options must
// outlive finish(), and the server must outlive the executor's last handler.
class server {
 public:
  using executor_type = asio::io_context::executor_type;

  // Creates a member's server. `directory` is the absolute path of the data directory.
  CONFMAN_DECL server(const executor_type& on, served_map& of, const options& given,
                      const std::string& directory, connection_counters& counts);
  // Creates a relay's server, which serves only feeds and gossip, through `feeds`.
  CONFMAN_DECL server(const executor_type& on, served_source& of, std::shared_ptr<feed_server> feeds,
                      const options& given, connection_counters& counts);
  server(server&&) = delete;
  CONFMAN_DECL ~server();

  // Takes ownership of the descriptor.
  CONFMAN_DECL void accept(native_socket descriptor, connection_limiter::ticket ticket);
  // Returns how long the thread must pause to stay within its CPU share. Call it between handlers.
  [[nodiscard]] CONFMAN_DECL std::chrono::nanoseconds throttle();
  // Stops the server from starting further operations that wait for the map.
  void end() noexcept { ended_ = true; }
  // Closes all connections, so that the executor runs out of work. The map must have answered everything.
  CONFMAN_DECL void finish();

  // --- for connections and their tasks ---

  const executor_type executor;
  served_source& source;
  const options& settings;
  connection_counters& counters;
  std::string backup_directory;
  std::shared_ptr<feed_server> readers;  // On a member, it is null until the first reader connects.
  usage used;
  time_share share;
  detail::lock_holders holders;
  std::weak_ptr<void> backup;  // The running backup. There is at most one.
  // Slow requests are dropped until this time, because a request was refused for lack of buffer space.
  clock::time_point room_wanted_until;

  [[nodiscard]] bool is_relay() const noexcept { return map_ == nullptr; }
  // Precondition: the server is not a relay's.
  [[nodiscard]] served_map& map() const noexcept { return *map_; }
  // Returns a time that excludes the thread's pauses, which must not count against a client.
  [[nodiscard]] clock::time_point unpaused_time() const noexcept { return clock::now() - paused_; }
  [[nodiscard]] bool ended() const noexcept { return ended_; }
  [[nodiscard]] bool full(resource what) const noexcept {
    return used[what] >= bound_of(settings, what).in_all;
  }
  // Returns a shared buffer for a read whose bytes are consumed at once.
  [[nodiscard]] std::span<char> scratch() noexcept { return scratch_; }
  // Reports an event to the application. The rate is limited for each kind and code.
  CONFMAN_DECL void report(severity how, event_kind kind, std::error_code code, const std::string& what);
  // Calls connection::shake_hands() as soon as options.clients.max_handshakes allows.
  CONFMAN_DECL void queue_handshake(const std::shared_ptr<connection>& who);
  CONFMAN_DECL void end_handshake();
  [[nodiscard]] bool handshakes_wait() const noexcept { return !handshake_queue_.empty(); }
  CONFMAN_DECL void forget(const connection& closed);
  // Keeps the lock of a disconnected client until its lease expires.
  CONFMAN_DECL void keep_until(std::shared_ptr<client_lock> lock, clock::time_point until);
  // Counts a watch of several keys or prefixes while the result lives. Equal sets count once. Returns null if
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
  // The connections come last, because they use the other fields.
  std::unordered_map<const connection*, std::shared_ptr<connection>> connections_;
};

}  // namespace confman::detail::service
