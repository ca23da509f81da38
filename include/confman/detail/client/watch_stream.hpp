// A watch_stream connects a watch in a client's core to its consumer.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "confman/api/map/change.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/api/partition/partitioned_batch.hpp"
#include "confman/config.hpp"
#include "confman/detail/client/dispatcher.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A partitioned_batch has these fields, which a watch_batch lacks.
struct partition_mark {
  partition_id partition = 0;
  version_vector through{};
};

// Queues the batches of one watch for its consumer. The client asks the member for more only while the
// queue has room. Threads: any thread may call it.
class watch_stream : public std::enable_shared_from_this<watch_stream> {
 public:
  explicit watch_stream(std::shared_ptr<client_dispatcher> to)
      : dispatcher_(std::move(to)), number_(dispatcher_->next_number()) {}
  watch_stream(const watch_stream&) = delete;
  watch_stream& operator=(const watch_stream&) = delete;
  virtual ~watch_stream() = default;

  // --- the owner ---
  // With `derives_erases`, the watch must have one prefix and no revision, and its consumer never gets
  // `anew`. With `of_config`, it watches the config space of a partitioned cluster.
  CONFMAN_DECL void begin(watch_options what, bool derives_erases = false, bool of_config = false);
  // The consumer of this watch must use pop_partitioned().
  CONFMAN_DECL void begin_partitioned(partitioned_watch_options what);
  CONFMAN_DECL void end() noexcept;
  // It also waits for a callback that is running on another thread.
  virtual void end_and_wait() noexcept { end(); }
  [[nodiscard]] CONFMAN_DECL result<std::uint64_t> wait_until_begun();

  // --- the core ---
  CONFMAN_DECL void begun(std::uint64_t after);
  CONFMAN_DECL void push(watch_batch&& batch, std::optional<partition_mark> mark = {});
  [[nodiscard]] CONFMAN_DECL bool has_room();

 protected:
  using guard = std::unique_lock<std::mutex>;
  // Reacts to a new batch, or to the owner ending the watch. It may unlock `held`.
  virtual void notified(guard& held) = 0;
  // Locks the mutex, except in a forked child, where the mutex may stay locked for ever.
  [[nodiscard]] guard hold() { return dispatcher_->forked() ? guard() : guard(mutex_); }
  // Removes the oldest batch. Precondition: the queue is not empty.
  [[nodiscard]] CONFMAN_DECL watch_batch pop();
  [[nodiscard]] CONFMAN_DECL partitioned_batch pop_partitioned();

  const std::shared_ptr<client_dispatcher> dispatcher_;
  std::deque<watch_batch> batches_;  // The mutex guards this queue and ended_.
  bool ended_ = false;               // The owner has ended the watch.

 private:
  // A few unread changes must not stop the member's progress notices, or the watch's position would age.
  static constexpr std::size_t room_bytes = std::size_t{64} << 10;

  const std::uint64_t number_;
  std::list<partition_mark> marks_;  // It is empty, or has one element for each batch.
  std::size_t queued_bytes_ = 0;
  std::mutex mutex_;
  std::condition_variable has_begun_;
  std::optional<result<std::uint64_t>> beginning_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/client/impl/watch_stream.ipp"
#endif
