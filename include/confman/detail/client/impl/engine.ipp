#pragma once

#include <asio/error.hpp>
#include <asio/post.hpp>
#include <chrono>
#include <exception>
#include <system_error>
#include <thread>
#include <utility>

#include "confman/detail/async/caught.hpp"
#include "confman/detail/client/engine.hpp"
#include "confman/detail/client/members_file.hpp"
#include "confman/detail/platform/detach_thread.hpp"
#include "confman/detail/platform/path.hpp"
#include "confman/detail/transport/quiet_thread.hpp"

namespace confman::detail {

struct client_engine::log_gate {
  static constexpr unsigned max_waiting = 1024;
  explicit log_gate(std::function<void(const event&)> f) : on_log(std::move(f)) {}

  const std::function<void(const event&)> on_log;
  std::atomic<unsigned> waiting{0};
  std::recursive_mutex mutex;  // It is held while on_log runs, which may destroy the client.
  bool closed = false;
};

[[nodiscard]] inline failure client_was_forked() {
  return {
      errc::process_forked,
      "the client was used before a fork(), and its thread exists only in the parent process: create a new "
      "client after the fork"};
}

CONFMAN_DECL client_engine::client_engine(client_options o, asio::any_io_executor application,
                                          std::shared_ptr<owned_context> calls)
    : calls_context_(std::move(calls)),
      log_(std::make_shared<log_gate>(std::exchange(o.on_log, nullptr))),
      loop_(context_.get_executor(), o.look_up),
      members_file_(o.members_file.empty() || validate(o) ? std::string() : absolute_path(o.members_file)),
      core_(std::make_shared<client_core>(loop_, static_cast<client_owner&>(*this), std::move(o))),
      application_(std::move(application)) {}

// --- any thread

CONFMAN_DECL failure client_engine::start() {
  if (closed_) return client_has_ended();
  if (started_) return {};
  try {
    started_ = context_.start([self = shared_from_this()](asio::io_context& context) { self->run(context); });
  } catch (const std::system_error&) {
    return no_more_threads();
  }
  return {};
}

// One post serves all that arrives until the thread takes it.
CONFMAN_DECL void client_engine::wake() {
  if (woken_) return;
  asio::post(context_.get_executor(), [this] { drain(); });
  woken_ = true;
}

// After an error, `what` is unchanged.
CONFMAN_DECL failure client_engine::hand_over(handover& what) {
  const std::lock_guard lock(mutex_);
  if (failure error = start()) return error;
  wake();
  inbox_.push_back(std::move(what));
  return {};
}

CONFMAN_DECL void client_engine::submit(std::uint64_t number, call_pointer call, failure wrong) {
  if (forked()) return call->fail(*core_, client_was_forked());
  call->number = number;
  wrong = core_->reserve(*call, std::move(wrong));
  handover entry{std::move(call)};
  try {
    if (!wrong) wrong = hand_over(entry);
  } catch (...) {
    core_->release(*entry.call);
    throw;
  }
  if (!wrong) return;
  core_->release(*entry.call);
  entry.call->fail(*core_, noted(std::move(wrong)));
}

CONFMAN_DECL failure client_engine::start_thread() {
  if (forked()) return client_was_forked();
  const std::lock_guard lock(mutex_);
  if (failure error = start()) return error;
  wake();
  return {};
}

CONFMAN_DECL void client_engine::post(std::function<void()> work) {
  // If the work is dropped, it must not be destroyed under the mutex.
  handover entry{nullptr, [later = std::move(work)](client_core&) { later(); }};
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  if (started_) wake();
  inbox_.push_back(std::move(entry));
}

CONFMAN_DECL void client_engine::tell_if_running(std::function<void(client_core&)> work) {
  if (forked()) return;  // A thread of the parent may have held the mutex.
  const std::lock_guard lock(mutex_);
  if (closed_ || !started_) return;
  wake();
  inbox_.push_back({nullptr, std::move(work)});
}

CONFMAN_DECL void client_engine::with(std::uint64_t number, call_visitor work) noexcept {
  try {
    tell_if_running([number, later = std::move(work)](client_core& core) { core.visit(number, later); });
  } catch (const std::exception&) {
    return;  // The call keeps its deadline.
  }
}

CONFMAN_DECL void client_engine::cancel(std::uint64_t number) noexcept {
  with(number, [](client_core& core, client_call& call) {
    core.cancel_now(call.number, asio::error::operation_aborted);
  });
}

CONFMAN_DECL void client_engine::hear_of(std::vector<std::string> members) {
  const std::lock_guard lock(mutex_);
  if (members == heard_of_) return;
  heard_of_ = std::move(members);
  has_heard_ = true;
  if (started_ && !closed_) wake();
}

CONFMAN_DECL void client_engine::pin(std::string name, cluster_id id, timeline_id timeline) {
  const std::lock_guard lock(mutex_);
  pin_ = [cluster = std::move(name), id, timeline](client_core& core) { core.pin(cluster, id, timeline); };
  if (started_ && !closed_) wake();
}

CONFMAN_DECL failure client_engine::run_in_thread(const char* name, std::function<void()> work) {
  if (forked()) return client_was_forked();
  // What it refers to must not be destroyed under the mutex.
  const auto job = std::make_shared<std::function<void()>>(std::move(work));
  const std::lock_guard lock(mutex_);
  if (closed_) return client_has_ended();
  helpers_.remove_if([](helper& h) { return *h.done && (h.thread.join(), true); });
  std::list<helper> one(1);
  one.front().done = std::make_shared<std::atomic<bool>>(false);
  try {
    one.front().thread = start_quiet_thread([name, job, done = one.front().done] {
      name_this_thread(name);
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
  const std::function<void()> first = std::exchange(before_close_, nullptr);
  std::vector<handover> never_run;
  std::list<helper> helpers;
  bool runs = false;
  {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    helpers.swap(helpers_);
    runs = started_;
    if (runs) {
      wake();
      if (first) inbox_.push_back({nullptr, [first](client_core&) { first(); }});
      inbox_.push_back({nullptr, [](client_core& core) { core.close(); }});
    } else {
      never_run.swap(inbox_);
    }
  }
  if (!runs) {
    if (first) first();
    on_closed();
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
  const std::lock_guard lock(shown_mutex_);
  return seen_;
}

CONFMAN_DECL failure client_engine::last_failure() const {
  if (forked()) return failure(errc::process_forked);
  const std::lock_guard lock(shown_mutex_);
  return last_failure_;
}

CONFMAN_DECL failure client_engine::noted(failure error) {
  if (!error || forked()) return error;
  const std::lock_guard lock(shown_mutex_);
  last_failure_ = error;
  return error;
}

CONFMAN_DECL void client_engine::call_application(std::function<void()> work) noexcept {
  try {
    std::unique_lock lock(shown_mutex_);
    const asio::any_io_executor to = application_;
    lock.unlock();
    if (to && (!calls_context_ || calls_context_->start())) asio::post(to, std::move(work));
  } catch (...) {
    return;  // A failure of the application's executor must not stop the client.
  }
}

CONFMAN_DECL void client_engine::on_event(event what) {
  if (!log_->on_log || log_->waiting >= log_gate::max_waiting) return;
  ++log_->waiting;
  call_application([gate = log_, told = std::move(what)] {
    --gate->waiting;
    const std::lock_guard lock(gate->mutex);
    try {
      if (!gate->closed) gate->on_log(told);
    } catch (const std::exception&) {
      return;  // An exception from on_log must not stop the application's event loop.
    }
  });
}

// --- the engine's thread

CONFMAN_DECL void client_engine::run(asio::io_context& context) {
  for (bool broken = false;;) {
    try {
      if (broken) core_->recover();
      if (std::exchange(broken, false)) drain();
      context.run();
      return;
    } catch (const std::exception&) {
      // recover() needs a little memory itself, and is repeated until it has got that.
      if (std::exchange(broken, true)) std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
  }
}

// After an exception, the next call continues with the rest of the batch.
CONFMAN_DECL void client_engine::drain() {
  if (!std::exchange(file_read_, true) && !members_file_.empty()) read_members_file();
  const auto work_off = [this] {
    while (next_taken_ < taken_.size()) {
      const handover next = std::move(taken_[next_taken_++]);
      next.call ? core_->admit(next.call) : next.work(*core_);
    }
    taken_.clear();
    next_taken_ = 0;
  };
  work_off();
  std::unique_lock lock(mutex_);
  woken_ = false;
  taken_.swap(inbox_);
  if (has_heard_) core_->hear_of(heard_of_);
  has_heard_ = false;
  const std::function<void(client_core&)> pinning = std::exchange(pin_, nullptr);
  lock.unlock();
  if (pinning) pinning(*core_);
  work_off();
}

CONFMAN_DECL void client_engine::on_seen(version at) {
  const std::lock_guard lock(shown_mutex_);
  seen_ = at;
}

CONFMAN_DECL void client_engine::on_closed() {
  loop_.stop();
  asio::any_io_executor released;  // Its destructor may run the application's code.
  const std::lock_guard lock(shown_mutex_);
  released = std::exchange(application_, {});
}

// --- client_options::members_file

CONFMAN_DECL void client_engine::read_members_file() {
  const loaded_members found = load_members(members_file_);
  const failure problem = found.memory ? core_->recall(*found.memory) : found.problem;
  if (problem)
    core_->log(
        severity::warning,
        {problem.code, "client_options.members_file " + detail::quoted(members_file_, 1024) +
                           " is ignored, because " + problem.what +
                           (found.replaceable ? "; the client replaces it when it has reached its cluster"
                                              : "; remove it, or specify another path")},
        event_kind::disk);
  if (!found.replaceable) members_file_.clear();
}

// A slow disk must not delay calls, so another thread writes the newest state.
CONFMAN_DECL void client_engine::on_learned(const cluster_memory& memory) {
  if (members_file_.empty()) return;
  std::unique_lock lock(shown_mutex_);
  unsaved_ = memory;
  if (saving_) return;
  // The lock keeps the new thread from ending before saving_ is set.
  saving_ = !run_in_thread("confman members", [self = shared_from_this()] { self->write_members_file(); });
}

CONFMAN_DECL void client_engine::write_members_file() {
  for (;;) {
    std::unique_lock lock(shown_mutex_);
    const std::optional<cluster_memory> memory = std::exchange(unsaved_, std::nullopt);
    saving_ = memory.has_value();
    if (!memory) return;
    lock.unlock();
    try {
      if (const failure error = save_members(members_file_, *memory))
        core_->log(severity::warning,
                   {error.code,
                    "client_options.members_file was not written, so after a restart the client may "
                    "not know the current members; specify a file that it can write. Cause: " +
                        error.what},
                   event_kind::disk);
    } catch (const std::exception&) {
      continue;  // The file is a cache, and the next change writes it again.
    }
  }
}

}  // namespace confman::detail
