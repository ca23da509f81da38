#include <fmt/format.h>

// The one that cereal's JSON archive uses: upstream cereal brings its own copy, Debian's takes the package.
#if __has_include(<cereal/external/rapidjson/reader.h>)
#include <cereal/external/rapidjson/error/en.h>
#include <cereal/external/rapidjson/reader.h>
#else
#include <rapidjson/error/en.h>
#include <rapidjson/reader.h>
#endif

#include <algorithm>

#include "document.hpp"

namespace confman::files::detail {
namespace {

// RapidJSON copies its own streams while it reads a token, so that they don't tell where they are.
class json_stream {
 public:
  using Ch = char;
  explicit json_stream(const std::string& text) noexcept : text_(text.c_str()) {}
  [[nodiscard]] char Peek() const noexcept { return text_[at_]; }
  char Take() noexcept { return text_[at_++]; }
  [[nodiscard]] std::size_t Tell() const noexcept { return at_; }
  // Only a stream that is written to has these.
  char* PutBegin() noexcept { return nullptr; }
  void Put(char) noexcept {}
  void Flush() noexcept {}
  std::size_t PutEnd(char*) noexcept { return 0; }

 private:
  const char* text_;  // a NUL ends it
  std::size_t at_ = 0;
};

// Returns the number or word that begins at `at`.
std::string_view json_token(std::string_view text, std::size_t at) {
  std::size_t end = at;
  const auto fits = [](char c) { return is_digit(c) || is_letter(c) || c == '+' || c == '-' || c == '.'; };
  while (end < text.size() && fits(text[end])) ++end;
  return text.substr(at, end - at);
}

// RapidJSON refuses numbers beyond the range of a double, such as 1e400, even if it only passes on their
// text. This replaces each number with 0 and spaces, also the NaN and Infinity that Python reads and writes.
std::string with_zeros(std::string text) {
  for (std::size_t at = 0; at < text.size();) {
    const std::string_view rest = std::string_view(text).substr(at), token = json_token(text, at);
    if (rest.starts_with('"')) {
      for (++at; at < text.size() && text[at] != '"'; ++at) at += text[at] == '\\' ? 1u : 0u;
      ++at;
    } else if (rest.starts_with("//") || rest.starts_with("/*")) {
      const std::string_view end = rest[1] == '/' ? "\n" : "*/";
      at += std::min(rest.find(end, 2), rest.size()) + end.size();
    } else {
      if (is_json_number(token) || token == "NaN" || token == "Infinity" || token == "-Infinity") {
        std::fill_n(&text[at], token.size(), ' ');
        text[at] = '0';
      }
      at += std::max<std::size_t>(1, token.size());
    }
  }
  return text;
}

// Counts the values first, since their nodes take 50 times the memory of the shortest text.
class json_counter : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, json_counter> {
 public:
  json_counter(const source& from, const json_stream& in, std::size_t max_items)
      : from_(from), in_(in), max_items_(max_items) {}

  bool Default() {
    if (++items_ > max_items_) refuse_too_many(from_, in_.Tell(), max_items_);
    return true;
  }
  bool Key(const char*, unsigned length, bool) {
    path_ = open_.back() + length;
    paths_.add(path_, in_.Tell());
    return true;
  }
  bool StartObject() {
    open_.push_back(path_ + 1);
    return open_.size() <= max_file_depth && Default();  // The builder refuses the depth.
  }
  bool EndObject(unsigned) {
    path_ = open_.back() - 1;
    open_.pop_back();
    return true;
  }
  bool StartArray() { return StartObject(); }
  bool EndArray(unsigned count) { return EndObject(count); }

 private:
  const source& from_;
  const json_stream& in_;
  std::size_t max_items_;
  std::size_t items_ = 0;
  std::size_t path_ = 0;           // the bytes of the current value's path
  std::vector<std::size_t> open_;  // the same for each open map or list, with the '/' after it
  path_budget paths_{from_};
};

// Builds the document; RapidJSON calls it for each token.
class json_builder {
 public:
  json_builder(const source& from, const json_stream& in) : from_(from), in_(in) {}

  [[nodiscard]] node take() { return std::move(root_); }

  bool Null() {
    node value{node::kind::nothing, in_.Tell() - 4};
    value.text = "null";
    return add(std::move(value));
  }
  bool Bool(bool yes) {
    node value{node::kind::literal, in_.Tell() - (yes ? 4 : 5)};
    value.text = yes ? "true" : "false";
    return add(std::move(value));
  }
  bool RawNumber(const char* digits, unsigned length, bool) {
    node value{node::kind::literal, in_.Tell() - length};
    value.text = from_.strict() ? std::string_view(digits, length) : json_token(from_.text(), value.at);
    if (!is_json_number(value.text)) value.is = node::kind::number;
    return add(std::move(value));
  }
  bool String(const char* text, unsigned length, bool) {
    node value{node::kind::text, start_of_string()};
    value.text = whole_characters({text, length}, value.at);
    return add(std::move(value));
  }
  bool Key(const char* text, unsigned length, bool) {
    name_at_ = start_of_string();
    name_ = whole_characters({text, length}, name_at_);
    return true;
  }
  bool StartObject() { return open(node::kind::map); }
  bool StartArray() { return open(node::kind::list); }
  bool EndObject(unsigned) { return close(); }
  bool EndArray(unsigned) { return close(); }
  // Not called: numbers come as text.
  bool Int(int) { return false; }
  bool Uint(unsigned) { return false; }
  bool Int64(std::int64_t) { return false; }
  bool Uint64(std::uint64_t) { return false; }
  bool Double(double) { return false; }

 private:
  // RapidJSON refuses the first half of a UTF-16 pair without the second, but makes bytes of the second
  // alone.
  [[nodiscard]] std::string_view whole_characters(std::string_view text, std::size_t at) const {
    if (!is_utf8(text))
      from_.problem(at,
                    "this string has an unpaired low surrogate (\\uDC00 to \\uDFFF), which is only half of a "
                    "character: put its high surrogate before it");
    return text;
  }

  // The quote before the last one that no backslash escapes.
  [[nodiscard]] std::size_t start_of_string() const {
    const std::string& text = from_.text();
    std::size_t at = in_.Tell() - 1;
    for (std::size_t escapes = 1; escapes % 2 == 1;) {
      at = text.rfind('"', at - 1);
      for (escapes = 0; escapes < at && text[at - 1 - escapes] == '\\';) ++escapes;
    }
    return at;
  }

  bool add(node value) {
    value.name = std::move(name_);
    value.name_at = open_.empty() || open_.back().is == node::kind::list ? value.at : name_at_;
    name_.clear();
    if (open_.empty())
      root_ = std::move(value);
    else
      open_.back().items.push_back(std::move(value));
    return true;
  }

  bool open(node::kind is) {
    node value{is, in_.Tell()};  // still at the bracket
    if (open_.size() == max_file_depth) refuse_too_deep(from_, value.at);
    value.name = std::move(name_);
    value.name_at = name_at_;
    name_.clear();
    open_.push_back(std::move(value));
    return true;
  }

  bool close() {
    node value = std::move(open_.back());
    open_.pop_back();
    name_ = std::move(value.name);
    name_at_ = value.name_at;
    return add(std::move(value));
  }

  const source& from_;
  const json_stream& in_;
  node root_;
  std::vector<node> open_;
  std::string name_;
  std::size_t name_at_ = 0;
};

bool has_other_number(const node& value) {
  return value.is == node::kind::number || std::ranges::any_of(value.items, has_other_number);
}

const char* advice(rapidjson::ParseErrorCode code) {
  switch (code) {
    case rapidjson::kParseErrorNumberTooBig:
      return " Put quotes around it, to keep its digits as text.";
    case rapidjson::kParseErrorValueInvalid:
      return " Text goes in straight double quotes; only numbers, true and false need no quotes.";
    case rapidjson::kParseErrorObjectMissName:
      return " Names go in straight double quotes.";
    case rapidjson::kParseErrorStringEscapeInvalid:
    case rapidjson::kParseErrorStringInvalidEncoding:
      return " In quotes, write \\\\ for a backslash, \\n for a new line, \\t for a tab.";
    case rapidjson::kParseErrorStringUnicodeSurrogateInvalid:
      return " Put a low surrogate (\\uDC00 to \\uDFFF) after this high one, or write the character itself.";
    case rapidjson::kParseErrorDocumentRootNotSingular:
      return " Remove the rest, or put each value into a file of its own.";
    case rapidjson::kParseErrorUnspecificSyntaxError:
      return " A comment begins with //, or is enclosed in /* and */.";
    case rapidjson::kParseErrorDocumentEmpty:
      return " Write {} for a file without keys.";
    default:
      return "";
  }
}

}  // namespace

node read_json(const source& from, const read_options& options) {
  using namespace rapidjson;
  // Iterative: what is nested deeply must not cost the stack. Numbers stay as they were written.
  constexpr unsigned flags = kParseIterativeFlag | kParseValidateEncodingFlag | kParseNumbersAsStringsFlag |
                             kParseCommentsFlag | kParseTrailingCommasFlag;
  const std::string zeros = from.strict() ? std::string() : with_zeros(from.text());
  const std::string& text = from.strict() ? from.text() : zeros;
  json_stream counted(text);
  json_counter counter(from, counted, options.max_keys);
  (void)Reader().Parse<flags>(counted, counter);  // The second pass reports errors of syntax.
  json_stream in(text);
  json_builder builder(from, in);
  Reader reader;
  const ParseResult done = reader.Parse<flags>(in, builder);
  // An empty file and an unfinished comment have their own advice.
  if (done.IsError() && done.Code() != kParseErrorDocumentEmpty &&
      done.Code() != kParseErrorUnspecificSyntaxError &&
      text.find_first_not_of(" \t\n", done.Offset()) == text.npos)
    from.refuse(done.Offset(),
                "not JSON: the text ends too early, so it may be truncated. Get a complete copy, or add the "
                "missing quotes and brackets");
  if (done.IsError())
    from.refuse(done.Offset(),
                fmt::format("not JSON: {}{}", GetParseError_En(done.Code()), advice(done.Code())));
  return builder.take();
}

std::optional<node> parse_list(std::string_view value, bool strict) {
  if (!value.starts_with('[') || !value.ends_with(']') || value.find('\0') != value.npos || !is_utf8(value))
    return std::nullopt;
  try {
    findings found;
    const source from({}, std::string(value), strict ? nullptr : &found);
    read_options unlimited;
    unlimited.max_keys = value.size();
    node list = read_json(from, unlimited);
    sort_names(from, list);
    if (found.problems.empty() && found.notes.empty() && !has_other_number(list)) return list;
  } catch (const refusal&) {
    return std::nullopt;  // The value is other text that begins with a bracket.
  }
  return std::nullopt;
}

bool is_stored_as(const node& list, std::string_view value) {
  std::string again;
  write_value(again, list, list_style::compact);
  return again == value;
}

std::optional<node> as_list(std::string_view value) {
  std::optional<node> list = parse_list(value, true);
  if (list && !is_stored_as(*list, value)) list.reset();
  return list;
}

}  // namespace confman::files::detail
