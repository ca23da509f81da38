#pragma once

#include <algorithm>
#include <initializer_list>
#include <string>
#include <utility>

#include "confman/detail/map/system_table.hpp"

namespace confman::detail {

// Sorts `history` and `last_good` records by their plain keys, and then from the oldest to the newest.
inline void sort_versions(std::vector<const record*>& versions) {
  std::sort(versions.begin(), versions.end(),
            [](const record* a, const record* b) { return a->key().substr(1) < b->key().substr(1); });
}

// Returns, for each of the sorted versions, whether it is `last_good` or all later changes of its key are
// known. A setting must not fall back across a gap, because a better value may have been lost in it.
[[nodiscard]] inline std::vector<bool> find_recent(const std::vector<const record*>& versions,
                                                   trie_ref plain_root) {
  std::vector<bool> recent(versions.size());
  std::string key;
  bool unbroken = true;
  std::uint64_t next_revision = 0, next_key_version = 1;
  for (std::size_t i = versions.size(); i-- != 0;) {
    if (std::string its_key = plain_key(versions[i]->key()); its_key != key) {
      key = std::move(its_key);
      const record* const current = find_record(plain_root, key);
      unbroken = true;
      next_revision = current ? current->modify_revision() : 0;
      next_key_version = current ? current->key_version() : 1;
    }
    const kept_record kept = decode_kept(*versions[i]).value_or(kept_record{});
    unbroken =
        unbroken && (kept.erased ? next_key_version == 1 : next_revision == kept.replaced.index.value());
    recent[i] = unbroken || tag_of(versions[i]->key()) == key_tag::last_good;
    next_revision = kept.origin.at.index.value();
    next_key_version = kept.origin.key_version;
  }
  return recent;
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
  changes_.stage_all();
  return std::exchange(quotas_, std::move(quotas));
}

CONFMAN_DECL void system_table::link(const record* added) {
  const record* const existing = tree_.seek(added->key());
  tree_.put(added);
  ++records_created_;
  next_.enter(*added);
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
    find_versions(plain, plain.ends_with('/'), versions);
    for (const record* const r : versions) evict(*r);
    return;
  }
  const record* const existing = find_record(tree_.root(), key);
  // A changed declaration moves the versions that it covers to other quotas, and may purge their values.
  if (tag_of(key) == key_tag::declared && (!existing || value != existing->value())) {
    find_versions(plain, false, versions);
    find_versions(plain + '/', true, versions);
  }
  sort_versions(versions);
  const std::vector<bool> recent = find_recent(versions, plain_root);
  std::vector<std::pair<std::string, kept_record>> moved;
  moved.reserve(versions.size());
  for (const record* const r : versions) moved.emplace_back(plain_key(r->key()), remove_version(*r));
  if (value) {
    record::origin from = now;
    from.create_revision = existing ? existing->create_revision() : now.at.index.value();
    from.key_version = existing ? existing->key_version() + 1 : 1;
    link(records_.create(key, *value, from, 1));
  } else {
    unlink(key);
  }
  for (std::size_t i = 0; i < moved.size(); ++i) add_version(moved[i].first, moved[i].second, now, recent[i]);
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
  add_version(before.key(), kept, {0, by.at(), 1, by.timestamp(), by.author()}, true);
}

CONFMAN_DECL void system_table::add_version(std::string_view plain, kept_record kept,
                                            const record::origin& now, bool is_recent) {
  const key_coverage declared = find_declaration(tree_.root(), plain);
  if (declared.secret) {
    kept.value = {};
    kept.has_value = kept.rewritten = false;
  }
  const bool may_be_good = is_recent && declared.key_bytes != 0 && kept.has_value && !kept.rewritten;
  store_version(may_be_good ? key_tag::last_good : key_tag::history, plain, kept, now);

  std::vector<const record*> versions;
  find_versions(plain, false, versions);
  sort_versions(versions);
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
  const kept_record kept = remove_version(r);
  if (kept.erased) forget_erase(plain_key(r.key()), kept.replaced.index.value());
}

CONFMAN_DECL void system_table::find_versions(std::string_view plain, bool is_prefix,
                                              std::vector<const record*>& into) const {
  for (const key_tag tag : {key_tag::history, key_tag::last_good})
    scan(tree_.root(), is_prefix ? system_key(tag, plain) : versions_prefix(tag, plain), {},
         [&into](const record& r) { return into.push_back(&r), true; });
}

}  // namespace confman::detail
