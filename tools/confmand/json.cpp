#include "json.hpp"

#include "confman/detail/base/utf8.hpp"

namespace confmand {

json_writer& value_in_json(json_writer& json, std::string_view value) {
  if (value.size() <= largest_value_in_json) return json.bytes("value", value);
  return json.number("value_bytes", static_cast<std::uint64_t>(value.size()));
}

json_writer& truncated_in_json(json_writer& json, std::string_view value, std::size_t most) {
  std::string_view front = value.substr(0, most);
  if (const std::size_t whole = confman::detail::utf8_length(front);
      front.size() < value.size() && front.size() - whole < 4)
    front = front.substr(0, whole);
  return json.bytes("value", front).number("value_bytes", static_cast<std::uint64_t>(value.size()));
}

}  // namespace confmand
