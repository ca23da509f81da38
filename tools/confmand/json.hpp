// The JSON of confmand's answers. RapidJSON writes it; this adds what keys and values need, which may be any
// bytes.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace confmand {

[[nodiscard]] bool is_utf8(std::string_view bytes);

// Values in JSON, that is in lists and watches, have at most so many bytes; of larger ones it says the size.
inline constexpr std::size_t largest_value_in_json = std::size_t{1} << 20;

[[nodiscard]] std::string base64(std::string_view bytes);

// An object or array, written from front to back; nest by passing a finished one to raw().
class json_writer {
 public:
  explicit json_writer(char open = '{');
  ~json_writer();

  // Bytes that aren't UTF-8 become U+FFFD: use bytes() where they must not get lost.
  json_writer& string(std::string_view name, std::string_view value);
  json_writer& number(std::string_view name, std::uint64_t value);
  json_writer& number(std::string_view name, std::int64_t value);
  json_writer& boolean(std::string_view name, bool value);
  // `json` must be an object or an array. In an array the name is not written.
  json_writer& raw(std::string_view name, std::string_view json);
  // NAME as a string if the bytes are UTF-8, else as base64 under NAME_base64.
  json_writer& bytes(std::string_view name, std::string_view value);

  [[nodiscard]] std::size_t size() const noexcept;
  [[nodiscard]] std::string finish();

 private:
  struct state;
  std::unique_ptr<state> state_;
};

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
