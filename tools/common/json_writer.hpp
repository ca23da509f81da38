// The programs write JSON with this class. It hides RapidJSON, which is slow to compile.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace confman::tools {

// Replaces each byte that is not UTF-8 with U+FFFD.
[[nodiscard]] std::string as_utf8(std::string_view bytes);

// It writes an object or an array from front to back. Inside an array, names are ignored.
class json_writer {
 public:
  // `repair` converts the names and strings that are not UTF-8.
  explicit json_writer(char bracket = '{', std::string (*repair)(std::string_view) = as_utf8);
  json_writer(const json_writer&) = delete;
  json_writer& operator=(const json_writer&) = delete;
  ~json_writer();

  json_writer& begin(std::string_view name, char bracket);
  json_writer& end();
  json_writer& string(std::string_view name, std::string_view value);
  // Writes a string if the value is UTF-8, and otherwise base64 under NAME_base64.
  json_writer& bytes(std::string_view name, std::string_view value);
  // `json` must be one complete value.
  json_writer& raw(std::string_view name, std::string_view json);
  json_writer& number(std::string_view name, std::uint64_t value) { return raw(name, std::to_string(value)); }
  json_writer& number(std::string_view name, std::int64_t value) { return raw(name, std::to_string(value)); }
  json_writer& boolean(std::string_view name, bool value) { return raw(name, value ? "true" : "false"); }

  [[nodiscard]] std::size_t size() const noexcept;
  // Ends all open objects and arrays, and returns the text.
  [[nodiscard]] std::string finish();

 private:
  struct state;
  std::unique_ptr<state> state_;
};

}  // namespace confman::tools
