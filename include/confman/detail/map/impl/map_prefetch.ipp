// These functions bring the memory that entries will touch into the processor's cache.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "confman/detail/map/impl/command.ipp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/published_state.hpp"
#include "confman/detail/map/trie.hpp"
#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

// The key of a command, or nothing if the entry isn't a plausible one.
[[nodiscard]] inline std::string_view peek_key(const entry& e) noexcept {
  if (e.type != entry_type::command || e.payload.size() < command_codec::command_header_bytes) return {};
  const std::size_t size = command_codec::load<std::uint16_t>(e.payload.data() + 2);
  const auto tagged = command_codec::load<std::uint8_t>(e.payload.data() + 1);
  const std::size_t before = command_codec::command_header_bytes + command_codec::section_bytes(tagged);
  return e.payload.size() < before ? std::string_view() : e.payload.view().substr(before, size);
}

// Returns the session of a command, or 0.
[[nodiscard]] inline std::uint64_t peek_session(const entry& e) noexcept {
  namespace codec = command_codec;
  if (e.type != entry_type::command ||
      e.payload.size() < codec::command_header_bytes + codec::session_bytes ||
      (codec::load<std::uint8_t>(e.payload.data() + 1) & codec::session_flag) == 0)
    return 0;
  return codec::load<std::uint64_t>(e.payload.data() + codec::command_header_bytes);
}

// Goes one step down the tree for each entry in turn: while the cache line of one is on its way, the others
// go on.
CONFMAN_DECL void map_state::prepare(std::span<const coming_entry> entries) noexcept {
  struct walk {
    std::string_view key;
    detail::trie_ref at;
  };
  walk walks[prepared_together];
  std::size_t active = 0;
  for (const coming_entry& e : entries)
    if (e.what->type == entry_type::command) detail::prefetch(e.what->payload.data(), 3);
  for (const coming_entry& e : entries) {
    const std::string_view key = detail::peek_key(*e.what);
    if (key.empty()) continue;
    walks[active++] = {key, e.map->core_->tree.root()};
    if (const detail::record_index& index = e.map->index_.current())
      detail::prefetch(index.position_of(key).in);
  }
  if (active == 1) return;  // a single walk has no other to overlap with
  while (active != 0) {
    for (std::size_t i = 0; i < active;) {
      walk& w = walks[i];
      if (w.at && !w.at.is_record()) w.at = detail::child_towards(w.at, w.key);
      if (w.at && !w.at.is_record()) {
        detail::prefetch(w.at.as_node(), 2);
        ++i;
        continue;
      }
      if (w.at) detail::prefetch(w.at.as_record(), 3);
      w = walks[--active];
    }
  }
}

// Each pass requests the lines whose addresses the previous pass has brought.
CONFMAN_DECL void map_state::prepare_cold(std::span<const coming_entry> entries) noexcept {
  const auto for_each_map = [entries](auto visit) {
    for (std::size_t first = 0, end = 0; first < entries.size(); first = end) {
      while (end < entries.size() && entries[end].map == entries[first].map) ++end;
      visit(*entries[first].map, end - first);
    }
  };
  for_each_map([](const map_state& map, std::size_t) {
    detail::prefetch(&map);
    detail::prefetch(&map.watches_, 5);
    detail::prefetch(&map.index_, 4);
    detail::prefetch(&map.extra_, 8);
  });
  for_each_map([](const map_state& map, std::size_t count) {
    detail::prefetch(&map.core_->records);
    detail::prefetch(&map.core_->epochs);
    detail::prefetch(&map.core_->garbage, 4);
    detail::prefetch(&map.core_->tree, 3);
    detail::prefetch(map.sessions_.get(), 4);
    map.watches_.prefetch_changes(count);
  });
  for_each_map([](const map_state& map, std::size_t) {
    detail::prefetch(map.core_->epochs.load_published(), 3);
    detail::prefetch(map.core_->tree.root().is_record() ? nullptr : map.core_->tree.root().as_node(), 2);
    map.core_->garbage.prefetch_next();
  });
  for (const coming_entry& e : entries) e.map->sessions_->prefetch_session(detail::peek_session(*e.what));
  prepare(entries);
  for_each_map([](const map_state& map, std::size_t count) { map.watches_.prefetch_records(count); });
}

}  // namespace confman::detail
