// Announces the changes of system keys, which watches never see.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <memory>
#include <mutex>
#include <string_view>
#include <system_error>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/system_keys.hpp"

namespace confman::detail {

// Any thread may call listen() and recall(). The map's writer calls the other functions.
class system_change_log {
 public:
  // Dropping the last copy ends the notifications, but one may still be running. It may outlive the map.
  using subscription = std::shared_ptr<const void>;

  // Calls `notify` on the writer's thread after a version in which a key with one of these tags has changed
  // is visible, and after the whole state was replaced. It must be quick and must not throw. Subscribe first,
  // and then read the current version.
  [[nodiscard]] CONFMAN_DECL subscription listen(std::initializer_list<key_tag> tags,
                                                 std::function<void()> notify);

  // Appends the changes of the `candidate` and `last_good` keys whose plain keys begin with `prefix`, after
  // revision `after` and up to `last`, in order. One revision may change a key several times. The entry of an
  // erase has only the key. Precondition: the caller has seen revision `last` in the map. Errors: compacted.
  [[nodiscard]] CONFMAN_DECL std::error_code recall(std::string_view prefix, std::uint64_t after,
                                                    std::uint64_t last, std::vector<change>& into) const;

  // Records a change of the batch that is being applied.
  CONFMAN_DECL void stage(version at, const record& r, change_kind kind);
  // Declares that the changes up to `revision` are unknown.
  CONFMAN_DECL void restart(std::uint64_t revision);
  // Makes the staged changes available to recall(). Call it before they are visible in the map.
  void announce() {
    if (!staged_.empty()) append_staged();
  }
  // Notifies the listeners. Call it once the changes are visible.
  void dispatch() {
    if (changed_tags_ != 0) notify_listeners();
  }

 private:
  struct listener {
    unsigned tags;
    std::function<void()> notify;
  };

  static constexpr std::size_t max_bytes = std::size_t{4} << 20;

  CONFMAN_DECL void append_staged();
  CONFMAN_DECL void notify_listeners();

  std::vector<change> staged_;  // the writer's
  unsigned changed_tags_ = 0;   // the writer's: one bit per place_of()

  mutable std::mutex mutex_;  // guards everything below
  std::vector<std::weak_ptr<const listener>> listeners_;
  std::deque<change> changes_;  // These are all changes after floor_, and maybe some at floor_.
  std::size_t bytes_ = 0;
  std::uint64_t floor_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/system_changes.ipp"
#endif
