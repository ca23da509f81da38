#pragma once

#include <utility>

#include "confman/detail/async/latch.hpp"
#include "confman/detail/async/owned_context.hpp"
#include "confman/detail/platform/detach_thread.hpp"
#include "confman/detail/platform/standard_streams.hpp"
#include "confman/detail/transport/quiet_thread.hpp"

namespace confman::detail {

CONFMAN_DECL owned_context::owned_context(const char* name, std::function<void()> thrown, int threads)
    : name_(name),
      thrown_(std::move(thrown)),
      context_(std::make_shared<asio::io_context>(threads)),
      work_(asio::make_work_guard(*context_)),
      threads_(static_cast<std::size_t>(threads)) {
  fill_standard_streams();  // A timer opens the loop's descriptors, possibly before start().
}

CONFMAN_DECL owned_context::~owned_context() {
  finish();
}

CONFMAN_DECL bool owned_context::start(std::function<void(asio::io_context&)> body) {
  if (started_.load(std::memory_order_acquire)) return !forked();
  const std::lock_guard lock(mutex_);
  if (started_.load(std::memory_order_relaxed)) return !forked();
  if (finished_) return false;
  fill_standard_streams();
  mark_ = fork_mark();
  const auto run = std::move(body);
  // No thread runs the body until all exist, so that after a failure only the caller has to clean up.
  const auto all_there = std::make_shared<rendezvous<bool>>();
  try {
    for (std::thread& thread : threads_)
      thread = start_quiet_thread([name = name_, context = context_, run, all_there] {
        name_this_thread(name);
        if (all_there->wait()) run(*context);
      });
  } catch (...) {
    all_there->set(false);
    join();
    throw;
  }
  started_.store(true, std::memory_order_release);
  all_there->set(true);
  return true;
}

CONFMAN_DECL bool owned_context::start() {
  // Each asynchronous write calls this, and a copy of `thrown_` would allocate.
  if (started_.load(std::memory_order_acquire)) return !forked();
  return start([thrown = thrown_](asio::io_context& context) {
    for (;;) {
      try {
        context.run();
        return;
      } catch (...) {
        if (!thrown) throw;
        thrown();
      }
    }
  });
}

CONFMAN_DECL void owned_context::finish() {
  {
    const std::lock_guard lock(mutex_);
    finished_ = true;
    work_.reset();
  }
  join();
}

CONFMAN_DECL void owned_context::join() {
  const bool here = running_in_this_thread();
  for (std::thread& thread : threads_)
    if (thread.joinable()) here ? detach_thread(std::move(thread)) : thread.join();
}

CONFMAN_DECL void owned_context::stop() {
  context_->stop();
}

CONFMAN_DECL bool owned_context::running_in_this_thread() const noexcept {
  return context_->get_executor().running_in_this_thread();
}

}  // namespace confman::detail
