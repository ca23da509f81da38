// Without this, yaml.h asks Visual C++ for the functions of a DLL, and a static libyaml does not link. With
// it, both kinds link, since libyaml exports no data.
#if !defined(YAML_DECLARE_STATIC)
#define YAML_DECLARE_STATIC
#endif

#include "yaml_parser.hpp"

#include <fmt/format.h>
#include <yaml.h>

#include <algorithm>
#include <optional>
#include <set>

#include "document.hpp"

namespace confman::files::detail {
namespace {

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

// libyaml compares each %TAG directive with all earlier ones before it reports any of them.
void refuse_many_directives(const source& from) {
  constexpr std::size_t most = 100;
  const std::string& text = from.text();
  std::size_t count = text.starts_with("%TAG") ? 1 : 0;
  for (std::size_t at = text.find("\n%TAG"); at != std::string::npos; at = text.find("\n%TAG", at + 1)) {
    if (++count <= most) continue;
    from.refuse(at + 1,
                fmt::format("more than {} %TAG directives: remove them, and write each tag in full", most),
                std::errc::value_too_large);
  }
}

// Gives libyaml the text. After each word or line of a scalar, libyaml clears a buffer as large as the
// longest run of white space in that scalar, which takes quadratic time. This class ends the input before
// that adds up.
class yaml_input {
 public:
  explicit yaml_input(std::string_view text) noexcept
      : text_(text), budget_((std::uint64_t{1} << 28) + std::uint64_t{128} * text.size()) {}

  static int read(void* self, unsigned char* buffer, std::size_t room, std::size_t* size) noexcept {
    yaml_input& input = *static_cast<yaml_input*>(self);
    // The pieces are small, so that little is read beyond the scalar that libyaml is scanning.
    const std::string_view piece = input.text_.substr(input.at_, std::min<std::size_t>(room, 256));
    for (const char c : piece) input.count(c);
    if (input.exhausted()) return 0;
    std::copy(piece.begin(), piece.end(), buffer);
    *size = piece.size();
    return 1;
  }

  // libyaml frees its buffers at the end of each scalar.
  void end_scalar() noexcept { longest_ = 0; }
  [[nodiscard]] bool exhausted() const noexcept { return cleared_ > budget_; }
  // Returns the work so far, as the number of bytes that could be parsed in the same time.
  [[nodiscard]] std::uint64_t work() const noexcept { return at_ + cleared_ / 32; }
  [[nodiscard]] std::size_t longest_at() const noexcept { return longest_at_; }

 private:
  void count(char c) noexcept {
    if (is_blank(c) || c == '\n') {
      ++run_;
    } else {
      if (run_ > longest_) {
        longest_ = run_;
        longest_at_ = at_ - run_;
      }
      if (run_ != 0) cleared_ += longest_;
      run_ = 0;
    }
    ++at_;
  }

  std::string_view text_;
  std::uint64_t budget_;
  std::uint64_t cleared_ = 0;
  std::size_t at_ = 0;
  std::size_t run_ = 0;
  std::size_t longest_ = 0;
  std::size_t longest_at_ = 0;
};

constexpr std::string_view yaml_separators = " \t\n,[]{}";

// libyaml misreads or rejects a few valid constructs, such as {?a: b}, [:a] and &a.b. When it reaches one,
// the characters are replaced in a copy of the text, and parsing starts again. Offsets do not change, so the
// replaced characters can be taken from the original.
struct yaml_repairs {
  std::string text{};                    // The copy is empty until the first repair.
  std::set<std::size_t> indicators{};    // Plain scalars begin with ? or : at these offsets.
  std::set<std::string_view> anchors{};  // libyaml does not accept these names.
  std::size_t last = 0;                  // This is the offset of the latest repair.
};

// A yaml_pass is one run of libyaml over the text.
class yaml_pass {
 public:
  yaml_pass(const source& from, std::string_view dialect, yaml_repairs& repairs)
      : from_(from),
        text_(from.text()),
        dialect_(dialect),
        repairs_(repairs),
        input_(repairs.text.empty() ? text_ : repairs.text) {
    yaml_parser_set_input(&parser_.it, &yaml_input::read, &input_);
    yaml_parser_set_encoding(&parser_.it, YAML_UTF8_ENCODING);
  }

  // Returns false if it has stopped to make a repair.
  [[nodiscard]] bool run(const std::function<void(const yaml_item&)>& receive) {
    for (;;) {
      owned_event next;
      if (!yaml_parser_parse(&parser_.it, &next.it)) {
        if (repair_error()) return false;
        refuse_syntax();
      }
      if (next.it.type == YAML_STREAM_END_EVENT) break;
      if (next.it.type == YAML_STREAM_START_EVENT || next.it.type == YAML_DOCUMENT_END_EVENT) continue;
      yaml_item item = item_of(next.it);
      if (item.is != yaml_part::document && item.is != yaml_part::end) {
        if (repair_misreading(item)) return false;
        if (item.is == yaml_part::scalar) correct_scalar(item, next.it);
      }
      track(item);
      receive(item);
    }
    if (restored_ != repairs_.indicators.size())
      from_.refuse(*repairs_.indicators.begin(),
                   "inside [] and {}, put quotes around text that has a word beginning with ? or :");
    return true;
  }

  [[nodiscard]] std::uint64_t work() const noexcept { return input_.work(); }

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

  [[nodiscard]] static std::string_view view_of(const yaml_char_t* text) {
    return text ? reinterpret_cast<const char*>(text) : "";
  }

  [[nodiscard]] yaml_item item_of(const yaml_event_t& event) {
    const std::size_t at = place_of(event.start_mark);
    const auto& data = event.data;
    switch (event.type) {
      case YAML_DOCUMENT_START_EVENT: {
        const yaml_version_directive_t* const version = data.document_start.version_directive;
        version_ = !version ? "" : version->minor == 1 ? "1.1" : "1.2";
        return {yaml_part::document, at, version_};
      }
      case YAML_SCALAR_EVENT:
        input_.end_scalar();
        return {yaml_part::scalar,
                at,
                {reinterpret_cast<const char*>(data.scalar.value), data.scalar.length},
                view_of(data.scalar.anchor),
                view_of(data.scalar.tag),
                data.scalar.style == YAML_PLAIN_SCALAR_STYLE};
      case YAML_ALIAS_EVENT:
        return {yaml_part::alias, at, {}, view_of(data.alias.anchor)};
      case YAML_SEQUENCE_START_EVENT:
        return {
            yaml_part::list, at, {}, view_of(data.sequence_start.anchor), view_of(data.sequence_start.tag)};
      case YAML_MAPPING_START_EVENT:
        return {yaml_part::map, at, {}, view_of(data.mapping_start.anchor), view_of(data.mapping_start.tag)};
      default:
        return {yaml_part::end, at};
    }
  }

  // Checks the limits that protect libyaml, and remembers what later items and errors depend on.
  void track(const yaml_item& item) {
    if (item.is == yaml_part::end) --depth_;
    if ((item.is == yaml_part::list || item.is == yaml_part::map) && depth_++ == max_file_depth)
      refuse_too_deep(from_, item.at);
    // libyaml copies the prefix of a %TAG directive into each tag.
    tag_bytes_ += item.tag.size();
    if (tag_bytes_ > (std::uint64_t{1} << 20) + std::uint64_t{16} * text_.size())
      from_.refuse(item.at, "the tags are too long once their %TAG prefixes are added: shorten the prefixes",
                   std::errc::value_too_large);
    after_empty_ = item.plain && item.text.empty();
    if (!template_at_ && item.is == yaml_part::map && text_.substr(item.at).starts_with("{{"))
      template_at_ = item.at;
  }

  [[nodiscard]] char character(std::size_t at) const { return at < text_.size() ? text_[at] : '\n'; }
  [[nodiscard]] std::size_t bounded(std::size_t found) const { return std::min(found, text_.size()); }
  [[nodiscard]] bool is_separator(std::size_t at) const {
    return yaml_separators.find(character(at)) != std::string_view::npos;
  }

  // Returns the offset after the tag or anchor at `at`, and after the white space and comments that follow.
  [[nodiscard]] std::size_t after_property(std::size_t at) const {
    at = bounded(text_.find_first_not_of(" \t\n", text_.find_first_of(" \t\n", at)));
    while (character(at) == '#') at = bounded(text_.find_first_not_of(" \t\n", text_.find('\n', at)));
    return at;
  }

  // Precondition: the scalar is not empty.
  [[nodiscard]] std::size_t content_of(const yaml_item& scalar) const {
    const std::size_t at = scalar.anchor.empty() ? scalar.at : after_property(scalar.at);
    return scalar.tag.empty() ? at : after_property(at);
  }

  // Returns the name that YAML 1.2 reads after the & or * at `at`.
  [[nodiscard]] std::string_view name_after(std::size_t at) const {
    const std::string_view rest = text_.substr(bounded(at + 1));
    return rest.substr(0, rest.find_first_of(yaml_separators));
  }

  // Returns false if the copy already has these characters, because another pass would then not help.
  [[nodiscard]] bool replace(std::size_t at, std::size_t size, char with) {
    if (repairs_.text.empty()) repairs_.text = text_;
    const std::string replacement(size, with);
    if (repairs_.text.compare(at, size, replacement) == 0) return false;
    repairs_.text.replace(at, size, replacement);
    repairs_.last = at;
    return true;
  }

  [[nodiscard]] bool repair_indicator(std::size_t at) {
    if ((character(at) != '?' && character(at) != ':') || is_separator(at + 1)) return false;
    // In ??a, libyaml reports the second character first.
    if (repairs_.indicators.erase(at + 1) != 0) repairs_.text[at + 1] = text_[at + 1];
    repairs_.indicators.insert(at);
    return replace(at, 1, 'x');
  }

  [[nodiscard]] bool repair_name(std::size_t at) {
    const std::string_view name = name_after(at);
    // Replacing a character of several bytes would move the columns after it.
    if (std::any_of(name.begin(), name.end(), [](char c) { return (c & 0x80) != 0; }))
      from_.refuse(at,
                   "the name of an anchor or alias must be ASCII: rename it, or put quotes around text "
                   "that begins with & or *");
    if (character(at) == '&') repairs_.anchors.insert(name);
    return replace(at + 1, name.size(), '_');
  }

  // Returns true after a repair. Otherwise the item has the anchor's original name.
  [[nodiscard]] bool repair_misreading(yaml_item& item) {
    const char before = item.at == 0 ? '\n' : character(item.at - 1);
    if ((before == '?' || (before == ':' && after_empty_)) && repair_indicator(item.at - 1)) return true;
    if (item.anchor.empty()) return false;
    const std::size_t at = character(item.at) == '!' ? after_property(item.at) : item.at;
    const std::string_view name = name_after(at);
    if (name.size() == item.anchor.size()) {
      item.anchor = name;
      return false;
    }
    // In `*a: 1`, the colon is part of the name only if such an anchor exists.
    return (item.is != yaml_part::alias || repairs_.anchors.contains(name)) && repair_name(at);
  }

  [[nodiscard]] bool repair_error() {
    const std::size_t at = place_of(parser_.it.problem_mark);
    if (parser_.it.error == YAML_PARSER_ERROR) return repair_indicator(at);
    if (parser_.it.error != YAML_SCANNER_ERROR) return false;
    if (error_has("scanning an anchor") || error_has("scanning an alias"))
      return repair_name(place_of(parser_.it.context_mark));
    // Tabs are allowed before a comment and at the end of a line. In a block scalar they might be content.
    const std::size_t end = bounded(text_.find_first_not_of(" \t", at));
    return character(at) == '\t' && !error_has("block scalar") &&
           (character(end) == '\n' || character(end) == '#') && replace(at, end - at, ' ');
  }

  void correct_scalar(yaml_item& scalar, const yaml_event_t& event) {
    const yaml_scalar_style_t style = event.data.scalar.style;
    if (style == YAML_LITERAL_SCALAR_STYLE || style == YAML_FOLDED_SCALAR_STYLE)
      return correct_last_line(scalar, place_of(event.end_mark));
    if (!scalar.plain || scalar.text.empty() || repairs_.indicators.empty()) return;
    const std::size_t at = content_of(scalar);
    if (!repairs_.indicators.contains(at)) return;
    corrected_ = scalar.text;
    corrected_.front() = text_[at];
    scalar.text = corrected_;
    ++restored_;
  }

  // If a block scalar ends the file with a line of spaces and no line break, YAML 1.2 parsers add the break.
  void correct_last_line(yaml_item& block, std::size_t end) {
    const std::string_view dialect = dialect_.empty() ? version_ : dialect_;
    if (from_.strict() || dialect == "1.1" || !text_.ends_with(' ') ||
        text_.find_first_not_of(' ', end) != std::string_view::npos)
      return;
    const std::size_t line = text_.find_last_not_of(' ');
    const char first = character(content_of(block) + 1);
    const char chomping = is_digit(first) ? character(content_of(block) + 2) : first;
    if (character(line) != '\n' || chomping == '-' || (chomping != '+' && !block.text.ends_with(' '))) return;
    if (dialect.empty()) {
      from_.problem(
          line + 1,
          worded("YAML parsers disagree on whether this last line of spaces ends with a line break: remove "
                 "the spaces, or set [[file.dialect|the option `dialect`]] to 1.1 or 1.2"));
    }
    corrected_ = std::string(block.text) + '\n';
    block.text = corrected_;
  }

  [[nodiscard]] std::size_t place_of(const yaml_mark_t& mark) const {
    return from_.offset_of(mark.line + 1, mark.column + 1);
  }

  [[nodiscard]] bool error_has(std::string_view words) const {
    const auto has = [&](const char* text) {
      return text && std::string_view(text).find(words) != std::string_view::npos;
    };
    return has(parser_.it.context) || has(parser_.it.problem);
  }

  // Returns the offset of a {{ or {% that encloses `at`, or begins its line or a value in that line.
  [[nodiscard]] std::optional<std::size_t> template_in_line(std::size_t at) const {
    const std::size_t begin = from_.offset_of(from_.line_of(at), 1);
    const std::string_view line = text_.substr(begin, text_.find('\n', begin) - begin);
    const std::size_t open = line.substr(0, at - begin).rfind("{{");
    if (open != std::string_view::npos && line.find("}}", open) > at - begin) return begin + open;
    const std::size_t found = std::min(line.find("{{"), line.find("{%"));
    if (found == std::string_view::npos) return std::nullopt;
    const std::string_view before = trimmed(line.substr(0, found));
    if (!before.empty() && !before.ends_with(':') && !before.ends_with('-')) return std::nullopt;
    return begin + found;
  }

  // Returns the text between the start of its line and `at`, without blanks at its ends.
  [[nodiscard]] std::string_view line_before(std::size_t at) const {
    const std::size_t begin = from_.offset_of(from_.line_of(at), 1);
    return trimmed(text_.substr(begin, at - begin));
  }

  // libyaml notices that something is unfinished only in a later line, so this advice names the first one.
  [[nodiscard]] std::string advice_on_unfinished(std::size_t at) const {
    const std::size_t begin = place_of(parser_.it.context_mark), line = from_.line_of(begin);
    if (error_has("quoted scalar") && error_has("found unexpected"))
      return fmt::format(". Close the quote that begins in line {}", line);
    if (error_has("simple key"))
      return fmt::format(". Write a colon and a space after the name in line {}, or indent that line", line);
    if (!error_has("expected ','") || (character(at) == ':' && line_before(at).empty())) return {};
    return fmt::format(
        ". Close the {} in line {}, write commas between its items, and put quotes around text that has "
        "brackets or braces",
        error_has("flow mapping") ? '{' : '[', line);
  }

  [[nodiscard]] std::string_view advice(std::size_t at) const {
    if (error_has("indentation space"))
      return ". This is a tab: indent with spaces, and if the text of a block begins with a tab, state the "
             "block's indentation, as in |2";
    if (character(at) == '\t') return ". This is a tab: indent with spaces";
    if (error_has("mapping values"))
      return ". Put quotes around any value that contains a colon followed by a space, and indent all names "
             "in a mapping equally";
    if (error_has("start any token")) return ". Put quotes around text that begins with this character";
    if (error_has("invalid Unicode"))
      return ". Write the character itself, or one escape such as \\U0001F600 in place of a surrogate pair";
    if (error_has("escape") && !error_has("URI"))
      return ". Write a backslash twice in double quotes, or once in single quotes";
    if (error_has("directive") || error_has("incompatible"))
      return ". Remove the directive: only %YAML 1.1, %YAML 1.2 and %TAG are supported";
    if (error_has("unexpected ':'")) return ". Write a space after the colon, or put quotes around the text";
    if (error_has("a tag") || error_has("tag handle") || error_has("an anchor") || error_has("an alias"))
      return ". Put quotes around text that begins with !, & or *";
    if (character(at) == ':') return ". Write a name and its colon on one line, and an empty name as \"\"";
    if (error_has("<document start>"))
      return ". Begin each document with ---, and indent no line less than the document's first";
    if (error_has("expected key") || error_has("'-' indicator"))
      return ". Indent all entries of a mapping or list equally, and put quotes around a whole value, not a "
             "part of it";
    return {};
  }

  [[noreturn]] void refuse_syntax() const {
    if (parser_.it.error == YAML_MEMORY_ERROR) throw std::bad_alloc();
    if (input_.exhausted()) {
      from_.refuse(input_.longest_at(),
                   "there are too many consecutive spaces or empty lines to parse efficiently: remove some",
                   std::errc::value_too_large);
    }
    if (parser_.it.error == YAML_READER_ERROR) {  // has an offset, and no mark
      from_.refuse(parser_.it.problem_offset,
                   fmt::format("YAML doesn't allow the invisible character U+{0:04X}, often a sign of a "
                               "wrong encoding: remove it, or write \\u{0:04X} in double quotes",
                               parser_.it.problem_value));
    }
    const std::size_t at = place_of(parser_.it.problem_mark);
    // A no-break space after a name's colon makes libyaml fail in a later line. In a value it is harmless.
    if (const std::size_t colon = text_.substr(0, at).rfind(":\u00a0");
        colon != std::string_view::npos &&
        line_before(colon).find_first_of(":#\"'") == std::string_view::npos) {
      from_.problem(
          colon + 1,
          "found an invisible character, U+00A0 (common in text copied from a web page): replace it "
          "with a space");
    }
    std::optional<std::size_t> found = template_at_ ? template_at_ : template_in_line(at);
    if (!found && parser_.it.context) found = template_in_line(place_of(parser_.it.context_mark));
    if (found) from_.refuse(*found, fmt::format("not YAML: {}", yaml_template_advice));
    const std::string unfinished = advice_on_unfinished(at);
    from_.refuse(at, fmt::format("not YAML: {}{}{}{}", parser_.it.context ? parser_.it.context : "",
                                 parser_.it.context ? ", " : "", parser_.it.problem ? parser_.it.problem : "",
                                 unfinished.empty() ? advice(at) : std::string_view(unfinished)));
  }

  const source& from_;
  std::string_view text_;
  std::string_view dialect_;
  yaml_repairs& repairs_;
  yaml_input input_;
  owned_parser parser_;
  std::string_view version_;  // of the current document
  std::string corrected_;     // The current scalar's text is here if it differs from libyaml's.
  std::optional<std::size_t> template_at_;
  std::uint64_t tag_bytes_ = 0;
  std::size_t depth_ = 0;
  std::size_t restored_ = 0;  // This many of the replaced indicators have been put back.
  bool after_empty_ = false;  // The previous item was an empty plain scalar.
};

}  // namespace

void parse_yaml(const source& from, std::string_view dialect,
                const std::function<void(const yaml_item&)>& receive, const std::function<void()>& restart) {
  refuse_old_line_ends(from);
  refuse_many_directives(from);
  // The limit keeps the time of all passes linear in the size of the file.
  const std::uint64_t limit = (std::uint64_t{4} << 20) + std::uint64_t{4} * from.text().size();
  yaml_repairs repairs;
  for (std::uint64_t work = 0; work <= limit; restart()) {
    yaml_pass pass(from, dialect, repairs);
    if (pass.run(receive)) return;
    work += pass.work();
  }
  from.refuse(repairs.last,
              "there are too many places like this one to parse efficiently: inside [] and {}, put quotes "
              "around text that begins with ? or :, name anchors with letters, digits, - and _, and remove "
              "tabs from empty lines",
              std::errc::value_too_large);
}

}  // namespace confman::files::detail
