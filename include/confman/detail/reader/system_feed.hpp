// The feed carries the `last_good` and `candidate` keys of a reader's prefix along with its plain keys.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "confman/detail/map/system_state.hpp"
#include "confman/detail/reader/feed_items.hpp"

namespace confman::detail::readers {

inline constexpr std::array<key_tag, 2> fed_tags{key_tag::last_good, key_tag::candidate};  // in key order

// Returns the sum of the content hashes of all fed system keys.
[[nodiscard]] inline std::uint64_t fed_hash(const map_view& state) noexcept {
  return system_hash(state, key_tag::last_good) + system_hash(state, key_tag::candidate);
}

// Returns the changes of the system keys with `tag` and `prefix` from `before`, which may be null, to
// `after`. They are appended in key order.
CONFMAN_DECL void system_difference(const map_view* before, const map_view& after, key_tag tag,
                                    std::string_view prefix, std::vector<change>& into);

// Collects the system keys of one delivery or file. It takes any bytes.
class system_update {
 public:
  // With `replaces`, the items are all keys; otherwise they are a difference.
  system_update(bool replaces, std::size_t max_bytes) noexcept
      : replaces_(replaces), max_bytes_(max_bytes), budget_(max_bytes) {}

  // Errors: bad_frame, state_full.
  [[nodiscard]] CONFMAN_DECL failure read(std::string_view page, std::string_view prefix,
                                          std::uint64_t through);
  // Returns the changes, in key order, that lead from `old` to the keys with `hash`. Call it once. Errors:
  // bad_frame, state_full.
  [[nodiscard]] CONFMAN_DECL result<std::vector<change>> finish(const map_view& old, std::uint64_t hash,
                                                                version at);

 private:
  bool replaces_;
  std::size_t max_bytes_, budget_;
  page_reader items_{page_reader::keys::system};
  std::vector<change> changes_;
};

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/system_feed.ipp"
#endif
