#include "keys/plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "exit_code.hpp"
#include "text/text.hpp"

namespace confman::cli {

plan plan_import(std::vector<item> current, files::file_tree wanted, bool prune,
                 const std::vector<std::string>& nulls) {
  plan changes;
  auto now = current.begin();
  const auto pass_keys_before = [&](const std::string* key) {
    for (; now != current.end() && (!key || now->key < *key); ++now)
      if ((prune || std::ranges::binary_search(nulls, now->key)) && !now->owned)
        changes.push_back({now->key, std::move(now->value), std::nullopt, now->written.revision});
  };
  for (files::file_entry& entry : wanted.entries) {
    pass_keys_before(&entry.key);
    if (now == current.end() || now->key != entry.key) {
      changes.push_back({std::move(entry.key), std::nullopt, std::move(entry.value), 0});
      continue;
    }
    item& there = *now++;
    if (there.value == entry.value) continue;
    if (there.owned)
      throw command_error(exit_code::no,
                          word(entry.key) +
                              " is a lock or an ephemeral key of a running process, so it can't be "
                              "overwritten: remove the key from the file. Nothing was changed");
    changes.push_back(
        {std::move(entry.key), std::move(there.value), std::move(entry.value), there.written.revision});
  }
  pass_keys_before(nullptr);
  return changes;
}

bool has_keys_below(const files::file_tree& tree, const std::string& directory) {
  const auto below = std::ranges::lower_bound(tree.entries, directory, {}, &files::file_entry::key);
  return below != tree.entries.end() && below->key.starts_with(directory);
}

std::vector<std::string> keys_spelled(files::detail::spelling as, const files::file_layout& layout,
                                      const std::string& directory) {
  std::vector<std::string> keys;
  for (const files::detail::layout_entry& entry : layout.entries)
    if (entry.as == as) keys.push_back(directory + entry.path);
  return keys;
}

std::vector<std::string> notes_on_kept_keys(const std::vector<item>& current, const files::file_tree& wanted,
                                            const files::file_layout& layout,
                                            const std::vector<std::string>& nulls) {
  const auto has_value = [&](const std::string& key) {
    return std::ranges::binary_search(wanted.entries, key, {}, &files::file_entry::key);
  };
  const auto is_spelled = [&](const std::string& key, files::detail::spelling as) {
    const std::string path = key.substr(wanted.prefix.size());
    const auto found = std::ranges::lower_bound(layout.entries, path, {}, &files::detail::layout_entry::path);
    return found != layout.entries.end() && found->path == path && found->as == as;
  };
  std::vector<std::string> notes;
  std::string reported = "\n";  // No key begins with this.
  for (const item& one : current) {
    if (one.owned || one.key.starts_with(reported) || has_value(one.key) ||
        std::ranges::binary_search(nulls, one.key))
      continue;
    if (has_keys_below(wanted, one.key + '/') || is_spelled(one.key, files::detail::spelling::empty_map))
      notes.push_back(fmt::format(
          "{0} is a map in the file, but its old value remains: add --prune, or run `confman erase {0}`",
          word(one.key)));
    for (std::size_t slash = one.key.find('/', wanted.prefix.size()); slash != std::string::npos;
         slash = one.key.find('/', slash + 1)) {
      const std::string above = one.key.substr(0, slash);
      const std::string_view kind = has_value(above)                                        ? "a value"
                                    : is_spelled(above, files::detail::spelling::null)      ? "null"
                                    : is_spelled(above, files::detail::spelling::empty_map) ? "an empty map"
                                                                                            : "";
      if (kind.empty()) continue;
      reported = above + '/';
      notes.push_back(
          fmt::format("{} is {} in the file, but the old keys below it remain: add --prune, or run "
                      "`confman erase {}`",
                      word(above), kind, word(reported)));
      break;
    }
  }
  return notes;
}

plan plan_rollback(std::vector<key_change> since) {
  plan changes;
  for (key_change& c : since) {
    if (c.owned || c.before == c.after) continue;
    const std::uint64_t revision = c.after ? c.made.revision : 0;
    changes.push_back({std::move(c.key), std::move(c.after), std::move(c.before), revision});
  }
  return changes;
}

plan plan_revert(const transaction& revert, const std::vector<item>& current) {
  plan changes;
  const std::string items = revert.encoded();
  detail::transaction_reader reader(items);
  for (detail::transaction_item one; reader.next(one);) {
    if (one.kind != detail::item_kind::put && one.kind != detail::item_kind::erase) continue;
    key_change c{std::string(one.key)};
    if (one.kind == detail::item_kind::put) c.after = one.value;
    const auto now = std::ranges::lower_bound(current, c.key, {}, &item::key);
    if (now != current.end() && now->key == c.key) {
      c.before = now->value;
      c.before_revision = now->written.revision;
      c.owned = now->owned;
    }
    if (!c.owned && c.before != c.after) changes.push_back(std::move(c));
  }
  std::ranges::sort(changes, {}, &key_change::key);
  return changes;
}

plan plan_erase(const std::vector<item>& current) {
  plan changes;
  for (const item& one : current)
    if (!one.owned) changes.push_back({one.key, std::nullopt, std::nullopt, one.written.revision});
  return changes;
}

std::vector<std::span<const key_change>> parts_of(const plan& changes, std::size_t most_bytes,
                                                  std::size_t most_changes) {
  constexpr std::size_t note_bytes = detail::item_header_bytes + max_actor_bytes + max_comment_bytes;
  std::vector<std::span<const key_change>> parts;
  std::size_t bytes = 0;
  for (const key_change& c : changes) {
    // An expectation with its revision, and the change.
    const std::size_t more =
        2 * (detail::item_header_bytes + c.key.size()) + 8 + (c.after ? c.after->size() : 0);
    if (parts.empty() || parts.back().size() == most_changes || bytes + more > most_bytes) {
      parts.emplace_back(&c, 0);
      bytes = note_bytes;
    }
    parts.back() = {parts.back().data(), parts.back().size() + 1};
    bytes += more;
  }
  return parts;
}

transaction transaction_of(std::span<const key_change> part, transaction t) {
  for (const key_change& c : part) {
    t.expect(c.key, c.before_revision);
    c.after ? t.put(c.key, *c.after) : t.erase(c.key);
  }
  return t;
}

files::file_tree moved_to(files::file_tree tree, const std::string& directory) {
  for (files::file_entry& entry : tree.entries) {
    entry.key.replace(0, tree.prefix.size(), directory);
    require_success(validate_key(entry.key));
  }
  tree.prefix = directory;
  return tree;
}

}  // namespace confman::cli
