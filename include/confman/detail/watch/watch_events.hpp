// Builds the events that members, readers and clients raise about their watches, and limits their rate.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Names a watch by its first few keys and prefixes.
[[nodiscard]] inline std::string watch_name(const watch_options& what) {
  constexpr std::size_t max_named = 3;
  std::string name;
  std::size_t count = 0;
  for (const std::vector<std::string>* const texts : {&what.prefixes, &what.keys})
    for (const std::string& text : *texts)
      if (++count <= max_named) name += (count == 1 ? "" : ", ") + detail::quoted(text);
  if (count > max_named) name += " and " + std::to_string(count - max_named) + " more";
  return count == 0 ? "a watch without keys" : "the watch of " + name;
}

// Says that the watch `name` has ended, why, and what to do. `through` is that of its last batch.
[[nodiscard]] inline failure watch_ended(const std::string& name, const failure& why, std::uint64_t through) {
  const std::string resume = "start a new watch after revision " + std::to_string(through);
  const std::string prevent =
      "; a watch resumes by itself if you set watch_options::after and leave watch_options::every_change off";
  std::string text = why.what + "; correct the cause and start a new watch";
  if (why.code == errc::watch_lagged)
    text = "the program consumed the changes too slowly, and the watch's buffer overflowed; " + resume +
           ", or raise watch_buffer_changes and watch_buffer_bytes" + prevent;
  else if (why.code == errc::compacted)
    text =
        "the watch's next changes are no longer available; read the keys again, and start a new watch after "
        "the revision of that read" +
        prevent;
  else if (why.code == errc::revision_in_future)
    text =
        "the member has not reached the requested revision; wait until it has caught up, read the keys, and "
        "start a new watch after the revision of that read";
  else if (why.code == errc::stopped)
    text = why.what + "; correct the cause, restart the map, and " + resume;
  return {why.code, name + " has ended and delivers no more changes: " + text};
}

// Limits a kind of event, because one fault can affect thousands of watches, and because a server may start
// watches for remote users. Threads: any.
class event_quota {
 public:
  static constexpr unsigned per_minute = 20;

  // Returns whether the event may be raised. The text of the last one in a minute says that others follow.
  [[nodiscard]] bool admit(std::string& text, std::chrono::steady_clock::time_point now) {
    const std::lock_guard lock(mutex_);
    if (used_ == 0 || now - since_ >= std::chrono::minutes(1)) {
      since_ = now;
      used_ = 0;
    }
    if (used_ == per_minute) return false;
    if (++used_ == per_minute) text += " (further events of this kind are omitted for up to a minute)";
    return true;
  }

 private:
  std::mutex mutex_;
  std::chrono::steady_clock::time_point since_;
  unsigned used_ = 0;
};

}  // namespace confman::detail
