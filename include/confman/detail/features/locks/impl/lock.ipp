#pragma once

#include <fmt/format.h>
#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "confman/detail/features/config_map_events.hpp"
#include "confman/detail/features/locks/impl/lock_manager.ipp"
#include "confman/detail/node/blocking_operation.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/transport/quiet_thread.hpp"
#include "confman/lock.hpp"

namespace confman::detail {

// --- ephemeral keys

// Moves an ephemeral key one step towards its desired state. A key has at most one put in flight. Each answer
// calls this again, because the desired state may have changed, or the session may have been lost.
CONFMAN_DECL void lock_manager_impl::advance(const std::string& key) {
  const auto found = announcements_.find(key);
  if (found == announcements_.end() || found->second.busy) return;
  announcement& a = found->second;
  if (a.session && (!a.value || a.session.time_to_live() != a.time_to_live || !a.session.alive())) {
    // If a put got no answer, erase_strays() removes the key that it may have made.
    if (a.revision != 0) leave(a.session, key, std::exchange(a.revision, 0));
    a.former = std::exchange(a.session, {}).id();
    a.sent = false;
  }
  if (!a.value) return (void)announcements_.erase(found);
  if (a.sent) return;
  a.busy = true;
  with_session({a.time_to_live, std::nullopt, {}},
               [this, key](const failure& why, const live_session& session) {
                 if (why) return published(key, why, 0);
                 publish(key, session);
               });
}

CONFMAN_DECL void lock_manager_impl::publish(const std::string& key, const live_session& session) {
  announcement& a = announcements_.at(key);
  if (!a.value || session.time_to_live() != a.time_to_live) {  // changed while the session was opened
    a.busy = false;
    return advance(key);
  }
  a.session = session;
  a.sent = true;
  // The put may replace only a key that this session owns.
  const std::optional<map_entry> there = map_.get(key);
  const bool ours = there && there->owner() == session.id();
  transaction t;
  t.owned_by(session.id()).expect(key, ours ? there->modify_revision() : 0).put(key, *a.value);
  map_.async_commit(
      t, here([key, session](lock_manager_impl& self, std::error_code code, const commit_result& done) {
        if (code == errc::outcome_unknown) self.note_in_doubt(key, session);
        if (code == errc::session_expired) session.close();
        self.published(key, code ? failure(code, done.what) : failure(), done.revision);
      }));
}

CONFMAN_DECL void lock_manager_impl::published(const std::string& key, const failure& why,
                                               std::uint64_t revision) {
  announcement& a = announcements_.at(key);
  a.busy = false;
  if (!why) {
    a.revision = revision;
    a.told = false;
  }
  if (!why || !a.value) return advance(key);
  a.sent = false;
  const bool occupied = why.code == errc::compare_failed || why.code == errc::key_owned;
  const std::optional<map_entry> there = map_.get(key);
  // The key will soon be free if this member was lagging, or if an earlier session of this process owns it.
  const bool soon =
      occupied &&
      (!there || (there->owner() != 0 && (there->owner() == a.former || is_ours(there->owner()))));
  if (!is_transient(why.code) && !soon && !std::exchange(a.told, true))
    report({why.code, "announce(" + detail::quoted(key) + "): " +
                          (occupied ? "the key already exists, either as another process's ephemeral key or "
                                      "as an ordinary key; erase it, or wait until it is gone"
                                    : why.what) +
                          ". confman keeps trying to create the key"});
  if (std::exchange(a.retries, true)) return;
  later(soon ? pause : long_pause, [key](lock_manager_impl& self) {
    if (const auto found = self.announcements_.find(key); found != self.announcements_.end())
      found->second.retries = false;
    self.advance(key);
  });
}

CONFMAN_DECL bool lock_manager_impl::is_ours(std::uint64_t session) const {
  return std::any_of(sessions_.begin(), sessions_.end(),
                     [session](const auto& named) { return named.second.session.id() == session; });
}

// --- diagnostics for waiters

inline constexpr const char* taken_twice =
    "this thread already holds the lock, and locks aren't recursive: release it first, or use the existing "
    "held_lock";

CONFMAN_DECL failure lock_manager_impl::explain_timeout(const waiter& who) {
  const std::string time = who.how.wait->count() > 0 ? fmt::format(" in {} ms", who.how.wait->count()) : "";
  const auto say = [&who](errc code, const std::string& what) { return of_lock(who.key, {code, what}); };
  if (waits_for_itself(who)) return say(errc::lock_taken, taken_twice);
  const std::optional<map_entry> holder = queues_.at(who.key).places.first(map_.snapshot());
  if (holder && holder->key() != who.place) {
    const std::string name = holder->value().empty() ? "somebody" : detail::quoted(holder->value());
    return say(errc::lock_taken, fmt::format("the lock wasn't free{}: {} at node {} holds it or is next in "
                                             "the queue; wait longer (lock_options.wait)",
                                             time, name, holder->author().value()));
  }
  if (who.revision != 0)
    return say(errc::lock_taken, "the lock wasn't free" + time + ": wait longer (lock_options.wait)");
  if (!map_.status().leader) return say(errc::no_leader, failure(errc::no_leader).what);
  return say(errc::timed_out, "nobody holds the lock, but the cluster didn't answer" + time +
                                  ": wait longer (lock_options.wait). If this is the cluster's first lock, "
                                  "all members must be running");
}

CONFMAN_DECL bool lock_manager_impl::waits_for_itself(const waiter& who) const {
  const auto found = taken_.find(who.key);
  const std::shared_ptr<lock_place> place = found == taken_.end() ? nullptr : found->second.lock();
  return place && place->taker == who.thread && !place->released && place->session.alive();
}

// This only warns, and only after a delay: the thread may have passed its lock to another that releases it.
CONFMAN_DECL void lock_manager_impl::report_self_deadlock(const waiter_ptr& who) {
  if (!waits_for_itself(*who)) return;
  later(who->how.time_to_live, [weak = std::weak_ptr(who)](lock_manager_impl& self) {
    const waiter_ptr still = weak.lock();
    if (still && still->answer && self.waits_for_itself(*still))
      self.report(of_lock(still->key, {errc::would_deadlock, std::string("still waiting: ") + taken_twice}));
  });
}

// --- lock keys and places

CONFMAN_DECL failure check_lock_key(std::string_view key) {
  if (failure wrong = validate_key(key)) return wrong;
  if (key.ends_with('/'))
    return {errc::bad_option,
            "lock(" + detail::quoted(key) + "): the key ends in '/': remove the trailing slash"};
  const std::size_t most = max_key_bytes - 1 - name_place(~std::uint64_t{0}, ~std::uint64_t{0}).size();
  if (key.size() <= most) return {};
  return {errc::key_too_long,
          fmt::format("lock({}): the key has {} bytes, which is too long for a lock: shorten it to {} bytes, "
                      "because the lock's wait queue appends a suffix",
                      detail::quoted(key), key.size(), most)};
}

[[nodiscard]] inline std::string_view lock_of(const lock_place& place) noexcept {
  return std::string_view(place.key).substr(0, place.key.rfind('/'));
}

CONFMAN_DECL bool lasts(const lock_place& place, std::chrono::nanoseconds margin) noexcept {
  if (place.is_held(margin)) return true;
  const std::chrono::nanoseconds time_to_live = place.session.time_to_live();
  if (margin < time_to_live || place.margin_told.exchange(true)) return false;
  const std::shared_ptr<lock_manager> manager = place.manager.lock();
  if (!manager || manager->forked()) return false;
  try {
    manager->report(
        {errc::bad_option,
         fmt::format("still_held() of {} is never true, because the requested margin of {} ms is not less "
                     "than the lock's time to live of {} ms: use a smaller margin, or raise the time to live",
                     detail::quoted(lock_of(place)), margin.count() / 1'000'000,
                     time_to_live.count() / 1'000'000)});
  } catch (const std::bad_alloc&) {
    place.margin_told = false;
  }
  return false;
}

CONFMAN_DECL std::optional<map_entry> first_place(const map_view& now, std::string_view lock) {
  std::optional<map_entry> first;
  for_each_place(now, lock, [&](const record& r) {
    if (!first || r.create_revision() < first->create_revision()) first = map_entry(r);
  });
  return first;
}

using blocking_lock = blocking_completion<completion<held_lock>>;

CONFMAN_DECL held_lock lock_blocking(lock_manager& manager, std::string_view key, const lock_options& how,
                                     failure& error) {
  manager.start();
  const auto answer = make_blocking<blocking_lock>();
  manager.ask(manager.next_number(), std::string(key), how, lock_use::plain, *answer,
              std::this_thread::get_id());
  call_outcome<held_lock> outcome = answer->wait();
  error = std::move(outcome.error);
  return std::move(outcome.value);
}

}  // namespace confman::detail

namespace confman {

CONFMAN_DECL std::shared_ptr<detail::lock_manager> any_config_map::locks() {
  std::call_once(locks_made_, [this] {
    const auto made = std::make_shared<detail::lock_manager_impl>(
        *this, [events = events_](const failure& event) { events->report(event); });
    made->start_when_ready();
    locks_ = made;
  });
  auto manager = std::static_pointer_cast<detail::lock_manager_impl>(locks_);
  if (!manager) {  // The destructor has begun. An ended manager answers every request with errc::stopped.
    manager = std::make_shared<detail::lock_manager_impl>(*this, [](const failure&) {});
    manager->end();
  }
  manager->start_if_overdue();
  return manager;
}

CONFMAN_DECL void held_lock::release() noexcept {
  const std::shared_ptr<detail::lock_place> place = std::move(place_);
  if (!place || place->released.exchange(true, std::memory_order_acq_rel)) return;
  place->end_promise();
  const auto manager = place->manager.lock();
  if (!manager || manager->forked()) return;
  try {
    manager->leave(*place);
  } catch (...) {
    place->session.close();  // memory ran out, so the place ends with all other keys of its session
  }
}

// --- elections

struct term_of_office::election_task {
  std::mutex mutex;
  std::condition_variable news;
  bool ends = false;  // the candidate has withdrawn

  // Returns false if the candidate has withdrawn.
  template <class Until>
  bool sleep(Until until) {
    std::unique_lock lock(mutex);
    news.wait_until(lock, until, [this] { return ends; });
    return !ends;
  }
};

CONFMAN_DECL bool term_of_office::still_held(std::chrono::nanoseconds margin) const noexcept {
  const std::lock_guard lock(election_->mutex);
  return !election_->ends && !place_->released && detail::lasts(*place_, margin);
}

// This polls, because a lease expires by the clock and without a notification.
CONFMAN_DECL bool term_of_office::wait_for(std::chrono::nanoseconds time) const {
  const auto end =
      std::chrono::steady_clock::now() + std::min<std::chrono::nanoseconds>(time, detail::longest_wait);
  constexpr std::chrono::milliseconds step{100};
  while (still_held() && std::chrono::steady_clock::now() < end)
    (void)election_->sleep(std::min(end, std::chrono::steady_clock::now() + step));
  return still_held();
}

struct elected::candidate {
  candidate(std::shared_ptr<detail::lock_manager> with, std::string_view lock, lock_options options,
            work_function what)
      : manager(std::move(with)), key(lock), how(std::move(options)), work(std::move(what)) {}

  void stand() {
    constexpr std::chrono::seconds backoff{1};
    while (!ends()) {
      if (const held_lock lock = win()) serve(lock);
      if (!election_task->sleep(std::chrono::steady_clock::now() + backoff)) return;
    }
  }

  // Waits until the candidate is elected or withdraws.
  held_lock win() {
    const auto answer = detail::make_blocking<detail::blocking_lock>();
    {
      const std::lock_guard lock(election_task->mutex);
      asked = manager->next_number();
    }
    manager->ask(asked, key, how, detail::lock_use::election, *answer, std::this_thread::get_id());
    if (ends()) manager->cancel(asked);  // end() may have run before ask()
    detail::call_outcome<held_lock> outcome = answer->wait();
    if (outcome.error && !ends() && outcome.error.code != errc::stopped) manager->report(outcome.error);
    return std::move(outcome.value);
  }

  void serve(const held_lock& lock) {
    const std::shared_ptr<const detail::lock_place> place = lock.place_;
    const auto lease = place->begin_work();
    if (!lock.still_held() || ends()) return;
    serving = true;
    try {
      work(term_of_office(election_task, place));
    } catch (...) {
      manager->report({errc::bad_value, "the `work` function of the election " + detail::quoted(key) +
                                            " threw an exception, so this process gives up leadership: " +
                                            detail::what_was_thrown()});
    }
    {
      const std::lock_guard guard(election_task->mutex);
      serving = false;
    }
    election_task->news.notify_all();
  }

  [[nodiscard]] bool ends() const {
    const std::lock_guard lock(election_task->mutex);
    return election_task->ends;
  }
  void end() {
    std::uint64_t number = 0;
    {
      const std::lock_guard lock(election_task->mutex);
      election_task->ends = true;
      number = asked;
    }
    election_task->news.notify_all();
    manager->cancel(number);
  }
  void join() {
    std::unique_lock lock(election_task->mutex);
    const bool returned = election_task->news.wait_for(lock, how.time_to_live, [this] { return !serving; });
    lock.unlock();
    if (!returned)
      manager->report(
          {errc::timed_out,
           "the destructor of a confman::elected object is blocked, because the `work` function of the "
           "election " +
               detail::quoted(key) +
               " has not returned: make `work` return when office.wait_for() or still_held() returns false"});
    if (thread.joinable()) thread.join();
  }

  const std::shared_ptr<detail::lock_manager> manager;
  const std::string key;
  const lock_options how;
  const work_function work;
  const std::shared_ptr<term_of_office::election_task> election_task =
      std::make_shared<term_of_office::election_task>();
  std::uint64_t asked = 0;
  std::atomic<bool> serving{false};
  std::thread thread;
  std::unique_ptr<candidate> itself;  // set when `work` destroys its own `elected`
};

CONFMAN_DECL elected::elected(any_config_map& map, std::string_view key,
                              std::chrono::milliseconds time_to_live, work_function work, std::string who) {
  time_to_live = map.settle_time_to_live(time_to_live);
  failure wrong = detail::check_lock_key(key);
  if (wrong) detail::throw_failure(wrong);
  wrong = map.check_time_to_live(time_to_live);
  if (!wrong && !work)
    wrong = {errc::bad_option, "`work` is empty: pass the function to run while this process is elected"};
  if (wrong) detail::throw_failure({wrong.code, "elected(" + detail::quoted(key) + "): " + wrong.what});
  lock_options how;
  how.time_to_live = time_to_live;
  how.who = std::move(who);
  candidate_ = std::make_unique<candidate>(map.locks(), key, std::move(how), std::move(work));
  candidate_->manager->start_thread([c = candidate_.get(), election_task = candidate_->election_task] {
    const std::lock_guard lock(election_task->mutex);
    if (election_task->ends) return;  // the candidate may be gone
    c->thread = detail::start_quiet_thread([c] {
      detail::name_this_thread("confman office");
      c->stand();
      const std::unique_ptr<candidate> last = std::move(c->itself);
    });
  });
}

CONFMAN_DECL elected::~elected() {
  if (candidate_->manager->forked()) {
    detail::keep_for_ever(std::move(candidate_));  // the child lacks its thread
    return;
  }
  candidate& c = *candidate_;
  c.end();
  if (c.thread.get_id() == std::this_thread::get_id()) {
    c.thread.detach();
    c.itself = std::move(candidate_);
  } else {
    c.join();
  }
}

CONFMAN_DECL bool elected::in_office() const noexcept {
  return candidate_->serving;
}

}  // namespace confman
