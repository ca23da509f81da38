#pragma once

#include <cstdint>

#include "confman/detail/base/utf8.hpp"
#include "confman/detail/settings/json_value.hpp"

namespace confman::detail {

[[nodiscard]] constexpr bool is_json_space(char c) noexcept {
  return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

// Checks a document from front to back. What is open stands in a string, not on the stack of the thread.
class json_checker {
 public:
  explicit json_checker(std::string_view text) : text_(text) {}

  [[nodiscard]] std::string check() {
    for (bool value_next = true; why_.empty();) {
      skip_space();
      if (value_next)
        value_next = open_or_scalar();
      else if (open_.empty())
        return at_ == text_.size() ? "" : complain("unexpected text follows the end of the document");
      else
        value_next = comma_or_close();
    }
    return why_;
  }

 private:
  // Takes a value, or the beginning of one. Whether another value comes next.
  bool open_or_scalar() {
    const char c = peek();
    if (c == '{' || c == '[') {
      ++at_;
      open_ += c;
      if (open_.size() > json_value::max_depth) return complain("it is nested too deeply"), false;
      skip_space();
      if (peek() == (c == '{' ? '}' : ']')) return false;
      return c == '[' || name();
    }
    if (c == '"')
      string();
    else if (c == '-' || digit())
      number();
    else if (!word("true") && !word("false") && !word("null"))
      complain(at_ == text_.size() ? "it ends too early" : "a value is expected: strings need double quotes");
    return false;
  }
  bool comma_or_close() {
    const char c = peek();
    if (c == (open_.back() == '{' ? '}' : ']')) {
      ++at_;
      open_.pop_back();
      return false;
    }
    if (c != ',') return complain(at_ == text_.size() ? "it ends too early" : "a comma is missing"), false;
    ++at_;
    skip_space();
    return open_.back() == '[' || name();
  }
  // The name of a member and its colon. Whether they are there.
  bool name() {
    if (peek() != '"') return complain("a field name in double quotes is expected"), false;
    string();
    skip_space();
    if (why_.empty() && peek() != ':') complain("a colon is missing");
    ++at_;
    return why_.empty();
  }
  void string() {
    for (++at_; peek() != '"'; ++at_) {
      if (at_ == text_.size()) return void(complain("a string has no closing quote"));
      if (static_cast<unsigned char>(peek()) < 0x20)
        return void(complain(
            "a string contains a control character: use an escape sequence, such as \\n or \\u0000"));
      if (peek() == '\\' && !escape()) return void(complain("invalid escape sequence"));
    }
    ++at_;
  }
  bool escape() {
    const char c = ++at_ < text_.size() ? text_[at_] : '\0';
    if (c != 'u') return c != '\0' && std::string_view("\"\\/bfnrt").find(c) != std::string_view::npos;
    for (int i = 0; i < 4; ++i) {
      ++at_;
      if (std::string_view("0123456789abcdefABCDEF").find(peek()) == std::string_view::npos) return false;
    }
    return true;
  }
  void number() {
    if (peek() == '-') ++at_;
    if (peek() == '0')
      ++at_;
    else
      digits();
    if (peek() == '.') ++at_, digits();
    if (peek() == 'e' || peek() == 'E') {
      ++at_;
      if (peek() == '+' || peek() == '-') ++at_;
      digits();
    }
  }
  void digits() {
    if (!digit()) complain("a digit is expected");
    while (digit()) ++at_;
  }

  // NUL, which no document has outside a text, at the end.
  [[nodiscard]] char peek() const noexcept { return at_ < text_.size() ? text_[at_] : '\0'; }
  [[nodiscard]] bool digit() const noexcept { return peek() >= '0' && peek() <= '9'; }
  bool word(std::string_view expected) {
    if (text_.substr(at_, expected.size()) != expected) return false;
    at_ += expected.size();
    return true;
  }
  void skip_space() noexcept {
    while (at_ < text_.size() && is_json_space(text_[at_])) ++at_;
  }
  std::string complain(const char* what) {
    if (why_.empty()) why_ = "not JSON, at byte " + std::to_string(at_) + ": " + what;
    return why_;
  }

  std::string_view text_;
  std::size_t at_ = 0;
  std::string open_;  // a '{' or '[' for each
  std::string why_;
};

// The end of the value that begins at `at` in a valid document.
[[nodiscard]] inline std::size_t end_of_value(std::string_view text, std::size_t at) noexcept {
  std::size_t open = 0;
  for (bool quoted = false; at < text.size(); ++at) {
    const char c = text[at];
    if (quoted) {
      if (c == '\\')
        ++at;
      else if (c == '"' && open == 0)
        return at + 1;
      else if (c == '"')
        quoted = false;
    } else if (c == '"') {
      quoted = true;
    } else if (c == '{' || c == '[') {
      ++open;
    } else if (c == '}' || c == ']') {
      if (open <= 1) return at + open;  // this one's own end, or that of what a scalar stands in
      --open;
    } else if (open == 0 && (c == ',' || is_json_space(c))) {
      return at;
    }
  }
  return at;
}

// From `at` on past spaces and separators, to what comes next.
[[nodiscard]] inline std::size_t next_token(std::string_view text, std::size_t at) noexcept {
  while (at < text.size() && (is_json_space(text[at]) || text[at] == ',' || text[at] == ':')) ++at;
  return at;
}

CONFMAN_DECL bool json_value::parse(std::string_view document, json_value& root, std::string& why) {
  why = json_checker(document).check();
  if (!why.empty()) return false;
  const std::size_t begin = next_token(document, 0);
  root = json_value(document.substr(begin, end_of_value(document, begin) - begin));
  return true;
}

CONFMAN_DECL json_value::kind json_value::what() const noexcept {
  switch (source_.empty() ? 'n' : source_.front()) {
    case '{':
      return kind::object;
    case '[':
      return kind::array;
    case '"':
      return kind::text;
    case 't':
    case 'f':
      return kind::boolean;
    case 'n':
      return kind::null;
    default:
      return kind::number;
  }
}

// The character that the four digits at `at` stand for.
[[nodiscard]] inline std::uint32_t json_code_unit(std::string_view digits) noexcept {
  std::uint32_t code = 0;
  for (const char c : digits)
    code = code * 16 + static_cast<std::uint32_t>(c <= '9' ? c - '0' : (c | 0x20) - 'a' + 10);
  return code;
}

CONFMAN_DECL std::string json_value::text() const {
  const std::string_view inner = source_.substr(1, source_.size() - 2);
  std::string out;
  out.reserve(inner.size());
  for (std::size_t i = 0; i < inner.size(); ++i) {
    if (inner[i] != '\\') {
      out += inner[i];
      continue;
    }
    const char escaped = inner[++i];
    if (escaped != 'u') {
      constexpr std::string_view names = "bfnrt", meanings = "\b\f\n\r\t";
      const std::size_t which = names.find(escaped);
      out += which == std::string_view::npos ? escaped : meanings[which];
      continue;
    }
    std::uint32_t code = json_code_unit(inner.substr(i + 1, 4));
    i += 4;
    if (code >= 0xd800 && code < 0xe000) {  // half of a character beyond 16 bits: the other half follows
      const std::uint32_t low = inner.substr(i + 1, 2) == "\\u" ? json_code_unit(inner.substr(i + 3, 4)) : 0;
      const bool pair = code < 0xdc00 && low >= 0xdc00 && low < 0xe000;
      code = pair ? 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00) : 0xfffd;
      if (pair) i += 6;
    }
    append_utf8(out, code);
  }
  return out;
}

CONFMAN_DECL bool json_value::find(std::string_view name, json_value& member) const {
  bool found = false;
  for (json_value key, value; next(key, value);) {
    if (key.text() != name) continue;
    member = value;
    found = true;
  }
  return found;
}

[[nodiscard]] inline std::size_t offset_in(std::string_view whole, const json_value& part) noexcept {
  return static_cast<std::size_t>(part.source().data() - whole.data());
}
// Where what follows `last` begins; of the first part, if that is empty.
[[nodiscard]] inline std::size_t next_part(std::string_view whole, const json_value& last) noexcept {
  const bool first = last.source().empty();
  return next_token(whole, first ? 1 : offset_in(whole, last) + last.source().size());
}

CONFMAN_DECL bool json_value::next(json_value& element) const noexcept {
  const std::size_t at = next_part(source_, element);
  if (source_[at] == ']') return false;
  element = json_value(source_.substr(at, end_of_value(source_, at) - at));
  return true;
}

CONFMAN_DECL bool json_value::next(json_value& name, json_value& member) const noexcept {
  const std::size_t at = next_part(source_, member);
  if (source_[at] == '}') return false;
  const std::size_t end = end_of_value(source_, at), value = next_token(source_, end);
  name = json_value(source_.substr(at, end - at));
  member = json_value(source_.substr(value, end_of_value(source_, value) - value));
  return true;
}

CONFMAN_DECL void append_json_text(std::string& out, std::string_view text) {
  constexpr char digits[] = "0123456789abcdef";
  out += '"';
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (byte < 0x20) {
      out += "\\u00";
      out += digits[byte >> 4];
      out += digits[byte & 15];
    } else {
      out += c;
    }
  }
  out += '"';
}

}  // namespace confman::detail
