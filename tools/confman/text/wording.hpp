// This is the vocabulary of the command line; see confman/detail/base/wording.hpp.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace confman::cli {

[[nodiscard]] std::optional<std::string> program_words(std::string_view code);

}  // namespace confman::cli
