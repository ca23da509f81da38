// The cluster's time is the time on which most voters' clocks agree. The leader logs it periodically.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// Members say what time it is whenever they answer a leader. It takes the lower median of the voters, so a
// clock that is ahead moves nothing, and puts it into the log before the first write in each tenth of a
// second: the entries behind it are stamped from there on (detail/map/later_state.hpp). A stamp in the log
// can't be taken back, so a leader that has never heard a majority of the clocks writes none. Free of I/O;
// belongs to a group and follows its rules.
class cluster_clock {
 public:
  cluster_clock(raft_core& core, group_owner& owner, std::chrono::microseconds tick)
      : core_(core),
        owner_(owner),
        period_(static_cast<tick_count>(std::chrono::milliseconds(100) / tick) + 1) {}

  // A message comes or goes: the clocks in it.
  CONFMAN_DECL void heard(const message& m);
  CONFMAN_DECL void tell(message& m);
  void tick(tick_count now) noexcept { now_ = now; }
  // Another leader, or none.
  CONFMAN_DECL void restart() noexcept;

  // A write is about to be proposed, in a log whose readers all know the command for the time.
  void before_write() {
    if (now_ >= next_) propose();
  }

 private:
  [[nodiscard]] std::int64_t steady() const;
  // What most clocks say, in microseconds since 1970, and tells the owner; nothing while too few are known.
  [[nodiscard]] CONFMAN_DECL std::optional<std::int64_t> time();
  [[nodiscard]] bool has_room() const;
  CONFMAN_DECL void propose();

  raft_core& core_;
  group_owner& owner_;
  const tick_count period_;
  tick_count now_ = 0;
  tick_count next_ = 0;
  std::map<node_id, std::int64_t> distances_;  // of the others' clocks from steady()
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/cluster_clock.ipp"
#endif
