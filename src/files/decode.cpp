#include <fmt/format.h>

#include <algorithm>

#include "converter.hpp"
#include "text.hpp"

namespace confman::files::detail {
namespace {

std::string with_line_feeds(std::string text) {
  if (text.find('\r') == std::string::npos) return text;
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\r')
      out += text[i];
    else if (i + 1 == text.size() || text[i + 1] != '\n')
      out += '\n';  // an old Mac's
  }
  return out;
}

[[noreturn]] void refuse_byte(std::string_view byte, std::string before, const std::string& name,
                              const std::string& encoding) {
  const source so_far(name, with_line_feeds(std::move(before)));
  const std::string what = fmt::format("the byte 0x{:02X}", static_cast<unsigned char>(byte.front()));
  if (!encoding.empty())
    so_far.refuse(so_far.text().size(), fmt::format("{} is not a valid character in {}", what, encoding),
                  std::errc::illegal_byte_sequence);
  std::string hint;
  if (const std::optional<converted> western = to_utf8(byte, "windows-1252"); western && western->read == 1)
    hint = fmt::format(" (in that encoding, this byte means \"{}\")", western->text);
  so_far.refuse(so_far.text().size(),
                worded_format("{} isn't UTF-8. Save the file as UTF-8, or set [[file.encoding|the option "
                              "`encoding`]], for example to \"windows-1252\"{}",
                              what, hint),
                std::errc::illegal_byte_sequence);
}

std::string convert(std::string_view bytes, const std::string& encoding, const std::string& name) {
  std::optional<converted> all = to_utf8(bytes, encoding);
  if (!all)
    throw refusal(failure(errc::bad_option, name + (name.empty() ? "" : ": ") + unknown_encoding(encoding)));
  if (all->read < bytes.size()) refuse_byte(bytes.substr(all->read, 1), std::move(all->text), name, encoding);
  return std::move(all->text);
}

std::string checked(std::string_view bytes, const std::string& name) {
  for (std::size_t at = 0; at < bytes.size();) {
    const std::size_t length = character_bytes(bytes.substr(at, 4));
    if (length == 0) refuse_byte(bytes.substr(at, 1), std::string(bytes.substr(0, at)), name, "");
    at += length;
  }
  return std::string(bytes);
}

// Windows writes UTF-16 with a mark, some programs without: then half of the bytes are zero.
const char* unmarked_utf16(std::string_view bytes) {
  if (bytes.size() < 4) return nullptr;
  if (bytes[0] != 0 && bytes[1] == 0 && bytes[2] != 0 && bytes[3] == 0) return "UTF-16LE";
  if (bytes[0] == 0 && bytes[1] != 0 && bytes[2] == 0 && bytes[3] != 0) return "UTF-16BE";
  return nullptr;
}

}  // namespace

std::string decode(std::string_view bytes, const std::string& encoding, const std::string& name,
                   std::string_view controls) {
  struct mark {
    std::string_view bytes;
    const char* encoding;
  };
  constexpr mark marks[] = {{"\xef\xbb\xbf", ""},
                            {{"\xff\xfe\0\0", 4}, "UTF-32LE"},
                            {{"\0\0\xfe\xff", 4}, "UTF-32BE"},
                            {"\xff\xfe", "UTF-16LE"},
                            {"\xfe\xff", "UTF-16BE"}};
  std::string from = encoding;
  const auto* const marked = std::find_if(std::begin(marks), std::end(marks),
                                          [&](const mark& m) { return bytes.starts_with(m.bytes); });
  if (marked != std::end(marks)) {
    bytes.remove_prefix(marked->bytes.size());
    from = marked->encoding;
  } else if (const char* const guess = unmarked_utf16(bytes); guess && from.empty()) {
    throw refusal(std::errc::illegal_byte_sequence,
                  worded_format("{}{}this looks like UTF-16 without a byte-order mark: save the file as "
                                "UTF-8, or set [[file.encoding|the option `encoding`]] to \"{}\"",
                                name, name.empty() ? "" : ": ", guess));
  }
  std::string text = with_line_feeds(from.empty() ? checked(bytes, name) : convert(bytes, from, name));
  if (is_plain_text(text)) return text;
  const auto control = std::find_if(text.begin(), text.end(), [&](char c) {
    return !is_plain_text({&c, 1}) && (c & 0x80) == 0 && controls.find(c) == controls.npos;
  });
  if (control == text.end() && is_utf8(text)) return text;
  const auto offset = static_cast<std::size_t>(control - text.begin());
  const auto byte = static_cast<unsigned char>(offset < text.size() ? text[offset] : '?');
  source(name, std::move(text))
      .refuse(offset,
              fmt::format("the control character 0x{:02X} is not allowed: the file is binary or corrupt. "
                          "Remove the character, or write it as an escape sequence if the format has them",
                          byte));
}

}  // namespace confman::files::detail
