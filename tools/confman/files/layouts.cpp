#include "files/layouts.hpp"

#include <algorithm>
#include <iterator>
#include <set>

#include "exit_code.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

std::string_view last_part(std::string_view path) {
  return path.substr(path.rfind('/') + 1);
}

std::string_view directory_of(std::string_view key) {
  return key.substr(0, key.rfind('/') + 1);
}

// Removes the outermost part of the path, which must have at least two.
void remove_first_part(files::detail::layout_entry& entry) {
  const std::size_t length = entry.path.find('/') + 1;
  // A name with a '/' is either escaped into one part, or appears as several parts.
  const bool several = !entry.names.empty() && entry.names[0].size() > length &&
                       (entry.path + '/').starts_with(entry.names[0] + '/');
  entry.path.erase(0, length);
  if (several) {
    entry.names[0].erase(0, length);
    return;
  }
  if (!entry.names.empty()) entry.names.erase(entry.names.begin());
  std::erase(entry.bare_names, std::size_t{0});
  for (std::size_t& index : entry.bare_names) --index;
}

// Removes the outer parts of the path that the key alone restores.
files::detail::layout_entry shortened(files::detail::layout_entry entry) {
  for (std::size_t slash = entry.path.find('/'); slash != std::string::npos; slash = entry.path.find('/')) {
    const bool renamed = !entry.names.empty() && entry.names[0] != entry.path.substr(0, slash);
    if (renamed || (!entry.bare_names.empty() && entry.bare_names[0] == 0)) break;
    remove_first_part(entry);
  }
  return entry;
}

// Both `path` and the entry's path are ends of the same key.
files::detail::layout_entry with_path(files::detail::layout_entry entry, const std::string& path) {
  while (entry.path.size() > path.size() && entry.path.find('/') != std::string::npos)
    remove_first_part(entry);
  std::vector<std::string> outer;
  for (std::size_t at = 0; at + entry.path.size() < path.size(); at += outer.back().size() + 1)
    outer.push_back(path.substr(at, path.find('/', at) - at));
  if (!entry.names.empty()) entry.names.insert(entry.names.begin(), outer.begin(), outer.end());
  for (std::size_t& index : entry.bare_names) index += outer.size();
  entry.path = path;
  return entry;
}

// It holds the full names of a file: its keys, nulls and empty maps.
class file_names {
 public:
  explicit file_names(const layout_source& source) : names_(source.keys.begin(), source.keys.end()) {
    for (const auto& [directory, layout] : source.wanted)
      for (const files::detail::layout_entry& entry : layout.entries)
        if (has_no_key(entry) && !entry.path.empty()) keyless_.push_back(key_of(directory, entry));
    names_.insert(names_.end(), keyless_.begin(), keyless_.end());
    std::ranges::sort(names_);
  }

  [[nodiscard]] bool has(std::string_view name) const { return std::ranges::binary_search(names_, name); }
  [[nodiscard]] bool has_below(std::string_view directory) const {
    const auto next = std::ranges::lower_bound(names_, directory);
    return next != names_.end() && next->starts_with(directory);
  }
  [[nodiscard]] bool has_above(std::string_view name) const {
    for (std::size_t at = name.find('/', 1); at != std::string_view::npos; at = name.find('/', at + 1))
      if (has(name.substr(0, at))) return true;
    return false;
  }

 private:
  std::vector<std::string> keyless_;
  std::vector<std::string_view> names_;
};

layouts merged_for_one_key(layouts stored, const layout_source& source) {
  const std::string& directory = source.directory;
  const auto is_its_entry = [&](const files::detail::layout_entry& entry) {
    return key_of(directory, entry) == source.only_key;
  };
  if (const auto old = stored.find(directory); old != stored.end())
    std::erase_if(old->second.entries, is_its_entry);
  if (const auto wanted = source.wanted.find(directory); wanted != source.wanted.end()) {
    files::file_layout& layout = stored.try_emplace(directory, without_entries(wanted->second)).first->second;
    std::ranges::copy_if(wanted->second.entries, std::back_inserter(layout.entries), is_its_entry);
    sort_entries(layout);
  }
  std::erase_if(stored, [](const auto& one) { return is_blank(one.second); });
  return stored;
}

}  // namespace

std::string key_of(std::string_view directory, const files::detail::layout_entry& entry) {
  return std::string(directory).append(last_part(entry.path));
}

bool has_no_key(const files::detail::layout_entry& entry) {
  return entry.as == files::detail::spelling::null || entry.as == files::detail::spelling::empty_map;
}

files::file_layout without_entries(const files::file_layout& layout) {
  return {layout.format, layout.dialect, {}, layout.root, layout.yaml_version};
}

bool is_blank(const files::file_layout& layout) {
  return layout == files::file_layout{layout.format};
}

void sort_entries(files::file_layout& layout) {
  std::set<std::string> seen;
  std::vector<files::detail::layout_entry> unique;
  for (files::detail::layout_entry& entry : layout.entries)
    if (seen.emplace(last_part(entry.path)).second) unique.push_back(std::move(entry));
  std::ranges::sort(unique, {}, &files::detail::layout_entry::path);
  layout.entries = std::move(unique);
}

layouts layouts_of(const files::file_tree& tree, const files::file_layout& layout) {
  layouts all;
  files::file_layout common = without_entries(layout);
  common.root.clear();
  const auto of_key = [&](std::string_view key) -> files::file_layout& {
    return all.try_emplace(std::string(directory_of(key)), common).first->second;
  };
  for (const files::detail::layout_entry& entry : layout.entries)
    of_key(tree.prefix + entry.path).entries.push_back(shortened(entry));
  if (!layout.root.empty()) of_key(tree.prefix).root = layout.root;
  if (!is_blank(common))
    for (const files::file_entry& entry : tree.entries) of_key(entry.key);
  // This entry lets an export tell a file without names from a mistyped directory.
  if (all.empty() && tree.entries.empty())
    of_key(tree.prefix).entries.push_back({"", files::detail::spelling::empty_map});
  for (auto& one : all) sort_entries(one.second);
  return all;
}

files::file_layout joined(const layouts& all, const std::string& directory, files::file_format format) {
  // If several files were imported, the first that had the export's format gives the dialect.
  auto model = std::ranges::find_if(all, [&](const auto& one) { return one.second.format == format; });
  if (model == all.end()) model = all.begin();
  if (model == all.end()) return {format};
  files::file_layout whole = without_entries(model->second);
  whole.root.clear();
  for (const auto& [name, layout] : all) {
    if (name == directory) whole.root = layout.root;
    for (const files::detail::layout_entry& entry : layout.entries) {
      // An entry without a path describes a whole file, so it does not apply to a parent directory.
      if (entry.path.empty() && name != directory) continue;
      whole.entries.push_back(with_path(entry, key_of(name, entry).substr(directory.size())));
    }
  }
  std::ranges::sort(whole.entries, {}, &files::detail::layout_entry::path);
  return whole;
}

layouts merged(layouts stored, const layout_source& source) {
  if (!source.only_key.empty()) return merged_for_one_key(std::move(stored), source);
  if (source.replaces || stored.empty()) return source.wanted;
  const file_names names(source);
  for (auto& one : stored) {
    const std::string& directory = one.first;
    files::file_layout& layout = one.second;
    std::erase_if(layout.entries, [&](const files::detail::layout_entry& entry) {
      const std::string key = key_of(directory, entry);
      return names.has(key) || (has_no_key(entry) && (names.has_above(key) ||
                                                      names.has_below(entry.path.empty() ? key : key + '/')));
    });
    if (!names.has_below(directory)) continue;
    layout.root.clear();
    if (layout.format == source.format) layout = {layout.format, {}, std::move(layout.entries)};
  }
  for (const auto& [directory, wanted] : source.wanted) {
    // A file without names says nothing about what other files have stored.
    if (wanted.entries.size() == 1 && wanted.entries[0].path.empty() && stored.contains(directory)) continue;
    files::file_layout both = wanted;
    files::file_layout& old = stored[directory];
    both.entries.insert(both.entries.end(), old.entries.begin(), old.entries.end());
    sort_entries(both);
    old = std::move(both);
  }
  std::erase_if(stored, [](const auto& one) { return is_blank(one.second); });
  return stored;
}

std::string layouts_to_text(const layouts& all, const std::string& directory) {
  std::string text;
  for (const auto& [name, layout] : all)
    text += name.substr(directory.size()) + '\0' + files::layout_to_text(layout) + '\0';
  return text;
}

layouts layouts_from_text(std::string_view text, const std::string& directory) {
  const auto next = [&] {
    const std::size_t end = text.find('\0');
    if (end == std::string_view::npos) wrong_usage("the dump's \"layouts\" are truncated: export it again");
    const std::string_view field = text.substr(0, end);
    text.remove_prefix(end + 1);
    return field;
  };
  layouts all;
  while (!text.empty()) {
    const std::string name = directory + std::string(next());
    result<files::file_layout> layout = files::layout_from_text(next());
    if (!layout || !name.ends_with('/'))
      wrong_usage("the dump's layout of " + word(name) +
                  " is damaged, or a newer confman wrote it: export the dump again, or without --typed");
    sort_entries(all[name] = *std::move(layout));
  }
  return all;
}

}  // namespace confman::cli
