// Threads for what would hold up the io_context, and with it every other client.
#pragma once

#include "confman/config.hpp"  // before Asio, as in config_map.hpp

#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <asio/thread_pool.hpp>
#include <exception>
#include <functional>
#include <utility>

#include "exchange.hpp"

namespace confmand {

class workers {
 public:
  workers(asio::io_context& io, std::size_t threads, std::size_t max_waiting)
      : io_(io), pool_(threads), max_waiting_(max_waiting) {}

  // Before a request begins something that it will run() here.
  void require_room() const {
    if (waiting_ >= max_waiting_)
      throw problem_of(confman::errc::busy,
                       "too many slow requests (such as lists, histories or membership changes) are in "
                       "progress: nothing was done; try again later");
  }

  // Runs `work` on one of the threads, and `then` back on the io_context. What either throws is the answer.
  void run(call c, std::function<void()> work, std::function<void()> then) {
    ++waiting_;
    asio::post(pool_, [this, c = std::move(c), work = std::move(work), then = std::move(then),
                       busy = asio::make_work_guard(io_)]() mutable {
      std::exception_ptr thrown;
      try {
        work();
      } catch (...) {
        thrown = std::current_exception();
      }
      // Everything goes back with the handler: an exchange must end on the io_context.
      asio::post(io_, [this, thrown, c = std::move(c), done = std::exchange(work, {}),
                       then = std::exchange(then, {})] {
        --waiting_;
        guarded<>(c, [&] { thrown ? std::rethrow_exception(thrown) : then(); })();
      });
    });
  }

 private:
  asio::io_context& io_;
  asio::thread_pool pool_;
  const std::size_t max_waiting_;
  std::size_t waiting_ = 0;
};

}  // namespace confmand
