// A watch as its owner holds it, and the function that it calls.
#pragma once

#include <asio/any_io_executor.hpp>
#include <asio/associated_executor.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "confman/config.hpp"
#include "confman/map/change.hpp"
#include "confman/map/watch_options.hpp"
#include "confman/runtime/any_node.hpp"

namespace confman {

// Names a watch that goes on when this member is sent a snapshot: `map.watch(prefix, across_snapshots, f)`.
struct across_snapshots_t {
  explicit across_snapshots_t() = default;
};
inline constexpr across_snapshots_t across_snapshots{};

namespace detail {

class calling_watch;

// Receives the last batch of a watch that has ended with an error, just before the consumer does.
using watch_end_function = std::function<void(const change_batch& last)>;

// The function of a watch, whatever its type.
class change_listener {
 public:
  change_listener() = default;
  change_listener(const change_listener&) = delete;
  change_listener& operator=(const change_listener&) = delete;
  virtual ~change_listener() = default;
  virtual void call(const watch_batch& batch) = 0;
};

// Batch: change_batch, or watch_batch for a watch of watch_options.
template <class Batch, class OnChange>
class listening_function final : public change_listener {
 public:
  explicit listening_function(OnChange&& on_change) : on_change_(std::move(on_change)) {}
  void call(const watch_batch& batch) override { on_change_(static_cast<const Batch&>(batch)); }

 private:
  OnChange on_change_;
};

}  // namespace detail

// Keeps a watch going: destroying it ends the watch. After that no call begins; one that is running on
// another thread may still end: what the callback refers to must outlive that. Threads: one at a time.
// Lifetime: it must be destroyed before the context of the callback's executor; may outlive the map.
class watch_handle {
 public:
  watch_handle() noexcept = default;
  watch_handle(std::shared_ptr<detail::calling_watch> watch, std::shared_ptr<void> context) noexcept
      : context_(std::move(context)), watch_(std::move(watch)) {}
  watch_handle(watch_handle&&) noexcept = default;
  watch_handle& operator=(watch_handle&& other) noexcept {
    cancel();
    watch_ = std::move(other.watch_);
    context_ = std::move(other.context_);
    return *this;
  }
  ~watch_handle() { cancel(); }

  // Ends the watch as the destructor does; does nothing without one. May be called from within on_change. Not
  // from two threads at once.
  CONFMAN_DECL void cancel() noexcept;
  // Whether there is a watch to end; it may have ended by itself, with an error in its last batch.
  [[nodiscard]] explicit operator bool() const noexcept { return watch_ != nullptr; }

 private:
  std::shared_ptr<void> context_;  // of a map with a thread of its own; must outlive the watch
  std::shared_ptr<detail::calling_watch> watch_;
};

namespace detail {

// Where a watch calls, and whom. `context`: see watch_handle.
struct watch_target {
  asio::any_io_executor executor;
  std::unique_ptr<change_listener> listener;
  std::shared_ptr<void> context;
  watch_end_function on_end{};

  template <class Batch, class OnChange>
  [[nodiscard]] static watch_target of(const any_node& node, OnChange on_change,
                                       std::shared_ptr<void> context) {
    asio::any_io_executor executor = asio::get_associated_executor(on_change, node.executor());
    return {std::move(executor), std::make_unique<listening_function<Batch, OnChange>>(std::move(on_change)),
            std::move(context)};
  }
};

// Without a revision: from now on.
[[nodiscard]] CONFMAN_DECL watch_handle start_watch(std::shared_ptr<any_node> node, std::string_view prefix,
                                                    std::optional<std::uint64_t> after, watch_target target,
                                                    bool past_snapshots = false);
[[nodiscard]] CONFMAN_DECL watch_handle start_watch(std::shared_ptr<any_node> node, const watch_options& what,
                                                    watch_target target);

}  // namespace detail
}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/runtime/impl/watch_handle.ipp"
#endif
