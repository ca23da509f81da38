// Layouts are stored as records, which are keys of the map: docs/format/layouts.md. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/layout_keys.hpp"
#include "confman/detail/partition/health/health_text.hpp"
#include "files/layouts.hpp"
#include "keys/model.hpp"
#include "keys/plan.hpp"

namespace confman::cli {

using detail::layout_root;
// A longer directory has no records, because their keys need room for layout_root and a number.
inline constexpr std::size_t max_layout_directory_bytes = max_key_bytes - layout_root.size() - 7;
inline constexpr std::size_t usual_record_bytes = std::size_t{64} << 10;

// Returns the directory that holds the records of `directory` and of all directories below it.
[[nodiscard]] std::string records_directory(std::string_view directory);
// confman's own keys are left out of a result, unless the command asked for them. They are the records, and
// the reservation of `hosts can-stop`, which would otherwise get into exports and synced files.
[[nodiscard]] inline bool is_hidden(std::string_view key, std::string_view prefix) {
  if (key == detail::stop_reservation_key) return prefix != key;
  return key.starts_with(layout_root) && !prefix.starts_with(layout_root);
}

// A layout_record has some or all entries of one directory.
struct layout_record {
  std::string key;
  std::uint64_t revision = 0;
  std::string directory{};
  // Nulls and empty maps apply only while this directory has a key that is no newer than the record. If it is
  // empty, the record was written for a directory without keys, and they always apply.
  std::string anchor{};
  std::optional<files::file_layout> layout{};  // It is absent if the record is damaged.
};

[[nodiscard]] std::vector<layout_record> decode_records(const std::vector<item>& stored);
// Returns `directory`, or the highest anchor if that is above it. The functions below need all of its keys.
[[nodiscard]] std::string top_directory(const std::vector<layout_record>& records, std::string directory);
// Returns the records' layouts without the entries of keys that were erased, even if they exist again.
[[nodiscard]] layouts live_layouts(const std::vector<layout_record>& records, const std::vector<item>& keys);

struct layout_plan {
  plan changes{};                    // These changes write and erase records.
  bool differs = false;              // They affect exports, and do not only remove what is outdated.
  std::vector<std::string> unfit{};  // These directories are too long to have records.
};

// Returns the changes of records that go with `pending`, which are changes of keys that are yet to be made.
[[nodiscard]] layout_plan plan_layouts(const std::vector<layout_record>& records,
                                       const std::vector<item>& keys, const plan& pending,
                                       const layout_source& source, std::size_t record_bytes);

}  // namespace confman::cli
