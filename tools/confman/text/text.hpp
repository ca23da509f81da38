// Users' bytes as text that does nothing to a terminal, and tables of it. No I/O.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "confman/detail/base/utf8.hpp"

namespace confman::cli {

using detail::acts_on_terminals;
using detail::decode_utf8;
using detail::is_utf8;
using detail::utf8_character;

// Characters that act on terminals, and bytes that aren't UTF-8, become \xNN. Line ends and tabs stay.
[[nodiscard]] std::string printable(std::string_view text);
// One word of a line: as it is, or in double quotes with \n, \r, \t, \", \\ and \xNN, which `txn` reads back.
[[nodiscard]] std::string word(std::string_view bytes);
// The same for the end of a line, where spaces between words need no quotes.
[[nodiscard]] std::string phrase(std::string_view bytes);
// A word that a POSIX shell reads back as these bytes, and never expands.
[[nodiscard]] std::string shell_word(std::string_view bytes);
// A phrase of the value's beginning, with its size if there is more.
[[nodiscard]] std::string excerpt(std::string_view bytes);
// The same for the middle of a line: a value that is shown whole is one word.
[[nodiscard]] std::string short_word(std::string_view bytes);
// These two leave an empty text empty, for the cell of a table.
[[nodiscard]] std::string word_or_nothing(std::string_view bytes);
[[nodiscard]] std::string phrase_or_nothing(std::string_view bytes);

// Columns without frames, two spaces apart. An empty cell becomes "-", so that awk counts right.
using table = std::vector<std::vector<std::string>>;
[[nodiscard]] std::string aligned(const table& rows, std::string_view indent = "");

// The candidate that `typed` is a slip of the fingers for; empty if none is near.
[[nodiscard]] std::string_view nearest(std::string_view typed,
                                       const std::vector<std::string_view>& candidates);
// Without a byte-order mark at its beginning.
[[nodiscard]] std::string_view without_mark(std::string_view text);
// Takes the next line off `rest`, and returns it without its end: \n, \r\n or \r.
[[nodiscard]] std::string_view take_line(std::string_view& rest);
// Without empty parts, and without spaces around the parts.
[[nodiscard]] std::vector<std::string_view> split(std::string_view text, char separator);
// "a", "a and b", "a, b and c".
[[nodiscard]] std::string listed(const std::vector<std::string>& items, std::string_view last = "and");

}  // namespace confman::cli
