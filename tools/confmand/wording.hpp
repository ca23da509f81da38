// The library's sentences as confmand's user needs them.
#pragma once

#include <string>
#include <string_view>

namespace confmand {

// Names flags and routes where the library names its options and calls. What stands in quotes stays.
[[nodiscard]] std::string in_terms_of_flags(std::string_view text);

}  // namespace confmand
