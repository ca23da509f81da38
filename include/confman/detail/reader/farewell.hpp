// A reader that stops sends its last rows, so that neither it nor the readers below it seem to have died.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "confman/detail/fleet/link.hpp"
#include "confman/detail/reader/feed_messages.hpp"

namespace confman::detail::readers {

// The owner has a reader's connections to sources. No function may call back before it returns.
class link_owner {
 public:
  // Connect. The core numbers these links; they have nothing to do with those of a relay's readers.
  virtual void dial(link_id source, const std::string& address) = 0;
  // Send, when the connection is there. A link has one request at a time. Call on_answer() or on_lost().
  virtual void ask(link_id source, feed_request&& what) = 0;
  // Not called after on_lost(). What still comes of the link is ignored.
  virtual void close(link_id source) = 0;

 protected:
  ~link_owner() = default;
};

// It tries the reader's source first, and adds another address whenever nobody answers. Only one thread may
// use it.
class farewell {
 public:
  static constexpr duration limit = std::chrono::seconds(1);
  // A source may hold the pending request for a heartbeat.
  static constexpr duration dial_interval = std::chrono::milliseconds(250);

  // A request with this number is pending on the link.
  struct open_link {
    link_id id;
    std::uint64_t number;
    fleet::sender rows;
  };

  // Each request is a copy of `pattern`. New links and requests get numbers above pattern.number.
  CONFMAN_DECL farewell(link_owner& owner, fleet::table& rows, feed_request pattern,
                        std::optional<open_link> source, std::vector<std::string> others, instant now);

  CONFMAN_DECL void on_answer(link_id source, const feed_answer& answer, instant now);
  CONFMAN_DECL void on_lost(link_id source, instant now);
  CONFMAN_DECL void on_time(instant now);
  [[nodiscard]] instant next_time() const noexcept {
    return done() ? instant::max() : std::min(next_dial_, ends_);
  }
  // Returns whether a source has all rows, or nobody could be reached in time. All links are then closed.
  [[nodiscard]] bool done() const noexcept { return links_.empty(); }

 private:
  CONFMAN_DECL void ask(open_link& to, instant now);
  CONFMAN_DECL void dial_another(instant now);
  CONFMAN_DECL void close_all();

  link_owner& owner_;
  fleet::table& rows_;
  feed_request pattern_;
  std::vector<open_link> links_;
  std::vector<std::string> others_;
  instant ends_, next_dial_;
};

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/farewell.ipp"
#endif
