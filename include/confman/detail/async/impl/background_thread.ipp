#pragma once

#include <system_error>

#include "confman/detail/async/background_thread.hpp"
#include "confman/detail/transport/quiet_thread.hpp"

namespace confman::detail {

CONFMAN_DECL void background_thread::close() {
  const std::lock_guard closing(close_mutex_);
  {
    // The jobs may call run(), so this mutex must be free during the wait for them.
    const std::lock_guard lock(mutex_);
    closed_ = true;
  }
  if (!thread_) return;
  thread_->join();
  thread_.reset();
}

CONFMAN_DECL bool background_thread::begin() {
  try {
    if (thread_) return true;
    thread_ = std::make_unique<asio::thread_pool>(1);
    asio::post(*thread_, [name = name_, words = current_vocabulary()] {
      detail::name_this_thread(name);
      exchange_vocabulary(words);
    });
    return true;
  } catch (const std::system_error&) {
    return false;
  }
}

}  // namespace confman::detail
