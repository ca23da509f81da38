#include "text.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace confman::files::detail {
namespace {

// A message can quote a name or a number as long as the file. The cause and the remedy are at its ends.
std::string without_long_middle(std::string_view what) {
  constexpr std::size_t kept = 700;
  if (what.size() <= 2 * kept) return std::string(what);
  const auto boundary = [&](std::size_t at) {
    while (at != 0 && (static_cast<unsigned char>(what[at]) & 0xc0) == 0x80) --at;
    return at;
  };
  return fmt::format("{}...{}", what.substr(0, boundary(kept)), what.substr(boundary(what.size() - kept)));
}

}  // namespace

std::size_t character_bytes(std::string_view text) noexcept {
  return confman::detail::decode_utf8(text).bytes;
}

char32_t first_character(std::string_view text) noexcept {
  const confman::detail::utf8_character c = confman::detail::decode_utf8(text);
  return c.bytes != 0 ? c.code : char32_t{static_cast<unsigned char>(text.front())};
}

source::source(std::string name, std::string text, findings* found)
    : name_(std::move(name)), text_(std::move(text)), lines_{0}, found_(found) {
  lines_.reserve(1 + static_cast<std::size_t>(std::count(text_.begin(), text_.end(), '\n')));
  std::size_t characters = 0;
  for (std::size_t i = 0; i < text_.size(); ++i) {
    if (text_[i] == '\n') lines_.push_back(i + 1);
    if ((static_cast<unsigned char>(text_[i]) & 0xc0) != 0x80 && characters++ % step == 0)
      marks_.push_back(i);
  }
  ascii_ = characters == text_.size();
}

std::size_t source::characters_before(std::size_t offset) const noexcept {
  const auto next = std::upper_bound(marks_.begin(), marks_.end(), offset);
  if (next == marks_.begin()) return 0;
  const auto passed = static_cast<std::size_t>(next - marks_.begin()) - 1;
  std::size_t count = passed * step;
  for (std::size_t i = marks_[passed]; i < offset; ++i)
    count += (static_cast<unsigned char>(text_[i]) & 0xc0) != 0x80;
  return count;
}

std::size_t source::line_of(std::size_t offset) const noexcept {
  return static_cast<std::size_t>(std::upper_bound(lines_.begin(), lines_.end(), offset) - lines_.begin());
}

std::size_t source::offset_of(std::size_t line, std::size_t column) const noexcept {
  if (line == 0 || line > lines_.size()) return text_.size();
  if (ascii_) return std::min(lines_[line - 1] + (column == 0 ? 0 : column - 1), text_.size());
  const std::size_t wanted = characters_before(lines_[line - 1]) + (column == 0 ? 0 : column - 1);
  if (wanted / step >= marks_.size()) return text_.size();
  std::size_t offset = marks_[wanted / step];
  for (std::size_t left = wanted % step; left != 0 && offset < text_.size(); --left)
    offset += std::max<std::size_t>(1, character_bytes(std::string_view(text_).substr(offset, 4)));
  return offset;
}

std::string source::with_position(std::size_t offset, std::string_view what) const {
  offset = std::min(offset, text_.size());
  const std::size_t line = line_of(offset);
  const std::size_t column = 1 + characters_before(offset) - characters_before(lines_[line - 1]);
  const std::string said = without_long_middle(what);
  return confman::detail::one_line(name_.empty() ? fmt::format("line {}, column {}: {}", line, column, said)
                                                 : fmt::format("{}:{}:{}: {}", name_, line, column, said));
}

void source::refuse(std::size_t offset, std::string_view what, std::errc code) const {
  throw refusal(code, with_position(offset, what));
}

void source::problem(std::size_t offset, std::string_view what, std::errc code) const {
  if (strict()) refuse(offset, what, code);
  found_->problems.emplace(std::pair(offset, with_position(offset, what)), code);
  if (found_->problems.size() == max_findings)
    refuse(offset, fmt::format("reading stopped after {} problems: fix them, and try again", max_findings));
}

void source::note(std::size_t offset, std::string_view what) const {
  if (strict() || found_->notes.size() > max_findings) return;
  const bool last = found_->notes.size() == max_findings;
  found_->notes.emplace(last ? std::string::npos : offset,
                        with_position(offset, last ? "further notes are left out" : what));
}

void source::note_duplicate(std::size_t offset, std::string_view what) const {
  note(offset, what);
  if (!strict() && found_->duplicates.size() < max_findings)
    found_->duplicates.emplace(offset, with_position(offset, what));
}

void source::refuse_invisible(std::size_t offset, std::string_view plain) const {
  constexpr std::string_view spaces[] = {"\u00a0", "\u200b", "\u202f", "\u2060", "\ufeff"};
  for (const std::string_view space : spaces) {
    const bool first = plain.starts_with(space);
    if (!first && !plain.ends_with(space)) continue;
    const std::size_t at = offset + (first ? 0 : plain.size() - space.size());
    const std::string found =
        fmt::format("found an invisible character, U+{:04X} (common in text copied from a web page)",
                    static_cast<std::uint32_t>(first_character(space)));
    if (strict()) refuse(at, found + ": remove it, or put quotes around the text to keep the character");
    return note(at, found + ", and kept it: remove it unless it is intended");
  }
}

bool is_plain_text(std::string_view value) noexcept {
  const auto control = [](char c) {
    return (static_cast<unsigned char>(c) < 0x20 && c != '\t' && c != '\n') || c == '\x7f';
  };
  return std::none_of(value.begin(), value.end(), control) && is_utf8(value);
}

}  // namespace confman::files::detail
