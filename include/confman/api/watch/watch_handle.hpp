// This header declares watch_handle, which owns a watch that has a callback.
#pragma once

#include "confman/detail/transport/boost_clash.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "confman/api/map/change.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/config.hpp"
#include "confman/detail/node/any_node.hpp"
#include "confman/detail/watch/watch_delivery.hpp"

namespace confman {

// The tag in `map.watch(prefix, across_snapshots, f)` makes the watch continue after a snapshot transfer.
struct across_snapshots_t {
  explicit across_snapshots_t() = default;
};
inline constexpr across_snapshots_t across_snapshots{};

namespace detail {

class calling_watch;

// Receives the last batch of a watch that has ended with an error, just before the consumer does.
using watch_end_function = std::function<void(const change_batch& last)>;

}  // namespace detail

// A watch_handle owns a watch, and ends it on destruction. No call of the callback begins after that, but one
// may still be running on another thread, unless you have called cancel_and_wait().
// Threads: Only one thread may use a handle at a time. Lifetime: The handle may outlive the map, but must be
// destroyed before the context of the callback's executor.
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

  // Ends the watch, or does nothing if the handle is empty. The watch's callback may call it.
  CONFMAN_DECL void cancel() noexcept;
  // Ends the watch, and blocks until a callback that is running on another thread has returned. You may then
  // destroy what the callback uses. Call it instead of cancel(), which empties the handle, and do not hold a
  // lock that the callback takes. It does not block inside the callback, on an empty handle, or for a call
  // that a fork has left in the parent process.
  CONFMAN_DECL void cancel_and_wait() noexcept;
  // Returns whether the handle owns a watch. That watch may already have ended with an error.
  [[nodiscard]] explicit operator bool() const noexcept { return watch_ != nullptr; }

 private:
  std::shared_ptr<void> context_;  // The map's callback thread, if any, must outlive the watch.
  std::shared_ptr<detail::calling_watch> watch_;
};

namespace detail {

// This struct holds a watch's callback. watch_handle keeps `context` alive.
struct watch_target {
  std::unique_ptr<watch_delivery<watch_batch>> delivery;
  std::shared_ptr<void> context;
  watch_end_function on_end{};

  template <class Batch, class OnChange>
  [[nodiscard]] static watch_target of(const any_node& node, OnChange on_change,
                                       std::shared_ptr<void> context) {
    return {make_delivery<watch_batch, Batch>(std::move(on_change), node.executor()), std::move(context)};
  }
};

// Without `after`, the watch begins at the current revision.
[[nodiscard]] CONFMAN_DECL watch_handle start_watch(std::shared_ptr<any_node> node, std::string_view prefix,
                                                    std::optional<std::uint64_t> after, watch_target target,
                                                    bool past_snapshots = false);
[[nodiscard]] CONFMAN_DECL watch_handle start_watch(std::shared_ptr<any_node> node, const watch_options& what,
                                                    watch_target target);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/watch/impl/watch_handle.ipp"
#endif
