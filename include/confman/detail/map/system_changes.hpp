// Announces the changes of system keys, which watches never see.
#pragma once

#include <functional>
#include <initializer_list>
#include <memory>
#include <mutex>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/map/system_keys.hpp"

namespace confman::detail {

// Any thread may call listen(). The map's writer calls the other functions.
class system_change_log {
 public:
  // Dropping the last copy ends the notifications, but one may still be running. It may outlive the map.
  using subscription = std::shared_ptr<const void>;

  // Calls `notify` on the writer's thread after a version in which a key with one of these tags has changed
  // is visible, and after the whole state was replaced. It must be quick and must not throw. Subscribe first,
  // and then read the current version.
  [[nodiscard]] CONFMAN_DECL subscription listen(std::initializer_list<key_tag> tags,
                                                 std::function<void()> notify);

  // Records that a key with this tag has changed, or that the whole state was replaced.
  void stage(key_tag tag) noexcept { changed_tags_ |= 1U << place_of(tag); }
  void stage_all() noexcept { changed_tags_ = ~0U; }
  // Notifies the listeners. Call it once the changes are visible.
  void dispatch() {
    if (changed_tags_ != 0) notify_listeners();
  }

 private:
  struct listener {
    unsigned tags;
    std::function<void()> notify;
  };

  CONFMAN_DECL void notify_listeners();

  unsigned changed_tags_ = 0;  // the writer's: one bit per place_of()
  std::mutex mutex_;           // guards listeners_
  std::vector<std::weak_ptr<const listener>> listeners_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/system_changes.ipp"
#endif
