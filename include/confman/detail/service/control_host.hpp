// The control host runs a member's member_control on the event loop of its client service.
#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/control/member_control.hpp"
#include "confman/detail/control/validation.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/service/scheduler.hpp"
#include "confman/detail/service/served_map.hpp"
#include "confman/detail/transport/event_loop.hpp"

namespace confman::detail::service {

// Returns the answer to a write whose validation has waited in vain for the member to catch up.
[[nodiscard]] inline failure cannot_validate(std::error_code of_read) {
  if (of_read != errc::timed_out) return {of_read, of_read.message()};
  return {errc::no_leader,
          "this member could not catch up with a leader in time, so it cannot validate the write: check that "
          "a majority of the voters is running"};
}

// Its own work is urgent, so clients' use of the CPU share cannot delay a rollback. It sets no timer while
// the cluster's format cannot store system keys, except to release held writes. Only the loop's thread may
// use it, and it must outlive the loop's last handler.
class control_host final : private control::control_owner {
 public:
  // Clients' first writes wait this long for the member to become ready, and this long for its own catalog.
  static constexpr std::chrono::seconds longest_hold{2};

  // `reports` says that the member names its program.
  CONFMAN_DECL control_host(event_loop& loop, served_map& map, scheduler& share, node_id self, bool reports);
  control_host(control_host&&) = delete;

  control::write_validator validator;

  // member_control describes these functions.
  [[nodiscard]] fleet::table& rows() noexcept { return control_.rows(); }
  CONFMAN_DECL void on_change();
  CONFMAN_DECL void on_peer(node_id from, std::string_view bytes);
  CONFMAN_DECL void on_own_row(fleet::process_row row, std::shared_ptr<const std::string> catalog);
  CONFMAN_DECL void handle(control::request asked, control::rights who,
                           control::member_control::handler done);

  struct unchecked_write {
    std::string items;  // This is transaction::encoded().
    once token{};
    control::skipped_checks skipped = control::skipped_checks::none;
    control::rights who{};
  };
  // Checks a write against the current state and catalogs, and has running processes try the values of strict
  // programs. It calls `done` once, with the reason why the write must not be proposed if there is one.
  CONFMAN_DECL void validate(unchecked_write write, std::function<void(failure)> done);

  // Closes the table, because the member is about to stop. It calls `done` when all peers have acknowledged
  // this member's rows, which may be never.
  CONFMAN_DECL void when_flushed(std::function<void()> done);

  // Returns whether a client's write must go through hold(). The member could not validate it against its
  // own catalog yet.
  [[nodiscard]] CONFMAN_DECL bool holds_writes();
  // Runs `write` after the writes that were held before it. If holds_writes() is still true then, the member
  // has not become ready in time.
  CONFMAN_DECL void hold(std::function<void()> write);

  // Releases the held writes. Further operations on the map fail with stopped.
  CONFMAN_DECL void end();
  // Cancels the timers. Call it after end().
  CONFMAN_DECL void finish();

 private:
  [[nodiscard]] CONFMAN_DECL fleet::instant now() const override;
  [[nodiscard]] std::int64_t wall_time() const override { return map_.wall_time(); }
  [[nodiscard]] map_snapshot snapshot() const override { return map_.state().snapshot(); }
  [[nodiscard]] node_status status() const override { return map_.status(); }
  [[nodiscard]] cluster_id cluster() const override { return map_.cluster(); }
  [[nodiscard]] timeline_id timeline() const override { return map_.timeline(); }
  [[nodiscard]] bool sends_rows(node_id peer) const override {
    return !map_.is_old(peer, system_keys_format);
  }
  [[nodiscard]] bool knows_strict(node_id peer) const override { return !map_.is_old(peer, pause_format); }
  CONFMAN_DECL void commit(const transaction& t, completion done) override;
  CONFMAN_DECL void barrier(std::uint64_t revision, completion done) override;
  void send(node_id peer, std::string bytes) override { map_.send_control(peer, std::move(bytes)); }
  CONFMAN_DECL void report(event what) override;

  // Returns a handler of the map's answer that calls `done`.
  [[nodiscard]] CONFMAN_DECL served_map::commit_done completing(completion done);
  CONFMAN_DECL void fail_as_stopped(completion done);
  [[nodiscard]] CONFMAN_DECL bool upgraded() const;
  CONFMAN_DECL void check_catalog();
  CONFMAN_DECL void on_time();
  CONFMAN_DECL void on_hold_time();
  // Sets the timer, and ends the waits that are over. It follows every call of control_.
  CONFMAN_DECL void proceed();
  CONFMAN_DECL void release_writes();

  event_loop& loop_;
  served_map& map_;
  scheduler& share_;
  const std::unique_ptr<loop_timer> timer_, hold_timer_;
  fleet::instant timer_due_ = fleet::instant::max();
  fleet::instant measure_at_ = fleet::instant::min();
  std::deque<std::function<void()>> held_;
  std::function<void()> on_flushed_;
  bool awaits_catalog_;
  bool has_own_row_ = false;
  bool ended_ = false;
  bool finished_ = false;
  bool was_ready_ = false;           // The member was ready when hold_timer_ began to wait.
  control::member_control control_;  // It comes last, because it calls this object.
};

}  // namespace confman::detail::service

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/service/impl/control_host.ipp"
#endif
