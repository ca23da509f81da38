#include "percent.hpp"

#include <uriparser/Uri.h>

#include <cctype>

namespace confmand {

namespace {

// A NUL would end the text for uriparser; no URL has one but as %00.
std::string decoded(std::string_view text, UriBool plus_is_space) {
  std::string bytes(text);
  const char* const end = uriUnescapeInPlaceExA(bytes.data(), plus_is_space, URI_BR_DONT_TOUCH);
  bytes.resize(static_cast<std::size_t>(end - bytes.data()));
  return bytes;
}

}  // namespace

std::string percent_encode(std::string_view bytes) {
  constexpr std::string_view ends("/\0", 2);  // uriparser would encode the first, and stop at the second
  std::string text;
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, bytes.find_first_of(ends));
    std::string encoded(3 * part.size() + 1, '\0');
    text.append(encoded.data(),
                uriEscapeExA(part.data(), part.data() + part.size(), encoded.data(), URI_FALSE, URI_FALSE));
    bytes.remove_prefix(part.size());
    if (bytes.empty()) break;
    text += bytes.front() == '/' ? "/" : "%00";
    bytes.remove_prefix(1);
  }
  return text;
}

std::optional<std::string> percent_decode(std::string_view text) {
  const auto is_digit = [text](std::size_t at) {
    return at < text.size() && std::isxdigit(static_cast<unsigned char>(text[at])) != 0;
  };
  for (std::size_t i = 0; i < text.size(); ++i)
    if (text[i] == '\0' || (text[i] == '%' && !(is_digit(i + 1) && is_digit(i + 2)))) return std::nullopt;
  return decoded(text, URI_FALSE);
}

std::string query_decode(std::string_view text) {
  return decoded(text, URI_TRUE);
}

}  // namespace confmand
