// One watch of a map, wherever what it delivers goes.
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

// Begins and ends the watch. Thread safety: begin() once, before anything else; the rest from any thread.
class watch_source : public std::enable_shared_from_this<watch_source> {
 public:
  explicit watch_source(watch_end_function on_end = {}) noexcept : on_end_(std::move(on_end)) {}
  CONFMAN_DECL virtual ~watch_source();
  watch_source(const watch_source&) = delete;
  watch_source& operator=(const watch_source&) = delete;

  CONFMAN_DECL void begin(std::string_view prefix, std::optional<std::uint64_t> after, bool past_snapshots);
  // With `after` and without every_change, the watch resumes by itself when its buffer has overflowed.
  CONFMAN_DECL void begin(const watch_options& what);
  // Nothing is delivered after this; something may be on its way on another thread.
  CONFMAN_DECL void end() noexcept;

 protected:
  static constexpr std::size_t changes_at_once = 1024;

  [[nodiscard]] bool ended() const noexcept { return ended_.load(std::memory_order_acquire); }
  // Where the map's callbacks run; in a child process that is another executor.
  [[nodiscard]] virtual asio::any_io_executor application() const noexcept = 0;
  // What there is, perhaps nothing. After an error that again. Only one thread may take at a time.
  [[nodiscard]] CONFMAN_DECL watch_batch take();

  // There may be something to take. On any thread, also the map's writer's.
  virtual void notified() = 0;
  // Null where it must not be touched: after a fork.
  [[nodiscard]] virtual map_reader* map() noexcept = 0;
  [[nodiscard]] virtual watch_limits limits() const = 0;
  // Completes `who` when this member has caught up, also if it doesn't run yet.
  virtual void when_ready(read_operation& who) = 0;
  // Hands a linearizable read to the member, or says why it can't be.
  [[nodiscard]] virtual std::error_code send(node_request& read) = 0;

 private:
  class catch_up_read;
  template <class Work>
  class application_task;

  // A watch after a revision that this member hasn't reached waits until it has what the cluster has. Then
  // either the revision is there, or this cluster has never had it.
  enum class step : std::uint8_t { catch_up, confirm };

  // Replaces a watch that has lagged by one that begins after `last.through`, and clears the error.
  CONFMAN_DECL void resume(map_reader& from, watch_batch& last);
  CONFMAN_DECL void ask(step which);
  // On the member's queue, or within begin() or the end of a map that never ran.
  CONFMAN_DECL void answered(step which, std::error_code code);
  // The member has more to do than it takes on at once.
  CONFMAN_DECL void ask_later();

  [[nodiscard]] CONFMAN_DECL watch_hub::notify_function notification();
  CONFMAN_DECL void settle(const result<watch_id>& added);
  CONFMAN_DECL void refuse(failure why);
  [[nodiscard]] watch_id id() const noexcept { return watch_id(id_.load()); }

  std::atomic<std::uint64_t> id_{0};  // a change may be announced before the watch was added
  std::atomic<bool> ended_{false};
  std::atomic<bool> has_refused_{false};
  watch_batch refused_;                         // then the only one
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
