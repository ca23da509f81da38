// This header provides virtual time and the queue of future events.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

namespace confman::sim {

// Virtual times and durations are in microseconds. Times count from the run's start, not from a real clock.
using micros = std::uint64_t;

// A timeline is a virtual clock with an event queue. Events of the same microsecond are taken in the order in
// which they were scheduled, so a run is deterministic. `Event` should be cheap to move.
// Threads and lifetime: The rules of std::vector<Event> apply.
template <class Event>
class timeline {
 public:
  [[nodiscard]] micros now() const noexcept { return now_; }           // Returns the virtual time.
  [[nodiscard]] bool empty() const noexcept { return heap_.empty(); }  // Returns whether no event is queued.
  // Returns the number of queued events.
  [[nodiscard]] std::size_t size() const noexcept { return heap_.size(); }
  // Returns how often take() was called.
  [[nodiscard]] std::uint64_t taken() const noexcept { return taken_; }
  // Returns the time of the next event. The queue must not be empty.
  [[nodiscard]] micros next_at() const noexcept { return heap_.front().at; }

  // Advances the clock to `when`, if that is later. No event may be due before then.
  void wait_until(micros when) noexcept { now_ = std::max(now_, when); }

  // Schedules `event` for `delay` microseconds from now.
  void schedule(micros delay, Event event) {
    heap_.push_back({now_ + delay, scheduled_++, std::move(event)});
    std::push_heap(heap_.begin(), heap_.end(), later);
  }

  // Advances the clock to the next event, and removes and returns that event. The queue must not be empty.
  Event take() {
    std::pop_heap(heap_.begin(), heap_.end(), later);
    item next = std::move(heap_.back());
    heap_.pop_back();
    now_ = next.at;
    ++taken_;
    return std::move(next.event);
  }

 private:
  struct item {
    micros at;
    std::uint64_t order;
    Event event;
  };
  static bool later(const item& a, const item& b) noexcept {
    return a.at != b.at ? a.at > b.at : a.order > b.order;
  }

  std::vector<item> heap_;
  micros now_ = 0;
  std::uint64_t scheduled_ = 0;
  std::uint64_t taken_ = 0;
};

}  // namespace confman::sim
