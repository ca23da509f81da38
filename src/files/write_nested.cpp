// This file writes JSON, YAML and TOML. The libraries' writers choose spellings that not every parser reads
// alike, whereas a string in double quotes means the same in all three formats.
#include "write_nested.hpp"

#include <algorithm>
#include <array>
#include <charconv>

namespace confman::files::detail {
namespace {

[[nodiscard]] bool is_map(const node& value) {
  return value.is == node::kind::map;
}

// Returns whether the value is written with a line for each item.
[[nodiscard]] bool is_block(const node& value, bool blocks) {
  return !value.items.empty() && (blocks || is_map(value));
}

void append_json(std::string& out, const node& value, std::size_t indent, bool blocks) {
  const auto nested = [](const node& item) { return !item.items.empty(); };
  if (!is_block(value, blocks && std::ranges::any_of(value.items, nested)))
    return write_value(out, value, list_style::spaced);
  out += is_map(value) ? '{' : '[';
  for (const node& item : value.items) {
    out.append(&item == &value.items.front() ? "\n" : ",\n").append(indent + 2, ' ');
    if (is_map(value)) out += in_quotes(item.name) + ": ";
    append_json(out, item, indent + 2, blocks);
  }
  out.append("\n").append(indent, ' ') += is_map(value) ? '}' : ']';
}

// What no program reads as anything but this text.
[[nodiscard]] bool is_plain_yaml(std::string_view text) {
  constexpr std::array<std::string_view, 9> words{"true", "false", "null", "yes", "no",
                                                  "on",   "off",   "y",    "n"};
  const auto fits = [](char c) {
    return is_letter(c) || is_digit(c) || c == '_' || c == '-' || c == '.' || c == '/';
  };
  if (text.empty() || !is_letter(text.front()) || !std::all_of(text.begin(), text.end(), fits)) return false;
  return std::none_of(words.begin(), words.end(), [&](std::string_view word) {
    return std::equal(word.begin(), word.end(), text.begin(), text.end(),
                      [](char a, char b) { return a == static_cast<char>(b | 0x20); });
  });
}

// Returns whether a literal block scalar holds the text without indicators for indentation or empty lines.
[[nodiscard]] bool fits_yaml_block(std::string_view text) {
  if (text.find('\n') == text.npos || text.find(" \n") != text.npos) return false;
  if (text.starts_with(' ') || text.starts_with('\n') || text.ends_with(' ') || text.ends_with("\n\n"))
    return false;
  const auto escapes = std::ranges::count_if(text, [](char c) { return c == '\n' || c == '"' || c == '\\'; });
  return in_quotes(text).size() == text.size() + 2 + static_cast<std::size_t>(escapes);
}

// Writes the value to the end of its last line. The lines of a block scalar are indented by `indent`.
void append_yaml_leaf(std::string& out, const node& value, std::size_t indent, bool blocks) {
  const std::string_view text = value.text;
  if (value.is == node::kind::text && blocks && fits_yaml_block(text)) {
    out += text.ends_with('\n') ? "|" : "|-";
    for (std::size_t at = 0; at < text.size();) {
      const std::string_view line = text.substr(at, text.find('\n', at) - at);
      out.append("\n").append(line.empty() ? 0 : indent, ' ').append(line);
      at += line.size() + 1;
    }
  } else if (value.is == node::kind::text && is_plain_yaml(text)) {
    out += text;
  } else {
    write_value(out, value, list_style::spaced);
  }
  out += '\n';
}

// The first line is already indented, because it can follow the dash of a list item.
void append_yaml(std::string& out, const node& block, std::size_t indent, bool blocks) {
  for (const node& item : block.items) {
    if (&item != &block.items.front()) out.append(indent, ' ');
    if (is_map(block)) {
      const std::string name = item.bare_name || is_plain_yaml(item.name) ? item.name : in_quotes(item.name);
      // Without the question mark, a name must have 1 to 1024 characters.
      out += name.empty() || name.size() > 1024 ? "? " + name + '\n' + std::string(indent, ' ') : name;
    }
    out += is_map(block) ? ':' : '-';
    if (!item.tag.empty()) out += ' ' + item.tag;
    if (is_block(item, blocks)) {
      out += is_map(block) || !item.tag.empty() ? '\n' + std::string(indent + 2, ' ') : " ";
      append_yaml(out, item, indent + 2, blocks);
    } else {
      append_yaml_leaf(out += ' ', item, indent + 2, blocks);
    }
  }
}

class toml_writer {
 public:
  explicit toml_writer(bool blocks) : blocks_(blocks) {}

  [[nodiscard]] std::string write(const node& root) {
    write_table(root, "");
    return std::move(out_);
  }

 private:
  struct table {
    std::string path;  // The tables are written in the order of their paths.
    std::string header;
    const node* value = nullptr;
  };

  static std::string name_text(std::string_view name) {
    const auto fits = [](char c) { return is_letter(c) || is_digit(c) || c == '_' || c == '-'; };
    return !name.empty() && std::ranges::all_of(name, fits) ? std::string(name) : in_quotes(name);
  }

  // Each header repeats the names above it, and names in lists can have any length.
  static bool has_short_paths(const node& value, std::size_t length) {
    length += value.name.size();
    return length <= 200 &&
           std::ranges::all_of(value.items, [&](const node& item) { return has_short_paths(item, length); });
  }

  [[nodiscard]] bool has_header(const node& value) const {
    return is_map(value) || (is_block(value, blocks_) && std::ranges::all_of(value.items, is_map) &&
                             has_short_paths(value, 0));
  }

  void find_tables(const table& parent, std::vector<table>& found) const {
    for (const node& item : parent.value->items) {
      if (!has_header(item)) continue;
      const table next{parent.path + '/' + item.name,
                       parent.header + (parent.header.empty() ? "" : ".") + name_text(item.name), &item};
      const auto below = [&](const node& each) { return has_header(each); };
      // The headers of the tables below imply a table that has nothing else.
      if (!is_map(item) || item.items.empty() || !std::ranges::all_of(item.items, below))
        found.push_back(next);
      if (is_map(item)) find_tables(next, found);
    }
  }

  void write_values(const node& map) {
    for (const node& item : map.items) {
      if (has_header(item)) continue;
      write_value(out_ += name_text(item.name) + " = ", item, list_style::toml);
      out_ += '\n';
    }
  }

  // `map` is the document, or an element of the array of tables that has this header.
  void write_table(const node& map, const std::string& header) {
    write_values(map);
    std::vector<table> tables;
    find_tables({"", header, &map}, tables);
    std::ranges::stable_sort(tables, {}, &table::path);
    for (const table& each : tables) {
      if (is_map(*each.value)) {
        out_ += (out_.empty() ? "[" : "\n[") + each.header + "]\n";
        write_values(*each.value);
        continue;
      }
      for (const node& element : each.value->items) {
        out_ += (out_.empty() ? "[[" : "\n[[") + each.header + "]]\n";
        write_table(element, each.header);
      }
    }
  }

  bool blocks_;
  std::string out_;
};

}  // namespace

std::optional<std::size_t> document_builder::add(std::span<const std::string> names,
                                                 std::span<const std::size_t> bare_names, node& leaf) {
  std::vector<node*> way{&root_};
  std::size_t number = 0;
  for (std::size_t i = 0; i < names.size(); ++i) {
    std::vector<node>& members = way.back()->items;
    const bool last = i + 1 == names.size();
    const auto [found, added] =
        places_.try_emplace({number, names[i]}, place{places_.size() + 1, members.size()});
    if (added) {
      members.emplace_back(node::kind::map, 0);
      if (last) std::swap(members.back(), leaf);
      members.back().name = names[i];
    } else if (last || !is_map(members[found->second.index])) {
      return i;
    }
    number = found->second.number;
    way.push_back(&members[found->second.index]);
  }
  for (const std::size_t i : bare_names) way.at(i + 1)->bare_name = true;
  return std::nullopt;
}

node* document_builder::find(std::span<const std::string> names) {
  node* value = &root_;
  std::size_t number = 0;
  for (const std::string& name : names) {
    const auto found = places_.find({number, name});
    if (found == places_.end()) return nullptr;
    number = found->second.number;
    value = &value->items[found->second.index];
  }
  return value;
}

node document_builder::take() {
  places_.clear();
  return std::move(root_);
}

bool toml_has(const node& value) {
  if (value.is == node::kind::nothing) return false;
  if (value.is == node::kind::literal && is_json_number(value.text)) {
    if (value.text.find_first_of(".eE") != std::string::npos) return value.text.size() < 300;
    std::int64_t number = 0;
    const char* const end = value.text.data() + value.text.size();
    return std::from_chars(value.text.data(), end, number).ec == std::errc();
  }
  return std::all_of(value.items.begin(), value.items.end(), toml_has);
}

node untyped_value(const std::string& value, file_format format, bool bare_numbers) {
  std::optional<node> known = as_list(value);
  // In a list it shows whether JSON's readers take it as a number: 1e400 is too large for them.
  if (!known && bare_numbers && is_literal(value)) {
    known = as_list('[' + value + ']');
    if (known) known = node(known->items.front());
  }
  if (known && (format != file_format::toml || toml_has(*known))) return *std::move(known);
  node text{node::kind::text, 0};
  text.text = value;
  return text;
}

std::string write_document(const node& root, file_format format, bool blocks) {
  if (format == file_format::toml)
    return root.items.empty() ? "# no keys\n" : toml_writer(blocks).write(root);
  std::string out = root.tag.empty() ? "" : root.tag + '\n';
  if (format == file_format::json) {
    append_json(out, root, 0, blocks);
    out += '\n';
  } else if (is_block(root, blocks)) {
    append_yaml(out, root, 0, blocks);
  } else {
    append_yaml_leaf(out, root, 0, false);
  }
  return out;
}

std::string write_nested(const written_tree& tree, file_format format, const write_options& options) {
  refuse_values_with_names(tree);
  document_builder document;
  for (const written_entry& entry : tree) {
    const std::vector<std::string> names = parts_of_path(entry.path);
    if (names.size() >= max_file_depth && format != file_format::toml)
      refuse_key(*entry.from, "its path has 100 or more levels, and the limit is 99: shorten the path");
    node value = untyped_value(entry.from->value, format, options.bare_numbers);
    (void)document.add(names, {}, value);  // No key is in the way of another one.
  }
  return write_document(document.take(), format, false);
}

}  // namespace confman::files::detail
