// What the engine of a client shares with the owners of its watches and locks.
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

// The batches of one watch on their way to its consumer. The member is asked for the next one when the
// consumer has taken the last. Threads: any.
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
  // There is a batch, or the owner has ended the watch. May unlock.
  virtual void notified(guard& held) = 0;
  // After a fork the mutex may be locked for ever, and isn't touched.
  [[nodiscard]] guard hold() { return engine_->forked() ? guard() : guard(mutex_); }
  // Precondition: there is one.
  [[nodiscard]] CONFMAN_DECL watch_batch pop();

  const std::shared_ptr<client_engine> engine_;
  std::deque<watch_batch> batches_;  // guarded by the mutex, as is the next
  bool ended_ = false;               // by the owner

 private:
  const std::uint64_t number_;
  std::mutex mutex_;
  std::condition_variable has_begun_;
  std::optional<result<std::uint64_t>> beginning_;
};

// `derives_erases`: the watch has one prefix and no revision, and its consumer never gets `anew`.
[[nodiscard]] CONFMAN_DECL std::shared_ptr<watch_stream> start_callback_stream(
    std::shared_ptr<client_engine> engine, watch_options what,
    std::unique_ptr<watch_delivery<watch_batch>> delivery, bool derives_erases);
[[nodiscard]] CONFMAN_DECL std::shared_ptr<pulled_watch> start_pulled_stream(
    std::shared_ptr<client_engine> engine, watch_options what, const asio::any_io_executor& executor);

// A lock that was granted. Only the last four members change.
struct client_lease {
  std::shared_ptr<client_engine> engine;
  std::uint64_t number = 0;  // of its call
  std::string lock;
  protocol::lock_answer granted;
  // Each renewal says itself how long it lasts.
  lease_state state{std::chrono::milliseconds(0)};
  margin_promise promise;
  std::atomic<bool> released{false};     // by its owner
  std::atomic<bool> margin_told{false};  // on_log has heard of a margin that can never hold
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/watch_stream.ipp"
#endif
