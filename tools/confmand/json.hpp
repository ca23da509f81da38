// These functions write the JSON fields that several of confmand's responses share.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include "../common/json_writer.hpp"

namespace confmand {

using confman::tools::json_writer;

// Values in JSON, that is in lists and watches, have at most so many bytes; of larger ones it says the size.
inline constexpr std::size_t largest_value_in_json = std::size_t{1} << 20;

// `value` as the member "value", or "value_bytes" alone if it is too large for JSON.
json_writer& value_in_json(json_writer& json, std::string_view value);

// Writes "value" with at most `most` bytes, which does not end inside a character, and the whole size.
json_writer& truncated_in_json(json_writer& json, std::string_view value, std::size_t most);

// When, by whom and why: of a record, a change or a difference.
template <class Change>
json_writer& origin_in_json(json_writer& json, const Change& change) {
  return json.number("time_us", change.timestamp())
      .string("actor", change.actor())
      .string("comment", change.comment());
}

}  // namespace confmand
