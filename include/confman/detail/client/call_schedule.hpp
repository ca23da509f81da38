// The schedule tells a client's core which calls need attention, so that a turn never visits all of them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "confman/detail/client/call.hpp"

namespace confman::detail {

// The calls of a queue have equal needs, so if the first one cannot be sent, none can.
struct call_queue {
  std::map<std::uint64_t, client_call*> calls{};  // The key is the call's place.
  std::uint64_t blocked_in = 0;                   // The first call could not be sent in this turn.
};

// It refers to a call until remove(). It uses no I/O and no clock.
class call_schedule {
 public:
  // --- calls whose state has changed ---
  void touch(client_call& call) {
    if (call.touched) return;
    touched_.push_back(call.shared_from_this());
    call.touched = true;
  }
  // Returns them one by one, and then null. A call may have ended since.
  [[nodiscard]] call_pointer next_touched() noexcept {
    if (taken_ == touched_.size()) {
      touched_.clear();
      taken_ = 0;
      return nullptr;
    }
    touched_[taken_]->touched = false;
    return std::move(touched_[taken_++]);
  }

  // --- calls that wait for a time ---
  void set_due(client_call& call, client_time when) {
    if (when == call.due) return;
    if (call.due != client_time::max()) erase(due_, {call.due, call.place});
    call.due = when;
    if (when != client_time::max()) due_.emplace_hint(due_.end(), std::pair(when, call.place), &call);
  }
  [[nodiscard]] client_time next_due() const noexcept {
    return due_.empty() ? client_time::max() : due_.begin()->first.first;
  }
  void touch_due(client_time now) {
    while (next_due() <= now) {
      client_call& call = *due_.begin()->second;
      touch(call);
      set_due(call, client_time::max());
    }
  }

  // --- calls that wait to be sent ---
  // Puts the call into the queue for its present needs.
  void enqueue(client_call& call, client_time now) {
    call_queue& queue = queues_[needs_of(call, now)];
    if (call.queue == &queue) return;
    dequeue(call);
    const auto added = queue.calls.emplace_hint(queue.calls.end(), call.place, &call);
    call.queue = &queue;
    if (added != queue.calls.begin()) return;
    if (queue.calls.size() > 1) heads_.erase(std::next(added)->first);
    heads_.emplace(call.place, &queue);
    blocked_before_ = std::min(blocked_before_, call.place);
  }
  void dequeue(client_call& call) noexcept {
    call_queue* const queue = std::exchange(call.queue, nullptr);
    if (!queue) return;
    erase(queue->calls, call.place);
    auto head = heads_.extract(call.place);
    if (!head || queue->calls.empty()) return;
    head.key() = queue->calls.begin()->first;
    heads_.insert(std::move(head));
  }
  // Returns the oldest call of the queues that are not blocked in this turn, or null. It continues where the
  // turn's last search has ended, because a client may have several queues for each partition.
  [[nodiscard]] client_call* first(std::uint64_t turn) noexcept {
    if (std::exchange(turn_, turn) != turn) blocked_before_ = 0;
    for (auto at = heads_.lower_bound(blocked_before_); at != heads_.end(); ++at) {
      blocked_before_ = at->first;
      if (at->second->blocked_in != turn) return at->second->calls.begin()->second;
    }
    return nullptr;
  }
  void drop_empty_queues() {
    std::erase_if(queues_, [](const auto& each) { return each.second.calls.empty(); });
  }

  void remove(client_call& call) {
    dequeue(call);
    set_due(call, client_time::max());
  }

 private:
  // It has every property of a call that decides whether the call has to wait.
  using needs = std::tuple<call_kind, unsigned, key_space, std::optional<partition_id>, node_id, std::string,
                           std::vector<node_id>>;

  // Calls mostly leave in order, so the first entry is tried before a search.
  template <class Map>
  static void erase(Map& all, const typename Map::key_type& key) noexcept {
    if (!all.empty() && all.begin()->first == key)
      all.erase(all.begin());
    else
      all.erase(key);
  }

  [[nodiscard]] static needs needs_of(const client_call& call, client_time now) {
    unsigned flags = 0;
    for (const bool flag : {call.paged, call.bulk, call.session != nullptr, call.record.in_doubt,
                            now < call.waits_until, call.deadline == client_time::max()})
      flags = 2 * flags + (flag ? 1 : 0);
    return {call.record.kind,  flags, call.space, call.partition, call.target.id, call.target.address,
            call.search.passed};
  }

  std::vector<call_pointer> touched_;
  std::size_t taken_ = 0;
  std::map<std::pair<client_time, std::uint64_t>, client_call*> due_;
  std::map<needs, call_queue> queues_;
  std::map<std::uint64_t, call_queue*> heads_;  // The key is the place of the queue's first call.
  std::uint64_t turn_ = 0;
  std::uint64_t blocked_before_ = 0;  // The queues whose first call has a lower place are blocked in turn_.
};

}  // namespace confman::detail
