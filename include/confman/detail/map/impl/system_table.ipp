#pragma once

#include <algorithm>
#include <initializer_list>
#include <string>
#include <tuple>
#include <utility>

#include "confman/detail/map/system_table.hpp"
#include "confman/detail/platform/prefetch.hpp"

namespace confman::detail {

// Starts to load a record that a loop will reach soon. Kept versions are scattered over the heap.
inline void prefetch_version(const std::vector<const record*>& versions, std::size_t index) noexcept {
  if (index >= versions.size()) return;
  for (std::size_t line = 0; line < 3; ++line)
    prefetch(reinterpret_cast<const char*>(versions[index]) + line * 64);
}
inline constexpr std::size_t prefetch_distance = 8;

inline void hide_value(kept_record& kept) noexcept {
  kept.value = {};
  kept.has_value = kept.rewritten = false;
}

// A moved_version describes a kept version after its declaration has changed.
struct moved_version {
  bool is_good = false;
  bool is_evicted = false;
};

// A field_version competes for the quota of the keys below the changed declaration.
struct field_version {
  bool is_good;
  std::uint64_t replaced;
  std::size_t index;  // It orders the versions by key.
  std::size_t cost;
};

// Marks the versions that exceed the quota, in the order of history_quotas.
inline void evict_excess(std::vector<field_version> fields, std::vector<moved_version>& moved) {
  const auto stays_longer = [](const field_version& a, const field_version& b) {
    return std::tie(a.is_good, a.replaced, a.index) > std::tie(b.is_good, b.replaced, b.index);
  };
  // No more than these can fit, so the others need no order.
  const auto rest = fields.begin() + static_cast<std::ptrdiff_t>(
                                         std::min(fields.size(), field_keys_quota / kept_version_overhead));
  std::nth_element(fields.begin(), rest, fields.end(), stays_longer);
  std::sort(fields.begin(), rest, stays_longer);
  std::size_t bytes = 0;
  for (const field_version& one : fields)
    moved[one.index].is_evicted = (bytes += one.cost) > field_keys_quota;
}

// Decides about the sorted `versions` of the key `changed` and of the keys below it, so that only those that
// fit are stored again. `system_root` has the new declaration.
[[nodiscard]] inline std::vector<moved_version> plan_move(std::string_view changed,
                                                          const std::vector<const record*>& versions,
                                                          trie_ref system_root, trie_ref plain_root) {
  std::vector<moved_version> moved(versions.size());
  std::vector<field_version> fields;
  fields.reserve(versions.size());
  std::string key = "/";
  key_coverage declared;
  bool unbroken = true;
  std::uint64_t next_revision = 0, next_key_version = 1;
  std::size_t newer = 0;
  for (std::size_t i = versions.size(); i-- != 0;) {
    prefetch_version(versions, i - prefetch_distance);
    const record& r = *versions[i];
    const std::string_view name = r.key().substr(1, r.key().size() - 1 - key_number_bytes);
    if (i + 1 == versions.size() || !same_key(name, std::string_view(key).substr(1))) {
      key.resize(1);
      key += name;
      const record* const current = find_record(plain_root, key);
      declared = find_declaration(system_root, key);
      unbroken = true;
      next_revision = current ? current->modify_revision() : 0;
      next_key_version = current ? current->key_version() : 1;
      newer = 0;
    }
    const kept_record kept = decode_kept(r).value_or(kept_record{});
    unbroken =
        unbroken && (kept.erased ? next_key_version == 1 : next_revision == kept.replaced.index.value());
    next_revision = kept.origin.at.index.value();
    next_key_version = kept.origin.key_version;
    // A setting must not fall back across a gap, because a better value may have been lost in it.
    const bool is_recent = unbroken || tag_of(r.key()) == key_tag::last_good;
    const bool is_newest = !kept.rewritten && ++newer <= max_last_good_values;
    moved[i].is_good =
        is_newest && is_recent && kept.has_value && declared.key_bytes != 0 && !declared.secret;
    if (declared.key_bytes != changed.size() || key.size() == changed.size()) continue;
    fields.push_back({moved[i].is_good, kept.replaced.index.value(), i,
                      history_quotas::cost_of(r) - (declared.secret ? kept.value.size() : 0)});
  }
  evict_excess(std::move(fields), moved);
  return moved;
}

CONFMAN_DECL void system_table::make_version() {
  next_.root = tree_.root();
  published_ = std::make_shared<const system_version>(next_);
  changed_ = false;
}

CONFMAN_DECL std::shared_ptr<const void> system_table::adopt(const system_version& loaded,
                                                             std::unique_ptr<history_quotas> quotas) {
  changed_ = published_ || loaded.count != 0 || loaded.hash() != 0;
  next_ = loaded;
  records_created_ += loaded.count;
  filter_ = {};
  scan(tree_.root(), system_key(key_tag::declared, "/"), {},
       [this](const record& r) { return filter_.add(r.key()), true; });
  changes_.stage_all();
  return std::exchange(quotas_, std::move(quotas));
}

CONFMAN_DECL void system_table::link(const record* added) {
  const record* const existing = tree_.seek(added->key());
  tree_.put(added);
  ++records_created_;
  next_.enter(*added);
  if (tag_of(added->key()) == key_tag::declared) filter_.add(added->key());
  changed_ = true;
  changes_.stage(tag_of(added->key()));
  if (existing == nullptr) return;
  next_.leave(*existing);
  garbage_.retire(trie_ref(existing));
}

CONFMAN_DECL void system_table::unlink(std::string_view key) {
  const record* const existing = tree_.seek(key);
  if (existing == nullptr) return;
  tree_.erase();
  next_.leave(*existing);
  changed_ = true;
  changes_.stage(tag_of(key));
  garbage_.retire(trie_ref(existing));
}

CONFMAN_DECL void system_table::take(const change& made) {
  if (made.kind == change_kind::erase) return unlink(made.key());
  made.entry->acquire();
  link(&*made.entry);
}

CONFMAN_DECL void system_table::write(std::string_view key, std::optional<std::string_view> value,
                                      const record::origin& now, trie_ref plain_root) {
  const std::string plain = plain_key(key);
  std::vector<const record*> versions;
  if (tag_of(key) == key_tag::history) {
    remove_versions(plain, plain.ends_with('/'), versions);
    for (const record* const r : versions) forget(*r);
    return;
  }
  const record* const existing = find_record(tree_.root(), key);
  // A changed declaration moves the versions that it covers to other quotas, and may purge their values.
  if (tag_of(key) == key_tag::declared && (!existing || value != existing->value())) {
    remove_versions(plain, false, versions);
    remove_versions(plain + '/', true, versions);
  }
  if (value) {
    record::origin from = now;
    from.create_revision = existing ? existing->create_revision() : now.at.index.value();
    from.key_version = existing ? existing->key_version() + 1 : 1;
    link(records_.create(key, *value, from, 1));
  } else {
    unlink(key);
  }
  move_versions(plain, versions, now, plain_root);
}

CONFMAN_DECL void system_table::move_versions(std::string_view plain,
                                              const std::vector<const record*>& versions,
                                              const record::origin& now, trie_ref plain_root) {
  const std::vector<moved_version> moved = plan_move(plain, versions, tree_.root(), plain_root);
  for (std::size_t i = 0; i < versions.size(); ++i) {
    prefetch_version(versions, i + prefetch_distance);
    const record& r = *versions[i];
    if (moved[i].is_evicted) {
      forget(r);
      continue;
    }
    const std::string key = plain_key(r.key());
    const key_coverage declared = find_declaration(tree_.root(), key);
    kept_record kept = decode_kept(r).value_or(kept_record{});
    if (declared.secret) hide_value(kept);
    store_version(moved[i].is_good ? key_tag::last_good : key_tag::history, key, kept, now);
    while (const record* const oldest = quotas_->excess(key, declared)) evict(*oldest);
  }
}

CONFMAN_DECL void system_table::keep_or_forget(const record& before, const record& by) {
  if (before.owner() != 0) return;
  const bool noted = !before.actor().empty() || !by.actor().empty();
  if (by.owner() == 0 && (noted || is_declared(before.key()))) return keep(before, by);
  // A key that a lease takes over will end without a trace, too.
  if (by.key().empty() || by.owner() != 0) forget_erase(before.key(), by.modify_revision());
}

CONFMAN_DECL void system_table::keep(const record& before, const record& by) {
  kept_record kept;
  kept.origin = {before.create_revision(), before.at(), before.key_version(), before.timestamp(),
                 before.author()};
  kept.actor = before.actor();
  kept.comment = before.comment();
  kept.has_value = before.value().size() <= max_kept_value_bytes;
  if (kept.has_value) kept.value = before.value();
  kept.replaced = by.at();
  kept.erased = by.key().empty();
  kept.rewritten = !kept.erased && kept.has_value && before.value() == by.value();
  if (kept.erased) {
    kept.erased_at = by.timestamp();
    kept.erased_by = by.author();
    kept.erase_actor = by.actor();
    kept.erase_comment = by.comment();
  }
  add_version(before.key(), kept, {0, by.at(), 1, by.timestamp(), by.author()});
}

CONFMAN_DECL void system_table::add_version(std::string_view plain, kept_record kept,
                                            const record::origin& now) {
  const key_coverage declared = find_declaration(tree_.root(), plain);
  if (declared.secret) hide_value(kept);
  const bool may_be_good = declared.key_bytes != 0 && kept.has_value && !kept.rewritten;
  store_version(may_be_good ? key_tag::last_good : key_tag::history, plain, kept, now);

  std::vector<const record*> versions;
  find_versions(plain, false, versions);
  // A value that is too large to keep counts as one of the newest, so that older ones do not stay for ever.
  std::size_t newer = 0;
  for (auto r = versions.rbegin(); r != versions.rend(); ++r) {
    if (!was_rewritten(**r) && ++newer > max_last_good_values && tag_of((*r)->key()) == key_tag::last_good)
      *r = store_version(key_tag::history, plain, remove_version(**r), now);
  }
  if (versions.size() > max_kept_versions) {
    const auto is_history = [](const record* r) { return tag_of(r->key()) == key_tag::history; };
    evict(**std::find_if(versions.begin(), versions.end(), is_history));
  }
  while (const record* const oldest = quotas_->excess(plain, declared)) evict(*oldest);
}

CONFMAN_DECL const record* system_table::store_version(key_tag tag, std::string_view plain,
                                                       const kept_record& kept, const record::origin& now) {
  // The record bears the revision that made it, as diffs and the reclaimer require. It needs no note.
  const record::origin from{now.at.index.value(), now.at, 1, now.timestamp, now.author};
  const std::string key = numbered_key(system_key(tag, plain), kept.origin.at.index.value());
  // Only a forged snapshot can have this version already. The quotas must not keep pointing to it.
  if (const record* const existing = find_record(tree_.root(), key)) (void)remove_version(*existing);
  const record* const added = records_.create(key, encode_kept(kept), from, 1);
  link(added);
  quotas_->add(*added, kept.replaced.index.value(), plain, find_declaration(tree_.root(), plain));
  return added;
}

CONFMAN_DECL kept_record system_table::remove_version(const record& r) {
  const kept_record kept = decode_kept(r).value_or(kept_record{});
  const std::string plain = plain_key(r.key());
  quotas_->remove(r, kept.replaced.index.value(), plain, find_declaration(tree_.root(), plain));
  unlink(r.key());
  return kept;
}

CONFMAN_DECL void system_table::evict(const record& r) {
  (void)remove_version(r);
  forget(r);
}

CONFMAN_DECL void system_table::forget(const record& r) {
  if (!was_erased(r)) return;
  forget_erase(plain_key(r.key()), decode_kept(r).value_or(kept_record{}).replaced.index.value());
}

CONFMAN_DECL void system_table::remove_versions(std::string_view plain, bool is_prefix,
                                                std::vector<const record*>& into) {
  // Removing up to `few` versions one by one is faster than scanning the whole shared quota.
  constexpr std::size_t few = 2048;
  const std::size_t first = into.size();
  find_versions(plain, is_prefix, into);
  if (!is_prefix || into.size() - first <= few) {
    for (std::size_t i = first; i < into.size(); ++i) (void)remove_version(*into[i]);
    return;
  }
  quotas_->remove_below(plain);
  for (const key_tag tag : {key_tag::history, key_tag::last_good})
    if (tree_.erase_prefix(system_key(tag, plain))) changes_.stage(tag);
  changed_ = true;
  for (std::size_t i = first; i < into.size(); ++i) {
    prefetch_version(into, i + prefetch_distance);
    next_.leave(*into[i]);
    garbage_.retire(trie_ref(into[i]));
  }
}

CONFMAN_DECL void system_table::find_versions(std::string_view plain, bool is_prefix,
                                              std::vector<const record*>& into) const {
  const auto append = [&](key_tag tag) {
    const auto first = static_cast<std::ptrdiff_t>(into.size());
    scan(tree_.root(), is_prefix ? system_key(tag, plain) : versions_prefix(tag, plain), {},
         [&into](const record& r) { return into.push_back(&r), true; });
    return first;
  };
  const std::ptrdiff_t history = append(key_tag::history), good = append(key_tag::last_good);
  std::inplace_merge(
      into.begin() + history, into.begin() + good, into.end(),
      [](const record* a, const record* b) { return a->key().substr(1) < b->key().substr(1); });
}

}  // namespace confman::detail
