#include "document.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "confman/api/map/limits.hpp"

namespace confman::files::detail {

namespace {

std::string duplicate_text(std::string_view name, std::size_t earlier_line) {
  return fmt::format("{} is also defined in line {}: the last definition counts",
                     confman::detail::quoted(name), earlier_line);
}

}  // namespace

std::string problem_of_path(std::string_view path) {
  if (path.empty()) return "a name is empty: each part of a key must have a name";
  if (path.front() == '/' || path.back() == '/' || path.find("//") != std::string_view::npos) {
    return worded_format(
        "the name {} has an empty part: a '/' is allowed only between two names. To add a common prefix to "
        "all keys, use [[file.prefix|the option `prefix`]]",
        confman::detail::quoted(path));
  }
  return {};
}

std::vector<std::string> parts_of_path(std::string_view path) {
  std::vector<std::string> parts;
  for (std::size_t slash = path.find('/'); slash != std::string_view::npos; slash = path.find('/')) {
    parts.emplace_back(path.substr(0, slash));
    path.remove_prefix(slash + 1);
  }
  parts.emplace_back(path);
  return parts;
}

std::string directory_name(std::string_view prefix) {
  std::string name(prefix);
  if (!name.ends_with('/')) name += '/';
  return name;
}

void path_budget::add(std::size_t path_bytes, std::size_t at) {
  // With these numbers, 100,000 keys of any length fit.
  constexpr std::size_t usual_path_bytes = 128, spare_bytes = std::size_t{40} << 20;
  ++keys_;
  bytes_ += std::min(path_bytes, max_key_bytes);
  if (bytes_ <= spare_bytes + usual_path_bytes * keys_ + from_.text().size()) return;
  from_.refuse(at,
               fmt::format("the full paths of {} keys take {} MiB, which is too much: shorten their common "
                           "prefixes, or split the file",
                           keys_, bytes_ >> 20),
               std::errc::value_too_large);
}

void key_collector::add(std::string_view path, std::size_t at, std::string value) {
  if (const std::string problem = problem_of_path(path); !problem.empty()) return from_.problem(at, problem);
  if (all_.size() == max_keys_) refuse_too_many(from_, at, max_keys_);
  std::string key;
  key.reserve(prefix_.size() + path.size());
  key.append(prefix_).append(path);
  failure bad = validate_key(key);
  if (!bad) bad = validate_value(key, value.size());
  if (bad) return from_.problem(at, bad.what);
  paths_.add(path.size(), at);
  all_.push_back({{std::move(key), std::move(value)}, at});
}

file_tree key_collector::finish() {
  std::stable_sort(all_.begin(), all_.end(),
                   [](const found& a, const found& b) { return a.entry.key < b.entry.key; });
  file_tree tree{{}, prefix_};
  tree.entries.reserve(all_.size());
  for (std::size_t i = 0; i < all_.size(); ++i) {
    if (i != 0 && tree.entries.back().key == all_[i].entry.key) {
      const std::size_t line = from_.line_of(all_[i - 1].at);
      if (from_.strict()) {
        from_.refuse(all_[i].at, fmt::format("{} is already defined in line {}: remove one of them",
                                             tree.entries.back().key, line));
      }
      from_.note(all_[i].at, duplicate_text(tree.entries.back().key, line));
      tree.entries.pop_back();
    }
    tree.entries.push_back(std::move(all_[i].entry));
  }
  return tree;
}

std::vector<layout_entry> key_collector::take_layout() {
  std::ranges::reverse(layout_);
  std::ranges::stable_sort(layout_, {}, &layout_entry::path);
  const auto same = [](const layout_entry& a, const layout_entry& b) { return a.path == b.path; };
  layout_.erase(std::unique(layout_.begin(), layout_.end(), same), layout_.end());
  std::erase_if(layout_, [](const layout_entry& entry) { return entry == layout_entry{entry.path}; });
  return std::move(layout_);
}

void sort_members(const source& from, std::span<node> members) {
  const auto before = [](const node& a, const node& b) { return a.name < b.name; };
  if (!std::is_sorted(members.begin(), members.end(), before))
    std::stable_sort(members.begin(), members.end(), before);
  for (auto first = members.begin(), end = first; first != members.end(); first = end) {
    for (++end; end != members.end() && end->name == first->name; ++end) {
      const std::size_t line = from.line_of((end - 1)->name_at);
      // YAML tells the names 1 and "1" apart, but they would have the same key.
      if (from.strict() || end->bare_name != first->bare_name) {
        from.problem(
            end->name_at,
            fmt::format("{} is already defined in line {}: remove one of them, or merge their contents",
                        confman::detail::quoted(end->name), line));
      } else {
        from.note_duplicate(end->name_at, duplicate_text(end->name, line));
      }
    }
    std::reverse(first, end);
  }
}

void sort_names(const source& from, node& part) {
  if (part.is == node::kind::map) {
    sort_members(from, part.items);
    const auto same = [](const node& a, const node& b) { return a.name == b.name; };
    part.items.erase(std::unique(part.items.begin(), part.items.end(), same), part.items.end());
  }
  for (node& item : part.items) sort_names(from, item);
}

std::string in_quotes(std::string_view text) {
  std::string out = "\"";
  while (!text.empty()) {
    const char32_t c = first_character(text);
    const std::size_t bytes = std::max<std::size_t>(1, character_bytes(text));
    if (c == '"' || c == '\\')
      out += {'\\', static_cast<char>(c)};
    else if (c == '\n')
      out += "\\n";
    else if (c == '\t')
      out += "\\t";
    else if (c == '\r')
      out += "\\r";
    // Control characters, separators of lines and the byte-order mark, which not every format takes as they
    // are.
    else if (c < 0x20 || (c >= 0x7f && c < 0xa0) || c == 0x2028 || c == 0x2029 || c == 0xfeff ||
             (c >= 0xfffe && c <= 0xffff))
      out += fmt::format("\\u{:04X}", static_cast<std::uint32_t>(c));
    else
      out += text.substr(0, bytes);
    text.remove_prefix(bytes);
  }
  return out + '"';
}

bool is_json_number(std::string_view text) noexcept {
  const auto digits = [&] {
    std::size_t count = 0;
    for (; !text.empty() && is_digit(text.front()); ++count) text.remove_prefix(1);
    return count;
  };
  if (text.starts_with('-')) text.remove_prefix(1);
  const bool zero = text.starts_with('0');
  const std::size_t whole = digits();
  if (whole == 0 || (zero && whole > 1)) return false;
  if (text.starts_with('.')) {
    text.remove_prefix(1);
    if (digits() == 0) return false;
  }
  if (text.starts_with('e') || text.starts_with('E')) {
    text.remove_prefix(1);
    if (text.starts_with('+') || text.starts_with('-')) text.remove_prefix(1);
    if (digits() == 0) return false;
  }
  return text.empty();
}

std::string as_json_number(std::string_view text) {
  const bool minus = text.starts_with('-');
  std::string number(text.substr(minus || text.starts_with('+') ? 1 : 0));
  // Only a dot that follows the whole part can lack digits: 1..5 and 1e5. are not numbers.
  const std::size_t dot = number.find_first_not_of("0123456789");
  if (dot == 0 && number[0] == '.')
    number.insert(0, 1, '0');
  else if (dot != number.npos && number[dot] == '.' &&
           (dot + 1 == number.size() || number[dot + 1] == 'e' || number[dot + 1] == 'E'))
    number.erase(dot, 1);
  if (number.starts_with('-') || !is_json_number(number)) return {};
  return minus ? '-' + number : number;
}

std::string same_json_number(std::string_view text) {
  std::string number = as_json_number(text);
  if (!number.empty() && text.find('.') != text.npos && number.find('.') == number.npos)
    number.insert(std::min(number.find_first_of("eE"), number.size()), ".0");
  return number;
}

bool is_literal(std::string_view text) noexcept {
  return text == "true" || text == "false" || is_json_number(text);
}

void write_value(std::string& out, const node& value, list_style style) {
  const bool compact = style == list_style::compact;
  switch (value.is) {
    case node::kind::nothing:
      out += "null";
      return;
    case node::kind::literal:
      out += value.text;
      return;
    case node::kind::number:
    case node::kind::text:
      out += in_quotes(value.text);
      return;
    case node::kind::list:
    case node::kind::map:
      break;
  }
  const bool map = value.is == node::kind::map;
  out += map ? '{' : '[';
  for (const node& item : value.items) {
    if (&item != &value.items.front()) out += compact ? "," : ", ";
    if (map) out += in_quotes(item.name) + (compact ? ":" : style == list_style::toml ? " = " : ": ");
    write_value(out, item, style);
  }
  out += map ? '}' : ']';
}

void refuse_too_many(const source& from, std::size_t at, std::size_t limit) {
  from.refuse(
      at,
      worded_format(
          "more than {} keys and list items: split the file[[cpp_only|, or raise the option `max_keys`]]",
          limit),
      std::errc::value_too_large);
}

void refuse_too_deep(const source& from, std::size_t at) {
  from.refuse(at, fmt::format("nested more than {} levels deep: use fewer levels", max_file_depth),
              std::errc::value_too_large);
}

}  // namespace confman::files::detail
