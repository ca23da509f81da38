#include "keys/txn_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "exit_code.hpp"
#include "invocation.hpp"
#include "text/amounts.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

constexpr std::string_view blanks = " \t";

// Takes what follows a backslash off `rest`.
char take_escape(std::string_view& rest) {
  constexpr std::string_view letters = "nrt\"\\", meanings = "\n\r\t\"\\";
  if (const std::size_t at = rest.empty() ? letters.npos : letters.find(rest[0]); at != letters.npos) {
    rest.remove_prefix(1);
    return meanings[at];
  }
  unsigned char byte = 0;
  if (rest.size() < 3 || rest[0] != 'x' ||
      std::from_chars(&rest[1], &rest[1] + 2, byte, 16).ptr != &rest[1] + 2)
    wrong_usage(
        "unknown escape; double quotes allow only \\n, \\r, \\t, \\\", \\\\ and \\xNN: write \\\\ for a "
        "literal backslash");
  rest.remove_prefix(3);
  return static_cast<char>(byte);
}

std::string take_quoted(std::string_view& rest) {
  const char quote = rest[0];
  std::string bytes;
  for (rest.remove_prefix(1); !rest.starts_with(quote);) {
    if (rest.empty())
      wrong_usage(
          fmt::format("the closing {} is missing; for a line break, write \\n in double quotes", quote));
    const char c = rest[0];
    rest.remove_prefix(1);
    bytes += c == '\\' && quote == '"' ? take_escape(rest) : c;
  }
  rest.remove_prefix(1);
  if (!rest.empty() && blanks.find(rest[0]) == blanks.npos)
    wrong_usage("a space is missing after a closing quote; to put a quote within double quotes, write \\\"");
  return bytes;
}

// By default it stops after the fifth word, since no valid line has more than four.
std::vector<std::string> words_of(std::string_view rest, std::size_t most = 5) {
  std::vector<std::string> words;
  for (;;) {
    rest.remove_prefix(std::min(rest.find_first_not_of(blanks), rest.size()));
    // "put /colour #fff" has a value, not a comment.
    const bool comment = rest.starts_with('#') && (words.empty() || rest.size() == 1 || rest[1] == ' ');
    if (rest.empty() || comment || words.size() == most) return words;
    if (rest[0] == '"' || rest[0] == '\'') {
      words.push_back(take_quoted(rest));
      continue;
    }
    if (rest.starts_with("\u201c") || rest.starts_with("\u2018"))
      wrong_usage("the line has curly quotes, as from a word processor: write straight quotes");
    words.emplace_back(rest.substr(0, rest.find_first_of(blanks)));
    rest.remove_prefix(words.back().size());
  }
}

void add_expectation(transaction& t, const std::vector<std::string>& w) {
  const std::string_view kind = w.size() > 2 ? std::string_view(w[2]) : std::string_view();
  if (kind == "revision" && w.size() == 4 && parse_number(w[3]))
    t.expect(checked_key(w[1]), *parse_number(w[3]));
  else if (kind == "value" && w.size() == 4)
    t.expect_value(checked_key(w[1]), w[3]);
  else if (kind == "present" && w.size() == 3)
    t.expect_present(checked_key(w[1]));
  else if (kind == "absent" && w.size() == 3)
    t.expect(checked_key(w[1]), 0);
  else
    wrong_usage(
        "invalid condition: write `expect KEY` and then `revision NUMBER`, `value VALUE`, `present` or "
        "`absent`");
}

void add_line(transaction& t, const std::vector<std::string>& w) {
  if (w[0] == "expect") return add_expectation(t, w);
  if (w[0] == "put") {
    if (w.size() != 3)
      wrong_usage(
          "wrong number of words: write `put KEY VALUE`, with quotes around a value that is empty or has "
          "spaces");
    t.put(checked_key(w[1]), w[2]);
  } else if (w[0] == "erase") {
    if (w.size() != 2)
      wrong_usage("wrong number of words: write `erase KEY`, with quotes around a key that has spaces");
    t.erase(checked_key(w[1]));
    if (w[1].ends_with('/'))
      wrong_usage("a trailing / means a directory: use `erase-below DIRECTORY/` to erase its keys");
  } else if (w[0] == "erase-below") {
    if (w.size() != 2 || !w[1].ends_with('/'))
      wrong_usage("`erase-below` needs one directory: write `erase-below DIRECTORY/`, with the final /");
    t.erase_below(checked_key(w[1]));
  } else if (w[0] == "otherwise") {
    wrong_usage("`otherwise` must be on a line of its own");
  } else {
    const std::string_view meant = nearest(w[0], {"expect", "put", "erase", "erase-below", "otherwise"});
    wrong_usage(
        fmt::format("a line must begin with expect, put, erase, erase-below or otherwise, not with {}{}",
                    excerpt(w[0]), meant.empty() ? "" : fmt::format(". Did you mean {}?", meant)));
  }
}

}  // namespace

result<txn_text> parse_txn(std::string_view text, std::string_view name) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
    return failure(errc::bad_option, fmt::format("{}: the text is UTF-16: save it as UTF-8", name));
  txn_text parsed;
  std::vector<transaction> branches(1);
  std::size_t number = 0;
  try {
    for (text = without_mark(text); !text.empty();) {
      ++number;
      const std::string_view line = take_line(text);
      if (!is_utf8(line))
        wrong_usage("the line isn't UTF-8: save the file as UTF-8, or write bytes as \"\\xNN\"");
      const std::vector<std::string> words = words_of(line);
      if (words.empty()) continue;
      if (words.size() == 1 && words[0] == "otherwise") {
        // Such a branch would always be taken, or never.
        if (parsed.expectations.empty()) wrong_usage("`otherwise` needs an `expect` before it");
        if (branches.size() == max_transaction_branches)
          wrong_usage(
              fmt::format("a transaction can have at most {} branches: split it into several transactions",
                          max_transaction_branches));
        branches.emplace_back();
        continue;
      }
      add_line(branches.back(), words);
      require_success(branches.back().problem());
      if (words[0] == "expect" && branches.size() == 1)
        parsed.expectations.push_back({number, excerpt(line.substr(line.find_first_not_of(blanks)))});
    }
  } catch (const command_error& error) {
    return failure(errc::bad_option, fmt::format("{}:{}: {}", name, number, error.what()));
  }
  parsed.all = std::move(branches[0]);
  for (std::size_t i = 1; i < branches.size(); ++i) parsed.all.otherwise(branches[i]);
  if (const failure bad = parsed.all.problem())
    return failure(errc::bad_option, fmt::format("{}: {}", name, bad.what));
  return parsed;
}

std::vector<std::string> command_words_of(std::string_view text, std::string_view flag) {
  std::vector<std::string> words;
  try {
    words = words_of(text, text.size());
  } catch (const command_error& error) {
    wrong_usage(fmt::format("{}: {}", flag, error.what()));
  }
  if (words.empty()) wrong_usage(fmt::format("{} is empty: name a program, or leave the flag out", flag));
  for (const std::string_view sign : split("| || & && ; < > >> 2>&1", ' '))
    if (std::ranges::count(words, sign) != 0)
      wrong_usage(fmt::format(
          "{} runs without a shell, so {} would be an argument: put the command into a script", flag, sign));
  return words;
}

}  // namespace confman::cli
