// A write_router keeps a node's writes in order while they change between its member and its client (ADR 64).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <system_error>
#include <utility>

#include "confman/detail/group/operation.hpp"
#include "confman/error.hpp"

namespace confman::detail::startup {

// A write waits here until no earlier write can still succeed on the other route. The class does no I/O, and
// only the reader's thread may use it.
class write_router {
 public:
  class routes {
   public:
    // Returns false, and leaves the write alone, if the member has stopped.
    [[nodiscard]] virtual bool to_member(write_operation& write) = 0;
    virtual void to_client(write_operation& write) = 0;
    [[nodiscard]] virtual bool client_is_writing() const = 0;
    // Submits a read of never_applied to the member, and passes `number` to on_member_timeout() when it ends.
    virtual void await_member_timeout(std::uint64_t number) = 0;

   protected:
    ~routes() = default;
  };

  // A member's timeouts do not count a pause of the process, so no other clock can tell when its earlier
  // writes have ended. A read that waits for this version times out just after them.
  static constexpr version never_applied{term_t(), log_index(~std::uint64_t{0})};

  // At most `capacity` writes wait. `to` must outlive the router.
  write_router(routes& to, std::size_t capacity) noexcept : to_(to), capacity_(capacity) {}

  // Chooses the route of the writes that have not been sent yet.
  void prefer_member(bool prefers) {
    if (std::exchange(prefers_member_, prefers) && !prefers && std::exchange(member_was_used_, false))
      to_.await_member_timeout(awaited_ = ++numbers_);
  }
  void on_member_timeout(std::uint64_t number) noexcept {
    if (number == awaited_) awaited_ = 0;
  }
  // Records that a caller has bypassed the router; see may_bypass().
  void on_bypass() noexcept { member_was_used_ = true; }
  // The member has stopped, and has ended all of its writes.
  void on_member_ended() noexcept {
    prefers_member_ = member_was_used_ = false;
    awaited_ = 0;
  }

  [[nodiscard]] bool prefers_member() const noexcept { return prefers_member_; }
  // Returns whether callers may send to the member directly, once their earlier writes have been added.
  [[nodiscard]] bool may_bypass() const {
    return prefers_member_ && waiting_.empty() && !to_.client_is_writing();
  }
  [[nodiscard]] bool has_waiting() const noexcept { return !waiting_.empty(); }

  void add(write_operation& write) {
    if (waiting_.size() >= capacity_) return write.complete(errc::busy, {});
    waiting_.push_back(&write);
    send_due();
  }

  void send_due() {
    while (!waiting_.empty()) {
      write_operation& next = *waiting_.front();
      if (prefers_member_) {
        if (to_.client_is_writing() || !to_.to_member(next)) return;
        member_was_used_ = true;
      } else {
        if (awaited_ != 0) return;
        to_.to_client(next);
      }
      waiting_.pop_front();
    }
  }

  void cancel(std::uint64_t id, std::error_code why) {
    const auto found = std::find_if(waiting_.begin(), waiting_.end(),
                                    [id](const write_operation* o) { return o->id == id; });
    if (found == waiting_.end()) return;
    write_operation& write = **found;
    waiting_.erase(found);
    write.complete(why, {});
  }

  void end() {
    for (write_operation* const write : std::exchange(waiting_, {})) write->complete(errc::stopped, {});
  }

 private:
  routes& to_;
  const std::size_t capacity_;
  std::deque<write_operation*> waiting_;
  bool prefers_member_ = false;
  bool member_was_used_ = false;
  std::uint64_t numbers_ = 0;
  std::uint64_t awaited_ = 0;  // Until this timeout, a write may still succeed through the member.
};

}  // namespace confman::detail::startup
