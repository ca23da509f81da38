// These checks refuse content that is no configuration file at all, and say what it is instead.
#pragma once

#include <string>
#include <string_view>

#include "text.hpp"

namespace confman::files::detail {

// Refuses a compressed file, an archive or a backup. `name` may be empty.
void refuse_foreign_bytes(std::string_view bytes, const std::string& name);

// Refuses HTML, XML, and text with the markers of a merge conflict.
void refuse_foreign_text(const source& from);

}  // namespace confman::files::detail
