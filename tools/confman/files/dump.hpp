// The format of `export` that holds every key and value: JSON, one object a line. No I/O.
//
//   {"confman_dump":1,"directory":"/prod/"}
//   {"key":"/prod/logo","value_base64":"iVBORw=="}
//   {"end":true}
//
// The last line may also have "layouts" and "secrets", which earlier releases ignore.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "confman/error.hpp"
#include "confman/files/file_tree.hpp"

namespace confman::cli {

struct dump_details {
  std::optional<std::string> layouts{};  // Only a typed dump has them.
  std::vector<std::string> secrets{};    // These are the paths of secret keys, without the dump's directory.
};

[[nodiscard]] std::string to_dump(const files::file_tree& tree, const dump_details& details = {});
// Whether the text begins like one, whatever its file is called.
[[nodiscard]] bool is_dump(std::string_view text);
// Errors: bad_option, with `name` and the line. A dump without its last line was cut off, and is refused.
// `details` may be null.
[[nodiscard]] result<files::file_tree> from_dump(std::string_view text, std::string_view name,
                                                 dump_details* details = nullptr);

}  // namespace confman::cli
