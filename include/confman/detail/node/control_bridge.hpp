// The control bridge connects a member's Raft thread to the thread of its member_control.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/group/group.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/node/own_writes.hpp"

namespace confman::detail {

// The Raft thread calls these functions, which must not block.
class control_listener {
 public:
  // The format, the leader, the membership, the readiness or a system key has changed.
  virtual void on_change() noexcept = 0;
  virtual void on_peer(node_id from, shared_bytes bytes) noexcept = 0;
  // The member stops in an orderly way. It waits briefly for control_bridge::said_goodbye().
  virtual void on_leaving() noexcept = 0;
  // Calls `done` from any thread, unless the member stops or lacks memory.
  virtual void validate(own_writes::question asked,
                        std::function<void(own_writes::verdict)> done) noexcept = 0;

 protected:
  ~control_listener() = default;
};

// A member that names no program, in a cluster of an older format, never calls the listener.
class control_bridge final : private read_operation {
 public:
  // `reports` says that the member names its program. `tick` is the length of the group's ticks.
  control_bridge(bool reports, std::chrono::milliseconds tick) noexcept : reports_(reports), tick_(tick) {}

  // Call this before the member runs.
  void listen(std::weak_ptr<control_listener> listener) noexcept { listener_ = std::move(listener); }
  // Keeps age() current even if the member names no program. Call this before the member runs.
  void keep_age() noexcept { confirms_ = true; }

  // --- Any thread may call these functions.

  [[nodiscard]] bool awaits_upgrade() const noexcept { return awaits_upgrade_; }
  // Returns whether the host's writes still wait for the member's own catalog; see work().
  [[nodiscard]] bool holds_writes() const noexcept { return holds_writes_; }
  // Returns the time since the start of the last linearizable read that has confirmed the member's state.
  // Precondition: the member names its program, and is ready.
  [[nodiscard]] CONFMAN_DECL std::chrono::milliseconds age() const noexcept;
  // Returns the start of that read.
  [[nodiscard]] boot_time fresh_as_of() const noexcept { return boot_time(fresh_at_.load()); }
  // Returns whether the peer was last heard with a release that cannot read `format`.
  [[nodiscard]] CONFMAN_DECL bool is_old(node_id peer, format_number format) const;
  void said_goodbye() noexcept { said_goodbye_ = true; }
  void catalog_settled() noexcept { catalog_settled_ = true; }

  // --- Only the Raft thread may call these functions.

  // Call this before each read that may make the member ready.
  CONFMAN_DECL void before_first_read() noexcept;
  // Call this before the group is pumped, while the member runs. It confirms the state once a second. It also
  // holds the host's first writes until catalog_settled(), so that they get a last known good value. That
  // wait ends a second after the member is ready, or after half of `request_timeout` if that is less.
  CONFMAN_DECL void work(group& raft, const map_state& map, bool ready,
                         std::chrono::milliseconds request_timeout);
  // Returns the time before which work() can be omitted, unless the group has other input. Only the
  // candidates of rollouts need a small age(), so without them a partition host lets its directory group
  // quiesce.
  [[nodiscard]] tick_count next_work_at() const noexcept {
    if (holds_writes_) return 0;
    return reports_ && has_candidates_ && !asked_at_ ? ask_at_ : ~tick_count{0};
  }
  // Call this after the group is pumped. Once, it returns a warning that the cluster needs an upgrade.
  [[nodiscard]] CONFMAN_DECL failure publish(const group& raft, const map_state& map, bool ready);
  CONFMAN_DECL void on_metadata(const cluster_metadata& known);
  CONFMAN_DECL void on_peer(node_id from, shared_bytes bytes) const;
  void validate(own_writes::question asked, std::function<void(own_writes::verdict)> done) const {
    if (const auto listener = listener_.lock()) listener->validate(std::move(asked), std::move(done));
  }
  CONFMAN_DECL void begin_goodbye(group& raft, const map_state& map);
  [[nodiscard]] bool says_goodbye(tick_count now) const noexcept {
    return now < goodbye_until_ && !said_goodbye_;
  }

 private:
  CONFMAN_DECL void confirm_state(group& raft);
  CONFMAN_DECL void complete(std::error_code code) override;
  [[nodiscard]] tick_count ticks(std::chrono::milliseconds time) const noexcept {
    return static_cast<tick_count>(time / tick_) + 1;
  }

  const bool reports_;
  bool confirms_ = reports_;
  const std::chrono::milliseconds tick_;
  std::weak_ptr<control_listener> listener_;
  std::tuple<format_number, node_id, term_t, log_index, std::uint64_t, bool, bool> told_{};
  std::optional<boot_time> asked_at_;  // The pending read began at this time.
  tick_count ask_at_ = 0;
  bool has_candidates_ = false;
  tick_count goodbye_until_ = 0;
  std::atomic<bool> holds_writes_{reports_};
  std::optional<tick_count> hold_until_;
  std::atomic<bool> catalog_settled_{false};
  std::atomic<bool> awaits_upgrade_{false};
  std::atomic<bool> said_goodbye_{false};
  std::atomic<boot_time::rep> fresh_at_{0};
  mutable std::mutex mutex_;  // It guards formats_.
  std::vector<member_format> formats_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/impl/control_bridge.ipp"
#endif
