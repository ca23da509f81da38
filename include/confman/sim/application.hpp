// This header defines an application that runs unchanged in the members of a real or a simulated cluster.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/api/map/record.hpp"
#include "confman/detail/map/watch.hpp"

namespace confman::sim::detail {
using namespace confman::detail;
}

namespace confman::sim {

// An application uses this interface to call the member in which it runs. The simulator implements it, and
// examples/simulation/config_map_host.hpp implements it over config_map.
//
// Lifetime: it outlives the application. Threads: all calls and callbacks run on the member's thread or event
// loop. No callback runs inside the call that requested it, or after the application is destroyed. Calls copy
// their keys and values. In a simulation, an exception from the application propagates out of world::run(),
// and run_seeds() reports the seed. In a real process, the implementation decides what happens to it.
class application_host {
 public:
  // A write_handler receives the result of a write. On success the write is durable on a majority, and
  // `revision` is its revision. With compare_failed, `revision` is the key's current revision, or 0 if the
  // key is missing. Other errors are those of config_map. After outcome_unknown or timed_out the write may
  // still take effect.
  using write_handler = std::function<void(std::error_code code, std::uint64_t revision)>;
  using read_handler = std::function<void(std::error_code code)>;
  // A watch_handler receives the changes of a watch. A batch with an error ends the watch.
  using watch_handler = std::function<void(const change_batch& batch)>;

  application_host() = default;
  application_host(const application_host&) = delete;
  application_host& operator=(const application_host&) = delete;
  virtual ~application_host() = default;

  // Returns the member's id.
  [[nodiscard]] virtual node_id self() const = 0;

  // Returns the entry for `key`, if any, from the local replica, which may be stale.
  [[nodiscard]] virtual std::optional<map_entry> get(std::string_view key) const = 0;
  // Returns the entries under `prefix` from the local replica, which may be stale.
  [[nodiscard]] virtual std::vector<map_entry> list(std::string_view prefix) const = 0;
  // Calls `done` once the local replica has every write that was acknowledged anywhere before this call.
  // Retry after timed_out, busy or stopped. A simulated read or write times out after 1 to 6 times
  // election_ticks.
  virtual void read_barrier(read_handler done) = 0;

  // Sets `key` to `value`.
  virtual void put(std::string_view key, std::string_view value, write_handler done) = 0;
  // Erases `key`.
  virtual void erase(std::string_view key, write_handler done) = 0;
  // Sets `key` to `value` if its revision is `expected_revision`, where 0 stands for a missing key.
  virtual void compare_exchange(std::string_view key, std::uint64_t expected_revision, std::string_view value,
                                write_handler done) = 0;
  // Erases `key` if its revision is `expected_revision`, where 0 stands for a missing key.
  virtual void compare_erase(std::string_view key, std::uint64_t expected_revision, write_handler done) = 0;

  // Delivers all later changes under `prefix`, in order, until the application is destroyed. If there are too
  // many watches or this one lags (watch_lagged), it ends with an error: read the prefix and watch again.
  virtual void watch(std::string_view prefix, watch_handler on_change) = 0;

  // Calls `what` once, after `delay` on the member's clock.
  virtual void after(std::chrono::microseconds delay, std::function<void()> what) = 0;
  // Returns a random number that differs between members. In a simulation it is determined by the seed.
  [[nodiscard]] virtual std::uint64_t random() = 0;
};

// An application holds the user's code in one process. Only the data in the map survives a crash or power
// loss. Threads: it runs on the member's thread. Lifetime: it starts its work in its constructor, and is
// destroyed when the process ends. The destructor must not call any function of the application_host except
// self().
class application {
 public:
  application() = default;
  application(const application&) = delete;
  application& operator=(const application&) = delete;
  virtual ~application() = default;
};

// A suite defines the application that a simulation runs in each member, and its invariants. Keys that begin
// with "/k/", or with "/k" and a digit, are reserved for the simulator's own clients.
struct application_suite {
  // Creates the application when a member's process starts. `host` outlives the application.
  std::function<std::unique_ptr<application>(application_host& host)> start;
  // Checks an invariant that must always hold, such as mutual exclusion, after every callback into an
  // application and after every crash. Returns an error message, or an empty string. It is optional.
  std::function<std::string()> always;
  // Checks the final map once, after the faults have ended and all members agree. Returns an error message,
  // or an empty string. It is optional. Applications get no timers or results once the cluster is healed.
  std::function<std::string(const map_view& final_state)> at_end;
};

}  // namespace confman::sim
