#include "files/map_settings.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "keys/plan.hpp"
#include "text/text.hpp"

namespace confman::cli {
namespace {

using files::detail::spelling;

constexpr std::string_view empty_map = "{}";

}  // namespace

// Returns the setting or the struct's field at or above `key` that is a map, or nothing. Catalogs list a map
// as an opaque type, so the types of its entries are unknown.
std::string_view declared_maps::map_over(std::string_view key) {
  for (const auto* const over : declared_.all().settings_over(key)) {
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

void declared_maps::add_empty(files::file_document& file, bool prune) {
  std::vector<std::string> keys = keys_spelled(spelling::empty_map, file.layout, file.tree.prefix);
  if (file.tree.entries.empty() && file.layout.entries.empty()) keys.push_back(file.tree.prefix);
  const auto has_entries = [this](const std::string& key) {
    const std::optional<item> own = in_.get(key);
    return own ? own->value != empty_map : in_.has_keys_below(key + '/');
  };
  for (const std::string& key : keys) {
    const std::string name = key.substr(0, key.size() - (key.ends_with('/') ? 1 : 0));
    if (map_over(name).empty()) continue;
    if (name != key)  // The key would lie outside the import's directory.
      file.notes.push_back(
          fmt::format("the empty map at {} stores no key, so the setting does not get it. To store it, run "
                      "`confman put {} '{{}}'`",
                      word(name), shell_word(name)));
    else if (prune || !has_entries(key))
      file.tree.entries.insert(std::ranges::lower_bound(file.tree.entries, key, {}, &files::file_entry::key),
                               {key, std::string(empty_map)});
  }
}

std::vector<std::string> declared_maps::filled(const std::vector<item>& current,
                                               const files::file_tree& wanted) {
  std::vector<std::string> keys;
  for (const item& one : current)
    if (one.value == empty_map && has_keys_below(wanted, one.key + '/') && !map_over(one.key).empty())
      keys.push_back(one.key);
  return keys;
}

std::vector<std::string> declared_maps::notes_on_kept_entries(const std::vector<item>& current,
                                                              const files::file_tree& wanted,
                                                              const std::vector<std::string>& nulls) {
  std::vector<std::string> notes;
  std::string reported;
  for (const item& one : current) {
    if (one.owned || std::ranges::binary_search(nulls, one.key) ||
        std::ranges::binary_search(wanted.entries, one.key, {}, &files::file_entry::key))
      continue;
    const std::string map(map_over(one.key));
    if (map.empty() || map == one.key || map == reported || !has_keys_below(wanted, map + '/')) continue;
    reported = map;
    notes.push_back(fmt::format(
        "{} keeps entries that the file lacks, such as {}: if they are outdated, remove them with "
        "`confman erase`, or add --prune",
        word(map), word(one.key)));
  }
  return notes;
}

std::optional<files::file_tree> without_empty_maps(const files::file_tree& tree,
                                                   const files::file_layout& layout) {
  const std::vector<std::string> keys = keys_spelled(spelling::empty_map, layout, tree.prefix);
  if (keys.empty()) return std::nullopt;
  files::file_tree rest = tree;
  std::erase_if(rest.entries, [&keys](const files::file_entry& entry) {
    return entry.value == empty_map && std::ranges::binary_search(keys, entry.key);
  });
  return rest;
}

}  // namespace confman::cli
