// A paged call asks for its pages ahead of time, so that they do not take a round trip each.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "confman/detail/base/send_window.hpp"
#include "confman/detail/transport/event_loop.hpp"

namespace confman::detail {

// This class tracks one attempt of a stream. It begins with one page in flight, because most results are
// short, and because other calls share the connection. It does no I/O.
class page_requests {
 public:
  static constexpr std::size_t max_ahead = 16;

  // The stream's own request asks for the first page.
  explicit page_requests(loop_time now) { pending_.push_back(window_.send(micros(now))); }

  void arrived(loop_time now) {
    if (pending_.empty()) return;  // A faulty member may send pages that nobody has asked for.
    window_.acknowledged(pending_.front(), micros(now));
    pending_.pop_front();
  }
  // Returns how many further pages the caller must now ask for. It has room for `room` pages.
  [[nodiscard]] std::uint32_t ask(loop_time now, std::size_t room = max_ahead) {
    std::uint32_t pages = 0;
    for (; window_.has_room() && pending_.size() < room; ++pages)
      pending_.push_back(window_.send(micros(now)));
    return pages;
  }

 private:
  [[nodiscard]] static std::uint64_t micros(loop_time time) noexcept {
    return static_cast<std::uint64_t>(time.time_since_epoch() / std::chrono::microseconds(1));
  }

  send_window window_{1, max_ahead};
  std::deque<send_window::ticket> pending_;
};

}  // namespace confman::detail
