// A candidate has a thread of its own, which waits for the lock and then runs the work.
#pragma once

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "confman/api/locks/elected.hpp"
#include "confman/api/locks/held_lock.hpp"
#include "confman/detail/async/longest_wait.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/locks/lock_manager.hpp"
#include "confman/detail/node/blocking_operation.hpp"
#include "confman/detail/settings/setting_value.hpp"
#include "confman/detail/transport/quiet_thread.hpp"

namespace confman {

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
  return !election_->ends && place_->lasts(margin);
}

// This wakes when the lease would expire, and each second because a lease can also end without notice.
CONFMAN_DECL bool term_of_office::wait_for(std::chrono::nanoseconds time) const {
  const auto end =
      std::chrono::steady_clock::now() + std::min<std::chrono::nanoseconds>(time, detail::longest_wait);
  constexpr std::chrono::nanoseconds step = std::chrono::seconds(1);
  while (still_held() && std::chrono::steady_clock::now() < end)
    (void)election_->sleep(std::min(end, std::chrono::steady_clock::now() + std::min(step, place_->left())));
  return still_held();
}

struct elected::candidate {
  candidate(std::shared_ptr<detail::lock_manager> with, std::string_view lock, lock_options options,
            work_function what, manager_source lender)
      : manager(std::move(with)),
        current_manager(std::move(lender)),
        key(lock),
        how(std::move(options)),
        work(std::move(what)) {}

  void stand() {
    constexpr std::chrono::seconds backoff{1};
    while (!ends()) {
      if (const held_lock lock = win()) serve(lock);
      if (!election_task->sleep(std::chrono::steady_clock::now() + backoff)) return;
      follow_manager();
    }
  }

  // A node's locks may belong to its member, which may have been replaced.
  void follow_manager() {
    std::shared_ptr<detail::lock_manager> next;
    try {
      if (current_manager) next = current_manager();
    } catch (const std::exception&) {
      return;  // The next attempt may have the memory or the thread.
    }
    if (!next || next == asked_of) return;
    const std::lock_guard lock(election_task->mutex);
    asked_of.swap(next);
    asked = 0;
  }

  // Waits until the candidate is elected or withdraws.
  held_lock win() {
    const auto answer = detail::make_blocking<detail::blocking_completion<detail::completion<held_lock>>>();
    {
      const std::lock_guard lock(election_task->mutex);
      asked = asked_of->next_number();
    }
    asked_of->ask(asked, key, how, detail::lock_use::election, *answer, std::this_thread::get_id());
    if (ends()) asked_of->cancel(asked);  // end() may have run before ask()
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
    std::shared_ptr<detail::lock_manager> of;
    {
      const std::lock_guard lock(election_task->mutex);
      election_task->ends = true;
      number = asked;
      of = asked_of;
    }
    election_task->news.notify_all();
    of->cancel(number);
  }
  void join() {
    std::unique_lock lock(election_task->mutex);
    const bool returned = election_task->news.wait_for(
        lock, detail::settle_time_to_live(how.time_to_live, {}), [this] { return !serving; });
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
  const manager_source current_manager;
  const std::string key;
  const lock_options how;
  const work_function work;
  const std::shared_ptr<term_of_office::election_task> election_task =
      std::make_shared<term_of_office::election_task>();
  std::shared_ptr<detail::lock_manager> asked_of = manager;
  std::uint64_t asked = 0;
  std::atomic<bool> serving{false};
  std::thread thread;
  std::unique_ptr<candidate> itself;  // set when `work` destroys its own `elected`
};

CONFMAN_DECL elected::elected(std::shared_ptr<detail::lock_manager> manager, std::string_view key,
                              std::chrono::milliseconds time_to_live, work_function work, std::string who,
                              manager_source lender) {
  if (const failure wrong = detail::check_lock_key(key)) throw failure_exception(wrong);
  failure wrong = manager->settle(time_to_live);
  if (!wrong && !work)
    wrong = {errc::bad_option, "`work` is empty: pass the function to run while this process is elected"};
  if (wrong) throw failure_exception(detail::of_call("elected", key, wrong));
  lock_options how;
  how.time_to_live = time_to_live;
  how.who = std::move(who);
  candidate_ = std::make_unique<candidate>(std::move(manager), key, std::move(how), std::move(work),
                                           std::move(lender));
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
