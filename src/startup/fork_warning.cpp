#include "fork_warning.hpp"

#include <mutex>
#include <utility>
#include <vector>

#include "confman/detail/platform/lost_threads.hpp"
#include "confman/detail/settings/setting_value.hpp"

namespace confman::detail::startup {

struct fork_warning::registry {
  // It is never destroyed, because a global node may outlive every other static object.
  static registry& get() {
    static auto* const only = new registry;
    [[maybe_unused]] static const bool registered =
        (call_around_forks([] { only->mutex.lock(); }, [] { only->mutex.unlock(); },
                           [] { only->enter_child(); }),
         true);
    return *only;
  }

  // The warning waits for a read, because most children only call exec().
  void enter_child() noexcept {
    inherited = nodes.size();
    if (inherited != 0) setting_handle::divert_reads(&warn);
    mutex.unlock();
  }

  static void warn() noexcept {
    try {
      std::unique_lock lock(get().mutex);
      const auto on_log = get().inherited != 0 ? get().nodes.front()->on_log_ : nullptr;
      lock.unlock();
      if (on_log)
        on_log({severity::warning, event_kind::life, errc::process_forked,
                "this process was forked after its node had started, so its settings no longer change. Call "
                "node.after_fork() in the child, or confman_after_fork() in C"});
    } catch (...) {  // NOLINT(bugprone-empty-catch): exceptions of on_log are always ignored
    }
  }

  std::mutex mutex;
  std::vector<const fork_warning*> nodes;
  std::size_t inherited = 0;  // So many of the first nodes are the parent's.
};

fork_warning::fork_warning(std::function<void(const event&)> on_log) : on_log_(std::move(on_log)) {
  registry& all = registry::get();
  const std::lock_guard lock(all.mutex);
  all.nodes.push_back(this);
}

void fork_warning::withdraw() noexcept {
  registry& all = registry::get();
  const std::lock_guard lock(all.mutex);
  for (std::size_t i = 0; i < all.nodes.size(); ++i) {
    if (all.nodes[i] != this) continue;
    all.nodes.erase(all.nodes.begin() + static_cast<std::ptrdiff_t>(i));
    if (i < all.inherited) --all.inherited;
    return;
  }
}

}  // namespace confman::detail::startup
