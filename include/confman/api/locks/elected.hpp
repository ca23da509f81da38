// This header declares leader election. confman/lock.hpp and confman/client.hpp include it.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "confman/config.hpp"
#include "confman/detail/locks/lock_place.hpp"

namespace confman {

class any_config_map;
class client;
class reader;

// A term_of_office represents one period of leadership, and `elected` passes it to its work function.
// Lifetime: copies may outlive the leadership. Thread safety: any thread may call it.
class term_of_office {
 public:
  // Returns whether this process leads now and for at least `margin` more, by the rules of
  // held_lock::still_held(). It returns false once the destructor of `elected` has begun.
  [[nodiscard]] CONFMAN_DECL bool still_held(std::chrono::nanoseconds margin = {}) const noexcept;
  // Sleeps for `time` or until the leadership ends, and returns still_held().
  CONFMAN_DECL bool wait_for(std::chrono::nanoseconds time) const;
  // Returns the fencing token, which is greater than that of every earlier term; see held_lock::fence().
  [[nodiscard]] std::uint64_t fence() const noexcept { return fence_; }
  // Returns the key that exists during this term, which transaction::expect(office) checks.
  [[nodiscard]] std::string_view key() const noexcept { return place_->key; }
  // Returns the revision that created key().
  [[nodiscard]] std::uint64_t revision() const noexcept { return place_->revision; }

 private:
  friend class elected;
  struct election_task;
  term_of_office(std::shared_ptr<election_task> of, std::shared_ptr<const detail::lock_place> place)
      : election_(std::move(of)), place_(std::move(place)), fence_(place_->fence()) {}

  std::shared_ptr<election_task> election_;
  std::shared_ptr<const detail::lock_place> place_;
  std::uint64_t fence_;
};

// An `elected` is a candidate in a leader election. It runs `work` in one process of the cluster at a time.
// `work` runs on a dedicated thread, and may continue for as long as the leadership lasts. No other process
// is elected until `work` has returned or this process's lease has expired. One second after `work` returns,
// this process becomes a candidate again. Exceptions from `work` go to on_event, or to a client's on_log. So
// does a warning if `work` outlasts its leadership by the time to live. holder() and watch_holder() tell who
// leads.
// Thread safety: any thread may call in_office().
// Lifetime: the map, client or reader must outlive this object.
class elected {
 public:
  using work_function = std::function<void(const term_of_office&)>;

  // Enters the election `key` until this object is destroyed, so do not create a temporary. Others read `who`
  // as holder()->value(). Throws failure_exception for an invalid key or time to live, or an empty `work`.
  [[nodiscard]] CONFMAN_DECL elected(any_config_map& map, std::string_view key,
                                     std::chrono::milliseconds time_to_live, work_function work,
                                     std::string who = {});
  // These enter the election through a client or a reader. The minimum time to live depends on the members,
  // so a shorter one is only reported, as is format_unsupported while a member is older than release 0.3.
  // They also throw std::system_error if the client's thread cannot be created.
  [[nodiscard]] CONFMAN_DECL elected(client& through, std::string_view key,
                                     std::chrono::milliseconds time_to_live, work_function work,
                                     std::string who = {});
  [[nodiscard]] CONFMAN_DECL elected(reader& through, std::string_view key,
                                     std::chrono::milliseconds time_to_live, work_function work,
                                     std::string who = {});
  elected(const elected&) = delete;
  elected& operator=(const elected&) = delete;
  // Tells `work` that the leadership ends, waits until it returns, and resigns. If `work` continues for the
  // time to live, on_event reports that. Called within `work`, the destructor returns at once, and the
  // process resigns when `work` returns.
  CONFMAN_DECL ~elected();

  // Returns whether `work` is running now.
  [[nodiscard]] CONFMAN_DECL bool in_office() const noexcept;

 private:
  struct candidate;
  using manager_source = std::function<std::shared_ptr<detail::lock_manager>()>;
  // The public constructors delegate to this one. `lender` returns the manager for each later attempt, or
  // null.
  CONFMAN_DECL elected(std::shared_ptr<detail::lock_manager> manager, std::string_view key,
                       std::chrono::milliseconds time_to_live, work_function work, std::string who,
                       manager_source lender = {});

  std::unique_ptr<candidate> candidate_;
};

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/locks/impl/elected.ipp"
#endif
