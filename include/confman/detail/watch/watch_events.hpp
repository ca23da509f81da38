// Builds the events that members, readers and clients raise about their watches, and limits their rate.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>

#include "confman/api/map/watch_options.hpp"
#include "confman/config.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Names a watch by its first few keys and prefixes.
[[nodiscard]] CONFMAN_DECL std::string watch_name(const watch_options& what);
// Says that the watch `name` has ended, why, and what to do. `through` is that of its last batch.
[[nodiscard]] CONFMAN_DECL failure watch_ended(const std::string& name, const failure& why,
                                               std::uint64_t through);

// Limits a kind of event, because one fault can affect thousands of watches, and because a server may start
// watches for remote users. Threads: any.
class event_quota {
 public:
  static constexpr unsigned per_minute = 20;

  // Returns whether the event may be raised. The text of the last one in a minute says that others follow.
  [[nodiscard]] bool admit(std::string& text, std::chrono::steady_clock::time_point now) {
    const std::lock_guard lock(mutex_);
    if (used_ == 0 || now - since_ >= std::chrono::minutes(1)) {
      since_ = now;
      used_ = 0;
    }
    if (used_ == per_minute) return false;
    if (++used_ == per_minute) text += " (further events of this kind are omitted for up to a minute)";
    return true;
  }

 private:
  std::mutex mutex_;
  std::chrono::steady_clock::time_point since_;
  unsigned used_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/watch/impl/watch_events.ipp"
#endif
