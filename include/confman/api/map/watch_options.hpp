// Which keys a watch tells of, and from when on, as a program says it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace confman {

// What a watch is to tell of: at least one key or prefix.
struct watch_options {
  std::vector<std::string> keys{};      // exactly these
  std::vector<std::string> prefixes{};  // every key that begins with one of them; "/": every key
  // Where to go on: the `through` of the last batch that you have dealt with, also of another member or
  // before a restart. Nothing: from now on. On a map or a reader, a watch that has `after` and not
  // every_change also resumes by itself when its buffer overflows, so it never ends with watch_lagged.
  std::optional<std::uint64_t> after{};
  // For those who need each single change, such as an audit: where these aren't known any more, the watch
  // ends with compacted. Otherwise it tells the difference and goes on.
  bool every_change = false;
};

}  // namespace confman
