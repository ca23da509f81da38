// This file exports a tree with the types and names of a layout.
#include <fmt/format.h>

#include <algorithm>

#include "confman/api/map/limits.hpp"
#include "line_formats.hpp"
#include "typed_values.hpp"
#include "write_nested.hpp"

namespace confman::files {
namespace detail {
namespace {

// Returns whether reading a file with the entry's names can give its path, which ends in ~2 or a higher
// number after a collision.
bool names_give_path(const layout_entry& entry) {
  std::string joined;
  for (const std::string& name : entry.names) joined += (joined.empty() ? "" : "/") + key_part(name);
  if (entry.names.empty() || !entry.path.starts_with(joined) || !is_utf8(joined)) return false;
  const std::string_view rest = std::string_view(entry.path).substr(joined.size());
  return rest.empty() || (rest.size() > 1 && rest[0] == '~' && std::ranges::all_of(rest.substr(1), is_digit));
}

// Finds the entries and names of paths. A layout can come from anywhere, so it leaves out invalid entries.
class layout_index {
 public:
  explicit layout_index(const file_layout& layout) {
    for (const layout_entry& entry : layout.entries) {
      if (!problem_of_path(entry.path).empty() || validate_key('/' + entry.path) || !is_utf8(entry.path))
        continue;
      entries_.emplace(entry.path, &entry);
      // In the other formats, a key without names can be below a renamed map without being in that map.
      if (!is_nested(layout.format) || !names_give_path(entry)) continue;
      std::size_t length = 0;
      for (std::size_t i = 0; i + 1 < entry.names.size(); ++i) {
        const std::string part = key_part(entry.names[i]);
        length += part.size() + (i == 0 ? 0 : 1);
        if (part != entry.names[i] || part.find('/') != std::string::npos)
          renamed_maps_.emplace(std::string_view(entry.path).substr(0, length),
                                std::span(entry.names).first(i + 1));
      }
    }
  }

  [[nodiscard]] const std::map<std::string_view, const layout_entry*>& entries() const { return entries_; }

  [[nodiscard]] const layout_entry& entry_of(std::string_view path) const {
    const auto found = entries_.find(path);
    return found == entries_.end() ? none_ : *found->second;
  }

  // A key that was added since the import goes into the innermost renamed map above it.
  [[nodiscard]] std::vector<std::string> names_of(std::string_view path) const {
    if (const layout_entry& entry = entry_of(path); names_give_path(entry)) return entry.names;
    for (std::size_t slash = path.rfind('/'); slash != path.npos; slash = path.rfind('/', slash - 1)) {
      const auto found = renamed_maps_.find(path.substr(0, slash));
      if (found == renamed_maps_.end()) continue;
      std::vector<std::string> names = parts_of_path(path.substr(slash + 1));
      names.insert(names.begin(), found->second.begin(), found->second.end());
      return names;
    }
    return parts_of_path(path);
  }

 private:
  std::map<std::string_view, const layout_entry*> entries_;
  std::map<std::string_view, std::span<const std::string>> renamed_maps_;
  layout_entry none_;
};

std::size_t depth_of_value(const node& value) {
  std::size_t deepest = 0;
  for (const node& item : value.items) deepest = std::max(deepest, depth_of_value(item));
  return deepest + (value.is == node::kind::list || value.is == node::kind::map ? 1 : 0);
}

bool has_same_types(const node& a, const node& b) {
  return a.is == b.is && a.bare_name == b.bare_name && a.tag == b.tag &&
         std::ranges::equal(a.items, b.items, has_same_types);
}

class nested_exporter {
 public:
  nested_exporter(const file_tree& tree, const file_layout& layout, file_format format)
      : keys_(written(tree)), prefix_(directory_name(tree.prefix)), layout_(layout), format_(format) {}

  [[nodiscard]] exported_document write() {
    for (const written_entry& key : keys_) add_key(key);
    // An entry comes after those below it, which replace it: a null gives way to the map of another file.
    for (auto each = index_.entries().rbegin(); each != index_.entries().rend(); ++each)
      if (is_without_key(*each->second)) add_without_key(*each->second);
    const layout_entry* const whole =
        !layout_.entries.empty() && layout_.entries.front().path.empty() ? &layout_.entries.front() : nullptr;
    if (whole) add_tags(*whole, {});
    node root = document_.take();
    sort_maps(root);
    const bool unwrap = is_only_root(root) && format_ != file_format::toml;
    if (!unwrap && std::ranges::count(root.items, layout_.root, &node::name) != 0 && !layout_.root.empty())
      lose(layout_.root, "was the whole file, and is written under its name");
    const bool yaml = format_ == file_format::yaml;
    if (yaml && root.items.empty() && whole && whole->as == spelling::null) return {"# no keys\n"};
    return {(yaml ? yaml_directive(layout_) : "") +
                write_document(unwrap ? root.items.front() : root, format_, true),
            {losses_.begin(), losses_.end()}};
  }

  // Compares the export with what to_text() or write_file() writes.
  [[nodiscard]] std::vector<std::string> losses_without_layout() {
    std::vector<std::string> found;
    const auto add = [&](std::string_view path, std::string_view what) {
      found.push_back(sentence_about(prefix_ + std::string(path), what));
    };
    for (const written_entry& key : keys_) {
      const std::vector<std::string> names = index_.names_of(key.path);
      if (names != parts_of_path(key.path))
        add(key.path,
            "is written under the parts of its key, which differ from the names in the imported file");
      if (!is_nested(format_)) continue;
      if (!bare_names(key.path, names).empty())
        add(key.path, "is written with quotes around a name that had none");
      if (!index_.entry_of(key.path).tags.empty()) add(key.path, "is written without its YAML tags");
      const node typed = values_.value_of(*key.from, index_.entry_of(key.path));
      const node plain = untyped_value(key.from->value, format_, false);
      if (has_same_types(typed, plain)) continue;
      add(key.path, typed.is == node::kind::text ? "is text, but is written as a list"
                    : plain.is == node::kind::list
                        ? "has list items or names that are written as text, but are not"
                        : "reads as a number, boolean, date or null, but is written as text");
    }
    for (const auto& [path, entry] : index_.entries()) {
      if (is_without_key(*entry))
        add(path,
            entry->as == spelling::null ? "is null, and is left out" : "is an empty map, and is left out");
    }
    if (keys_.size() == 1 && keys_.front().path == layout_.root && format_ != file_format::toml)
      add(layout_.root, "was the whole file, and is written under its name");
    std::ranges::sort(found);
    return found;
  }

 private:
  void lose(std::string_view path, std::string_view what) {
    losses_.insert(sentence_about(prefix_ + std::string(path), what));
  }

  // A null or an empty map is gone once there is a key at its path, or below it.
  [[nodiscard]] bool is_without_key(const layout_entry& entry) const {
    if (has_key(entry.as)) return false;
    if (std::ranges::binary_search(keys_, std::string_view(entry.path), {}, &written_entry::path))
      return false;
    const std::string below = entry.path + '/';
    const auto next = std::ranges::lower_bound(keys_, std::string_view(below), {}, &written_entry::path);
    if (next == keys_.end() || !next->path.starts_with(below)) return true;
    // {"a": null, "a/b": 1} has both.
    const std::vector<std::string> own = index_.names_of(entry.path), other = index_.names_of(next->path);
    return other.size() < own.size() || !std::equal(own.begin(), own.end(), other.begin());
  }

  [[nodiscard]] std::vector<std::size_t> bare_names(std::string_view path,
                                                    const std::vector<std::string>& names) {
    std::vector<std::size_t> kept;
    for (const std::size_t i : index_.entry_of(path).bare_names)
      if (i < names.size() && values_.keeps_bare_name(prefix_ + std::string(path), names[i]))
        kept.push_back(i);
    return kept;
  }

  void add_key(const written_entry& key) {
    node value = values_.value_of(*key.from, index_.entry_of(key.path));
    std::vector<std::string> names = index_.names_of(key.path);
    // The key that holds a whole file is not one of its levels.
    const std::size_t levels =
        keys_.size() == 1 && key.path == layout_.root && format_ != file_format::toml ? 0 : names.size();
    if (levels + depth_of_value(value) > max_file_depth)
      refuse_key(*key.from, fmt::format("it would be nested more than {} levels deep", max_file_depth));
    if (!document_.add(names, bare_names(key.path, names), value))
      return add_tags(index_.entry_of(key.path), names);
    // A name can't have both a value and names below it, but {"a": 1, "a/b": 2} has the keys a and a/b.
    names = parts_of_path(key.path);
    while (const std::optional<std::size_t> taken = document_.add(names, {}, value)) {
      if (*taken + 1 == names.size()) refuse_key(*key.from, "the layout gives its name to another key");
      names[*taken] += '/' + names[*taken + 1];
      names.erase(names.begin() + static_cast<std::ptrdiff_t>(*taken) + 1);
    }
    add_tags(index_.entry_of(key.path), names);
    lose(key.path, fmt::format("is written under the name {}, because a key above it has a value",
                               confman::detail::quoted(odd_name(names))));
  }

  void add_tags(const layout_entry& entry, std::span<const std::string> names) {
    for (std::size_t i = 0; i < entry.tags.size() && i <= names.size(); ++i) {
      node* const value = entry.tags[i].empty() ? nullptr : document_.find(names.first(names.size() - i));
      if (value && value->tag.empty()) values_.tag_value(prefix_ + entry.path, *value, entry.tags[i]);
    }
  }

  static const std::string& odd_name(const std::vector<std::string>& names) {
    const auto found =
        std::ranges::find_if(names, [](const std::string& name) { return name.find('/') != name.npos; });
    return found == names.end() ? names.front() : *found;
  }

  void add_without_key(const layout_entry& entry) {
    std::vector<std::string> names = index_.names_of(entry.path);
    node value{entry.as == spelling::null ? node::kind::nothing : node::kind::map, 0};
    if (names.size() + depth_of_value(value) > max_file_depth) return;
    if (entry.as == spelling::null && format_ == file_format::toml) {
      lose(entry.path, "is null, and is left out because TOML has no null");
      value.is = node::kind::map;  // The map that held it remains.
      names.pop_back();
    }
    // If a key is in the way, the entry is out of date.
    if (!names.empty() && !document_.add(names, bare_names(entry.path, names), value)) add_tags(entry, names);
  }

  static void sort_maps(node& map) {
    if (map.is != node::kind::map) return;
    std::ranges::sort(map.items, {}, &node::name);
    for (node& item : map.items) sort_maps(item);
  }

  [[nodiscard]] bool is_only_root(const node& root) const {
    return !layout_.root.empty() && root.items.size() == 1 && root.items.front().name == layout_.root &&
           root.items.front().is != node::kind::map;
  }

  written_tree keys_;
  std::string prefix_;
  const file_layout& layout_;
  file_format format_;
  layout_index index_{layout_};
  std::set<std::string> losses_;
  typed_values values_{layout_, format_, losses_};
  document_builder document_;
};

}  // namespace
}  // namespace detail

result<exported_document> export_document(const file_tree& tree, const file_layout& layout,
                                          file_format format) {
  if (format == file_format::directory)
    return failure(errc::bad_option,
                   "the directory format can't be written to a single string: use write_file()");
  return detail::result_of<exported_document>([&] {
    return detail::is_nested(format) ? detail::nested_exporter(tree, layout, format).write()
                                     : detail::export_lines(tree, layout, format);
  });
}

std::vector<std::string> detail::losses_of_text(const file_tree& tree, const file_layout& layout,
                                                file_format format) {
  try {
    if (detail::is_nested(format) || format == file_format::directory)
      return detail::nested_exporter(tree, layout, format).losses_without_layout();
    return detail::losses_of_lines(tree, layout, format);
  } catch (const detail::refusal&) {
    return {};  // to_text() refuses this tree too, and says why.
  }
}

}  // namespace confman::files
