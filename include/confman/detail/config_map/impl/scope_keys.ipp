#pragma once

#include <algorithm>
#include <vector>

#include "confman/detail/config_map/scope_keys.hpp"
#include "confman/detail/map/transaction_items.hpp"

namespace confman::detail {

// An empty prefix (an unset variable, perhaps) must not select the whole map. No key begins with "./".
CONFMAN_DECL scope_keys::scope_keys(std::string_view prefix) : prefix_(prefix.empty() ? "." : prefix) {
  if (!prefix_.ends_with('/')) prefix_ += '/';
}

CONFMAN_DECL std::string scope_keys::whole(std::string_view key) const {
  if (!key.starts_with('/')) return std::string(key);
  std::string all;
  all.reserve(hidden() + key.size());
  return all.append(prefix_, 0, hidden()).append(key);
}

CONFMAN_DECL watch_options scope_keys::whole(watch_options what) const {
  for (std::string& key : what.keys) key = whole(key);
  for (std::string& prefix : what.prefixes) prefix = whole(prefix);
  return what;
}

CONFMAN_DECL transaction scope_keys::whole(const transaction& t) const {
  if (t.problem()) return t;
  std::vector<transaction> branches(1);
  const std::string items = t.encoded();
  transaction_item item;
  const auto is_item = [&item](const auto& lock) {
    return lock.first == item.key && lock.second == item.revision;
  };
  for (transaction_reader reader(items); reader.next(item);) {
    transaction& branch = branches.back();
    switch (item.kind) {
      case item_kind::expect_revision:
        if (std::any_of(t.locks_.begin(), t.locks_.end(), is_item))
          branch.expect_held(item.key, item.revision);
        else
          branch.expect(whole(item.key), item.revision);
        break;
      case item_kind::expect_present:
        branch.expect_present(whole(item.key));
        break;
      case item_kind::expect_value:
        branch.expect_value(whole(item.key), item.value);
        break;
      case item_kind::put:
        branch.put(whole(item.key), item.value);
        break;
      case item_kind::erase:
        branch.erase(whole(item.key));
        break;
      case item_kind::erase_below:
        branch.erase_below(whole(item.key));
        break;
      case item_kind::otherwise:
        branches.emplace_back();
        break;
      case item_kind::note:
        branch.note(item.key, item.value);
        break;
      case item_kind::owner:
        branch.owned_by(item.revision);
        break;
    }
  }
  for (std::size_t i = 1; i < branches.size(); ++i) branches.front().otherwise(branches[i]);
  return branches.front();
}

}  // namespace confman::detail
