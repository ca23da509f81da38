#pragma once

#include <asio/system_executor.hpp>
#include <asio/thread_pool.hpp>
#include <atomic>
#include <exception>

#include "confman/detail/async/child_executor.hpp"
#include "confman/detail/platform/fork_mark.hpp"

namespace confman::detail {

CONFMAN_DECL asio::any_io_executor executor_of_child() noexcept {
  struct child {
    fork_mark made;
    asio::thread_pool pool{1};
  };
  static std::atomic<child*> latest{nullptr};
  try {
    child* known = latest.load(std::memory_order_acquire);
    if (known && !known->made.forked_since()) return known->pool.get_executor();
    auto* const mine = new child;
    if (latest.compare_exchange_strong(known, mine, std::memory_order_acq_rel))
      return mine->pool.get_executor();
    delete mine;  // another thread was quicker
    return known->pool.get_executor();
  } catch (const std::exception&) {
    return asio::system_executor();  // there can be no more threads
  }
}

}  // namespace confman::detail
