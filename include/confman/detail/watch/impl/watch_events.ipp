#pragma once

#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/watch/watch_events.hpp"

namespace confman::detail {

CONFMAN_DECL std::string watch_name(const watch_options& what) {
  constexpr std::size_t max_named = 3;
  std::string name;
  std::size_t count = 0;
  for (const std::vector<std::string>* const texts : {&what.prefixes, &what.keys})
    for (const std::string& text : *texts)
      if (++count <= max_named) name += (count == 1 ? "" : ", ") + detail::quoted(text);
  if (count > max_named) name += " and " + std::to_string(count - max_named) + " more";
  return count == 0 ? "a watch without keys" : "the watch of " + name;
}

CONFMAN_DECL failure watch_ended(const std::string& name, const failure& why, std::uint64_t through) {
  const std::string resume = "start a new watch after revision " + std::to_string(through);
  const std::string prevent = worded(
      "[[cpp_only|; a watch resumes by itself if you set watch_options::after and leave "
      "watch_options::every_change off]]");
  std::string text = why.what + "; correct the cause and start a new watch";
  if (why.code == errc::watch_lagged)
    text = "the program consumed the changes too slowly, and the watch's buffer overflowed; " + resume +
           worded("[[cpp_only|, or raise watch_buffer_changes and watch_buffer_bytes]]") + prevent;
  else if (why.code == errc::compacted)
    text = why.what;  // Each cause has its own remedy.
  else if (why.code == errc::revision_in_future)
    text =
        "the member has not reached the requested revision; wait until it has caught up, read the keys, and "
        "start a new watch after the revision of that read";
  else if (why.code == errc::stopped)
    text = why.what + "; correct the cause, restart the map, and " + resume;
  return {why.code, name + " has ended and delivers no more changes: " + text};
}

}  // namespace confman::detail
