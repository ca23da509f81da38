// These helpers decode a file's text to UTF-8, locate positions in it, and report errors at those positions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <exception>
#include <map>
#include <new>
#include <set>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "confman/detail/base/text.hpp"
#include "confman/detail/base/utf8.hpp"
#include "confman/detail/wire/worded_format.hpp"
#include "confman/error.hpp"

namespace confman::files::detail {

// Ends reading or writing from any depth. The public functions make it their result: it never leaves files/.
class refusal : public std::exception {
 public:
  explicit refusal(failure why) : error(std::move(why)) {}
  refusal(std::errc code, std::string what) : error(std::make_error_code(code), std::move(what)) {}

  failure error;
};

template <class T, class Work>
[[nodiscard]] result<T> result_of(Work&& work) {
  try {
    return std::forward<Work>(work)();
  } catch (const refusal& refused) {
    return refused.error;
  }
}

// How many bytes the character at the start of `text` has in UTF-8; 0 if that is none, or `text` is empty.
[[nodiscard]] std::size_t character_bytes(std::string_view text) noexcept;
// Precondition: the text starts with a character.
[[nodiscard]] char32_t first_character(std::string_view text) noexcept;
using confman::detail::append_utf8;
using confman::detail::is_utf8;
using confman::detail::lower_case;
using confman::detail::trimmed;
using confman::detail::worded;
using confman::detail::worded_format;

[[nodiscard]] constexpr bool is_blank(char c) noexcept {
  return c == ' ' || c == '\t';
}
[[nodiscard]] constexpr bool is_digit(char c) noexcept {
  return c >= '0' && c <= '9';
}
[[nodiscard]] constexpr bool is_letter(char c) noexcept {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

inline constexpr std::size_t max_findings = 100;

// read_document() collects these while it reads a file.
struct findings {
  // Both are sorted by offset. A YAML alias repeats a finding, which is then kept once.
  std::map<std::pair<std::size_t, std::string>, std::errc> problems{};
  std::set<std::pair<std::size_t, std::string>> notes{};
  std::set<std::pair<std::size_t, std::string>> duplicates{};  // These notes also go to on_duplicate.
};

// Text with its name. Places are offsets in bytes; people are told lines and columns, which count characters.
class source {
 public:
  // Without `found` the source is strict, as read_file() is.
  source(std::string name, std::string text, findings* found = nullptr);

  // A strict source rejects what parsers interpret differently, and stops at its first problem.
  [[nodiscard]] bool strict() const noexcept { return found_ == nullptr; }

  [[nodiscard]] const std::string& text() const noexcept { return text_; }
  [[nodiscard]] std::size_t line_of(std::size_t offset) const noexcept;  // the first is 1
  // Where line and column are, both from 1; the nearest place if there is no such one.
  [[nodiscard]] std::size_t offset_of(std::size_t line, std::size_t column) const noexcept;

  // "app.yaml:3:7: what"
  [[noreturn]] void refuse(std::size_t offset, std::string_view what,
                           std::errc code = std::errc::bad_message) const;
  // Reports a problem after which reading can continue. It throws if the source is strict or has too many.
  void problem(std::size_t offset, std::string_view what, std::errc code = std::errc::bad_message) const;
  // Tells the user of read_document() about a decision.
  void note(std::size_t offset, std::string_view what) const;
  // Also records the note in findings::duplicates.
  void note_duplicate(std::size_t offset, std::string_view what) const;
  // Refuses text without quotes that begins or ends with a space that nobody sees as one: a no-break space,
  // or one without width. They come from web pages. Unless the source is strict, it only makes a note.
  void refuse_invisible(std::size_t offset, std::string_view plain) const;

 private:
  [[nodiscard]] std::string with_position(std::size_t offset, std::string_view what) const;
  [[nodiscard]] std::size_t characters_before(std::size_t offset) const noexcept;

  static constexpr std::size_t step = 64;
  std::string name_;
  std::string text_;
  std::vector<std::size_t> lines_;  // where each begins
  std::vector<std::size_t> marks_;  // where the characters 0, step, 2 * step, ... begin
  findings* found_;
  bool ascii_ = false;
};

// The bytes of a file as UTF-8 with '\n' at the ends of lines, and without a byte-order mark. `encoding` as
// in read_options. Refuses what isn't text, naming the place. It allows the control characters in `controls`.
[[nodiscard]] std::string decode(std::string_view bytes, const std::string& encoding, const std::string& name,
                                 std::string_view controls = {});

// Whether decode() would read `value` as it is: UTF-8 whose only control characters are '\t' and '\n'.
[[nodiscard]] bool is_plain_text(std::string_view value) noexcept;

}  // namespace confman::files::detail
