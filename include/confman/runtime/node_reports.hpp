// What a node lets others know about itself: its status, why it ended, and events.
#pragma once

#include <asio/any_io_executor.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <new>
#include <string>
#include <utility>

#include "confman/core/raft_core.hpp"
#include "confman/runtime/event_kinds.hpp"
#include "confman/runtime/event_line.hpp"
#include "confman/runtime/node_status.hpp"

namespace confman {

// Thread safety: all functions may be called from any thread.
class node_reports {
 public:
  node_reports(node_id self, asio::any_io_executor host, std::function<void(const failure&)> on_event,
               std::function<void(const event&)> on_log)
      : events_(
            std::make_shared<detail::event_line>(std::move(host), std::move(on_event), std::move(on_log))) {
    status_.id = self;
  }

  [[nodiscard]] node_status status() const {
    const std::lock_guard lock(mutex_);
    return status_;
  }
  [[nodiscard]] failure last_failure() const {
    const std::lock_guard lock(mutex_);
    return last_failure_;
  }

  // To on_event and on_log.
  void failed(detail::event_source source, const failure& what) { events_->report(what, source); }
  // To on_log alone.
  void log(event what) noexcept {
    try {
      events_->log(std::move(what));
    } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): dropped, as when too many wait
    }
  }
  void add_to(metrics& m) const { events_->add_to(m); }
  // Remembers why the node ends, and reports it as an event.
  void ended(const failure& why) {
    {
      const std::lock_guard lock(mutex_);
      last_failure_ = failure(why.code, why.what);  // This escapes what callers have appended.
    }
    failed(detail::event_source::end, why);
  }
  // A member refuses this one.
  void refused(node_id by, const std::string& directory) {
    failed(
        detail::event_source::group,
        {errc::wrong_incarnation, "node " + std::to_string(status().id.value()) + ", directory '" +
                                      directory + "': node " + std::to_string(by.value()) +
                                      " rejects this member, because this member joined the cluster with a "
                                      "different data directory; restore the original directory. To use the "
                                      "current directory instead, remove this member and add it again"});
  }
  // The options may name members that the cluster doesn't have: somebody began with a shorter list, or
  // removed one. Told once, by a node that knows who the members are. On the queue.
  void compare(const configuration& of_options, const configuration& members) {
    if (std::exchange(compared_, true)) return;
    std::string strangers;
    for (const node_id id : of_options.ids())
      if (!members.contains(id))
        strangers += (strangers.empty() ? "node " : ", node ") + std::to_string(id.value());
    if (strangers.empty()) return;
    failed(detail::event_source::host,
           {errc::not_a_member, "options.members contains " + strangers +
                                    ", but the cluster's member list doesn't: either start each missing node "
                                    "with options.join, or remove that node from options.members"});
  }
  void members(const configuration& members) {
    const std::lock_guard lock(mutex_);
    status_.members = members;
  }
  // What the core says now; the members come with members().
  void show(const raft_core& core, bool running) {
    const std::lock_guard lock(mutex_);
    status_.role = core.role();
    status_.leader = core.leader();
    status_.term = core.term();
    status_.last = core.log().last_index();
    status_.stable = core.stable();
    status_.commit = core.commit();
    status_.applied = core.applied();
    status_.running = running;
    status_.first = core.log().first_index();
    status_.snapshot = core.snapshot() ? core.snapshot()->at.index : log_index{};
    status_.change_under_way = core.change_under_way();
    const member* const self = core.members().find_member(core.options().self);
    const bool taken_in = self && self->incarnation == core.options().incarnation;
    status_.refused_by = taken_in ? node_id{} : core.refused_by();
  }

  // The map's destructor calls both. Only a thread of the map's own is sure to run meanwhile: there on_log
  // gets a moment for the last events, which tell how the member has ended.
  void begin_closing(bool own_callbacks) noexcept {
    flushes_ = own_callbacks && events_->logs_elsewhere();
    if (flushes_) return events_->log_only();
    events_->silence();
  }
  void end_closing() {
    if (flushes_) events_->flush(std::chrono::seconds(1));
    events_->silence();
    events_->wait_for_last();
  }

 private:
  bool compared_ = false;
  bool flushes_ = false;                              // of the thread that closes
  const std::shared_ptr<detail::event_line> events_;  // shared with the host's executor
  mutable std::mutex mutex_;                          // guards everything below
  node_status status_;
  failure last_failure_;
};

}  // namespace confman
