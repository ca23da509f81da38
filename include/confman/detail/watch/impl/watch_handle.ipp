#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "confman/api/watch/watch_handle.hpp"
#include "confman/detail/watch/watch_source.hpp"

namespace confman {

namespace detail {

// This watch of a map passes its batches to a callback.
class calling_watch : public watch_source {
 public:
  explicit calling_watch(watch_target&& target)
      : watch_source(std::move(target.on_end)), delivery_(std::move(target.delivery)) {}

  void cancel() noexcept {
    delivery_->end();
    end();
  }
  void wait() noexcept { delivery_->wait(); }

 private:
  void notified() final {
    delivery_->notify([self = shared_from_this(), this]() -> std::optional<watch_batch> {
      watch_batch batch = take();
      if (batch.changes.empty() && !batch.anew && !batch.error) return std::nullopt;
      if (batch.more) notified();
      return batch;
    });
  }

  const std::shared_ptr<watch_delivery<watch_batch>> delivery_;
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
  if (watch_) watch_->cancel();
  watch_.reset();
  context_.reset();
}

CONFMAN_DECL void watch_handle::cancel_and_wait() noexcept {
  const watch_handle taken = std::move(*this);
  if (!taken) return;
  taken.watch_->cancel();
  taken.watch_->wait();
}

}  // namespace confman
