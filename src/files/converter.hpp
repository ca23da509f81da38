// The converter turns text of other encodings into UTF-8, with iconv or with Windows code pages.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace confman::files::detail {

// Bytes as UTF-8, up to the first that are no character of their encoding.
struct converted {
  std::string text;
  std::size_t read = 0;  // how many of the bytes
};

// Nothing: the system knows no such encoding.
[[nodiscard]] std::optional<converted> to_utf8(std::string_view bytes, const std::string& encoding);
// Says that, and where to find the names that it knows.
[[nodiscard]] std::string unknown_encoding(const std::string& encoding);

}  // namespace confman::files::detail
