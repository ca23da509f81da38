// For the tests of watches: what they deliver as text, and a map that is sent snapshots.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <string_view>

#include "unit/map/replicas.hpp"

namespace map_test {

inline std::string text(const change_batch& batch) {
  std::string all = batch.from_snapshot ? "snapshot: " : "";
  for (const change& c : batch.changes)
    all += (c.kind == change_kind::put ? "+" : "-") + std::string(c.key()) + "@" +
           std::to_string(c.revision()) + " ";
  return all;
}

inline std::map<std::string, std::uint64_t> revisions(const map_view& view, std::string_view prefix) {
  std::map<std::string, std::uint64_t> all;
  view.for_each_prefix(prefix,
                       [&](const record& r) { return all.emplace(r.key(), r.modify_revision()), true; });
  return all;
}

// Two maps of one log, of which one is sent a snapshot now and then.
class uneven_pair {
 public:
  explicit uneven_pair(std::mt19937& random, history_limits history = {}) : map(history), random_(random) {}

  void step() {
    const bool skipped = random_() % 3 == 0;
    for (std::size_t n = random_() % 12; n != 0; --n) {
      const std::string key = "/" + std::to_string(random_() % 40);
      const entry e =
          make_entry(from_.applied().index.value() + 1,
                     command(random_() % 3 == 0 ? command_kind::erase : command_kind::put, key, "v"));
      from_.apply(e);
      if (!skipped) map.apply(e);
    }
    from_.publish(), map.publish();
    if (skipped) adopt(map, save(from_));
  }

  map_state map;

 private:
  std::mt19937& random_;
  map_state from_;
};

}  // namespace map_test
