// lock_core decides everything about one process's locks and announcements. It has no threads, clocks or I/O.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <tuple>
#include <utility>

#include "confman/api/node/lock_options.hpp"
#include "confman/config.hpp"
#include "confman/detail/group/lease_state.hpp"
#include "confman/detail/locks/lock_backend.hpp"
#include "confman/detail/locks/lock_port.hpp"
#include "confman/detail/transport/event_loop.hpp"
#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

// A lock's queue consists of the keys below it (places), in the order of their creation, and the first one
// holds the lock. The core never reads the map, and trusts its caller to have checked keys and times.
//
// A put whose outcome is unknown may create its key at any time while the lease lives. When such a key is no
// longer wanted, its lease is retired: it gets no new users, and closes with its last one. Until then, the
// core erases the key again at doubling intervals.
//
// A shared_ptr must own the core. The loop and the port must live until stop().
class lock_core final : public lock_backend, public std::enable_shared_from_this<lock_core> {
 public:
  // `report` gets the problems that no caller waits for. When lock_options::wait has passed, a request may
  // take `grace` longer to learn whether the lock is free.
  CONFMAN_DECL lock_core(event_loop& loop, lock_port& port, std::function<void(const failure&)> report,
                         std::chrono::milliseconds grace = {});

  CONFMAN_DECL void lock(std::uint64_t number, wanted_lock asked) override;
  CONFMAN_DECL void cancel(std::uint64_t number, const failure& why) override;
  CONFMAN_DECL void release(std::uint64_t number) override;
  CONFMAN_DECL void announce(const std::string& key, std::string value,
                             std::chrono::milliseconds time_to_live) override;
  CONFMAN_DECL void withdraw(const std::string& key) override;
  CONFMAN_DECL void stop() override;

  // The core notices by itself when a lease expires. The port's owner calls this after it has ended leases
  // early with lease_state::give_up(), as it must do with all of them when the cluster's timeline changes.
  CONFMAN_DECL void examine_leases();

 private:
  using milliseconds = std::chrono::milliseconds;
  using timer_ptr = std::unique_ptr<loop_timer>;

  struct retry_state {
    milliseconds limit{};  // The last delay was at most this long.
    timer_ptr timer{};
  };
  // Users of the same kind share a lease. Announcements share none with locks, so they vanish at a stop even
  // if a lock has to expire.
  struct lease_kind {
    milliseconds time_to_live{};
    std::optional<lock_use> use{};  // It is empty for announcements.
    std::string lock{};             // It is empty for announcements and plain locks.

    friend bool operator<(const lease_kind& a, const lease_kind& b) {
      return std::tie(a.time_to_live, a.use, a.lock) < std::tie(b.time_to_live, b.use, b.lock);
    }
  };
  // An erasure is repeated until it succeeds or its lease is closed.
  struct erasure {
    transaction changes{};
    milliseconds again_after{};    // If the key may still be created, this is the time until the next round.
    std::function<void()> then{};  // It runs after the first success.
    retry_state retry{};
  };
  struct lease {
    std::uint64_t number = 0;
    lease_kind kind{};
    std::shared_ptr<lease_state> state{};  // It is null while the lease is being opened.
    bool retired = false;
    bool at_risk = false;
    std::set<std::uint64_t> requests{};
    std::set<std::uint64_t> guarded{};  // These requests hold their lock, and have an at_risk callback.
    std::set<std::string> announcements{};
    std::map<std::uint64_t, erasure> erasures{};
    timer_ptr timer{};

    [[nodiscard]] bool unused() const noexcept { return requests.empty() && announcements.empty(); }
  };
  struct request {
    std::uint64_t number = 0;
    wanted_lock asked{};
    std::uint64_t lease_number = 0;
    std::string place{};
    std::uint64_t revision = 0;  // It is 0 until the place is known to exist.
    bool patient = true;         // The time to wait has not passed.
    bool held = false;
    bool warned = false;
    std::shared_ptr<void> turn{};
    retry_state retry{};
    timer_ptr deadline{};
    timer_ptr misuse{};  // It reports a deadlock while the request waits, and later an ignored loss.
  };
  // This is what the core knows about an announced key under one lease.
  struct ephemeral_key {
    std::uint64_t lease_number = 0;
    std::uint64_t revision = 0;            // The last confirmed put has this revision; 0 means none.
    std::string stored{};                  // That put had this value.
    std::optional<std::string> doubted{};  // A later put of this value has an unknown outcome.
    std::optional<std::string> late{};     // An unanswered put may yet create the key with this value.
    bool troubled = false;                 // The key may have a revision that the core does not know.
    bool sent = false;                     // The desired value is stored, doubted or being put.
    bool busy = false;                     // A put or the erasure is under way.
    bool leaving = false;                  // The key must be erased before anything else happens.
  };
  struct announcement {
    std::optional<std::string> value{};  // It is empty after withdraw().
    milliseconds time_to_live{};
    ephemeral_key known{};
    retry_state retry{};
    bool told = false;  // The current problem was reported.
    // An earlier lease of this process may occupy the key for this long, counted from the first refusal.
    std::chrono::nanoseconds excused_for{};
    std::optional<loop_time> refused_since{};
  };

  // Returns a handler that calls `work` unless the core has stopped, and keeps the core alive meanwhile.
  template <class Work>
  [[nodiscard]] auto unless_stopped(Work work) {
    return [weak = weak_from_this(), work = std::move(work)](auto&&... arguments) {
      const std::shared_ptr<lock_core> self = weak.lock();
      if (!self || self->stopped_) return;
      // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): the work may destroy its timer or wait
      const Work kept = work;
      kept(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  template <class Map, class Key>
  [[nodiscard]] static typename Map::mapped_type* find_in(Map& all, const Key& key) {
    const auto found = all.find(key);
    return found == all.end() ? nullptr : &found->second;
  }
  [[nodiscard]] CONFMAN_DECL timer_ptr after(std::chrono::nanoseconds delay, std::function<void()> work);
  CONFMAN_DECL void back_off(retry_state& retry, std::function<void()> work);
  [[nodiscard]] CONFMAN_DECL static bool is_transient(std::error_code code) noexcept;

  // --- leases ---
  [[nodiscard]] CONFMAN_DECL lease& lease_for(const lease_kind& kind);
  CONFMAN_DECL void opened(std::uint64_t number, failure error, std::shared_ptr<lease_state> state);
  CONFMAN_DECL void examine_in(lease& l, std::chrono::nanoseconds delay);
  CONFMAN_DECL void examine(std::uint64_t number);
  CONFMAN_DECL void linger_if_unused(lease& l);
  CONFMAN_DECL void retire(lease& l);
  // Removes the lease, and lets its users continue without it. `error` is that of a failed opening.
  CONFMAN_DECL void close(lease& ended, const failure& error = {});
  CONFMAN_DECL void commit(lease& l, const transaction& changes, lock_port::commit_handler done);
  CONFMAN_DECL void erase(lease& l, transaction changes, bool may_come_late, std::function<void()> then = {});
  CONFMAN_DECL void run_erasure(std::uint64_t lease_number, std::uint64_t number);

  // --- locks ---
  CONFMAN_DECL void join(request& r);
  CONFMAN_DECL void put_place(request& r, lease& l);
  CONFMAN_DECL void erase_place(std::uint64_t lease_number, const std::string& place, bool may_come_late);
  CONFMAN_DECL void await(request& r);
  CONFMAN_DECL void take_turn(request& r, const lock_turns::answer& answer);
  CONFMAN_DECL void grant(request& r, lease& l);
  CONFMAN_DECL void warn(request& r);
  CONFMAN_DECL void lose(request& r, boot_time time_to_live);
  CONFMAN_DECL void leave_queue(request& r);
  CONFMAN_DECL void try_again(request& r, const failure& why);
  CONFMAN_DECL void end_patience(request& r);
  CONFMAN_DECL void time_out(request& r, std::string_view holder = {});
  CONFMAN_DECL void give_up(request& r, const failure& why);
  // Returns the lease under which the request's own thread holds the lock, or null.
  [[nodiscard]] CONFMAN_DECL const lease_state* held_by_caller(const request& r);
  // Returns a function that calls `step` with the request, if that still exists.
  [[nodiscard]] CONFMAN_DECL std::function<void()> with_request(const request& r,
                                                                std::function<void(request&)> step);

  // --- announcements ---
  CONFMAN_DECL void advance(const std::string& key);
  CONFMAN_DECL void publish(const std::string& key, announcement& a, lease& l);
  CONFMAN_DECL void published(const std::string& key, announcement& a, const std::string& value,
                              const failure& error, std::uint64_t revision);
  CONFMAN_DECL void take_back(const std::string& key, announcement& a, lease& l);
  CONFMAN_DECL void leave_lease(const std::string& key, announcement& a);
  CONFMAN_DECL void refused(const std::string& key, announcement& a, const failure& why);

  event_loop& loop_;
  lock_port& port_;
  const std::function<void(const failure&)> report_;
  const milliseconds grace_;
  bool stopped_ = false;
  std::uint64_t last_number_ = 0;  // It numbers leases, erasures and places.
  std::map<std::uint64_t, lease> leases_;
  std::map<lease_kind, std::uint64_t> shared_;  // These leases are not retired.
  std::map<std::uint64_t, request> requests_;
  std::map<std::string, std::uint64_t> taken_;  // These requests of blocked threads hold their lock.
  std::map<std::string, announcement> announcements_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/locks/impl/core_announcements.ipp"
#include "confman/detail/locks/impl/core_leases.ipp"
#include "confman/detail/locks/impl/core_locks.ipp"
#endif
