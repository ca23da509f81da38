// This call asks a member to hold a lock for the client, which is the only way in version 1 of the protocol.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <variant>

#include "confman/detail/client/core.hpp"
#include "confman/detail/locks/lock_backend.hpp"

namespace confman::detail {

// The call waits in the lock's queue, and then renews its lease with the same member until release().
class lock_call final : public client_call {
 public:
  // If the chosen member speaks version 2, the call ends and calls only `use_lease`. Without `tries_lease`
  // it does so only after an attempt has failed, because the cluster may have been upgraded meanwhile.
  lock_call(wanted_lock asked, std::function<void()> use_lease, bool tries_lease)
      : client_call(
            call_kind::lock,
            protocol::lock{
                asked.key, static_cast<std::uint64_t>(asked.how.time_to_live.count()), {}, asked.how.who},
            "lock " + detail::quoted(asked.key)),
        wait_(asked.how.wait),
        at_risk_(std::move(asked.how.at_risk)),
        done_(std::move(asked.done)),
        use_lease_(std::move(use_lease)),
        tries_lease_(tries_lease) {}

  void release(client_core& core) {
    lease_->give_up();
    left_to_expire = false;
    core.finish(*this);
  }

  void admitted(client_core& core) override {
    waits_until = wait_ ? began + *wait_ : client_time::max();
    // The member says lock_taken at the end of the wait; this is for when it doesn't.
    deadline = wait_ ? std::max(deadline, waits_until + core.options().silence_timeout) : waits_until;
  }
  void prepare(client_core& core, const client_link& to, client_time now) override {
    // After `busy`, a new call would forget which members have no room.
    if (to.welcome().version >= 2 && (tries_lease_ || (last && last.code != errc::busy))) {
      core.finish(*this);
      return use_lease_();
    }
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
      return fail(core, {answer.error.code, name() + ": " + answer.error.what});
    }
    if (held) return;
    granted_ = std::get<protocol::lock_answer>(std::move(answer.body));
    risky_ = time_of(granted_->time_to_live_ms) / 3;
    renew_at_ = now;
    // The wait may be over, but the lock was had in time.
    deadline = std::max(deadline, now + core.options().request_timeout);
  }

  void fail(client_core&, failure why) override {
    if (!held) return done_(why, {});
    // Without its connection the member keeps its promise.
    if (why.code != errc::unreachable) lease_->give_up();
    if (why.code != errc::stopped) warn();
  }

  void client_ends() override {
    if (held && lease_->give_up_unless_working()) left_to_expire = false;
  }

  client_time look(client_core& core, client_time now) override {
    client_time next = client_time::max();
    if (!link) return next;
    if (held) {
      const boot_time boot = core.loop().boot_now();
      if (!lease_->holds(boot)) {
        left_to_expire = false;
        core.fail(*this, {errc::session_expired, "the lock is lost: its lease was not renewed in time"});
        return next;
      }
      const boot_time left = lease_->until() - boot;
      if (left <= risky_) warn();
      if (ended) return next;  // The callback has released the lock.
      next = now + (warned_ ? left : left - risky_);
    }
    if (!granted_ || renewal_ != 0 || (held && !lease_->is_renewed())) return next;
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
      lease_->confirmed(until - lease_->time_to_live());
      warned_ = warned_ && left <= risky_;
    } else if (left > risky_) {
      grant(core, until);
    }
  }

  void grant(client_core& core, boot_time until) {
    lease_ = std::make_shared<lease_state>(
        std::chrono::duration_cast<std::chrono::milliseconds>(time_of(granted_->time_to_live_ms)),
        lease_holder::client);
    // Each renewal reports its own duration, whereas a lease_state counts its time to live from the request.
    lease_->sent(until - lease_->time_to_live());
    lease_->opened(0, granted_->fence - granted_->revision);
    held = left_to_expire = true;
    repeatable = false;
    deadline = client_time::max();
    core.saw({term_t(), log_index(granted_->revision)});
    done_({}, {lease_, granted_->place, granted_->revision});
  }

  void warn() {
    if (!std::exchange(warned_, true) && at_risk_) at_risk_();
  }

  const std::optional<std::chrono::milliseconds> wait_;
  const std::function<void()> at_risk_;
  const std::function<void(const failure&, lock_grant)> done_;
  const std::function<void()> use_lease_;
  const bool tries_lease_;
  std::optional<protocol::lock_answer> granted_;
  std::uint64_t renewal_ = 0;  // the id of the one under way
  boot_time asked_at_{};
  client_time renew_at_{};
  boot_time risky_{};                   // the lock is at risk with less time than this
  std::shared_ptr<lease_state> lease_;  // once it is held
  bool warned_ = false;
};

}  // namespace confman::detail
