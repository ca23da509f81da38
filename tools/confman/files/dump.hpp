// The format of `export` that holds every key and value: JSON, one object a line. No I/O.
//
//   {"confman_dump":1,"directory":"/prod/"}
//   {"key":"/prod/logo","value_base64":"iVBORw=="}
//   {"end":true}
//
// The last line of a typed dump also has "layouts", which release 0.2.0 ignores.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "confman/error.hpp"
#include "confman/files/file_tree.hpp"

namespace confman::cli {

[[nodiscard]] std::string to_dump(const files::file_tree& tree,
                                  const std::optional<std::string>& layouts = {});
// Whether the text begins like one, whatever its file is called.
[[nodiscard]] bool is_dump(std::string_view text);
// Errors: bad_option, with `name` and the line. A dump without its last line was cut off, and is refused.
// If the dump is typed and `layouts` is not null, it receives the text of the layouts.
[[nodiscard]] result<files::file_tree> from_dump(std::string_view text, std::string_view name,
                                                 std::optional<std::string>* layouts = nullptr);

}  // namespace confman::cli
