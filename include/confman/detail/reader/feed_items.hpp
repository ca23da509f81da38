// The feed and a reader's state file encode records in these pages, as docs/format/readers.md specifies.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/api/map/difference.hpp"
#include "confman/api/map/map_view.hpp"
#include "confman/detail/map/record_builder.hpp"
#include "confman/detail/map/record_cache.hpp"
#include "confman/detail/wire/archive.hpp"

namespace confman::detail::readers {

// Cuts a delivery into pages. A value that doesn't fit goes on in the next page. Not thread-safe.
class page_writer {
 public:
  // The largest item without its value fits.
  static constexpr std::size_t least_page_bytes = 2048;

  explicit page_writer(std::vector<change> changes) : changes_(std::move(changes)) {}
  // The difference between two states; without `before`, everything.
  CONFMAN_DECL page_writer(std::optional<map_snapshot> before, map_snapshot after, std::string_view prefix);

  // Appends the next page, and returns whether it is the last. Precondition: at least least_page_bytes.
  CONFMAN_DECL bool write(std::string& page, std::size_t page_bytes);
  // Returns whether a writer of a list of changes has written them all.
  [[nodiscard]] bool at_end() const noexcept { return next_ == changes_.size() && !current_.entry; }

 private:
  CONFMAN_DECL bool fetch();

  std::vector<change> changes_;
  std::size_t next_ = 0;
  std::optional<map_snapshot> before_, after_;
  std::optional<detail::difference_walk> walk_;
  change current_;                   // no entry: between two items
  std::optional<std::size_t> sent_;  // bytes of the current value; none: not even the item's head
};

[[nodiscard]] inline failure too_many_keys() {
  return {errc::state_full,
          "the keys need more memory than this reader's max_state_bytes allows: raise that limit, or read a "
          "narrower prefix"};
}

[[nodiscard]] inline failure bad_page(const char* why) {
  return {errc::bad_frame,
          std::string("the source sent an invalid page of keys (") + why +
              "); the reader ignores it and retries. If this recurs, check the source's confman version"};
}

// Turns pages back into changes. Takes any bytes. Not thread-safe.
class page_reader {
 public:
  enum class keys : bool { plain, system };

  explicit page_reader(keys accepted = keys::plain) : accepted_(accepted) {}

  // Appends the changes that this page completes; of an erase, `entry` only tells the key. `budget`: bytes of
  // memory that may still be taken, less those that were. Errors: bad_frame, state_full.
  [[nodiscard]] CONFMAN_DECL failure read(std::string_view page, std::size_t& budget,
                                          std::vector<change>& into);
  // Whether a value lacks bytes.
  [[nodiscard]] bool unfinished() const noexcept { return value_.has_value(); }

 private:
  CONFMAN_DECL bool read_item(bounded_reader& in, std::size_t& budget, std::vector<change>& into);
  CONFMAN_DECL void continue_value(bounded_reader& in, std::vector<change>& into);

  keys accepted_;
  detail::record_cache records_;  // only makes records, in the sizes that a map expects
  map_entry note_;                // the last one: the changes of a transaction share theirs
  record::origin origin_;         // of the unfinished value
  std::optional<detail::record_builder> value_;
};

}  // namespace confman::detail::readers

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/reader/impl/feed_items.ipp"
#endif
