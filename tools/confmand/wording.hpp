// This is the vocabulary of confmand; see confman/detail/base/wording.hpp.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace confmand {

[[nodiscard]] std::optional<std::string> program_words(std::string_view code);

}  // namespace confmand
