// This file stores a layout as JSON, and validates a stored layout.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "confman/api/map/limits.hpp"
#include "document.hpp"

namespace confman::files {
namespace detail {
namespace {

// Both arrays are in the order of their enumerations.
constexpr std::array<std::string_view, 10> format_words{"json", "yaml",      "toml",   "env",  "properties",
                                                        "ini",  "directory", "gflags", "etcd", "consul"};
constexpr std::array<std::string_view, 13> spelling_words{
    "inferred", "text",          "bare",      "hexadecimal", "octal", "zero_octal", "binary",
    "no_value", "single_quoted", "reference", "repeated",    "null",  "empty_map"};
static_assert(format_words.size() == static_cast<std::size_t>(file_format::consul) + 1);
static_assert(spelling_words.size() == static_cast<std::size_t>(spelling::empty_map) + 1);

std::string spelling_member(spelling as) {
  if (as == spelling::inferred) return {};
  return fmt::format(R"(,"as":"{}")", spelling_words.at(static_cast<std::size_t>(as)));
}

template <class Item, class Text>
std::string list_member(std::string_view name, const std::vector<Item>& items, Text text_of) {
  if (items.empty()) return {};
  std::string out = fmt::format(R"(,"{}":[)", name);
  for (const Item& item : items) out += text_of(item) + ',';
  out.back() = ']';
  return out;
}

std::string text_member(std::string_view name, const std::string& text) {
  return text.empty() ? "" : fmt::format(R"(,"{}":{})", name, in_quotes(text));
}

std::string number_member(std::string_view name, std::size_t number) {
  return number == 0 ? "" : fmt::format(R"(,"{}":{})", name, number);
}

std::string stored_item(const layout_item& item) {
  return R"({"position":)" + std::to_string(item.position) + spelling_member(item.as) +
         (item.bare_name ? R"(,"bare_name":true)" : "") + text_member("tag", item.tag) + '}';
}

std::string stored_entry(const layout_entry& entry) {
  return R"({"path":)" + in_quotes(entry.path) + spelling_member(entry.as) +
         list_member("names", entry.names, in_quotes) +
         list_member("bare_names", entry.bare_names, [](std::size_t i) { return std::to_string(i); }) +
         list_member("items", entry.items, stored_item) + number_member("list_size", entry.list_size) +
         list_member("tags", entry.tags, in_quotes) + number_member("order", entry.order) +
         text_member("fingerprint", entry.fingerprint) + '}';
}

// It ignores unknown members, so that a later release can add some without changing the version.
class layout_parser {
 public:
  explicit layout_parser(const source& from) : from_(from) {}

  [[nodiscard]] file_layout layout(const node& stored) const {
    const node& version = required(stored, "version");
    if (number(version) != 1) from_.refuse(version.at, "this release reads only version 1");
    file_layout read{word<file_format>(required(stored, "format"), format_words)};
    for (const node& member : stored.items) {
      if (member.name == "dialect") read.dialect = text(member);
      if (member.name == "yaml_version") read.yaml_version = text(member);
      if (member.name == "root") read.root = path(member);
      if (member.name != "entries") continue;
      for (const node& each : list(member)) read.entries.push_back(entry(each));
      check_order(member, read.entries, &layout_entry::path);
    }
    return read;
  }

 private:
  [[nodiscard]] layout_entry entry(const node& stored) const {
    layout_entry read{path(required(stored, "path"))};
    for (const node& member : stored.items) {
      if (member.name == "as") {
        read.as = word<spelling>(member, spelling_words);
      } else if (member.name == "list_size") {
        read.list_size = number(member);
      } else if (member.name == "order") {
        read.order = number(member);
      } else if (member.name == "fingerprint") {
        read.fingerprint = text(member);
      } else if (member.name == "tags") {
        for (const node& each : list(member)) read.tags.push_back(text(each));
      } else if (member.name == "names") {
        for (const node& each : list(member)) read.names.push_back(text(each));
      } else if (member.name == "bare_names") {
        for (const node& each : list(member)) read.bare_names.push_back(number(each));
        check_order(member, read.bare_names, std::identity());
      } else if (member.name == "items") {
        for (const node& each : list(member)) read.items.push_back(item(each));
        check_order(member, read.items, &layout_item::position);
      }
    }
    return read;
  }

  [[nodiscard]] layout_item item(const node& stored) const {
    layout_item read{number(required(stored, "position"))};
    for (const node& member : stored.items) {
      if (member.name == "as") read.as = word<spelling>(member, spelling_words);
      if (member.name == "tag") read.tag = text(member);
      if (member.name != "bare_name") continue;
      expect(member.is == node::kind::literal && !is_json_number(member.text), member, "true or false");
      read.bare_name = member.text == "true";
    }
    return read;
  }

  void expect(bool found, const node& value, std::string_view what) const {
    if (!found) from_.refuse(value.at, fmt::format("expected {}", what));
  }

  template <class Item, class Key>
  void check_order(const node& stored, const std::vector<Item>& items, Key key) const {
    expect(std::ranges::adjacent_find(items, std::ranges::greater_equal(), key) == items.end(), stored,
           "a sorted list without duplicates");
  }

  [[nodiscard]] const node& required(const node& map, std::string_view name) const {
    const auto found = std::ranges::find(map.items, name, &node::name);
    expect(found != map.items.end(), map, fmt::format("an object with the member \"{}\"", name));
    return *found;
  }

  [[nodiscard]] const std::vector<node>& list(const node& value) const {
    expect(value.is == node::kind::list, value, "a list");
    return value.items;
  }

  [[nodiscard]] const std::string& text(const node& value) const {
    expect(value.is == node::kind::text, value, "a string");
    return value.text;
  }

  [[nodiscard]] const std::string& path(const node& value) const {
    expect(confman::detail::is_valid_key('/' + text(value)), value, "the path of a key");
    return value.text;
  }

  [[nodiscard]] std::size_t number(const node& value) const {
    std::size_t read = 0;
    const char* const end = value.text.data() + value.text.size();
    const auto [stop, error] = std::from_chars(value.text.data(), end, read);
    expect(value.is == node::kind::literal && error == std::errc() && stop == end, value, "a whole number");
    return read;
  }

  template <class Enum>
  [[nodiscard]] Enum word(const node& value, std::span<const std::string_view> words) const {
    const auto found = std::ranges::find(words, std::string_view(text(value)));
    if (found == words.end())
      from_.refuse(value.at,
                   fmt::format("this release does not know {}", confman::detail::quoted(value.text)));
    return static_cast<Enum>(found - words.begin());
  }

  const source& from_;
};

}  // namespace

std::string_view name_of(file_format format) {
  return format_words.at(static_cast<std::size_t>(format));
}

}  // namespace detail

std::string layout_to_text(const file_layout& layout) {
  return fmt::format(R"({{"version":1,"format":"{}"{}{}{}{}}})", detail::name_of(layout.format),
                     detail::text_member("dialect", layout.dialect), detail::text_member("root", layout.root),
                     detail::text_member("yaml_version", layout.yaml_version),
                     detail::list_member("entries", layout.entries, detail::stored_entry));
}

result<file_layout> layout_from_text(std::string_view text) {
  try {
    const detail::source from({}, detail::decode(text, {}, {}));
    read_options limits;
    limits.max_keys = text.size() / 2 + 1;
    detail::node stored = detail::read_json(from, limits);
    detail::sort_names(from, stored);
    return detail::layout_parser(from).layout(stored);
  } catch (const detail::refusal& refused) {
    return failure(
        std::make_error_code(std::errc::bad_message),
        fmt::format("the layout is damaged, or was written by a later release ({}): import the file "
                    "again to replace it",
                    refused.error.what));
  }
}

}  // namespace confman::files
