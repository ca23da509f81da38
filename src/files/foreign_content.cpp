#include "foreign_content.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "confman/detail/wire/file_signature.hpp"

namespace confman::files::detail {
namespace {

// Returns the offset of the first line that begins with `start`, at or after the line that begins at `from`.
[[nodiscard]] std::size_t find_line_start(std::string_view text, std::string_view start, std::size_t from) {
  if (from >= text.size()) return text.npos;
  if (text.substr(from).starts_with(start)) return from;
  const std::size_t found = text.find('\n' + std::string(start), from);
  return found == text.npos ? found : found + 1;
}

}  // namespace

void refuse_foreign_bytes(std::string_view bytes, const std::string& name) {
  const std::string_view advice = confman::detail::begins_as_backup(bytes)
                                      ? "is a backup, not a configuration file: restore it as a new cluster, "
                                        "and export the keys from there"
                                      : confman::detail::advice_for_packed_file(bytes);
  if (!advice.empty())
    throw refusal(std::errc::illegal_byte_sequence,
                  fmt::format("{} {}", name.empty() ? "the text" : name, advice));
}

void refuse_foreign_text(const source& from) {
  const std::string_view text = from.text();
  const std::size_t first = text.find_first_not_of(" \t\n");
  if (first == text.npos) return;
  constexpr std::string_view markup[] = {"<!doctype ", "<html", "<?xml "};
  const std::string beginning = lower_case(text.substr(first, 16));
  if (text[text.find_last_not_of(" \t\n")] == '>' &&
      std::ranges::any_of(markup, [&](std::string_view tag) { return beginning.starts_with(tag); })) {
    from.refuse(
        first,
        "this is HTML or XML, which can't be imported: if you downloaded the file, check that its URL "
        "gives the raw file and no error page");
  }
  const std::size_t ours = find_line_start(text, "<<<<<<< ", 0);
  if (find_line_start(text, ">>>>>>> ", find_line_start(text, "=======\n", ours)) != text.npos)
    from.refuse(ours, "a merge conflict begins here: resolve it, and remove its markers");
}

}  // namespace confman::files::detail
