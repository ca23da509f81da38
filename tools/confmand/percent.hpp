// Percent-encoding of keys and parameters in URLs (RFC 3986, 2.1), by uriparser.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace confmand {

// Everything but unreserved characters and '/' as %XX. Any bytes are allowed.
[[nodiscard]] std::string percent_encode(std::string_view bytes);

// Of a path. Nothing if a '%' isn't followed by two hexadecimal digits. '+' stays '+'.
[[nodiscard]] std::optional<std::string> percent_decode(std::string_view text);

// Of a name or a value in a query, as browsers do it: '+' is a space, and a stray '%' stays.
[[nodiscard]] std::string query_decode(std::string_view text);

}  // namespace confmand
