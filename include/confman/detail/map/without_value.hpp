// Lists of keys send entries that lack their values.
#pragma once

#include "confman/api/map/record.hpp"

namespace confman::detail {

// Returns a copy with all metadata, and an empty value.
[[nodiscard]] inline map_entry without_value(const record& r) {
  const map_entry note =
      map_entry::adopt(r.actor().empty() ? nullptr : record::create(r.actor(), r.comment(), {}, 1));
  return map_entry::adopt(record::create(r.key(), {},
                                         {r.create_revision(), r.at(), r.key_version(), r.timestamp(),
                                          r.author(), note ? &*note : nullptr, r.owner()},
                                         1));
}

}  // namespace confman::detail
