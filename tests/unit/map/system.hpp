// System keys and noted writes for the tests of the map.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/map/system_state.hpp"
#include "unit/map/replicas.hpp"

namespace map_test {

// Applies a transaction at the next index, and publishes it.
inline apply_result commit_published(map_state& map, const transaction& t) {
  REQUIRE_MESSAGE(!t.problem(), t.problem().what);
  const std::string items = t.encoded();
  const apply_result answer = apply(map, command_kind::transaction, {}, items);
  map.publish();
  return answer;
}

inline std::uint64_t write_system(map_state& map, std::string_view key, std::string_view value) {
  transaction t;
  return commit_published(map, put_system(t, key, value)).revision;
}
inline std::uint64_t declare_key(map_state& map, std::string_view key,
                                 std::string_view how = declared_plain) {
  return write_system(map, system_key(key_tag::declared, key), how);
}
inline std::uint64_t write_plain(map_state& map, std::string_view key, std::string_view value) {
  const std::uint64_t revision = put(map, key, value).revision;
  map.publish();
  return revision;
}
inline std::uint64_t write_noted(map_state& map, std::string_view key, std::string_view value) {
  transaction t;
  return commit_published(map, t.put(key, value).note("alice", "a reason")).revision;
}
inline std::uint64_t erase_noted(map_state& map, std::string_view key) {
  transaction t;
  return commit_published(map, t.erase(key).note("bob", "unused")).revision;
}

// Joins the first eight bytes of each value. A value that was not kept is "?".
inline std::string kept_text(const std::vector<kept_version>& versions) {
  std::string text;
  for (const kept_version& v : versions)
    text.append(text.empty() ? "" : " ").append(v.has_value ? v.entry.value().substr(0, 8) : "?");
  return text;
}

}  // namespace map_test
