// This file has the life cycle of a client's engine: its thread, its turns and its shutdown.
#pragma once

#include <asio/error.hpp>
#include <asio/post.hpp>
#include <new>
#include <random>
#include <system_error>
#include <thread>
#include <utility>

#include "confman/detail/async/application_post.hpp"
#include "confman/detail/async/caught.hpp"
#include "confman/detail/client/engine.hpp"
#include "confman/detail/platform/detach_thread.hpp"
#include "confman/detail/transport/quiet_thread.hpp"

namespace confman::detail {

struct client_engine::log_gate {
  static constexpr unsigned max_waiting = 1024;
  explicit log_gate(std::function<void(const event&)> f) : on_log(std::move(f)) {}

  const std::function<void(const event&)> on_log;
  std::atomic<unsigned> waiting{0};
  std::recursive_mutex mutex;  // held while on_log runs, which may destroy the client
  bool closed = false;
};

[[nodiscard]] inline failure client_has_ended() {
  return {errc::stopped, "the client was destroyed"};
}

CONFMAN_DECL client_engine::client_engine(client_options o, asio::any_io_executor application,
                                          std::shared_ptr<owned_context> calls)
    : calls_context_(std::move(calls)),
      log_(std::make_shared<log_gate>(std::exchange(o.on_log, nullptr))),
      options_(std::move(o)),
      bad_options_(validate(options_)),
      application_(std::move(application)),
      cluster_(options_.cluster),
      roster_(bad_options_ ? client_options() : options_, std::random_device()()) {}

// --- any thread

// Under the mutex.
CONFMAN_DECL failure client_engine::start() {
  if (started_) return {};
  try {
    started_ = context_.start([weak = weak_from_this()](asio::io_context& context) { run(context, weak); });
  } catch (const std::system_error&) {
    return no_more_threads();
  }
  return {};
}

CONFMAN_DECL void client_engine::submit(std::uint64_t number, call_pointer call, failure wrong) {
  if (forked())
    return call->fail(*this, {errc::process_forked,
                              "the client was used before a fork(), and its thread exists only in the parent "
                              "process: create a new client after the fork"});
  if (bad_options_) wrong = bad_options_;
  if (!wrong) {
    const std::lock_guard lock(mutex_);
    if (closed_) {
      wrong = client_has_ended();
    } else if (pending_ >= options_.max_pending_requests ||
               (pending_bytes_ != 0 && pending_bytes_ + call->bytes > options_.max_pending_bytes)) {
      wrong = {errc::busy, call->what + ": not sent, because " + std::to_string(pending_) +
                               " calls totalling " + std::to_string(pending_bytes_) +
                               " bytes are pending; wait for some to complete, or raise "
                               "client_options.max_pending_requests or max_pending_bytes"};
    } else if (wrong = start(); !wrong) {
      call->number = number;
      call->counted = true;
      const std::size_t bytes = call->bytes;
      asio::post(context_.get_executor(),
                 [self = shared_from_this(), taken = std::move(call)] { self->admit(taken); });
      ++pending_;
      pending_bytes_ += bytes;
      return;
    }
  }
  call->fail(*this, noted(std::move(wrong)));
}

CONFMAN_DECL void client_engine::with(std::uint64_t number, std::function<void(client_call&)> work) noexcept {
  if (forked()) return;  // a thread of the parent may have held the mutex
  const std::lock_guard lock(mutex_);
  if (closed_ || !started_) return;
  (void)post_to_application(context_.get_executor(),
                            [self = shared_from_this(), number, work = std::move(work)] {
                              const auto found = self->calls_.find(number);
                              if (found == self->calls_.end()) return;
                              const call_pointer call = found->second;
                              work(*call);
                              self->ask_for_turn();
                            });
}

CONFMAN_DECL void client_engine::hear_of(std::vector<std::string> members) {
  const std::lock_guard lock(mutex_);
  heard_of_ = std::move(members);
}

CONFMAN_DECL void client_engine::cancel(std::uint64_t number) noexcept {
  with(number, [this](client_call& call) {
    if (!call.held)
      fail(call,
           {asio::error::operation_aborted,
            "the call was cancelled; if it had already sent a change, that change may still be applied"});
  });
}

CONFMAN_DECL failure client_engine::run_in_thread(std::function<void()> work) {
  if (forked()) return failure(errc::process_forked);
  // What it refers to must not be destroyed under the mutex.
  const auto job = std::make_shared<std::function<void()>>(std::move(work));
  const std::lock_guard lock(mutex_);
  if (closed_) return client_has_ended();
  helpers_.remove_if([](helper& h) { return *h.done && (h.thread.join(), true); });
  std::list<helper> one(1);
  one.front().done = std::make_shared<std::atomic<bool>>(false);
  try {
    one.front().thread = start_quiet_thread([job, done = one.front().done] {
      name_this_thread("confman backup");
      std::exchange(*job, nullptr)();
      *done = true;
    });
  } catch (const std::system_error&) {
    return no_more_threads();
  }
  helpers_.splice(helpers_.end(), one);
  return {};
}

CONFMAN_DECL void client_engine::close() {
  std::list<helper> helpers;
  {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    helpers.swap(helpers_);
    if (started_)
      asio::post(context_.get_executor(), [self = shared_from_this()] { self->begin_closing(); });
    else
      application_ = {};
  }
  const bool here = context_.running_in_this_thread();
  context_.finish();
  for (helper& h : helpers)
    here || h.thread.get_id() == std::this_thread::get_id() ? detach_thread(std::move(h.thread))
                                                            : h.thread.join();
  const std::lock_guard lock(log_->mutex);
  log_->closed = true;
}

CONFMAN_DECL bool client_engine::closed() const {
  if (forked()) return true;
  const std::lock_guard lock(mutex_);
  return closed_;
}

CONFMAN_DECL version client_engine::seen() const {
  if (forked()) return seen_;
  const std::lock_guard lock(mutex_);
  return seen_;
}

CONFMAN_DECL void client_engine::saw(version at) {
  const std::lock_guard lock(mutex_);
  seen_ = {std::max(seen_.term, at.term), std::max(seen_.index, at.index)};
}

CONFMAN_DECL failure client_engine::last_failure() const {
  if (forked()) return failure(errc::process_forked);
  const std::lock_guard lock(mutex_);
  return last_failure_;
}

CONFMAN_DECL failure client_engine::noted(failure error) {
  if (!error || forked()) return error;
  const std::lock_guard lock(mutex_);
  last_failure_ = error;
  return error;
}

// --- the engine's thread

CONFMAN_DECL void client_engine::run(asio::io_context& context, const std::weak_ptr<client_engine>& engine) {
  for (bool broken = false;;) {
    try {
      if (const auto self = broken ? engine.lock() : nullptr) self->recover();
      broken = false;
      context.run();
      return;
    } catch (const std::exception&) {
      // recover() needs a little memory itself, and is repeated until it has got that.
      if (std::exchange(broken, true)) std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }
}

CONFMAN_DECL void client_engine::call_application(std::function<void()> work) noexcept {
  try {
    if (application_ && (!calls_context_ || calls_context_->start()))
      asio::post(application_, std::move(work));
  } catch (...) {
    return;  // A failure of the application's executor must not stop the client.
  }
}

CONFMAN_DECL void client_engine::log(severity how, const failure& what, event_kind kind) {
  if (!log_->on_log || log_->waiting >= log_gate::max_waiting) return;
  ++log_->waiting;
  const bool of_security =
      what.code == errc::bad_certificate || what.code == errc::tls_mismatch || what.code == errc::not_allowed;
  call_application([gate = log_, told = event{how, of_security ? event_kind::security : kind, what.code,
                                              one_line(what.what)}] {
    --gate->waiting;
    const std::lock_guard lock(gate->mutex);
    try {
      if (!gate->closed) gate->on_log(told);
    } catch (const std::exception&) {
      return;  // An exception from on_log must not stop the application's event loop.
    }
  });
}

CONFMAN_DECL void client_engine::admit(const call_pointer& call) {
  call->began = call->target_since = std::chrono::steady_clock::now();
  call->deadline = call->began + options_.request_timeout + std::chrono::seconds(call->bytes >> 20);
  try {
    calls_.emplace(call->number, call);
  } catch (const std::bad_alloc&) {
    turn_asked_ = true;  // as in recover(), which follows, and won't find this call
    finish(*call);
    call->fail(*this, {std::make_error_code(std::errc::not_enough_memory), "out of memory"});
    throw;
  }
  call->admitted(*this);
  ask_for_turn();
}

CONFMAN_DECL void client_engine::ask_for_turn() {
  if (turn_asked_ || shut_) return;
  asio::post(context_.get_executor(), [self = shared_from_this()] { self->turn(); });
  turn_asked_ = true;
}

CONFMAN_DECL void client_engine::turn() {
  turn_asked_ = false;
  if (shut_) return;
  if (links_.empty()) {
    const std::lock_guard lock(mutex_);
    for (const std::string& address : std::exchange(heard_of_, {})) roster_.hear_of(address);
  }
  turn_state look{std::chrono::steady_clock::now()};
  for (const auto& [whom, link] : std::map(links_)) check_silence(*link, look);
  // By number, since a call may end others.
  for (auto next = calls_.begin(); next != calls_.end();) {
    const call_pointer call = next->second;
    call->link ? look_at_sent(*call, look) : look_at_waiting(*call, look);
    next = calls_.upper_bound(call->number);
  }
  if (closes_at_ && (calls_.empty() || look.now >= *closes_at_)) return shut_down();
  if (closes_at_) look.wake_by(*closes_at_);
  if (look.wants_member) {
    if (known_member* const next = roster_.to_dial(look.now)) dial(*next, look.now);
    look.wake_by(look.now + std::chrono::milliseconds(look.hurries ? 10 : 50));
  }
  if (look.wants_members) refresh_members();
  if (session_ && session_->numbers.idle()) {
    // Cheaper than keeping it alive for a write that may never come.
    const client_time unused = session_->used_at + options_.session_time_to_live / 2;
    look.now >= unused ? close_session() : look.wake_by(unused);
  }
  for (const auto& [whom, link] : std::map(links_)) keep_up(*link, look);
  roster_.tidy(look.now);

  if (look.wake == client_time::max() || (timer_due_ && *timer_due_ <= look.wake)) return;
  if (!timer_) timer_.emplace(context_.get_executor());
  timer_->expires_at(look.wake);
  timer_->async_wait([self = shared_from_this()](std::error_code replaced) {
    if (replaced) return;
    self->timer_due_.reset();
    self->ask_for_turn();  // behind the answers that have arrived meanwhile
  });
  timer_due_ = look.wake;
}

// After a lack of memory or descriptors nobody knows what was sent: all calls end, and the client goes on.
CONFMAN_DECL void client_engine::recover() {
  const failure why(std::make_error_code(std::errc::not_enough_memory),
                    "the client ran out of memory or file descriptors; raise the limits of the process");
  // So that finish() neither posts nor sends: without memory for that it would lose the call.
  turn_asked_ = true;
  for (const auto& [number, call] : calls_)
    if (std::exchange(call->link, nullptr)) (void)call->record.lost();
  while (!links_.empty()) drop(*link_pointer(links_.begin()->second));
  while (!calls_.empty()) {
    const call_pointer call = calls_.begin()->second;
    fail(*call, why);
  }
  turn_asked_ = false;
  timer_due_.reset();
  if (closes_at_) shut_down();
}

CONFMAN_DECL void client_engine::begin_closing() {
  closes_at_ = std::chrono::steady_clock::now() + options_.close_timeout;
  for (const auto& [number, call] : std::map(calls_)) {
    // A session that is being opened has to be closed, too.
    if ((number == opening_ && call->link) || std::holds_alternative<protocol::close_session>(call->request))
      continue;
    call->client_ends();
    if (calls_.contains(number)) fail(*call, client_has_ended());
  }
  // Its answer shows that the member has read what releases the locks.
  for (const auto& [whom, link] : links_)
    if (link->had_locks) add_own(call_kind::local_read, protocol::ping{}, whom->address, {});
  if (session_) close_session();
  ask_for_turn();
}

CONFMAN_DECL void client_engine::shut_down() {
  shut_ = true;
  calls_.clear();
  while (!links_.empty()) drop(*link_pointer(links_.begin()->second));
  if (timer_) timer_->cancel();
  loop_.stop();
  application_ = {};
}

}  // namespace confman::detail
