#include "system/command_text.hpp"

#include <string_view>

namespace confman::cli {
namespace {

// Backslashes are special only before a quote, which may be the closing one.
std::string quoted_argument(std::string_view word) {
  std::string out = "\"";
  std::size_t backslashes = 0;
  for (const char c : word) {
    if (c == '"') out.append(backslashes + 1, '\\');
    backslashes = c == '\\' ? backslashes + 1 : 0;
    out += c;
  }
  return out.append(backslashes, '\\') + '"';
}

// `special`: what a word can't have without quotes.
std::string joined(const std::vector<std::string>& words, const char* special) {
  std::string line = '"' + words.front() + '"';  // a file's name has no quotes, and knows no escapes
  for (auto word = words.begin() + 1; word != words.end(); ++word) {
    const bool plain = !word->empty() && word->find_first_of(special) == std::string::npos;
    line += ' ' + (plain ? *word : quoted_argument(*word));
  }
  return line;
}

}  // namespace

std::string program_line(const std::vector<std::string>& words) {
  return joined(words, " \t\n\v\"");
}

std::optional<std::string> batch_line(const std::vector<std::string>& words) {
  for (const std::string& word : words)
    if (word.find_first_of("\"%\r\n") != std::string::npos) return std::nullopt;
  // Without the user's AutoRun, and without a meaning for "!". /s takes the outer quotes off, and no others.
  return "cmd.exe /d /v:off /s /c \"" + joined(words, " \t\v\f&|<>()^,;=!") + '"';
}

}  // namespace confman::cli
