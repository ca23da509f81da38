#include <fmt/format.h>
#include <yaml.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <map>
#include <set>

#include "document.hpp"

namespace confman::files::detail {
namespace {

struct event {
  yaml_event_type_t is = YAML_NO_EVENT;
  std::size_t at = 0;
  std::string text{};
  bool plain = false;      // text without quotes or tag
  std::size_t target = 0;  // of an alias: the event that it repeats
};

template <std::size_t Count>
[[nodiscard]] bool is_one_of(std::string_view word, const std::array<std::string_view, Count>& words) {
  return std::find(words.begin(), words.end(), word) != words.end();
}

constexpr std::array<std::string_view, 5> nothing{"", "~", "null", "Null", "NULL"};
constexpr std::array<std::string_view, 6> truths{"true", "True", "TRUE", "false", "False", "FALSE"};

[[nodiscard]] bool has_only(std::string_view text, std::string_view characters) {
  return text.find_first_not_of(characters) == std::string_view::npos;
}

// 1:30 is 90 in YAML 1.1: digits, then parts below 60.
[[nodiscard]] bool is_sexagesimal(std::string_view number) {
  std::size_t colon = number.find(':');
  if (colon == 0 || colon == std::string_view::npos || !has_only(number.substr(0, colon), "0123456789_"))
    return false;
  while (colon != std::string_view::npos) {
    number.remove_prefix(colon + 1);
    colon = number.find(':');
    const std::string_view part = number.substr(0, std::min(colon, number.find('.')));
    if (part.empty() || part.size() > 2 || !has_only(part, "0123456789") ||
        (part.size() == 2 && part[0] > '5'))
      return false;
  }
  return has_only(number, "0123456789_.");
}

// What is wrong with text without quotes that programs read in different ways; empty: nothing.
[[nodiscard]] std::string ambiguity(std::string_view text) {
  if (text.size() > 64) return {};
  constexpr std::array<std::string_view, 6> words{"yes", "no", "on", "off", "y", "n"};
  if (const std::string word = lower(text); is_one_of(word, words)) {
    const bool yes = word == "yes" || word == "on" || word == "y";
    return fmt::format("{0} means {1} to some programs and is text to others: write {1}, or \"{0}\"", text,
                       yes ? "true" : "false");
  }
  std::string_view number = text;
  if (number.starts_with('-') || number.starts_with('+')) number.remove_prefix(1);
  if (number.empty() || !is_digit(number.front())) return {};
  if (is_sexagesimal(number)) {
    return fmt::format(
        "{0} is a number of base 60 to some programs and text to others: write \"{0}\", or the number "
        "of seconds or minutes",
        text);
  }
  const bool prefixed = number.size() > 2 && number[0] == '0' && std::strchr("xob", number[1]) &&
                        has_only(number.substr(2), "0123456789abcdefABCDEF_");
  if (prefixed || (number.size() > 1 && number[0] == '0' && has_only(number, "0123456789_")) ||
      (has_only(number, "0123456789_.") && number.find('_') != std::string_view::npos)) {
    return fmt::format(
        "programs disagree about the number {0}: write it in plain decimal digits, or \"{0}\" if it is "
        "text",
        text);
  }
  return {};
}

// Those that JSON writes in another way, or not at all.
[[nodiscard]] bool is_other_number(std::string_view text) {
  if (is_json_number(text)) return false;
  const std::string_view digits = text.substr(text.starts_with('-') || text.starts_with('+') ? 1 : 0);
  return !as_json_number(text).empty() || lower(digits) == ".inf" || text == ".nan" || text == ".NaN" ||
         text == ".NAN";
}

// YAML 1.1 ends lines at these, also within quotes; YAML 1.2 doesn't.
void refuse_old_line_ends(const source& from) {
  for (const std::string_view character : {"\u0085", "\u2028", "\u2029"}) {
    const std::size_t at = from.text().find(character);
    if (at == std::string::npos) continue;
    from.refuse(at, fmt::format("the invisible character U+{0:04X} ends a line for some programs and not for "
                                "others: remove it, or write \\u{0:04X} in double quotes",
                                static_cast<std::uint32_t>(first_character(character))));
  }
}

// The events of a file, with aliases resolved to the places that they repeat.
class yaml_events {
 public:
  yaml_events(const source& from, std::size_t max_items) : from_(from) {
    const std::string& text = from.text();
    yaml_parser_set_input_string(&parser_.it, reinterpret_cast<const unsigned char*>(text.data()),
                                 text.size());
    yaml_parser_set_encoding(&parser_.it, YAML_UTF8_ENCODING);
    read(max_items);
  }

  [[nodiscard]] const event& operator[](std::size_t i) const { return all_[i]; }
  [[nodiscard]] bool empty() const noexcept { return all_.empty(); }

 private:
  // Both are freed whichever way the reading ends.
  struct owned_event {
    yaml_event_t it{};
    ~owned_event() { yaml_event_delete(&it); }
  };
  struct owned_parser {
    owned_parser() {
      if (!yaml_parser_initialize(&it)) throw std::bad_alloc();
    }
    owned_parser(const owned_parser&) = delete;
    owned_parser& operator=(const owned_parser&) = delete;
    ~owned_parser() { yaml_parser_delete(&it); }
    yaml_parser_t it;
  };

  void read(std::size_t max_items) {
    for (bool document = false;;) {
      owned_event next;
      if (!yaml_parser_parse(&parser_.it, &next.it)) refuse_syntax();
      const std::size_t at = place_of(next.it.start_mark);
      switch (next.it.type) {
        case YAML_STREAM_END_EVENT:
          return;
        case YAML_DOCUMENT_START_EVENT:
          if (document)
            from_.refuse(at, "a second document begins here: put each document into a file of its own");
          document = true;
          break;
        case YAML_STREAM_START_EVENT:
        case YAML_DOCUMENT_END_EVENT:
          break;
        default:
          // A name, a value, and the end of what has parts.
          if (all_.size() / 3 > max_items) refuse_too_many(from_, at, max_items);
          add(next.it, at);
      }
    }
  }

  void add(const yaml_event_t& from, std::size_t at) {
    event next{from.type, at};
    switch (from.type) {
      case YAML_SCALAR_EVENT: {
        const auto& scalar = from.data.scalar;
        check_tag(scalar.tag, "tag:yaml.org,2002:str", at);
        next.text.assign(reinterpret_cast<const char*>(scalar.value), scalar.length);
        next.plain = scalar.style == YAML_PLAIN_SCALAR_STYLE && !scalar.tag;
        remember(scalar.anchor);
        break;
      }
      case YAML_ALIAS_EVENT:
        resolve(next, reinterpret_cast<const char*>(from.data.alias.anchor));
        break;
      case YAML_SEQUENCE_START_EVENT:
        check_tag(from.data.sequence_start.tag, "tag:yaml.org,2002:seq", at);
        remember(from.data.sequence_start.anchor);
        begin(at);
        break;
      case YAML_MAPPING_START_EVENT:
        check_tag(from.data.mapping_start.tag, "tag:yaml.org,2002:map", at);
        remember(from.data.mapping_start.anchor);
        begin(at);
        break;
      default:
        open_.pop_back();
    }
    all_.push_back(std::move(next));
  }

  void begin(std::size_t at) {
    if (open_.size() == max_file_depth) refuse_too_deep(from_, at);
    open_.push_back(all_.size());
  }

  void remember(const yaml_char_t* anchor) {
    if (anchor) anchors_[reinterpret_cast<const char*>(anchor)] = all_.size();
  }

  void resolve(event& alias, const char* anchor) {
    const auto found = anchors_.find(anchor);
    if (found == anchors_.end())
      from_.refuse(alias.at,
                   fmt::format("*{0} repeats what &{0} marks, and nothing before it has that mark", anchor));
    if (std::find(open_.begin(), open_.end(), found->second) != open_.end())
      from_.refuse(alias.at, fmt::format("*{} stands in what it repeats", anchor));
    alias.target = found->second;
  }

  void check_tag(const yaml_char_t* tag, const char* harmless, std::size_t at) {
    const auto* const name = reinterpret_cast<const char*>(tag);
    if (!name || std::strcmp(name, "!") == 0 || std::strcmp(name, harmless) == 0) return;
    from_.refuse(at,
                 fmt::format("the tag {} asks for a conversion that only some programs know: write the text "
                             "itself, without the tag",
                             name));
  }

  [[nodiscard]] std::size_t place_of(const yaml_mark_t& mark) const {
    return from_.offset_of(mark.line + 1, mark.column + 1);
  }

  [[noreturn]] void refuse_syntax() const {
    if (parser_.it.error == YAML_MEMORY_ERROR) throw std::bad_alloc();
    const std::string& text = from_.text();
    if (parser_.it.error == YAML_READER_ERROR) {  // has an offset, and no mark
      from_.refuse(
          parser_.it.problem_offset,
          fmt::format("YAML doesn't allow the invisible character U+{0:04X}, often a trace of a wrong "
                      "encoding: remove it, or write \\u{0:04X} in double quotes",
                      parser_.it.problem_value));
    }
    const std::size_t at = place_of(parser_.it.problem_mark);
    // Behind a colon it looks like a space and is none; what libyaml then complains of is elsewhere.
    if (const std::size_t colon = text.find(":\u00a0"); colon < at)
      from_.refuse_invisible(colon + 1, "\u00a0");
    const char* advice = "";
    if (text[std::min(at, text.size())] == '\t')
      advice = ". This is a tab: indent with spaces";
    else if (parser_.it.problem && std::strstr(parser_.it.problem, "mapping values"))
      advice = ". Put quotes around text with a colon and a space in it, and indent names of one part alike";
    else if (parser_.it.problem && std::strstr(parser_.it.problem, "start any token"))
      advice = ". Put quotes around text that begins with this character";
    else if (parser_.it.problem && std::strstr(parser_.it.problem, "escape"))
      advice = ". In double quotes a backslash is written twice, in single quotes once";
    from_.refuse(at, fmt::format("not YAML: {}{}{}{}", parser_.it.context ? parser_.it.context : "",
                                 parser_.it.context ? ", " : "", parser_.it.problem ? parser_.it.problem : "",
                                 advice));
  }

  const source& from_;
  owned_parser parser_;
  std::vector<event> all_;
  std::vector<std::size_t> open_;
  std::map<std::string, std::size_t> anchors_;
};

// Makes a document of the events. What an alias repeats is made again, and counts again.
class yaml_builder {
 public:
  yaml_builder(const source& from, const yaml_events& events, const read_options& options)
      : from_(from), events_(events), options_(options) {}

  // Goes on behind the part that begins at event `i`.
  [[nodiscard]] node build(std::size_t& i, std::size_t depth = 0) {
    const event& first = events_[i++];
    if (depth > max_file_depth) refuse_too_deep(from_, first.at);
    if (first.is == YAML_ALIAS_EVENT) {
      std::size_t again = first.target;
      return build(again, depth + 1);
    }
    if (++items_ > options_.max_keys) refuse_too_many(from_, first.at, options_.max_keys);
    if (first.is == YAML_SCALAR_EVENT) return scalar(first);
    node part{first.is == YAML_MAPPING_START_EVENT ? node::kind::map : node::kind::list, first.at};
    if (part.is == node::kind::map) {
      members(i, part, depth);
    } else {
      while (events_[i].is != YAML_SEQUENCE_END_EVENT) part.items.push_back(build(i, depth + 1));
    }
    ++i;  // its end
    return part;
  }

 private:
  void count_bytes(const event& text) {
    bytes_ += text.text.size();
    if (bytes_ <= options_.max_bytes) return;
    from_.refuse(
        text.at,
        fmt::format("with what its aliases repeat, the file has more than {} bytes of text: write less, or "
                    "raise the option `max_bytes`",
                    options_.max_bytes),
        std::errc::file_too_large);
  }

  [[nodiscard]] node scalar(const event& from) {
    count_bytes(from);
    node value{node::kind::text, from.at};
    value.text = from.text;
    if (!from.plain) return value;
    from_.refuse_invisible(from.at, from.text);
    if (is_one_of(from.text, nothing)) {
      value.is = node::kind::nothing;
    } else if (is_one_of(from.text, truths)) {
      value.is = node::kind::literal;
      value.text = lower(from.text);
    } else if (const std::string problem = ambiguity(from.text); !problem.empty()) {
      from_.refuse(from.at, problem);
    } else if (is_json_number(from.text)) {
      value.is = node::kind::literal;
    } else if (is_other_number(from.text)) {
      value.is = node::kind::number;
    }
    return value;
  }

  // Programs that make a number or a truth of a name make text of that again, which can be another one: 1.10
  // becomes 1.1. The names y and n are text to those in use.
  void check_name(const std::string& name, std::size_t at) const {
    if (name.empty() || name.size() > 64 || lower(name) == "y" || lower(name) == "n") return;
    const bool whole = is_json_number(name) && name.find_first_of(".eE") == std::string::npos;
    if (is_one_of(name, nothing) || is_one_of(name, truths) || !ambiguity(name).empty() ||
        (!whole && is_json_number(name)) || is_other_number(name))
      from_.refuse(at, fmt::format("not every program reads the name {0} as this text: write \"{0}\"", name));
  }

  void members(std::size_t& i, node& part, std::size_t depth) {
    std::vector<node> merged;
    while (events_[i].is != YAML_MAPPING_END_EVENT) {
      const event& name = events_[i].is == YAML_ALIAS_EVENT ? events_[events_[i].target] : events_[i];
      const std::size_t name_at = events_[i++].at;
      if (name.is != YAML_SCALAR_EVENT)
        from_.refuse(name_at, "a name must be text: put quotes around it if it begins with [ or {");
      count_bytes(name);
      if (name.plain) from_.refuse_invisible(name_at, name.text);
      const event& begin = events_[i];
      node value = build(i, depth + 1);
      if (name.plain && name.text == "<<") {
        if (!merged.empty())
          from_.refuse(name_at, "a second << in this part: write one, with a list, such as <<: [*a, *b]");
        merged.push_back(std::move(value));
        continue;
      }
      if (name.plain) check_name(name.text, name_at);
      check_colon(begin, name_at);
      value.name = name.text;
      value.name_at = name_at;
      part.items.push_back(std::move(value));
    }
    if (!merged.empty()) merge(part, merged);
  }

  // Without a space behind its colon, "port:80" below "server:" is no name with a value, but the server's
  // text.
  void check_colon(const event& value, std::size_t name_at) const {
    const std::size_t colon = value.text.find(':');
    if (!value.plain || colon == std::string::npos || colon == 0 ||
        from_.line_of(value.at) == from_.line_of(name_at))
      return;
    const auto in_name = [](char c) {
      return is_letter(c) || is_digit(c) || c == '_' || c == '-' || c == '.';
    };
    if (std::all_of(value.text.begin(), value.text.begin() + static_cast<std::ptrdiff_t>(colon), in_name)) {
      from_.refuse(
          value.at,
          fmt::format("write a space behind the colon if {} is a name, or quotes around all of it if "
                      "it is text",
                      value.text.substr(0, colon)));
    }
  }

  // "<<" takes over what the names beside it don't say; of a list of maps, the first that says it counts.
  void merge(node& part, std::vector<node>& merged) {
    std::set<std::string> names;
    for (const node& item : part.items) names.insert(item.name);
    const auto take = [&](node& other) {
      if (other.is != node::kind::map) from_.refuse(other.at, "<< takes a map, or a list of maps");
      sort_names(from_, other);  // refuses what is there twice, of which only one would be left
      for (node& item : other.items)
        if (names.insert(item.name).second) part.items.push_back(std::move(item));
    };
    for (node& other : merged) {
      if (other.is == node::kind::list)
        for (node& each : other.items) take(each);
      else
        take(other);
    }
  }

  const source& from_;
  const yaml_events& events_;
  const read_options& options_;
  std::size_t items_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace

node read_yaml(const source& from, const read_options& options) {
  refuse_old_line_ends(from);
  const yaml_events events(from, options.max_keys);
  if (events.empty()) return {};
  std::size_t first = 0;
  return yaml_builder(from, events, options).build(first);
}

}  // namespace confman::files::detail
