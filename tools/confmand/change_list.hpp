// The JSON body of a request that changes several keys.
#pragma once

#include <string_view>

#include "confman/transaction.hpp"

namespace confmand {

// Reads {"changes": [{"key": "/a", "value": "1", "revision": 17}, {"key": "/b", "erase": true}]}. Throws a
// `problem` if the body is anything else.
[[nodiscard]] confman::transaction parse_change_list(std::string_view body);

}  // namespace confmand
