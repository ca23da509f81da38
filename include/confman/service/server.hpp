// The member's side of the clients' protocol: what all connections share.
#pragma once

#include "confman/config.hpp"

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

#include "confman/map/lock_queue.hpp"
#include "confman/map/watch_options.hpp"
#include "confman/options.hpp"
#include "confman/service/budget.hpp"
#include "confman/service/door.hpp"
#include "confman/service/served_map.hpp"
#include "confman/service/time_share.hpp"

namespace confman::service {

class connection;
class reader_desk;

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
  // Of a relay: it serves nothing but feeds and gossip, by `desk`.
  CONFMAN_DECL server(const executor_type& on, served_source& of, std::shared_ptr<reader_desk> desk,
                      const options& given, connection_counters& counts);
  server(server&&) = delete;
  CONFMAN_DECL ~server();

  // Owns the descriptor.
  CONFMAN_DECL void accept(native_socket descriptor, door::ticket ticket);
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
  std::string backup_folder;
  std::shared_ptr<reader_desk> readers;  // of a member: null until the first one comes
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
  [[nodiscard]] clock::time_point waking_time() const noexcept { return clock::now() - rested_; }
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
  [[nodiscard]] bool handshakes_wait() const noexcept { return !unshaken_.empty(); }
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
  std::deque<std::weak_ptr<connection>> unshaken_;
  std::size_t handshakes_ = 0;
  std::multimap<clock::time_point, std::shared_ptr<client_lock>> left_locks_;
  usage of_the_gone_;
  claim left_locks_claim_{of_the_gone_, used, resource::locks};
  asio::steady_timer timer_;
  clock::time_point settled_at_;
  std::chrono::nanoseconds settled_use_;
  std::chrono::nanoseconds rested_{};
  bool round_planned_ = false;
  bool ended_ = false;
  bool finished_ = false;
  std::unordered_map<const connection*, std::shared_ptr<connection>> connections_;  // last: they use the rest
};

}  // namespace confman::service
