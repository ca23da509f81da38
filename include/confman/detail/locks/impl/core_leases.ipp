// This part of lock_core opens, examines and closes leases, and erases their keys.
#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/locks/lock_core.hpp"

namespace confman::detail {

CONFMAN_DECL lock_core::lock_core(event_loop& loop, lock_port& port,
                                  std::function<void(const failure&)> report, std::chrono::milliseconds grace)
    : loop_(loop), port_(port), report_(std::move(report)), grace_(grace) {}

CONFMAN_DECL void lock_core::stop() {
  if (std::exchange(stopped_, true)) return;
  for (const auto& [number, l] : std::exchange(leases_, {}))
    if (l.state && l.state->give_up_unless_working()) port_.close_lease(*l.state);
  shared_.clear();
  taken_.clear();
  announcements_.clear();
  for (auto& [number, r] : std::exchange(requests_, {}))
    if (!r.held) r.asked.done(failure(errc::stopped), {});
}

CONFMAN_DECL lock_core::timer_ptr lock_core::after(std::chrono::nanoseconds delay,
                                                   std::function<void()> work) {
  timer_ptr timer = loop_.make_timer(unless_stopped(std::move(work)));
  timer->set(loop_.now() + std::chrono::ceil<loop_time::duration>(delay));
  return timer;
}

// The jitter keeps processes that have failed together from retrying together.
CONFMAN_DECL void lock_core::back_off(retry_state& retry, std::function<void()> work) {
  retry.limit = std::clamp(2 * retry.limit, milliseconds(100), milliseconds(2000));
  const auto half = static_cast<std::uint64_t>(std::chrono::microseconds(retry.limit).count() / 2);
  retry.timer = after(std::chrono::microseconds(half + loop_.random() % half), std::move(work));
}

CONFMAN_DECL bool lock_core::is_transient(std::error_code code) noexcept {
  return code == errc::no_leader || code == errc::not_leader || code == errc::busy ||
         code == errc::timed_out || code == errc::outcome_unknown || code == errc::session_expired ||
         code == errc::unreachable;
}

// The caller must add a user to the result.
CONFMAN_DECL lock_core::lease& lock_core::lease_for(const lease_kind& kind) {
  if (const std::uint64_t* const number = find_in(shared_, kind)) {
    lease& known = leases_.at(*number);
    if (!known.state || known.state->holds(loop_.boot_now())) return known;
    retire(known);
  }
  const std::uint64_t number = ++last_number_;
  shared_.emplace(kind, number);
  port_.open_lease(kind.time_to_live,
                   kind.use == lock_use::client ? lease_holder::client : lease_holder::application,
                   unless_stopped([this, number](const failure& error, std::shared_ptr<lease_state> state) {
                     opened(number, error, std::move(state));
                   }));
  return leases_.emplace(number, lease{number, kind}).first->second;
}

CONFMAN_DECL void lock_core::opened(std::uint64_t number, failure error, std::shared_ptr<lease_state> state) {
  lease& l = leases_.at(number);
  l.state = std::move(state);
  if (!error && !l.state->holds(loop_.boot_now()))
    error = {errc::timed_out, "the lease expired before the cluster had confirmed it: try again"};
  if (error) return close(l, error);
  if (l.unused()) return linger_if_unused(l);
  for (const std::uint64_t waiter : l.requests) put_place(requests_.at(waiter), l);
  for (const std::string& key : l.announcements) publish(key, announcements_.at(key), l);
  examine(number);
}

CONFMAN_DECL void lock_core::examine_leases() {
  for (auto& [number, l] : leases_)
    if (l.state && !l.state->holds(loop_.boot_now())) examine_in(l, {});
}

CONFMAN_DECL void lock_core::examine_in(lease& l, std::chrono::nanoseconds delay) {
  l.timer = after(delay, [this, number = l.number] { examine(number); });
}

// Renewals do not wake the core. It sleeps until the lease would be at risk or expire without them.
CONFMAN_DECL void lock_core::examine(std::uint64_t number) {
  lease& l = leases_.at(number);
  const boot_time now = loop_.boot_now();
  if (l.unused() || !l.state->holds(now)) return close(l);
  const boot_time left = l.state->until() - now, risky = l.state->time_to_live() / 3;
  const bool at_risk = left <= risky;
  // Timers stand still while the machine is suspended, so a long sleep would delay the report of a loss.
  constexpr boot_time shortest = milliseconds(1), longest = std::chrono::seconds(10);
  examine_in(l, std::clamp(at_risk || l.guarded.empty() ? left : left - risky, shortest, longest));
  if (!std::exchange(l.at_risk, at_risk) && !at_risk) return;
  const std::set<std::uint64_t> holders = l.guarded;  // A callback may release any lock.
  for (const std::uint64_t holder : holders) {
    request* const r = find_in(requests_, holder);
    if (r && at_risk)
      warn(*r);
    else if (r)
      r->warned = false;
  }
}

// An unused lease stays open for a moment, because another lock often follows. A lease for one lock only
// stays briefly, because a process may use many of them.
CONFMAN_DECL void lock_core::linger_if_unused(lease& l) {
  if (!l.state || !l.unused()) return;
  const boot_time tenth = l.state->time_to_live() / 10;
  const boot_time time = l.kind.lock.empty() ? tenth : std::min<boot_time>(tenth, std::chrono::seconds(1));
  examine_in(l, l.retired ? boot_time() : time);
}

CONFMAN_DECL void lock_core::retire(lease& l) {
  if (!std::exchange(l.retired, true)) shared_.erase(l.kind);
  examine_in(l, {});
}

CONFMAN_DECL void lock_core::close(lease& ended, const failure& error) {
  const lease l = std::move(ended);
  leases_.erase(l.number);
  if (!l.retired) shared_.erase(l.kind);
  if (l.state) {
    l.state->give_up();
    port_.close_lease(*l.state);
  }
  // No callback runs before all users have forgotten the lease, because a callback may use any of them.
  for (const std::uint64_t number : l.requests)
    if (request& r = requests_.at(number); !r.held) leave_queue(r);
  for (const std::string& key : l.announcements) {
    announcement& a = announcements_.at(key);
    if (l.state && !error) a.excused_for = 2 * l.state->time_to_live();
    leave_lease(key, a);
  }
  for (const std::uint64_t number : l.requests) {
    request* const r = find_in(requests_, number);
    if (!r) continue;
    if (r->held)
      lose(*r, l.state->time_to_live());
    else if (error)
      try_again(*r, error);
    else
      join(*r);
  }
  for (const std::string& key : l.announcements) {
    announcement* const a = find_in(announcements_, key);
    if (a && error)
      refused(key, *a, error);
    else
      advance(key);
  }
}

CONFMAN_DECL void lock_core::commit(lease& l, const transaction& changes, lock_port::commit_handler done) {
  port_.commit(
      *l.state, changes,
      unless_stopped(
          [this, number = l.number, done = std::move(done)](const failure& error, std::uint64_t revision) {
            if (lease* const own = find_in(leases_, number); own && error.code == errc::session_expired) {
              own->state->give_up();
              retire(*own);
            }
            done(error, revision);
          }));
}

CONFMAN_DECL void lock_core::erase(lease& l, transaction changes, bool may_come_late,
                                   std::function<void()> then) {
  if (may_come_late) retire(l);
  const std::uint64_t number = ++last_number_;
  l.erasures.emplace(number,
                     erasure{std::move(changes), milliseconds(may_come_late ? 1000 : 0), std::move(then)});
  run_erasure(l.number, number);
}

CONFMAN_DECL void lock_core::run_erasure(std::uint64_t lease_number, std::uint64_t number) {
  lease& l = leases_.at(lease_number);
  if (!l.state->holds(loop_.boot_now())) return examine_in(l, {});
  commit(l, l.erasures.at(number).changes, [this, lease_number, number](const failure& error, std::uint64_t) {
    lease* const own = find_in(leases_, lease_number);
    if (!own) return;
    erasure& e = own->erasures.at(number);
    const auto again = [this, lease_number, number] { run_erasure(lease_number, number); };
    if (error && error.code != errc::compare_failed && error.code != errc::key_owned) {
      if (!is_transient(error.code)) retire(*own);  // Perhaps only the lease's end can erase the key.
      return back_off(e.retry, again);
    }
    const std::function<void()> then = std::exchange(e.then, nullptr);
    if (e.again_after.count() == 0)
      own->erasures.erase(number);
    else
      e.retry = {{}, after(std::exchange(e.again_after, 2 * e.again_after), again)};
    if (then) then();
  });
}  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the port owns the handler

}  // namespace confman::detail
