// Tells text from other bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace confman::detail {

// Bytes of the character at the start of `text`; 0 if it isn't UTF-8, or is a control character.
[[nodiscard]] inline std::size_t character_bytes(std::string_view text) noexcept {
  const auto first = static_cast<unsigned char>(text[0]);
  if (first < 0x80) return first >= 0x20 && first != 0x7f ? 1 : 0;
  if (first < 0xc2 || first > 0xf4) return 0;
  const std::size_t size = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if (text.size() < size) return 0;
  std::uint32_t character = first & (0x7fu >> size);
  for (std::size_t i = 1; i < size; ++i) {
    const auto next = static_cast<unsigned char>(text[i]);
    if ((next & 0xc0) != 0x80) return 0;
    character = character << 6 | (next & 0x3fu);
  }
  const std::uint32_t least = size == 2 ? 0xa0 : size == 3 ? 0x800 : 0x10000;
  const bool surrogate = character >= 0xd800 && character < 0xe000;
  return character < least || character > 0x10ffff || surrogate ? 0 : size;
}

}  // namespace confman::detail
