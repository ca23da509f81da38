// This file reads the flag files of gflags. A value is the whole rest of its line. A line without a leading
// dash lists the programs to which the next flags apply, and those flags go into a directory of that name.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "line_formats.hpp"

namespace confman::files::detail {
namespace {

// Only the program knows whether --notify sets `notify` or clears `tify`. A name counts as a negation unless
// its first word is an English word that begins with "no".
[[nodiscard]] bool looks_negated(std::string_view name) {
  constexpr std::string_view words[] = {"no",   "node",  "nodeid",  "nodename", "nodes", "noise", "noisy",
                                        "non",  "nonce", "none",    "noop",     "norm",  "north", "not",
                                        "note", "notes", "nothing", "novel",    "now"};
  constexpr std::string_view stems[] = {"nomina",  "nonblock", "nonempty", "noninteractive", "nonstop",
                                        "nonzero", "normal",   "notebook", "notic",          "notif"};
  const std::string_view word = name.substr(0, name.find_first_of("_-."));
  return name.starts_with("no") && std::ranges::find(words, word) == std::end(words) &&
         std::ranges::none_of(stems, [&](std::string_view stem) { return word.starts_with(stem); });
}

class gflags_reader {
 public:
  gflags_reader(const source& from, line_collector& lines) : from_(from), lines_(lines) {}

  void read() {
    const std::string_view text = from_.text();
    for (std::size_t at = 0; (at = text.find_first_not_of(" \t\n", at)) != text.npos;) {
      const std::string_view line = rest_of_line(text, at);
      if (line.starts_with('-'))
        flag(line.substr(line.starts_with("--") ? 2 : 1), at);
      else if (line.starts_with("//"))
        lines_.note_once(at, "a line that starts with // is a comment, as in Abseil; gflags needs #");
      else if (!line.starts_with('#'))
        filter(trimmed(line), at);
      at += line.size();
    }
  }

 private:
  void filter(std::string_view line, std::size_t at) {
    if (line.find('=') != line.npos) {
      return from_.problem(
          at, worded("gflags would read this line as the name of a program: put -- before a flag, or set "
                     "[[file.format|the option `format`]] if this is not a flag file"));
    }
    if (!in_filter_) programs_.clear();
    seen_.clear();
    programs_.append(programs_.empty() ? "" : " ").append(line);
    in_filter_ = true;
    lines_.keep_order();
    from_.note(at, "this line names programs: the flags after it go into a directory with that name");
  }

  [[nodiscard]] std::vector<std::string> names_of(std::string_view flag) const {
    if (programs_.empty()) return {std::string(flag)};
    return {programs_, std::string(flag)};
  }

  void flag(std::string_view line, std::size_t at) {
    in_filter_ = false;
    const std::size_t equals = line.find('=');
    const std::string_view name = equals == line.npos ? trimmed(line) : line.substr(0, equals);
    if (name.empty() || name.starts_with('-') || name.find_first_of(" \t") != name.npos) {
      return from_.problem(at,
                           "gflags would ignore this line: write --name=value or --name, with no space "
                           "before the =, and put a comment on a line of its own");
    }
    // gflags takes --a-b for --a_b, so a file can set one flag under two names.
    if (name.find('-') != name.npos) lines_.keep_order();
    if (equals == line.npos && name != line)
      from_.note(at, "this flag is imported, although gflags ignores it because a space follows its name");
    if (equals == line.npos) return boolean(name, at);
    seen_.insert(name);
    const std::string_view value = line.substr(equals + 1);
    if (trimmed(value) != value || value.find(" #") != value.npos || value.starts_with('"') ||
        value.starts_with('\''))
      from_.note(at, "spaces, quotes and # are part of this value, as they are for gflags");
    if (value.find(" --") != value.npos)
      from_.note(at,
                 "the rest of the line is part of this value, as it is for gflags: write one flag per line");
    lines_.note_invisible(at, value);
    const bool includes = name == "flagfile" || name == "fromenv" || name == "tryfromenv";
    if (includes) {
      lines_.keep_order();
      from_.note(at,
                 fmt::format("--{} is stored as a key, and the flags that it refers to are not read", name));
    }
    lines_.add({names_of(name), {std::string(value)}, at},
               includes ? repeating::adds_after_comma : repeating::replaces);
  }

  void boolean(std::string_view name, std::size_t at) {
    bool negated = false;
    if (name.size() > 2 && name.starts_with("no") && !seen_.contains(name)) {
      const std::string_view rest = name.substr(2);
      negated = looks_negated(name) || seen_.contains(rest);
      const std::string set = confman::detail::quoted(fmt::format("--{}=true", name));
      const std::string cleared = confman::detail::quoted(fmt::format("--{}=false", rest));
      from_.note(at, fmt::format("this flag is read as {}: if it means {}, write that",
                                 negated ? cleared : set, negated ? set : cleared));
    }
    if (negated) name.remove_prefix(2);
    seen_.insert(name);
    lines_.add({names_of(name), {negated ? "false" : "true", spelling::no_value}, at});
  }

  const source& from_;
  line_collector& lines_;
  std::set<std::string_view> seen_;  // These flags have been set for the current programs.
  std::string programs_;             // The current flags apply to these programs, or to all if it is empty.
  bool in_filter_ = false;           // No flag has followed the last line of programs.
};

}  // namespace

bool looks_like_gflags(std::string_view bytes) {
  if (bytes.starts_with("\xef\xbb\xbf")) bytes.remove_prefix(3);
  bool found = false;
  for (std::size_t at = 0; (at = bytes.find_first_not_of(" \t\r\n", at)) != bytes.npos;) {
    const std::string_view line = bytes.substr(at, bytes.find_first_of("\r\n", at) - at);
    at += line.size();
    if (line.starts_with('#')) continue;
    if (!line.starts_with('-')) return false;
    const std::string_view flag = line.substr(line.starts_with("--") ? 2 : 1);
    if (flag.empty() || !is_letter(flag.front())) return false;
    found = true;
  }
  return found;
}

void read_gflags(const source& from, line_collector& lines) {
  gflags_reader(from, lines).read();
}

}  // namespace confman::files::detail
