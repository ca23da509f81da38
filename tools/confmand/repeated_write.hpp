// Notices an Idempotency-Key that is used again for another request.
//
// A session gives the second request the answer of the first, and remembers nothing else of that. But the
// answer names a revision, and the map tells on every member what happened there.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>

#include "confman/config_map.hpp"

namespace confmand {

struct asked_write {
  std::string_view key;
  std::optional<std::string_view> value;  // nothing: erase
  std::optional<std::uint64_t> expected;  // revision
};

class repeated_writes {
 public:
  explicit repeated_writes(const confman::config_map& map) : map_(map) {}

  // Whether `answer` is certainly that of another request. `applied`: it isn't compare_failed. Takes as long
  // as reading the value, and as map.at() of the answer's revision. Any thread.
  [[nodiscard]] bool answers_another(const asked_write& asked, bool applied,
                                     const confman::write_result& answer);

 private:
  [[nodiscard]] bool map_contradicts(const asked_write& asked, bool applied,
                                     const confman::write_result& answer) const;

  const confman::config_map& map_;
  std::mutex mutex_;
  // Hashes of the latest requests, by their answer's revision: for what the map has forgotten or never knew.
  std::map<std::uint64_t, std::size_t> seen_;
};

}  // namespace confmand
