// Reads JSON documents (RFC 8259) in place. The library depends on no reader of JSON, and a setting needs no
// more than this.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "confman/config.hpp"

namespace confman::detail {

// A part of a document that was found valid; refers to its text.
class json_value {
 public:
  enum class kind : unsigned char { null, boolean, number, text, array, object };

  // Documents whose lists and objects are nested deeper are refused.
  static constexpr std::size_t max_depth = 100;

  json_value() = default;

  // The whole of `document`. False: it isn't JSON, and `why` says what is wrong at which byte.
  [[nodiscard]] CONFMAN_DECL static bool parse(std::string_view document, json_value& root, std::string& why);

  [[nodiscard]] CONFMAN_DECL kind what() const noexcept;
  // As it stands in the document: of a number or boolean its text.
  [[nodiscard]] std::string_view source() const noexcept { return source_; }
  // Of a text, without quotes and escapes.
  [[nodiscard]] CONFMAN_DECL std::string text() const;
  // Of an object: its member of that name, the last one if there are several.
  [[nodiscard]] CONFMAN_DECL bool find(std::string_view name, json_value& member) const;
  // Of an array: the element behind `element`, or the first one if that is empty.
  [[nodiscard]] CONFMAN_DECL bool next(json_value& element) const noexcept;
  // Of an object: the member behind `member`, or the first one if that is empty; `name` is a text.
  [[nodiscard]] CONFMAN_DECL bool next(json_value& name, json_value& member) const noexcept;

 private:
  explicit json_value(std::string_view source) : source_(source) {}
  std::string_view source_;
};

// Removes the byte order mark with which some Windows editors start each file.
[[nodiscard]] constexpr std::string_view without_byte_order_mark(std::string_view text) noexcept {
  constexpr std::string_view mark = "\xEF\xBB\xBF";
  return text.starts_with(mark) ? text.substr(mark.size()) : text;
}

// `text` as a string of JSON, with its quotes, at the end of `out`.
CONFMAN_DECL void append_json_text(std::string& out, std::string_view text);

[[nodiscard]] inline std::string json_text(std::string_view text) {
  std::string out;
  append_json_text(out, text);
  return out;
}

// Appends a member to the comma-separated members in `out`. `value` is JSON.
inline void append_json_member(std::string& out, std::string_view name, std::string_view value) {
  if (!out.empty()) out += ", ";
  append_json_text(out, name);
  (out += ": ") += value;
}

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/settings/impl/json_value.ipp"
#endif
