// Declares the part of a map's watch that callbacks and readers share.
#pragma once

#include <asio/any_io_executor.hpp>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "confman/api/watch/watch_handle.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/watch.hpp"
#include "confman/detail/node/any_node.hpp"

namespace confman::detail {

// Registers a watch with the map, and takes its batches. Thread safety: Call begin() once, before anything
// else. Any thread may call the other functions.
class watch_source : public std::enable_shared_from_this<watch_source> {
 public:
  explicit watch_source(watch_end_function on_end = {}) noexcept : on_end_(std::move(on_end)) {}
  CONFMAN_DECL virtual ~watch_source();
  watch_source(const watch_source&) = delete;
  watch_source& operator=(const watch_source&) = delete;

  CONFMAN_DECL void begin(std::string_view prefix, std::optional<std::uint64_t> after, bool past_snapshots);
  // With `after` and without every_change, the watch resumes by itself when its buffer has overflowed.
  CONFMAN_DECL void begin(const watch_options& what);
  // Ends the watch. A delivery may still be in progress on another thread.
  CONFMAN_DECL void end() noexcept;

 protected:
  static constexpr std::size_t changes_at_once = 1024;

  [[nodiscard]] bool ended() const noexcept { return ended_.load(std::memory_order_acquire); }
  // Returns the executor of the map's callbacks, which is a different one in a forked child.
  [[nodiscard]] virtual asio::any_io_executor application() const noexcept = 0;
  // Returns the available changes, which may be none. An error repeats. Only one thread may call it at a
  // time.
  [[nodiscard]] CONFMAN_DECL watch_batch take();

  // Signals that take() may have something to return. It runs on any thread, including the map's writer.
  virtual void notified() = 0;
  // Returns the map, or null in a forked child, which must not touch its watches.
  [[nodiscard]] virtual map_reader* map() noexcept = 0;
  [[nodiscard]] virtual watch_limits limits() const = 0;
  // Completes `who` when this member has caught up, also if it doesn't run yet.
  virtual void when_ready(read_operation& who) = 0;
  // Submits a linearizable read to the member, or returns why it was refused.
  [[nodiscard]] virtual std::error_code send(node_request& read) = 0;

 private:
  class catch_up_read;
  template <class Work>
  class application_task;

  // A watch that starts after a revision that this member has not reached waits until the member is ready,
  // and then for a linearizable read. If the revision is still missing, the cluster has never had it. A watch
  // whose timeline is not the member's waits likewise.
  enum class step : std::uint8_t { catch_up, confirm };

  // Replaces a watch that has lagged by one that begins after `last.through`, and clears the error.
  CONFMAN_DECL void resume(map_reader& from, watch_batch& last);
  CONFMAN_DECL void ask(step which);
  // Continues after a step. It runs on the Raft thread, within begin(), or while a map that never ran closes.
  CONFMAN_DECL void answered(step which, std::error_code code);
  [[nodiscard]] CONFMAN_DECL bool continues_without_timeline();
  // Retries the linearizable read after a pause, because the member was busy.
  CONFMAN_DECL void ask_later();

  [[nodiscard]] CONFMAN_DECL watch_hub::notify_function notification();
  CONFMAN_DECL void settle(const result<watch_id>& added);
  CONFMAN_DECL void refuse(failure why);
  [[nodiscard]] watch_id id() const noexcept { return watch_id(id_.load()); }

  std::atomic<std::uint64_t> id_{0};  // atomic, because a notification may arrive before add() returns
  std::atomic<bool> ended_{false};
  std::atomic<bool> has_refused_{false};
  watch_batch refused_;                         // the only batch once has_refused_ is set
  std::unique_ptr<const watch_options> asked_;  // null unless the watch names a revision
  watch_end_function on_end_;
};

// Connects a watch with the member that it watches.
template <class Watch>
class watch_at final : public Watch {
 public:
  template <class... Arguments>
  explicit watch_at(std::shared_ptr<any_node> node, Arguments&&... arguments)
      : Watch(std::forward<Arguments>(arguments)...), node_(std::move(node)) {}

 private:
  [[nodiscard]] map_reader* map() noexcept override { return node_->forked() ? nullptr : &node_->map(); }
  [[nodiscard]] watch_limits limits() const override { return node_->limits_of_watches(); }
  [[nodiscard]] asio::any_io_executor application() const noexcept override { return node_->executor(); }
  void when_ready(read_operation& who) override { node_->when_run_and_ready(who); }
  [[nodiscard]] std::error_code send(node_request& read) override { return node_->send(read); }

  const std::shared_ptr<any_node> node_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/watch/impl/watch_source.ipp"
#endif
