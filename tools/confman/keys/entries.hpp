// These functions convert the library's entries and changes to the types of model.hpp. No I/O.
#pragma once

#include <optional>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/api/map/difference.hpp"
#include "keys/model.hpp"

namespace confman::cli {

[[nodiscard]] item item_of(const map_entry& e);
[[nodiscard]] std::optional<item> item_of(const std::optional<map_entry>& e);
[[nodiscard]] std::vector<key_change> changes_of(const std::vector<change>& changes);
[[nodiscard]] key_change change_of(const difference& d);

}  // namespace confman::cli
