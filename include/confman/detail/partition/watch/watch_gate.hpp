// These classes delay a host's writes until its earlier watches are registered, so that no watch misses them.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <system_error>
#include <vector>

#include "confman/api/partition/key_hash.hpp"
#include "confman/config.hpp"
#include "confman/detail/partition/routing/route_operation.hpp"

namespace confman::detail {

class host;
class replica_table;
class router;

// A watch without a start revision is "beginning" until a replica of each partition has registered it, and
// could miss a write until then. This class numbers the watches and tracks those that are beginning. Any
// thread may call it.
class watch_starts {
 public:
  // These are the arguments for watch_merger::add().
  struct start {
    std::uint64_t id = 0;  // Watches have increasing ids.
    version_vector here;
  };

  // Call this during the user's call. `from_now` says that the watch has no start revision.
  [[nodiscard]] CONFMAN_DECL start add(const replica_table& replicas, bool from_now);
  // These two take the reports of the watch_merger. If note_begun() returns true, held writes may proceed.
  CONFMAN_DECL void note_unheard(std::uint64_t id, std::vector<partition_id> left);
  [[nodiscard]] CONFMAN_DECL bool note_begun(std::uint64_t id);

  // Returns 0 if no watch is beginning.
  [[nodiscard]] std::uint64_t oldest_beginning() const noexcept { return oldest_beginning_; }
  [[nodiscard]] std::uint64_t newest() const noexcept { return newest_; }
  // Returns whether some watch is still beginning, also after stop_waiting().
  [[nodiscard]] bool any_unheard() const noexcept { return any_unheard_; }
  // Returns whether a watch up to this id would miss a write to one of these partitions.
  [[nodiscard]] CONFMAN_DECL bool would_miss(std::uint64_t newest, const std::vector<partition_id>& written);
  // From now on, the watches up to this one delay only the writes that they would miss.
  CONFMAN_DECL void stop_waiting(std::uint64_t id);

 private:
  std::atomic<std::uint64_t> newest_{0};
  std::atomic<std::uint64_t> oldest_beginning_{0};
  std::atomic<bool> any_unheard_{false};
  std::mutex mutex_;  // It guards the next two members, and writes to the previous three.
  std::set<std::uint64_t> beginning_;
  // For each watch, this lists the partitions that have not registered it, sorted. It is unset at first.
  std::map<std::uint64_t, std::optional<std::vector<partition_id>>> unheard_;
};

// A write waits here for the watches that were made before it. After half of its time, it waits only for the
// watches of its own partitions. The class has no I/O, threads or clocks; call it on the host's thread.
class held_writes {
 public:
  // The references must outlive this object. More than `capacity` waiting writes fail with busy.
  held_writes(watch_starts& starts, const host& below, router& routes, std::size_t capacity)
      : starts_(starts), host_(below), router_(routes), capacity_(capacity) {}
  held_writes(const held_writes&) = delete;
  held_writes& operator=(const held_writes&) = delete;
  // Abandons the writes that still wait.
  CONFMAN_DECL ~held_writes();

  // Passes any operation to the router, at once or in a later release().
  CONFMAN_DECL void submit(route_operation& operation);
  // Call this before the router's pump(), and at every tick unless empty(). If `running` is false, all
  // waiting writes fail with stopped.
  CONFMAN_DECL void release(bool running);
  // Completes the operation with `code` if it waits here or in the router.
  CONFMAN_DECL void cancel(std::uint64_t id, std::error_code code);
  [[nodiscard]] bool empty() const noexcept { return held_.empty() && overdue_.empty(); }

 private:
  struct held_write {
    route_operation* operation;
    std::uint64_t newest_watch;
    tick_count until;
    std::optional<std::vector<partition_id>> partitions{};  // They are computed only when they are needed.
  };

  CONFMAN_DECL void submit_held(held_write write, bool running);
  [[nodiscard]] CONFMAN_DECL std::optional<std::vector<partition_id>> partitions_of(
      const route_request& write) const;
  CONFMAN_DECL static void fail(route_operation& operation, failure why);

  watch_starts& starts_;
  const host& host_;
  router& router_;
  const std::size_t capacity_;
  std::deque<held_write> held_;
  std::deque<held_write> overdue_;  // These writes wait only for watches of their own partitions.
  tick_count retried_at_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/partition/watch/impl/watch_gate.ipp"
#endif
