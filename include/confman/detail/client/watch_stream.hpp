// The engine of a client shares these objects with the handles of its watches and locks.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "confman/api/map/change.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/api/watch/watch_handle.hpp"
#include "confman/api/watch/watch_reader.hpp"
#include "confman/config.hpp"
#include "confman/detail/client/engine.hpp"
#include "confman/detail/group/lease_state.hpp"

namespace confman::detail {

// Queues the batches of one watch for its consumer. The client asks the member for more only when the queue
// is empty. Threads: any thread may call it.
class watch_stream : public std::enable_shared_from_this<watch_stream> {
 public:
  explicit watch_stream(std::shared_ptr<client_engine> engine)
      : engine_(std::move(engine)), number_(engine_->next_number()) {}
  watch_stream(const watch_stream&) = delete;
  watch_stream& operator=(const watch_stream&) = delete;
  virtual ~watch_stream() = default;

  // --- the owner ---
  CONFMAN_DECL void begin(watch_options what, bool derives_erases = false);
  CONFMAN_DECL void end() noexcept;
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> wait_until_begun();

  // --- the engine ---
  CONFMAN_DECL void begun(std::uint64_t after);
  CONFMAN_DECL void push(watch_batch&& batch);
  [[nodiscard]] CONFMAN_DECL bool drained();

 protected:
  using guard = std::unique_lock<std::mutex>;
  // Reacts to a new batch, or to the owner ending the watch. It may unlock `held`.
  virtual void notified(guard& held) = 0;
  // Locks the mutex, except in a forked child, where the mutex may stay locked for ever.
  [[nodiscard]] guard hold() { return engine_->forked() ? guard() : guard(mutex_); }
  // Removes the oldest batch. Precondition: the queue is not empty.
  [[nodiscard]] CONFMAN_DECL watch_batch pop();

  const std::shared_ptr<client_engine> engine_;
  std::deque<watch_batch> batches_;  // The mutex guards this queue and ended_.
  bool ended_ = false;               // The owner has ended the watch.

 private:
  const std::uint64_t number_;
  std::mutex mutex_;
  std::condition_variable has_begun_;
  std::optional<result<std::uint64_t>> beginning_;
};

// With `derives_erases`, the watch must have one prefix and no revision, and its consumer never gets `anew`.
[[nodiscard]] CONFMAN_DECL std::shared_ptr<watch_stream> start_callback_stream(
    std::shared_ptr<client_engine> engine, watch_options what,
    std::unique_ptr<watch_delivery<watch_batch>> delivery, bool derives_erases);
[[nodiscard]] CONFMAN_DECL std::shared_ptr<pulled_watch> start_pulled_stream(
    std::shared_ptr<client_engine> engine, watch_options what, const asio::any_io_executor& executor);

// The state of a granted lock. Only the last four fields change.
struct client_lease {
  std::shared_ptr<client_engine> engine;
  std::uint64_t number = 0;  // The id of the lock's call.
  std::string lock;
  protocol::lock_answer granted;
  // The duration is 0, because each renewal reports its own.
  lease_state state{std::chrono::milliseconds(0)};
  margin_promise promise;
  std::atomic<bool> released{false};     // The owner has released the lock.
  std::atomic<bool> margin_told{false};  // on_log was warned of a margin that can never hold.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/watch_stream.ipp"
#endif
