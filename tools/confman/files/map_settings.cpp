#include "files/map_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string_view>

#include "changes/catalogs.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

constexpr std::string_view empty_map = "{}";

// Returns the keys in ascending order.
std::vector<std::string> empty_maps_of(const files::file_layout& layout, const std::string& directory) {
  std::vector<std::string> keys;
  for (const files::detail::layout_entry& entry : layout.entries)
    if (entry.as == files::detail::spelling::empty_map) keys.push_back(directory + entry.path);
  return keys;
}

bool has_keys_below(const files::file_tree& tree, const std::string& directory) {
  const auto below = std::ranges::lower_bound(tree.entries, directory, {}, &files::file_entry::key);
  return below != tree.entries.end() && below->key.starts_with(directory);
}

// Returns the setting or the struct's field at or above `key` that is a map, or nothing. Catalogs list a map
// as an opaque type, so the types of its entries are unknown.
std::string_view declared_map_over(const catalog::catalog_set& all, std::string_view key) {
  for (const auto* const over : all.settings_over(key)) {
    const detail::type_description* type = &over->second.by.front().setting->type;
    for (std::size_t end = over->first.size(); type != nullptr;) {
      if (type->shape.kind == detail::type_kind::opaque) return key.substr(0, end);
      if (end == key.size()) break;
      const std::size_t field = end + 1;
      end = std::min(key.find('/', field), key.size());
      type = type->find_field(key.substr(field, end - field));
    }
  }
  return {};
}

}  // namespace

void add_empty_maps(cluster& in, files::file_document& file, bool prune) {
  std::vector<std::string> keys = empty_maps_of(file.layout, file.tree.prefix);
  if (file.tree.entries.empty() && file.layout.entries.empty()) keys.push_back(file.tree.prefix);
  if (keys.empty() || in.on_partitions()) return;
  const catalog::catalog_set all(read_catalogs(in));
  const auto has_entries = [&in](const std::string& key) {
    const std::optional<item> own = in.get(key);
    return own ? own->value != empty_map : !in.list({.prefix = key + '/', .limit = 1}).items.empty();
  };
  for (const std::string& key : keys) {
    const std::string name = key.substr(0, key.size() - (key.ends_with('/') ? 1 : 0));
    const std::string_view map = declared_map_over(all, name);
    if (map.empty()) continue;
    if (map != key)
      file.notes.push_back(
          fmt::format("the empty map at {} stores no key, so the setting does not get it. To store it, run "
                      "`confman put {} '{{}}'`",
                      word(name), shell_word(name)));
    else if (prune || !has_entries(key))
      file.tree.entries.insert(std::ranges::lower_bound(file.tree.entries, key, {}, &files::file_entry::key),
                               {key, std::string(empty_map)});
  }
}

std::vector<std::string> filled_maps(cluster& in, const std::vector<item>& current,
                                     const files::file_tree& wanted) {
  std::vector<std::string> keys;
  for (const item& one : current)
    if (one.value == empty_map && has_keys_below(wanted, one.key + '/')) keys.push_back(one.key);
  if (keys.empty() || in.on_partitions()) return {};
  const catalog::catalog_set all(read_catalogs(in));
  std::erase_if(keys, [&all](const std::string& key) { return declared_map_over(all, key).empty(); });
  return keys;
}

std::vector<std::string> notes_on_kept_entries(cluster& in, const std::vector<item>& current,
                                               const files::file_tree& wanted,
                                               const std::vector<std::string>& nulls) {
  std::vector<std::string> notes;
  std::optional<catalog::catalog_set> all;
  std::string reported;
  for (const item& one : current) {
    if (one.owned || std::ranges::binary_search(nulls, one.key) ||
        std::ranges::binary_search(wanted.entries, one.key, {}, &files::file_entry::key))
      continue;
    if (!all) all.emplace(in.on_partitions() ? std::vector<catalog::entry>() : read_catalogs(in));
    const std::string map(declared_map_over(*all, one.key));
    if (map.empty() || map == one.key || map == reported || !has_keys_below(wanted, map + '/')) continue;
    reported = map;
    notes.push_back(fmt::format(
        "{} keeps entries that the file lacks, such as {}: if they are outdated, remove them with "
        "`confman erase`, or add --prune",
        word(map), word(one.key)));
  }
  return notes;
}

files::file_tree without_empty_maps(files::file_tree tree, const files::file_layout& layout) {
  const std::vector<std::string> keys = empty_maps_of(layout, tree.prefix);
  std::erase_if(tree.entries, [&keys](const files::file_entry& entry) {
    return entry.value == empty_map && std::ranges::binary_search(keys, entry.key);
  });
  return tree;
}

}  // namespace confman::cli
