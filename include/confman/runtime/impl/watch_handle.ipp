#pragma once

#include <asio/strand.hpp>
#include <memory>
#include <utility>

#include "confman/runtime/host_post.hpp"
#include "confman/runtime/watch_handle.hpp"
#include "confman/runtime/watch_source.hpp"

namespace confman {

namespace detail {

// Calls back, one call at a time.
class calling_watch : public watch_source {
 public:
  explicit calling_watch(watch_target&& target)
      : watch_source(std::move(target.on_end)),
        strand_(asio::make_strand(target.executor)),
        listener_(std::move(target.listener)) {}

 private:
  // If the executor refuses the call, it is told nothing more of this watch.
  void notified() final {
    (void)post_to_host(
        strand_, [self = std::static_pointer_cast<calling_watch>(shared_from_this())] { self->deliver(); });
  }

  void deliver() {
    if (ended() || told_end_) return;
    const watch_batch batch = take();
    if (ended()) return;  // the owner ended it meanwhile: that is no news
    if (batch.changes.empty() && !batch.anew && !batch.error) return;
    if (batch.error) told_end_ = true;
    // One batch per turn, so that others on this executor get theirs in between. Without more, the next
    // change schedules again. This comes before the call, which may throw.
    if (batch.more) notified();
    listener_->call(batch);
  }

  asio::strand<asio::any_io_executor> strand_;
  const std::unique_ptr<change_listener> listener_;
  bool told_end_ = false;  // the strand's
};

CONFMAN_DECL watch_handle start_watch(std::shared_ptr<any_node> node, std::string_view prefix,
                                      std::optional<std::uint64_t> after, watch_target target,
                                      bool past_snapshots) {
  std::shared_ptr<void> context = std::move(target.context);
  auto watch = std::make_shared<watch_at<calling_watch>>(std::move(node), std::move(target));
  watch->begin(prefix, after, past_snapshots);
  return {std::move(watch), std::move(context)};
}

CONFMAN_DECL watch_handle start_watch(std::shared_ptr<any_node> node, const watch_options& what,
                                      watch_target target) {
  std::shared_ptr<void> context = std::move(target.context);
  auto watch = std::make_shared<watch_at<calling_watch>>(std::move(node), std::move(target));
  watch->begin(what);
  return {std::move(watch), std::move(context)};
}

}  // namespace detail

CONFMAN_DECL void watch_handle::cancel() noexcept {
  if (watch_) watch_->end();
  watch_.reset();
  context_.reset();
}

}  // namespace confman
