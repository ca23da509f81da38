// This file reads INI, which has no standard. Without a dialect it follows Python's configparser, but also
// removes the quotes around a value and the comment after it, as most other parsers do. A strict source
// rejects input on which common parsers differ, except for the quotes.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "ini_values.hpp"
#include "line_formats.hpp"

namespace confman::files::detail {
namespace {

// These checks refuse the assignments that a strict source does not accept.
class strict_ini_checks {
 public:
  strict_ini_checks(const source& from, const key_collector& keys) : from_(from), keys_(keys) {}

  void begin_section(std::string_view name, std::size_t at) {
    if (const std::string problem = problem_of_path(name); !problem.empty()) from_.refuse(at, problem);
    if (name == "DEFAULT")
      from_.refuse(at,
                   "Python copies the keys of [DEFAULT] into all other sections, but other programs don't: "
                   "move the keys to the sections that need them, or rename the section");
    indent_ = std::string::npos;
  }

  void check_assignment(std::string_view line, std::size_t at, std::size_t indent) {
    if (indent > indent_) {
      from_.refuse(at,
                   "some programs read an indented line as a continuation of the value above, others as a "
                   "new name: indent it like the line above, or write all of the value in one line");
    }
    indent_ = indent;
    const std::size_t equals = line.find('=');
    const std::string_view name = trimmed(line.substr(0, equals));
    if (equals == std::string_view::npos || name.empty() || name.find(':') != std::string_view::npos) {
      from_.refuse(
          at,
          "write name=value here (with no colon in the name), or start the line with ; if it is a comment");
    }
    from_.refuse_invisible(at, name);
    const std::string_view value = trimmed(line.substr(equals + 1));
    refuse_references(without_quotes(value, at + line.size() - value.size()));
  }

  // Checks the key that was added last.
  void refuse_other_capitals(std::size_t at) {
    const std::string_view path = keys_.path_at(keys_.size() - 1);
    const std::string folded = lower_case(path);
    const std::size_t hash = std::hash<std::string>()(folded);
    for (auto each = names_.lower_bound(hash); each != names_.end() && each->first == hash; ++each) {
      const std::string_view other = keys_.path_at(each->second);
      if (other == path) return;  // The collector refuses it later.
      if (lower_case(other) != folded) continue;
      from_.refuse(at, fmt::format("{} differs only in case from {} in line {}, and some programs ignore "
                                   "case: rename or remove one of them",
                                   path, other, from_.line_of(keys_.place_at(each->second))));
    }
    names_.emplace(hash, keys_.size() - 1);
  }

 private:
  // What Python and PHP replace, in quotes or not.
  void refuse_references(std::string_view value) const {
    const auto begin = static_cast<std::size_t>(value.data() - from_.text().data());
    for (const std::string_view reference : {"%(", "${"}) {
      if (const std::size_t found = value.find(reference); found != value.npos)
        from_.refuse(begin + found,
                     "some programs expand this as a reference to another name, others don't: write the "
                     "value itself instead of the reference");
    }
    if (const std::size_t found = value.find("%%"); found != value.npos)
      from_.refuse(begin + found, "Python reads %% as one %, other programs as two: write a single %");
  }

  [[nodiscard]] std::string_view without_quotes(std::string_view value, std::size_t at) const {
    if (value.starts_with('"') || value.starts_with('\'')) {
      const std::size_t end = value.find(value.front(), 1);
      if (end == std::string_view::npos)
        from_.refuse(
            at, "this quote is not closed: close it, or put the whole value in the other kind of quotes");
      const std::string_view rest = value.substr(end + 1);
      if (!rest.empty() && (!is_blank(rest.front()) || !starts_ini_comment(trimmed(rest)))) {
        from_.refuse(at + end + 1,
                     "there is text after the closing quote: put all of the value in quotes (single quotes "
                     "if it contains double quotes, and vice versa)");
      }
      return value.substr(1, end - 1);
    }
    for (std::size_t i = 0; i < value.size(); ++i) {
      if (starts_ini_comment(value.substr(i)) && (i == 0 || is_blank(value[i - 1]))) {
        from_.refuse(
            at + i,
            fmt::format("some programs treat this {} as the start of a comment, and others as part of the "
                        "value: put quotes around the value, or move the comment to a line of its own",
                        value[i]));
      }
    }
    from_.refuse_invisible(at, value);
    return value;
  }

  const source& from_;
  const key_collector& keys_;
  // It maps the hash of a path in lower case to the key's index, which saves two copies of each path.
  std::multimap<std::size_t, std::size_t> names_;
  std::size_t indent_ = std::string::npos;  // This is the indentation of the line above.
};

// Returns the name in the brackets if only a comment follows them, and otherwise an empty text.
[[nodiscard]] std::string_view name_of_plain_heading(std::string_view line) {
  const std::size_t end = line.find(']');
  if (!line.starts_with('[') || end == line.npos) return {};
  const std::string_view rest = trimmed(line.substr(end + 1));
  return rest.empty() || starts_ini_comment(rest) ? trimmed(line.substr(1, end - 1)) : std::string_view();
}

// Returns whether the line would be an ordinary assignment if it were not indented.
[[nodiscard]] bool looks_like_assignment(std::string_view line) {
  const std::size_t equals = line.find('=');
  return equals != line.npos && is_env_name(trimmed(line.substr(0, equals))) && !line.starts_with('-') &&
         !line.substr(equals).starts_with("==");
}

class ini_reader {
 public:
  ini_reader(const source& from, ini_dialect dialect, bool guessed, line_collector& lines,
             const key_collector& keys)
      : from_(from),
        text_(from.text()),
        dialect_(dialect),
        guessed_(guessed),
        lines_(lines),
        strict_(from, keys) {}

  void read() {
    // Many programs depend on the order: a later line overrides, resets or refers to an earlier one.
    lines_.keep_order();
    for (; at_ < text_.size(); ++at_) {
      const std::string_view whole = rest_of_line(text_, at_);
      const std::string_view line = trimmed(whole);
      const std::size_t indent = line.empty() ? 0 : whole.find_first_not_of(" \t");
      const std::size_t begin = at_ + indent;
      at_ += whole.size();
      if (line.starts_with('['))
        heading(line, begin);
      else if (!line.empty() && !starts_ini_comment(line))
        assignment(line, begin, indent);
    }
  }

 private:
  [[nodiscard]] bool follows_python() const noexcept {
    return dialect_ == ini_dialect::common || dialect_ == ini_dialect::python;
  }

  // Returns the offset of the bracket that ends the name. The name itself may contain brackets.
  [[nodiscard]] std::size_t end_of_heading(std::string_view line) const {
    const std::size_t first = line.find(']');
    if (first == line.npos || from_.strict() || dialect_ == ini_dialect::mysql) return first;
    if (dialect_ == ini_dialect::python) return line.rfind(']');
    if (dialect_ == ini_dialect::git) {
      const std::size_t quoted = line.find("\"]");
      return line.find('"') < first && quoted != line.npos ? quoted + 1 : first;
    }
    if (starts_ini_comment(trimmed(line.substr(first + 1)))) return first;
    const std::string_view heading = without_ini_comment(line, ini_dialect::common);
    return heading.ends_with(']') ? heading.size() - 1 : first;
  }

  void heading(std::string_view line, std::size_t at) {
    const std::size_t end = end_of_heading(line);
    if (end == line.npos) return from_.problem(at, "the name of a section must end with ]");
    const std::string_view name = line.substr(1, end - 1);
    const std::string_view rest = trimmed(line.substr(end + 1));
    const bool more = !rest.empty() && !starts_ini_comment(rest);
    if (more && dialect_ == ini_dialect::common) {
      from_.problem(
          at + end + 1,
          fmt::format("there is text after the section's name: begin a new line{}",
                      from_.strict() ? ""
                                     : worded(", or set [[file.dialect|the option `dialect`]] to git, which "
                                              "reads the text, or to python, which ignores it")));
    }
    if (from_.strict()) return strict_.begin_section(section_.emplace(trimmed(name)), at);
    if (trimmed(name) == "DEFAULT")
      from_.note(at, "[DEFAULT] is an ordinary directory: its keys are not copied into the other sections");
    if (name == "PHP" && dialect_ == ini_dialect::common)
      from_.note(at,
                 worded("this looks like a file of PHP: set [[file.dialect|the option `dialect`]] to php, so "
                        "that an export quotes changed values as PHP requires"));
    begin_section(name, at);
    if (more && (dialect_ == ini_dialect::git || dialect_ == ini_dialect::php))
      assignment(rest, at + line.size() - rest.size(), 0);
    else if (more && dialect_ != ini_dialect::common)
      from_.note(at + end + 1, "the text after the section's name is ignored");
  }

  void begin_section(std::string_view written, std::size_t at) {
    const std::string_view name = trimmed(written);
    const std::size_t number = ++section_counts_[name];
    reopened_ = number > 1 && dialect_ == ini_dialect::common;
    names_since_reopening_.clear();
    const bool separate = number > 1 && is_separate_section(name, dialect_);
    const std::string directory = separate ? fmt::format("{}~{}", name, number) : std::string(written);
    if (separate)
      from_.note(at, fmt::format("an earlier section has the same name, so this one is the directory {}",
                                 confman::detail::quoted(directory)));
    section_ = directory;
    lines_.add({{directory}, {"", spelling::empty_map}, at});
  }

  // Merging two sections that describe different objects would mix their values.
  void check_reopened_section(std::span<const std::string> names, std::size_t at) {
    if (!reopened_ || !names_since_reopening_.insert(names.back()).second || lines_.find(names) == nullptr)
      return;
    reopened_ = false;
    from_.problem(at, worded_format("{} is also defined in an earlier section with the same name: set "
                                    "[[file.dialect|the option `dialect`]] to systemd to keep the sections "
                                    "apart, to python to use the last value, or to git to make a list",
                                    confman::detail::quoted(names.back())));
  }

  // Returns the offset of the = or : after the name, or npos if the name has no value.
  [[nodiscard]] std::size_t separator_of(std::string_view line, std::size_t at) {
    const std::size_t equals = line.find('='), colon = line.find(':');
    const std::size_t end = without_ini_comment(line, dialect_).size();
    if (!follows_python()) return equals < end ? equals : line.npos;
    if (colon >= equals) return equals;
    if (colon >= end) return line.npos;
    if (dialect_ == ini_dialect::python || equals == line.npos) return colon;
    const std::string_view between = line.substr(colon + 1, equals - colon - 1);
    if (!is_env_name(trimmed(between.substr(between.rfind(':') + 1))) || is_blank(between.front()) ||
        between.find('/') != between.npos)
      return colon;
    lines_.note_once(at + colon, worded("a colon before the = is part of the name: if it ends the name, set "
                                        "[[file.dialect|the option `dialect`]] to python"));
    return equals;
  }

  void assignment(std::string_view line, std::size_t at, std::size_t indent) {
    if (from_.strict()) strict_.check_assignment(line, at, indent);
    if (!section_) lines_.check_for_flag(line, at, "python");
    if (include(line, at)) return;
    const std::size_t separator = separator_of(line, at);
    if (separator == line.npos) {
      const std::string_view name = without_ini_comment(line, dialect_);
      if (name.find_first_of(" \t") != name.npos) report_words_without_value(at);
      return define(name, {dialect_ == ini_dialect::git ? "true" : "", spelling::no_value}, at);
    }
    const std::string_view name = trimmed(line.substr(0, separator));
    const std::string_view first = trimmed(line.substr(separator + 1));
    std::optional<std::string> continued;
    if (follows_python() && !from_.strict()) continued = continued_value(first, indent);
    if (dialect_ == ini_dialect::common && !from_.strict())
      check_end_of_line(first, at, continued.has_value());
    if (!continued) at_ = at + separator + 1;
    define(name, continued ? line_value{*std::move(continued)} : read_ini_value(from_, at_, dialect_, lines_),
           at);
    if (from_.strict()) strict_.refuse_other_capitals(at);
  }

  // HAProxy, Nagios and GRUB also name their files .cfg, and an export would sort their lines.
  void report_words_without_value(std::size_t at) const {
    if (guessed_)
      from_.refuse(at,
                   worded("this line has no =, so the file is probably not INI: store all of it as the value "
                          "of one key, or set [[file.format|the option `format`]] to ini if it is INI"));
    from_.note(at, "this line has no =, so all of it is a name without a value");
  }

  // Reads MySQL's `!include FILE` and `!includedir DIRECTORY`.
  [[nodiscard]] bool include(std::string_view line, std::size_t at) {
    const std::string_view name = line.substr(0, line.find_first_of(" \t"));
    if (!is_ini_include(name) || name == line || line.find('=') != line.npos) return false;
    from_.note(at, fmt::format("{} is stored as a key, and the files that it names are not read", name));
    define(name, {std::string(trimmed(line.substr(name.size())))}, at);
    return true;
  }

  // Returns the whole value if lines with more indentation follow. Python keeps the empty lines among them,
  // and skips the comments.
  [[nodiscard]] std::optional<std::string> continued_value(std::string_view first, std::size_t indent) {
    std::optional<std::string> value;
    std::size_t line_feeds = 1;
    for (std::size_t next = at_ + 1; next < text_.size();) {
      const std::string_view whole = rest_of_line(text_, next);
      const std::string_view line = trimmed(whole);
      const std::size_t begin = next;
      next += whole.size() + 1;
      if (line.empty()) ++line_feeds;
      if (line.empty() || starts_ini_comment(line)) continue;
      if (whole.find_first_not_of(" \t") <= indent) break;
      if (!value && !continues(first, line, begin)) break;
      if (!value) value = first;
      value->append(line_feeds, '\n').append(line);
      line_feeds = 1;
      at_ = next - 1;
    }
    return value;
  }

  // Returns whether the first indented `line` continues the value that begins with `first`.
  [[nodiscard]] bool continues(std::string_view first, std::string_view line, std::size_t at) {
    if (dialect_ != ini_dialect::common) return true;
    // A strict source reads such a line as a heading, so it must never become part of a value silently.
    const std::string_view section = name_of_plain_heading(line);
    const bool like_list = section.find(',') != section.npos || section.find_first_of("\"'[{") == 0;
    if (!section.empty() && !like_list) {
      lines_.note_once(at, worded("this indented line begins a section: if it continues the value above, set "
                                  "[[file.dialect|the option `dialect`]] to python"));
      return false;
    }
    if (section.empty() && !looks_like_assignment(line)) return true;
    const bool unfinished = first.empty() || first.find('=') != first.npos ||
                            std::string_view("\\,([{").find(first.back()) != first.npos;
    if (section.empty() && unfinished) {
      lines_.note_once(at, worded("this indented line continues the value above: if it is a new name, set "
                                  "[[file.dialect|the option `dialect`]] to mysql, php, git or systemd"));
    } else {
      from_.problem(at, worded("some programs read this indented line as a continuation of the value above, "
                               "others as a new name: set [[file.dialect|the option `dialect`]] to python "
                               "for the former, or to mysql, php, git or systemd for the latter"));
    }
    return true;
  }

  // Other dialects continue a value after a backslash, or inside quotes.
  void check_end_of_line(std::string_view first, std::size_t at, bool indented) {
    const std::string_view next = trimmed(rest_of_line(text_, at_ + 1));
    const bool fragment = !indented && !next.empty() && !next.starts_with('[') && !starts_ini_comment(next) &&
                          next.find('=') == next.npos;
    if (first.ends_with(" \\") || first.ends_with(",\\")) {
      const std::string advice = worded(
          "the backslash at the end of this line continues the value only in some dialects: set "
          "[[file.dialect|the option `dialect`]] to systemd or git to join the lines, or to python to keep "
          "the backslash");
      if (fragment)
        from_.problem(at, advice);
      else
        lines_.note_once(at, advice);
    } else if (!indented && first.size() > 1 && first.starts_with('"') && first.find('"', 1) == first.npos) {
      from_.problem(
          at,
          worded("the quote in this line is not closed: set [[file.dialect|the option `dialect`]] to php if "
                 "the value continues in the next line, or to python if the quote is part of the value"));
    }
  }

  [[nodiscard]] repeating rule_for(std::string_view name) const {
    bool list = dialect_ != ini_dialect::python;
    if (dialect_ == ini_dialect::php) list = name.ends_with("[]") || name.ends_with("extension");
    if (dialect_ == ini_dialect::mysql) {
      std::string option(name.substr(name.starts_with("loose") && name.size() > 6 ? 6 : 0));
      std::ranges::replace(option, '_', '-');
      list = option.starts_with("replicate-") || option == "binlog-do-db" || option == "binlog-ignore-db" ||
             option == "plugin-load-add" || option == "ignore-db-dir" || option.starts_with("ignore-table") ||
             option == "ignore-database" || option == "init-command" ||
             option == "performance-schema-instrument";
    }
    return list || is_ini_include(name) ? repeating::adds_item : repeating::replaces;
  }

  void define(std::string_view name, line_value value, std::size_t at) {
    line_definition definition{{std::string(name)}, std::move(value), at};
    if (section_) definition.names.insert(definition.names.begin(), *section_);
    if (!from_.strict()) {
      const std::string& text = definition.value.text;
      if (definition.value.as == spelling::inferred) lines_.note_invisible(at, text);
      check_reopened_section(definition.names, at);
      if (text.find("%(") != text.npos || text.find("${") != text.npos || text.find("%%") != text.npos)
        lines_.note_once(at, "%(name)s, ${name} and %% are stored as they are written, and never expanded");
    }
    lines_.add(std::move(definition), rule_for(name));
  }

  const source& from_;
  std::string_view text_;
  ini_dialect dialect_;
  bool guessed_;
  line_collector& lines_;
  strict_ini_checks strict_;
  std::optional<std::string> section_;
  std::map<std::string_view, std::size_t> section_counts_;
  bool reopened_ = false;  // No dialect is chosen, and an earlier section has the name of the current one.
  std::set<std::string> names_since_reopening_;
  std::size_t at_ = 0;  // This is the end of the last line that was read.
};

}  // namespace

void read_ini(const source& from, std::string_view dialect, bool guessed, line_collector& lines,
              const key_collector& keys) {
  ini_reader(from, ini_dialect_of(dialect), guessed, lines, keys).read();
}

}  // namespace confman::files::detail
