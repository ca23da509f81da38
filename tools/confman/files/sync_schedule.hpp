// This class decides when `confman sync` refreshes its file and runs the reload command. It has no I/O and no
// clock. The caller performs one step at a time, so commands never overlap.
#pragma once

#include <chrono>

namespace confman::cli {

class sync_schedule {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  enum class step {
    wait,
    refresh,  // Read the keys, and replace the file if it differs.
    reload,
    inspect,  // Find out whether another program has changed the file.
  };
  enum class refresh_end { unchanged, written, unavailable, failed };

  // A burst of changes postpones a refresh by at most this many settle times.
  static constexpr int most_settle_times = 5;
  static constexpr std::chrono::seconds least_pause{1}, most_pause{30};

  // The first refresh is due at once. A refresh after changes waits until there has been none for `settle`.
  sync_schedule(std::chrono::milliseconds settle, bool reload_is_owed);

  [[nodiscard]] step next(time_point now) const;

  // Report a change that happens during a refresh after that refresh.
  void changed(time_point now);
  void refreshed(time_point now, refresh_end end);
  void reloaded();
  // Returns the pause before the next attempt.
  std::chrono::seconds reload_failed(time_point now);
  void inspected(time_point now, bool edited);

 private:
  static constexpr time_point at_once = time_point::min(), never = time_point::max();

  std::chrono::milliseconds settle_;
  time_point refresh_at_ = at_once, settled_at_ = never, overdue_at_ = never;
  time_point reload_at_, inspect_at_ = at_once;
  // Each of these is the latest pause of a backoff, and 0 after a success.
  std::chrono::seconds refresh_pause_{}, reload_pause_{}, inspect_pause_{};
  bool reload_has_turn_ = false;
};

}  // namespace confman::cli
