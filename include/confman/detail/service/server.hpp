// The server holds what all client connections of a member share, including the scheduler and the quotas.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/api/map/watch_options.hpp"
#include "confman/config.hpp"
#include "confman/detail/catalog/store.hpp"
#include "confman/detail/map/lock_queue.hpp"
#include "confman/detail/map/lock_turns.hpp"
#include "confman/detail/protocol/protocol.hpp"
#include "confman/detail/service/control_host.hpp"
#include "confman/detail/service/quotas.hpp"
#include "confman/detail/service/renewals.hpp"
#include "confman/detail/service/scheduler.hpp"
#include "confman/detail/service/served_map.hpp"
#include "confman/detail/transport/connection_counters.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/error.hpp"
#include "confman/options.hpp"

namespace confman::detail::service {

class connection;
class feed_server;

// The server owns the connections, and each connection owns its tasks. A handler that waits for the stream or
// the map also owns its connection. Only the loop's thread uses the server. The map and the options must
// outlive finish(), the server must outlive the loop's last handler, and the loop must outlive the server.
class server {
 public:
  // Creates a member's server. `directory` is the absolute path of the data directory. If it is empty, the
  // server touches no file and refuses backups.
  CONFMAN_DECL server(event_loop& on, served_map& of, const options& given, const std::string& directory,
                      connection_counters& counts);
  // Creates a relay's server, which serves only feeds and gossip, through `feeds`. It has no CPU limit.
  CONFMAN_DECL server(event_loop& on, served_source& of, std::shared_ptr<feed_server> feeds,
                      const options& given, connection_counters& counts);
  server(server&&) = delete;
  CONFMAN_DECL ~server();

  // A simulation sets this to 1 before the first accept(), to get the behaviour of release 0.2.0.
  std::uint16_t newest_version = protocol::newest_version;

  // Serves an accepted stream whose preamble is consumed. It ignores null.
  CONFMAN_DECL void accept(std::unique_ptr<byte_stream> stream, connection_ticket ticket = {});
  // Setting up a socket costs system calls, so a new connection waits for the share of handshakes. The server
  // calls `open` exactly once: with true to get the stream, or with false to have the socket closed.
  using opener = std::function<std::unique_ptr<byte_stream>(bool wanted)>;
  CONFMAN_DECL void admit(opener open, connection_ticket ticket = {});
  // Returns the `dead_after` for accepted streams. The server's own deadlines expire earlier.
  [[nodiscard]] CONFMAN_DECL std::chrono::milliseconds dead_after() const noexcept;
  // Stops the server from starting further operations that wait for the map.
  CONFMAN_DECL void end();
  // Closes all connections, so that the loop runs out of work. The map must have answered everything.
  CONFMAN_DECL void finish();

  // --- for connections and their tasks ---

  event_loop& loop;
  served_source& source;
  const options& settings;
  connection_counters& counters;
  std::string backup_directory;
  usage used;
  scheduler share;
  std::unique_ptr<control_host> control;  // It precedes `readers`, which uses its table. A relay has none.
  std::shared_ptr<feed_server> readers;   // On a member, it is null until the first reader connects.
  std::optional<renewals> leases;         // A relay has none.
  std::optional<lock_turns> turns;        // A relay has none.
  std::shared_ptr<served_partitions> partitions;  // Only a host of a partitioned cluster has them.
  // Each call that waits for a partition shares its element. The empty key stands for several partitions.
  std::map<std::optional<partition_id>, std::shared_ptr<void>> waiting_in;
  catalog::store catalogs;  // It finds the partitioned keys that have the name of a setting.
  detail::lock_holders holders;
  std::weak_ptr<void> backup;  // The running backup. There is at most one.
  // Slow requests are dropped until this time, because a request was refused for lack of buffer space.
  loop_time room_wanted_until = loop_time::min();
  // A watch whose client knows no later revision than this is in danger of falling out of the history.
  std::uint64_t old_revision = 0;

  [[nodiscard]] bool is_relay() const noexcept { return map_ == nullptr; }
  // Precondition: the server is not a relay's.
  [[nodiscard]] served_map& map() const noexcept { return *map_; }
  [[nodiscard]] bool ended() const noexcept { return ended_; }
  [[nodiscard]] bool full(resource what) const noexcept {
    return used[what] >= bound_of(settings, what).in_all;
  }
  // Returns a shared buffer for a read whose bytes are consumed at once.
  [[nodiscard]] std::span<char> scratch() noexcept { return scratch_; }
  // Reports an event to the application. The rate is limited for each kind and code.
  CONFMAN_DECL void report(severity how, event_kind kind, std::error_code code, const std::string& what);
  // Calls connection::shake_hands() as soon as options.clients.max_handshakes and the CPU share allow.
  CONFMAN_DECL void queue_handshake(const std::shared_ptr<connection>& who);
  CONFMAN_DECL void end_handshake() noexcept;
  [[nodiscard]] bool handshakes_wait() const noexcept {
    return handshakes_ >= settings.clients.max_handshakes && !handshake_queue_.empty();
  }
  // TLS computes in the streams' own handlers, so the time between the service's handlers is charged to it.
  CONFMAN_DECL void leave_handler() noexcept;
  void forget(std::uint64_t connection_number) noexcept { connections_.erase(connection_number); }
  // Keeps the lock of a disconnected client until its lease expires.
  CONFMAN_DECL void keep_until(std::shared_ptr<client_lock> lock, loop_time until);
  // Counts a watch of several keys or prefixes while the result lives. Equal sets count once. Returns null if
  // options.clients.max_watch_combinations is reached.
  [[nodiscard]] CONFMAN_DECL std::shared_ptr<void> count_combination(const watch_options& what);
  // Returns where the log ended when the server first saw the membership of `now`.
  [[nodiscard]] CONFMAN_DECL log_index members_at(const node_status& now);
  // Takes time in proportion to the connections.
  [[nodiscard]] CONFMAN_DECL std::size_t count_holders_on_other_authority() const;

 private:
  struct told {
    loop_time since;
    unsigned events = 0;
    std::uint64_t left_out = 0;
  };

  struct arrival {
    loop_time at;
    opener open;
    connection_ticket ticket;
  };

  CONFMAN_DECL server(event_loop& on, served_source& of, served_map* of_member, const options& given,
                      connection_counters& counts);
  CONFMAN_DECL void plan_handshake() noexcept;
  CONFMAN_DECL void start_handshake();
  CONFMAN_DECL void drop_arrivals(loop_time until);
  CONFMAN_DECL void plan_round(bool needed = false);
  CONFMAN_DECL void make_round();
  CONFMAN_DECL void report_throttling(loop_time now);

  served_map* const map_;
  std::vector<char> scratch_;
  std::map<std::pair<event_kind, int>, told> told_;
  std::map<std::pair<std::vector<std::string>, std::vector<std::string>>, std::size_t> combinations_;
  std::deque<arrival> arrivals_;
  std::deque<std::weak_ptr<connection>> handshake_queue_;
  std::size_t handshakes_ = 0;
  std::multimap<loop_time, std::shared_ptr<client_lock>> left_locks_;
  usage left_locks_usage_;
  quota_guard left_locks_quota_{left_locks_usage_, used, resource::locks};
  configuration members_;
  log_index members_at_;
  const std::unique_ptr<loop_timer> timer_;
  loop_time pauses_counted_from_ = loop.now();
  loop_time throttling_reported_at_ = loop_time::min();
  std::uint64_t last_connection_ = 0;
  bool handshake_planned_ = false;
  bool round_planned_ = false;
  bool ended_ = false;
  bool finished_ = false;
  // The connections come last, because they use the other fields.
  std::map<std::uint64_t, std::shared_ptr<connection>> connections_;
};

}  // namespace confman::detail::service
