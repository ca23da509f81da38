// A client's lock call waits in a member's queue, and then keeps renewing its lease with that member.
#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

#include "confman/api/client/handles.hpp"
#include "confman/api/node/lock_options.hpp"
#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/client/replies.hpp"
#include "confman/detail/client/watch_stream.hpp"
#include "confman/detail/node/boot_clock.hpp"

namespace confman::detail {

class lock_call final : public client_call {
 public:
  lock_call(const std::string& key, const lock_options& how, shared_reply<client_lock> reply)
      : client_call(call_kind::lock,
                    protocol::lock{key, static_cast<std::uint64_t>(how.time_to_live.count()), {}, how.who},
                    "lock " + detail::quoted(key)),
        wait_(how.wait),
        at_risk_(how.at_risk),
        reply_(std::move(reply)) {
    if (wait_ && *wait_ > longest_wait) wait_.reset();
  }

  void admitted(client_engine& engine) override {
    waits_until = wait_ ? began + std::max(*wait_, std::chrono::milliseconds(0)) : client_time::max();
    // The member says lock_taken at the end of the wait; this is for when it doesn't.
    deadline = wait_ ? std::max(deadline, waits_until + engine.options().silence_timeout) : waits_until;
  }
  void prepare(client_time now) override {
    granted_.reset();
    renewal_ = 0;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(std::max(waits_until, now) - now);
    if (wait_) std::get<protocol::lock>(request).wait_ms = static_cast<std::uint64_t>(left.count());
  }

  void take(client_engine& engine, protocol::answer&& answer, client_time now) override {
    if (answer.id == renewal_) return renewed(engine, answer, now);
    if (answer.id != id) return;
    if (answer.error) {
      engine.finish(*this);
      return fail(engine, std::move(answer.error));
    }
    if (held) return;
    granted_ = std::get<protocol::lock_answer>(std::move(answer.body));
    risky_ = time_of(granted_->time_to_live_ms) / 3;
    renew_at_ = now;
    // The wait may be over, but the lock was had in time.
    deadline = std::max(deadline, now + engine.options().request_timeout);
  }

  void fail(client_engine& engine, failure why) override {
    if (!held) return reply_(std::move(why));
    // Without its connection the member keeps its promise.
    if (why.code != errc::unreachable) lease_->state.give_up();
    if (why.code != errc::stopped) warn(engine);
  }

  void client_ends() override {
    if (held && lease_->state.give_up_unless_working()) left_to_expire = false;
  }

  client_time look_after(client_engine& engine, client_time now) override {
    client_time next = client_time::max();
    if (held) {
      const boot_time boot = boot_now();
      if (!lease_->state.holds(boot)) {
        left_to_expire = false;
        engine.fail(*this, {errc::session_expired, "the lock is lost: its lease was not renewed in time"});
        return next;
      }
      const boot_time left = lease_->state.until() - boot;
      if (left <= risky_) warn(engine);
      next = now + (warned_ ? left : left - risky_);
    }
    if (!granted_ || renewal_ != 0) return next;
    if (now < renew_at_) return std::min(next, renew_at_);
    asked_at_ = boot_now();
    renewal_ = link->ask(protocol::renew_lock{id}, {number, 0, now, true, false});
    return next;
  }

 private:
  [[nodiscard]] static boot_time time_of(std::uint64_t ms) noexcept {
    return std::chrono::milliseconds(static_cast<std::int64_t>(std::min(ms, max_live_ttl_ms)));
  }

  void renewed(client_engine& engine, const protocol::answer& answer, client_time now) {
    renewal_ = 0;
    if (answer.error.code == errc::session_expired) {
      if (held) return engine.fail(*this, answer.error);
      return engine.take_back(*this, now);
    }
    renew_at_ = now + engine.options().backoff_min;
    const auto* const lease = std::get_if<protocol::lease_answer>(&answer.body);
    if (answer.error || !lease) return;
    const boot_time until = asked_at_ + time_of(lease->lease_ms);
    const boot_time left = until - boot_now();
    renew_at_ = std::max(renew_at_, now + left / 4);
    if (held) {
      lease_->state.confirmed(until);
      warned_ = warned_ && left <= risky_;
    } else if (left > risky_) {
      grant(engine, until);
    }
  }

  void grant(client_engine& engine, boot_time until) {
    lease_ = std::make_shared<client_lease>();
    lease_->engine = engine.shared_from_this();
    lease_->number = number;
    lease_->lock = std::get<protocol::lock>(request).key;
    lease_->granted = *granted_;
    lease_->state.sent(until);
    lease_->state.opened(0, 0);
    if (at_risk_) lease_->promise.make(lease_->state);
    held = left_to_expire = true;
    repeatable = false;
    deadline = client_time::max();
    engine.saw({term_t(), log_index(granted_->revision)});
    reply_({}, client_lock(lease_));
  }

  void warn(client_engine& engine) {
    if (std::exchange(warned_, true) || !at_risk_) return;
    engine.call_application([lease = lease_, at_risk = at_risk_] {
      if (!lease->released) at_risk();
    });
  }

  std::optional<std::chrono::milliseconds> wait_;
  const std::function<void()> at_risk_;
  const shared_reply<client_lock> reply_;
  std::optional<protocol::lock_answer> granted_;
  std::uint64_t renewal_ = 0;  // the id of the one under way
  boot_time asked_at_{};
  client_time renew_at_{};
  boot_time risky_{};                    // the lock is at risk with less time than this
  std::shared_ptr<client_lease> lease_;  // once it is held
  bool warned_ = false;
};

}  // namespace confman::detail
