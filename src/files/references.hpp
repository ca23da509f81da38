// A file's own references, such as ${HOME}, must still expand after an export. A value that was written later
// must stay text. A fingerprint in the layout tells the two apart.
#pragma once

#include <string>
#include <string_view>

namespace confman::files::detail {

// A fingerprint without shell syntax has this size. A repeated key has one for each of its values.
inline constexpr std::size_t checksum_digits = 4;

// Returns a checksum of the value, and its shell syntax if it `expands`. It omits the other text, which may
// be a password.
[[nodiscard]] std::string fingerprint_of(std::string_view value, bool expands);

// Returns whether the value may be exported so that it expands. A layout of release 0.3.0 has no
// fingerprint, and then allows only what cannot run a command. `quoted` says that it gets double quotes.
[[nodiscard]] bool may_expand(std::string_view value, std::string_view fingerprint, bool quoted);

}  // namespace confman::files::detail
