#include "callback_gate.hpp"

#include <atomic>
#include <condition_variable>
#include <new>
#include <thread>

#include "calls.hpp"
#include "confman/detail/platform/lost_threads.hpp"

namespace confman::detail::c_api {

// All gates record their running calls here, because a cycle of waiting threads can involve several gates.
class callback_gate::registry {
 public:
  // It is never destroyed, because the library's threads may outlast the exit handlers.
  static registry& get() {
    alignas(registry) static char room[sizeof(registry)];
    static registry* const only = [] {
      auto* const made = new (room) registry;
      call_around_forks([] { get().mutex.lock(); }, [] { get().mutex.unlock(); },
                        [] { get().enter_child(); });
      return made;
    }();
    return *only;
  }

  static bool covers(const callback_gate* gate, const visit& call) noexcept {
    return gate == nullptr || call.gate.get() == gate || call.gate->parent_.get() == gate;
  }

  template <class Condition>
  void remove_if(Condition condition) noexcept {
    for (visit** link = &first; *link != nullptr;) {
      if (condition(**link))
        *link = (*link)->next;
      else
        link = &(*link)->next;
    }
  }

  void mark_this_thread(std::optional<const callback_gate*> awaits) const noexcept {
    for (visit* call = first; call != nullptr; call = call->next)
      if (call->thread == std::this_thread::get_id()) call->awaits = awaits;
  }

  // Returns whether another thread is in a call of `gate`, apart from cycles unless `with_cycles` is set.
  [[nodiscard]] bool is_busy(const callback_gate* gate, bool with_cycles) const noexcept {
    for (visit* call = first; call != nullptr; call = call->next) {
      if (call->thread == std::this_thread::get_id() || !covers(gate, *call)) continue;
      for (visit* each = first; each != nullptr; each = each->next) each->is_seen = false;
      if (with_cycles || !awaits_this_thread(*call)) return true;
    }
    return false;
  }

  std::mutex mutex;  // It is never held during a call.
  std::condition_variable returned;
  visit* first = nullptr;
  bool all_closed = false;
  std::atomic<bool> has_lost_thread{false};

 private:
  [[nodiscard]] bool awaits_this_thread(visit& call) const noexcept {
    if (!call.awaits || std::exchange(call.is_seen, true)) return false;
    for (visit* other = first; other != nullptr; other = other->next) {
      if (other->thread == call.thread || !covers(*call.awaits, *other)) continue;
      if (other->thread == std::this_thread::get_id() || awaits_this_thread(*other)) return true;
    }
    return false;
  }

  // The other threads' calls never return in the child, and their waits never end.
  void enter_child() noexcept {
    remove_if([](const visit& call) { return call.thread != std::this_thread::get_id(); });
    ::new (&returned) std::condition_variable;
    mutex.unlock();
  }
};

callback_gate::visit::visit(callback_gate& of) : gate(of.shared_from_this()) {
  of.hold().unlock();
  registry& all = registry::get();
  const std::lock_guard lock(all.mutex);
  is_admitted = !all.all_closed && !of.closed_ && !(of.parent_ && of.parent_->closed_);
  if (is_admitted) next = std::exchange(all.first, this);
}

callback_gate::visit::~visit() {
  if (!is_admitted) return;
  registry& all = registry::get();
  const std::lock_guard lock(all.mutex);
  all.remove_if([this](const visit& call) { return &call == this; });
  all.returned.notify_all();
}

void callback_gate::close(callback_gate* gate) noexcept {
  if (exit_has_ended_threads()) return;
  registry& all = registry::get();
  const std::lock_guard lock(all.mutex);
  (gate != nullptr ? gate->closed_ : all.all_closed) = true;
}

bool callback_gate::wait(const callback_gate* gate, std::optional<std::chrono::milliseconds> limit) noexcept {
  if (exit_has_ended_threads()) return true;
  const uncancellable throughout;
  registry& all = registry::get();
  std::unique_lock lock(all.mutex);
  const auto may_return = [&] { return !all.is_busy(gate, false); };
  all.mark_this_thread(gate);
  if (limit)
    (void)all.returned.wait_for(lock, *limit, may_return);
  else
    all.returned.wait(lock, may_return);
  all.mark_this_thread(std::nullopt);
  return !all.is_busy(gate, true);
}

void callback_gate::abandon_thread() noexcept {
  registry::get().has_lost_thread = true;
  close(nullptr);
  for (;;) std::this_thread::sleep_for(std::chrono::hours(24));
}

bool callback_gate::has_lost_thread() noexcept {
  return registry::get().has_lost_thread;
}

bool callback_gate::in_callback() noexcept {
  registry& all = registry::get();
  const std::lock_guard lock(all.mutex);
  for (const visit* call = all.first; call != nullptr; call = call->next)
    if (call->thread == std::this_thread::get_id()) return true;
  return false;
}

}  // namespace confman::detail::c_api

void confman_end_callbacks() {
  confman::detail::c_api::callback_gate::close_all(std::nullopt);
}
