// This file reads .env as python-dotenv and Docker Compose do, without expanding references. A strict source
// accepts only the subset on which shells and `docker run --env-file` also agree, apart from the quotes.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "line_formats.hpp"

namespace confman::files::detail {
namespace {

[[nodiscard]] bool is_variable_character(char c) noexcept {
  return is_letter(c) || is_digit(c) || c == '_';
}

class env_reader {
 public:
  env_reader(const source& from, const document_options& options, line_collector& lines)
      : from_(from), text_(from.text()), options_(options), lines_(lines) {}

  void read() {
    for (; skip_blanks(), at_ < text_.size(); at_ += rest_of_line(text_, at_).size() + 1) {
      if (peek() == '#' || peek() == '\n') continue;
      if (options_.dialect == "docker")
        docker_assignment();
      else
        assignment();
    }
  }

 private:
  [[nodiscard]] char peek(std::size_t ahead = 0) const noexcept {
    return at_ + ahead < text_.size() ? text_[at_ + ahead] : '\n';
  }
  void skip_blanks() {
    while (is_blank(peek())) ++at_;
  }

  void refuse_if_strict(std::size_t at, std::string_view what) const {
    if (from_.strict()) from_.refuse(at, what);
  }

  void report_quotes(std::size_t at, std::string_view what) const {
    refuse_if_strict(at, what);
    from_.problem(at, worded_format("{}. If quotes are part of the values, as for `docker run --env-file`, "
                                    "set [[file.dialect|the option `dialect`]] to docker",
                                    what));
  }

  void report_line(std::size_t at) const {
    from_.problem(at,
                  "expected NAME=value, where NAME may contain ASCII letters, digits and _, but must not "
                  "start with a digit: correct the line, or start it with # if it is a comment");
  }

  void docker_assignment() {
    const std::string_view line = rest_of_line(text_, at_);
    const std::string_view name = line.substr(0, line.find('='));
    if (name.empty() || name.find_first_of(" \t") != name.npos) return report_line(at_);
    if (name.size() == line.size()) return name_without_value(name, at_);
    lines_.add({{std::string(name)}, {std::string(line.substr(name.size() + 1))}, at_});
  }

  void assignment() {
    if (text_.substr(at_, 6) == "export" && is_blank(peek(6))) {
      lines_.note_once(
          at_, "the word export is not stored: to load an exported file into a shell, run `set -a` first");
      at_ += 6;
      skip_blanks();
    }
    const std::size_t begin = at_;
    lines_.check_for_flag(text_.substr(at_), at_, "compose");
    const std::string_view name = from_.strict() ? portable_name() : any_name();
    const std::size_t behind = at_;
    skip_blanks();
    if (from_.strict() && (name.empty() || is_digit(name.front()) || peek() != '='))
      return report_line(name.empty() ? at_ : begin);
    if (is_env_name(name) && (peek() == '\n' || peek() == '#')) return name_without_value(name, begin);
    if (name.empty() || (peek() != '=' && peek() != ':')) return report_line(begin);
    if (at_ != behind)
      refuse_if_strict(
          behind,
          "there is a space before the =, so a shell would run the name as a command: remove the space");
    ++at_;
    if (!from_.strict()) skip_blanks();
    define(name, peek() == '"' || peek() == '\'' ? quoted_value() : plain_value(), begin);
  }

  [[nodiscard]] std::string_view portable_name() {
    const std::size_t begin = at_;
    while (is_variable_character(peek()) || peek() == '.' || peek() == '-') ++at_;
    return text_.substr(begin, at_ - begin);
  }

  // Compose reads `A: b` as an assignment, and python-dotenv allows colons and quotes as in 'a b:c'=d.
  [[nodiscard]] std::string_view any_name() {
    const std::string_view line = rest_of_line(text_, at_);
    if (const std::size_t end = line.find('\'', 1); line.starts_with('\'') && end != line.npos) {
      at_ += end + 1;
      return line.substr(1, end - 1);
    }
    std::string_view name = line.substr(0, line.find_first_of("=# \t"));
    if (!trimmed(line.substr(name.size())).starts_with('=')) name = name.substr(0, name.find(':'));
    at_ += name.size();
    return name;
  }

  void name_without_value(std::string_view name, std::size_t at) {
    from_.note(at, fmt::format("{} has no value, so it gets no key: add = for an empty value",
                               confman::detail::quoted(name)));
    lines_.add({{std::string(name)}, {"", spelling::null}, at});
  }

  // A reference means the value that the name has at that line, so the order of such lines is kept.
  void define(std::string_view name, line_value value, std::size_t at) {
    // python-dotenv also expands ${NAME} in single quotes.
    const bool refers = value.as == spelling::bare || value.as == spelling::reference ||
                        (!from_.strict() && value.text.find("${") != value.text.npos);
    if (refers) remember_references(value.text, at);
    const bool referred_to = referred_to_.contains(name);
    line_definition definition{{std::string(name)}, std::move(value), at, refers || referred_to};
    const line_value* const earlier = referred_to ? lines_.find(definition.names) : nullptr;
    if (earlier == nullptr) return lines_.add(std::move(definition));
    if (!refers && earlier->as != spelling::null && earlier->text == definition.value.text) return;
    from_.problem(
        at, worded_format(
                "{} is defined again after a reference to it, but a key has only one value: merge the "
                "definitions, or set [[file.dialect|the option `dialect`]] to docker if $ is ordinary text",
                confman::detail::quoted(name)));
  }

  void remember_references(std::string_view value, std::size_t at) {
    for (std::size_t i = value.find('$'); i != value.npos; i = value.find('$', i)) {
      lines_.note_once(at, "references such as ${NAME} are stored as they are written, and never expanded");
      const bool braces = value.substr(++i).starts_with('{');
      const std::size_t begin = braces ? ++i : i;
      while (i < value.size() && (is_variable_character(value[i]) || (braces && value[i] == '.'))) ++i;
      referred_to_.emplace(value.substr(begin, i - begin));
      if (referred_to_.size() > options_.reading.max_keys)
        refuse_too_many(from_, at, options_.reading.max_keys);
    }
  }

  [[nodiscard]] bool expands(std::size_t at) const {
    if (!starts_expansion(text_.substr(at))) return false;
    refuse_if_strict(at,
                     "some programs expand this as a variable or a command, others don't: write the value "
                     "itself, or put single quotes around the text");
    return true;
  }

  // Returns whether only blanks and a comment follow `at` in its line.
  [[nodiscard]] bool ends_value(std::size_t at) const {
    const std::size_t next = text_.find_first_not_of(" \t", at);
    return next == text_.npos || text_[next] == '\n' || (text_[next] == '#' && next != at);
  }

  [[nodiscard]] line_value quoted_value() {
    const std::size_t begin = at_++;
    line_value value = text_[begin] == '"' ? double_quoted() : single_quoted();
    if (at_ >= text_.size()) {
      report_quotes(begin, "this quote is not closed: close it, or put the text in the other kind of quotes");
      at_ = begin;
      return {};
    }
    if (!ends_value(++at_) && (from_.strict() || peek() != '#')) {
      skip_blanks();
      report_quotes(
          at_,
          "there is text after the closing quote: put all of the value in quotes; a comment needs a "
          "space before its #");
    }
    return value;
  }

  // Stops at the closing quote. \' is a quote, except at the end of a value such as 'C:\'.
  [[nodiscard]] line_value single_quoted() {
    line_value value;
    for (bool escaped = false; at_ < text_.size(); ++at_) {
      const char c = text_[at_];
      if (c == '\'' && (!escaped || from_.strict() || ends_value(at_ + 1))) break;
      if (c == '\'') value.text.pop_back();
      if (c == '\\' && escaped) {
        value.as = spelling::single_quoted;
        lines_.note_once(at_ - 1,
                         "\\\\ in single quotes is two backslashes, although python-dotenv reads one");
      }
      escaped = c == '\\' && !escaped;
      value.text += c;
    }
    return value;
  }

  // Stops at the closing quote.
  [[nodiscard]] line_value double_quoted() {
    line_value literal;
    std::string with_references;  // Here, an escaped $ or ` must stay different from one that is expanded.
    bool refers = false;
    for (; at_ < text_.size() && text_[at_] != '"'; ++at_) {
      const bool escape = text_[at_] == '\\';
      if (!escape && expands(at_)) refers = true;
      const char c = escape ? escaped() : text_[at_];
      if (escape && (c == '$' || c == '`')) {
        literal.as = spelling::text;
        with_references += c == '$' ? '$' : '\\';
      }
      literal.text += c;
      with_references += c;
    }
    if (!refers) return literal;
    if (literal.as == spelling::text)
      lines_.note_once(at_,
                       "in a value that has references, \\$ is stored as $$, as Docker Compose writes it");
    return {std::move(with_references), spelling::reference};
  }

  // Stays at the escape's last character. The backslash of an unknown escape is ordinary text.
  [[nodiscard]] char escaped() {
    constexpr std::string_view names = "ntr\\\"$`'abfv", characters = "\n\t\r\\\"$`'\a\b\f\v";
    const std::size_t found = names.find(peek(1));
    if (found >= names.find('\''))
      refuse_if_strict(at_,
                       "programs interpret this backslash differently: write \\\\ for one backslash, or put "
                       "the text in single quotes, where backslashes need no escaping");
    if (found == names.npos) return '\\';
    if (found >= names.find('a'))
      from_.note(at_, "this escape sequence is a control character: write \\\\ for a backslash");
    ++at_;
    return characters[found];
  }

  [[nodiscard]] line_value plain_value() {
    std::string_view value = rest_of_line(text_, at_);
    bool special = false;
    for (std::size_t i = 0; i < value.size(); ++i) {
      const std::size_t at = at_ + i;
      // A shell takes a tilde there for a home directory.
      const bool home = value[i] == '~' && (i == 0 || value[i - 1] == ':');
      if (expands(at) || home) special = true;
      if (from_.strict()) refuse_shell_syntax(value, i, home);
      if (value[i] == '#' && is_blank(text_[at - 1])) value = value.substr(0, i);
    }
    value = trimmed(value);
    from_.refuse_invisible(at_, value);
    if (!special && options_.dialect.empty() && !is_portable_env_value(value))
      lines_.note_once(
          at_, worded("an export puts quotes around this value: if the file is for `docker run --env-file`, "
                      "which keeps quotes, set [[file.dialect|the option `dialect`]] to docker"));
    return {std::string(value), special ? spelling::bare : spelling::inferred};
  }

  void refuse_shell_syntax(std::string_view value, std::size_t i, bool home) const {
    if (home || std::string_view("\\'\";&|<>()").find(value[i]) != value.npos) {
      from_.refuse(at_ + i,
                   fmt::format("shells and other programs interpret the character {} differently: put "
                               "{} quotes around the value",
                               value[i], value.find('\'') == value.npos ? "single" : "double"));
    }
    if (value[i] != '#' && !is_blank(value[i])) return;
    if (const std::size_t next = value.find_first_not_of(" \t", i);
        next != value.npos && value[next] == '#') {
      from_.refuse(at_ + next,
                   "some programs treat this # as the start of a comment, and others as part of the value: "
                   "put quotes around the value to keep the #, or move the comment to a line of its own");
    }
    from_.refuse(at_ + i,
                 "shells end the value at this space, but other programs may not: remove the space, or put "
                 "quotes around the value to keep it");
  }

  const source& from_;
  std::string_view text_;
  const document_options& options_;
  line_collector& lines_;
  std::set<std::string, std::less<>> referred_to_;
  std::size_t at_ = 0;
};

}  // namespace

bool is_env_name(std::string_view name) noexcept {
  const auto fits = [](char c) { return is_variable_character(c) || c == '.' || c == '-'; };
  return !name.empty() && std::all_of(name.begin(), name.end(), fits);
}

bool is_portable_env_value(std::string_view value) noexcept {
  // python-dotenv also trims the spaces beyond ASCII.
  const bool ascii_ends = value.empty() || ((value.front() | value.back()) & 0x80) == 0;
  return ascii_ends && value.find_first_of(" \t\n\\'\";&|<>()#$`~") == value.npos;
}

bool starts_expansion(std::string_view text) noexcept {
  if (text.starts_with('`')) return true;
  return text.size() > 1 && text[0] == '$' &&
         (is_variable_character(text[1]) || std::string_view("{($?!@*#-").find(text[1]) != text.npos);
}

void read_env(const source& from, const document_options& options, line_collector& lines) {
  env_reader(from, options, lines).read();
}

}  // namespace confman::files::detail
