// The text that `confman txn` reads; docs/reference/command-line.md describes it. No I/O.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "confman/error.hpp"
#include "confman/transaction.hpp"

namespace confman::cli {

struct txn_text {
  struct line {
    std::size_t number = 0;
    std::string text;
  };
  transaction all;
  std::vector<line> expectations;  // of the first branch, as commit_result::failed counts them
};

// Errors: bad_option, with `name` and the line.
[[nodiscard]] result<txn_text> parse_txn(std::string_view text, std::string_view name);

// Splits a command into words, with the quoting of a transaction's line. Throws command_error, which names
// `flag`, if there is no word, or if the text needs a shell.
[[nodiscard]] std::vector<std::string> command_words_of(std::string_view text, std::string_view flag);

}  // namespace confman::cli
