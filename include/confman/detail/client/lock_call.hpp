// A client's lock call waits in a member's queue, and then keeps renewing its lease with that member.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "confman/api/node/lock_options.hpp"
#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/client/core.hpp"
#include "confman/detail/client/granted_lease.hpp"

namespace confman::detail {

class lock_call final : public client_call {
 public:
  using lease_pointer = std::shared_ptr<client_lease>;
  using done_function = std::function<void(failure, lease_pointer)>;

  // `done` gets the lease, or an error and null. `on_risk` runs on the core's thread in place of how.at_risk.
  lock_call(const std::string& key, const lock_options& how, done_function done,
            std::function<void(const lease_pointer&)> on_risk)
      : client_call(call_kind::lock,
                    protocol::lock{key, static_cast<std::uint64_t>(how.time_to_live.count()), {}, how.who},
                    "lock " + detail::quoted(key)),
        wait_(how.wait),
        at_risk_(how.at_risk ? std::move(on_risk) : nullptr),
        done_(std::move(done)) {
    if (wait_ && *wait_ > longest_wait) wait_.reset();
  }

  void admitted(client_core& core) override {
    waits_until = wait_ ? began + std::max(*wait_, std::chrono::milliseconds(0)) : client_time::max();
    // The member says lock_taken at the end of the wait; this is for when it doesn't.
    deadline = wait_ ? std::max(deadline, waits_until + core.options().silence_timeout) : waits_until;
  }
  void prepare(client_core&, const client_link&, client_time now) override {
    granted_.reset();
    renewal_ = 0;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(std::max(waits_until, now) - now);
    if (wait_) std::get<protocol::lock>(request).wait_ms = static_cast<std::uint64_t>(left.count());
  }

  void take(client_core& core, protocol::answer&& answer, client_time now) override {
    if (answer.id == renewal_) return renewed(core, answer, now);
    if (answer.id != id) return;
    if (answer.error) {
      core.finish(*this);
      return fail(core, std::move(answer.error));
    }
    if (held) return;
    granted_ = std::get<protocol::lock_answer>(std::move(answer.body));
    risky_ = time_of(granted_->time_to_live_ms) / 3;
    renew_at_ = now;
    // The wait may be over, but the lock was had in time.
    deadline = std::max(deadline, now + core.options().request_timeout);
  }

  void fail(client_core&, failure why) override {
    if (!held) return done_(std::move(why), nullptr);
    // Without its connection the member keeps its promise.
    if (why.code != errc::unreachable) lease_->state.give_up();
    if (why.code != errc::stopped) warn();
  }

  void client_ends() override {
    if (held && lease_->state.give_up_unless_working()) left_to_expire = false;
  }

  client_time look(client_core& core, client_time now) override {
    client_time next = client_time::max();
    if (!link) return next;
    if (held) {
      const boot_time boot = core.loop().boot_now();
      if (!lease_->state.holds(boot)) {
        left_to_expire = false;
        core.fail(*this, {errc::session_expired, "the lock is lost: its lease was not renewed in time"});
        return next;
      }
      const boot_time left = lease_->state.until() - boot;
      if (left <= risky_) warn();
      next = now + (warned_ ? left : left - risky_);
    }
    if (!granted_ || renewal_ != 0) return next;
    if (now < renew_at_) return std::min(next, renew_at_);
    asked_at_ = core.loop().boot_now();
    renewal_ = link->ask(protocol::renew_lock{id}, {number, 0, now, true, false});
    return next;
  }

 private:
  [[nodiscard]] static boot_time time_of(std::uint64_t ms) noexcept {
    return std::chrono::milliseconds(static_cast<std::int64_t>(std::min(ms, max_live_ttl_ms)));
  }

  void renewed(client_core& core, const protocol::answer& answer, client_time now) {
    renewal_ = 0;
    if (answer.error.code == errc::session_expired) {
      if (held) return core.fail(*this, answer.error);
      return core.take_back(*this, now);
    }
    renew_at_ = now + core.options().backoff_min;
    const auto* const lease = std::get_if<protocol::lease_answer>(&answer.body);
    if (answer.error || !lease) return;
    const boot_time until = asked_at_ + time_of(lease->lease_ms);
    const boot_time left = until - core.loop().boot_now();
    renew_at_ = std::max(renew_at_, now + left / 4);
    if (held) {
      lease_->state.confirmed(until);
      warned_ = warned_ && left <= risky_;
    } else if (left > risky_) {
      grant(core, until);
    }
  }

  void grant(client_core& core, boot_time until) {
    lease_ = std::make_shared<client_lease>();
    lease_->number = number;
    lease_->lock = std::get<protocol::lock>(request).key;
    lease_->granted = *granted_;
    lease_->state.sent(until);
    lease_->state.opened(0, 0);
    if (at_risk_) lease_->promise.make(lease_->state);
    held = left_to_expire = true;
    repeatable = false;
    deadline = client_time::max();
    core.saw({term_t(), log_index(granted_->revision)});
    done_({}, lease_);
  }

  void warn() {
    if (!std::exchange(warned_, true) && at_risk_) at_risk_(lease_);
  }

  std::optional<std::chrono::milliseconds> wait_;
  const std::function<void(const lease_pointer&)> at_risk_;
  const done_function done_;
  std::optional<protocol::lock_answer> granted_;
  std::uint64_t renewal_ = 0;  // the id of the one under way
  boot_time asked_at_{};
  client_time renew_at_{};
  boot_time risky_{};                    // the lock is at risk with less time than this
  std::shared_ptr<client_lease> lease_;  // once it is held
  bool warned_ = false;
};

}  // namespace confman::detail
