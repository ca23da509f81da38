// This function is apart from base/wording.hpp, because that layer may not include fmt.
#pragma once

#include <fmt/format.h>

#include <string>

#include "confman/detail/base/wording.hpp"

namespace confman::detail {

// Works like fmt::format(), and applies worded() to the literal `pattern`, but not to the arguments.
template <class... Arguments>
[[nodiscard]] std::string worded_format(fmt::format_string<const Arguments&...> pattern,
                                        const Arguments&... arguments) {
#if FMT_VERSION >= 100000
  const fmt::string_view literal = pattern.get();
#else
  const fmt::string_view literal = pattern;
#endif
  return fmt::vformat(worded(literal.data()), fmt::make_format_args(arguments...));
}

}  // namespace confman::detail
