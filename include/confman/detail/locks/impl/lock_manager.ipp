#pragma once

#include <asio/error.hpp>
#include <new>
#include <system_error>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/async/application_post.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/locks/lock_errors.hpp"
#include "confman/detail/locks/lock_manager.hpp"
#include "confman/detail/node/blocking_operation.hpp"

namespace confman::detail {

// The destructor answers the caller with `stopped` if nothing else has answered it.
struct lock_manager::pending_lock {
  explicit pending_lock(completion<held_lock>& to) : answer(&to) {}
  pending_lock(const pending_lock&) = delete;
  pending_lock& operator=(const pending_lock&) = delete;
  ~pending_lock() {
    if (answer) finish(failure(errc::stopped));
  }

  void finish(failure why, held_lock got = {}) {
    std::exchange(answer, nullptr)->finish(std::move(why), std::move(got));
  }

  completion<held_lock>* answer;
  std::weak_ptr<lock_place> place;
};

// The object deletes itself when the node is ready or has ended.
class lock_manager::starter final : public read_operation {
 public:
  starter(std::weak_ptr<lock_manager> manager, bool or_ended)
      : manager_(std::move(manager)), or_ended_(or_ended) {}
  void complete(std::error_code ended) override {
    const std::unique_ptr<starter> self(this);
    if (!ended || or_ended_) start_or_report(manager_);
  }

 private:
  std::weak_ptr<lock_manager> manager_;
  const bool or_ended_;
};

CONFMAN_DECL void lock_manager::start_when_ready(node_base& node, bool or_ended) {
  node.when_run_and_ready(*new starter(weak_from_this(), or_ended));
}

CONFMAN_DECL void lock_manager::start_or_report(const std::weak_ptr<lock_manager>& manager) {
  const std::shared_ptr<lock_manager> self = manager.lock();
  if (!self) return;
  try {
    self->start();
  } catch (const std::system_error&) {
    self->lacks_thread_ = true;
    self->report(no_more_threads());
  }
}

CONFMAN_DECL failure lock_manager::settle(std::chrono::milliseconds& time_to_live) const {
  if (election_timeout_) time_to_live = settle_time_to_live(time_to_live, *election_timeout_);
  return check_time_to_live(time_to_live, election_timeout_.value_or(std::chrono::milliseconds()));
}

CONFMAN_DECL void lock_manager::ask(std::uint64_t number, std::string key, lock_options how, lock_use use,
                                    completion<held_lock>& answer, std::thread::id blocked) {
  const auto call = std::make_shared<pending_lock>(answer);
  if (forked()) return call->finish(failure(errc::process_forked));
  if (failure wrong = check_lock_key(key)) return call->finish(std::move(wrong));
  if (const failure wrong = settle(how.time_to_live)) return call->finish(of_call("lock", key, wrong));
  // The backend calls these functions only while the manager lives, so `this` is valid in them.
  const bool guarded = static_cast<bool>(how.at_risk);
  if (guarded)
    how.at_risk = [this, call, at_risk = std::move(how.at_risk)] {
      (void)post_to_application(application(), [weak = call->place, at_risk] {
        if (const auto place = weak.lock(); place && !place->released) at_risk();
      });
    };
  const auto done = [this, call, number, guarded](const failure& why, lock_grant granted) {
    if (why) return call->finish(why);
    const auto place = std::make_shared<lock_place>();
    place->lease = std::move(granted.lease);
    place->key = std::move(granted.place);
    place->revision = granted.revision;
    place->manager = weak_from_this();
    place->number = number;
    // The holder expects a warning, and a third of the time to live after it.
    if (guarded) place->promise.make(*place->lease);
    call->place = place;
    call->finish({}, held_lock(place));
  };
  const std::uint64_t thread = blocked == std::thread::id() ? 0 : std::hash<std::thread::id>()(blocked);
  run([number, asked = wanted_lock{std::move(key), std::move(how), use, thread, done}](
          lock_backend& locks) mutable { locks.lock(number, std::move(asked)); });
}

CONFMAN_DECL held_lock lock_manager::lock(std::string_view key, const lock_options& how, failure& error) {
  start();
  const auto answer = make_blocking<blocking_completion<completion<held_lock>>>();
  ask(next_number(), std::string(key), how, lock_use::plain, *answer, std::this_thread::get_id());
  call_outcome<held_lock> outcome = answer->wait();
  error = std::move(outcome.error);
  return std::move(outcome.value);
}

CONFMAN_DECL void lock_manager::cancel(std::uint64_t number) {
  run([number](lock_backend& locks) {
    locks.cancel(number, failure(asio::error::operation_aborted, "the wait was cancelled"));
  });
}

CONFMAN_DECL void lock_manager::release(std::uint64_t number) {
  run([number](lock_backend& locks) { locks.release(number); });
}

CONFMAN_DECL failure lock_manager::announce(std::string_view key, std::string_view value,
                                            std::chrono::milliseconds time_to_live) {
  failure wrong = check_announcement(key, value);
  if (!wrong) wrong = settle(time_to_live);
  if (wrong) return of_call("announce", key, wrong);
  if (forked()) return failure(errc::process_forked);
  run([own_key = std::string(key), own_value = std::string(value), time_to_live](
          lock_backend& locks) mutable { locks.announce(own_key, std::move(own_value), time_to_live); });
  return {};
}

CONFMAN_DECL failure lock_manager::withdraw(std::string_view key) {
  if (const failure wrong = validate_key(key)) return {wrong.code, "withdraw() had no effect: " + wrong.what};
  run([own_key = std::string(key)](lock_backend& locks) { locks.withdraw(own_key); });
  return {};
}

CONFMAN_DECL void lock_manager::start_thread(std::function<void()> begin) {
  run([this, begin = std::move(begin)](lock_backend&) {
    unstarted_.push_back(begin);
    start_threads();
  });
}

CONFMAN_DECL void lock_manager::start_threads() {
  try {
    for (; !unstarted_.empty(); unstarted_.pop_back()) unstarted_.back()();
  } catch (const std::system_error&) {
    report(no_more_threads());
    if (!start_again_) start_again_ = loop().make_timer([this] { start_threads(); });
    start_again_->set(loop().now() + std::chrono::seconds(1));
  }
}

CONFMAN_DECL void lock_manager::run(std::function<void(lock_backend&)> work) {
  if (forked() || ended_) return;  // In a child, a thread of the parent may have held the loop's mutex.
  post([weak = weak_from_this(), work = std::move(work)] {
    const std::shared_ptr<lock_manager> self = weak.lock();
    if (self && !self->ended_) work(*self->backend());
  });
}

CONFMAN_DECL const std::shared_ptr<lock_backend>& lock_manager::backend() {
  if (!backend_) backend_ = make_backend([this](const failure& why) { report(why); });
  return backend_;
}

CONFMAN_DECL void lock_manager::post(std::function<void()> work) {
  if (!loop().post(std::move(work))) throw std::bad_alloc();
}

CONFMAN_DECL void lock_manager::end_here() {
  ended_ = true;
  start_again_.reset();
  unstarted_.clear();
  if (backend_) backend_->stop();
}

CONFMAN_DECL void lock_manager::end_soon() {
  if (!ended_.exchange(true) && !forked()) post([self = shared_from_this()] { self->end_here(); });
}

}  // namespace confman::detail
