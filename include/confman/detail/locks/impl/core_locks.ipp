// This part of lock_core takes each request through its lock's queue.
#pragma once

#include <utility>

#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/locks/lock_core.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/map/lock_queue.hpp"

namespace confman::detail {

inline constexpr const char* taken_twice =
    "this thread already holds the lock, and locks aren't recursive: release it first, or use the existing "
    "held_lock";

CONFMAN_DECL void lock_core::lock(std::uint64_t number, wanted_lock asked) {
  if (stopped_) return asked.done(failure(errc::stopped), {});
  request& r = requests_.emplace(number, request{number, std::move(asked)}).first->second;
  if (const std::optional<milliseconds> wait = r.asked.how.wait; wait && *wait <= longest_wait) {
    r.patient = wait->count() > 0;
    if (r.patient) r.deadline = after(*wait, with_request(r, [this](request& late) { end_patience(late); }));
  }
  // This only warns, after a delay, because the thread may have passed its lock to another that releases it.
  if (const lease_state* const held = held_by_caller(r)) {
    const auto tell = [this](const request& still) {
      if (!held_by_caller(still)) return;
      const failure why(errc::would_deadlock, std::string("still waiting: ") + taken_twice);
      report_(of_call("lock", still.asked.key, why));
    };
    const boot_time own = r.asked.how.time_to_live;
    r.misuse = after(own.count() != 0 ? own : held->time_to_live(), with_request(r, tell));
  }
  join(r);
}

CONFMAN_DECL void lock_core::cancel(std::uint64_t number, const failure& why) {
  if (request* const r = find_in(requests_, number); r && !r->held) give_up(*r, why);
}

CONFMAN_DECL void lock_core::release(std::uint64_t number) {
  request* const r = find_in(requests_, number);
  if (!r || !r->held) return;
  leave_queue(*r);
  if (const std::uint64_t* const taker = find_in(taken_, r->asked.key); taker && *taker == number)
    taken_.erase(r->asked.key);
  const auto node = requests_.extract(number);  // The callbacks' destructors may call the core.
}

CONFMAN_DECL std::function<void()> lock_core::with_request(const request& r,
                                                           std::function<void(request&)> step) {
  return [this, number = r.number, step = std::move(step)] {
    if (request* const found = find_in(requests_, number)) step(*found);
  };
}

CONFMAN_DECL const lease_state* lock_core::held_by_caller(const request& r) {
  const std::uint64_t* const taker = find_in(taken_, r.asked.key);
  if (!taker || requests_.at(*taker).asked.thread != r.asked.thread) return nullptr;
  const lease* const l = find_in(leases_, requests_.at(*taker).lease_number);
  return l && l->state->holds(loop_.boot_now()) ? l->state.get() : nullptr;
}

CONFMAN_DECL void lock_core::join(request& r) {
  const wanted_lock& asked = r.asked;
  lease& l = lease_for(
      {asked.how.time_to_live, asked.use, asked.use == lock_use::plain ? std::string() : asked.key});
  r.lease_number = l.number;
  l.requests.insert(r.number);
  if (l.state) put_place(r, l);
}

// Each attempt has a new name, so the put needs no expectation, for which a client would need to read.
CONFMAN_DECL void lock_core::put_place(request& r, lease& l) {
  r.place = r.asked.key + "/" + name_place(l.state->id(), ++last_number_);
  transaction t;
  t.owned_by(l.state->id()).put(r.place, r.asked.how.who);
  commit(l, t,
         [this, number = r.number, lease_number = l.number, place = r.place](const failure& error,
                                                                             std::uint64_t revision) {
           request* const waiter = find_in(requests_, number);
           const bool wanted = waiter && waiter->place == place;
           const bool unknown = error.code == errc::outcome_unknown;
           if (unknown || (!error && !wanted)) erase_place(lease_number, place, unknown);
           if (!wanted) return;
           if (error) return try_again(*waiter, error);
           waiter->revision = revision;
           await(*waiter);
         });
}

CONFMAN_DECL void lock_core::erase_place(std::uint64_t lease_number, const std::string& place,
                                         bool may_come_late) {
  lease* const l = find_in(leases_, lease_number);
  if (!l) return;
  transaction t;
  t.owned_by(l->state->id()).erase(place);
  erase(*l, std::move(t), may_come_late);
}

CONFMAN_DECL void lock_core::await(request& r) {
  r.retry.timer.reset();
  r.turn = port_.await_turn(*leases_.at(r.lease_number).state, r.asked.key, r.place, r.revision, r.patient,
                            unless_stopped([this, number = r.number](const lock_turns::answer& answer) {
                              take_turn(requests_.at(number), answer);
                            }));
}

CONFMAN_DECL void lock_core::take_turn(request& r, const lock_turns::answer& answer) {
  r.turn.reset();
  lease& l = leases_.at(r.lease_number);
  if (answer.error.code == errc::session_expired) l.state->give_up();
  if (!l.state->holds(loop_.boot_now())) return close(l);
  const bool waiting = !answer.error && answer.place == lock_turns::turn::waiting;
  if (r.patient && (waiting || is_transient(answer.error.code)))
    return back_off(r.retry, with_request(r, [this](request& still) { await(still); }));
  if (waiting) return time_out(r, answer.holder);
  if (answer.error) return try_again(r, answer.error);
  if (answer.place == lock_turns::turn::first) return grant(r, l);
  try_again(r, {errc::session_expired, "the request has lost its place in the lock's queue: try again"});
}

CONFMAN_DECL void lock_core::grant(request& r, lease& l) {
  r.held = true;
  r.deadline.reset();
  r.misuse.reset();
  if (r.asked.thread != 0) taken_[r.asked.key] = r.number;
  if (r.asked.how.at_risk) {
    l.guarded.insert(r.number);
    examine_in(l, {});
  }
  std::exchange(r.asked.done, nullptr)({}, {l.state, r.place, r.revision});
}

CONFMAN_DECL void lock_core::warn(request& r) {
  if (!r.asked.how.at_risk || std::exchange(r.warned, true)) return;
  const std::function<void()> at_risk = r.asked.how.at_risk;  // It may release the lock.
  at_risk();
}

// A holder without at_risk learns of the loss only if it asks. If it keeps the lock for another time to live,
// it probably has not asked, and works at the same time as the next holder.
CONFMAN_DECL void lock_core::lose(request& r, boot_time time_to_live) {
  if (r.asked.how.at_risk) return warn(r);
  const auto tell = [this](const request& still) {
    const bool is_election = still.asked.use == lock_use::election;
    const char* const why =
        is_election
            ? "the leadership has ended, but `work` is still running, so two processes may act as the "
              "leader: make `work` return when office.wait_for() or still_held() returns false"
            : "the lock was lost, but its holder has not released it, so two processes may act as the "
              "holder: check still_held(), or set lock_options.at_risk";
    report_(of_call(is_election ? "elected" : "lock", still.asked.key, {errc::session_expired, why}));
  };
  r.misuse = after(time_to_live, with_request(r, tell));
}

// If the put of the place is still under way, its handler erases the place.
CONFMAN_DECL void lock_core::leave_queue(request& r) {
  r.turn.reset();
  r.retry.timer.reset();
  if (std::exchange(r.revision, 0) != 0) erase_place(r.lease_number, r.place, false);
  r.place.clear();
  if (lease* const l = find_in(leases_, std::exchange(r.lease_number, 0))) {
    l->requests.erase(r.number);
    l->guarded.erase(r.number);
    linger_if_unused(*l);
  }
}

// A caller that does not want to wait gets only one attempt. A client repeats an unconfirmed attempt itself.
CONFMAN_DECL void lock_core::try_again(request& r, const failure& why) {
  const bool transient = is_transient(why.code);
  const bool unconfirmed = why.code == errc::outcome_unknown || why.code == errc::session_expired;
  if (transient && r.patient) {
    leave_queue(r);
    back_off(r.retry, with_request(r, [this](request& still) { join(still); }));
  } else if (transient && r.deadline) {
    time_out(r);
  } else if (unconfirmed && r.asked.use != lock_use::client) {
    const std::string what = worded(
        "the cluster did not confirm the request in time, so the lock is not held: try again, or set "
        "[[lock_options.wait]]");
    give_up(r, of_call("lock", r.asked.key, {errc::timed_out, what}));
  } else {
    give_up(r, of_call("lock", r.asked.key, why));
  }
}

CONFMAN_DECL void lock_core::end_patience(request& r) {
  if (grace_.count() == 0) return time_out(r);
  r.patient = false;
  r.deadline = after(grace_, with_request(r, [this](request& late) { time_out(late); }));
  if (r.revision != 0) await(r);
}

CONFMAN_DECL void lock_core::time_out(request& r, std::string_view holder) {
  const milliseconds wait = r.asked.how.wait.value_or(milliseconds());
  failure why = held_by_caller(r) ? failure(errc::lock_taken, taken_twice)
                                  : port_.explain_timeout(r.asked.key, r.place, wait);
  if (why.code != errc::lock_taken && r.revision != 0) why = lock_was_taken(wait, holder);
  give_up(r, of_call("lock", r.asked.key, why));
}

CONFMAN_DECL void lock_core::give_up(request& r, const failure& why) {
  leave_queue(r);
  const auto node = requests_.extract(r.number);
  node.mapped().asked.done(why, {});
}

}  // namespace confman::detail
