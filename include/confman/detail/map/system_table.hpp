// The writer's side of the system keys, and the rule of the durable history (docs/format/system_keys.md).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/declaration_filter.hpp"
#include "confman/detail/map/history_quotas.hpp"
#include "confman/detail/map/kept_record.hpp"
#include "confman/detail/map/published_state.hpp"
#include "confman/detail/map/reclaimer.hpp"
#include "confman/detail/map/record_cache.hpp"
#include "confman/detail/map/system_changes.hpp"
#include "confman/detail/map/trie_editor.hpp"

namespace confman::detail {

// It is a part of map_state, and runs on its writer's thread. All changes are deterministic. `now` describes
// the entry that is being applied. The functions throw std::bad_alloc.
class system_table {
 public:
  system_table(trie_editor<reclaimer>& tree, record_cache& records, reclaimer& garbage)
      : tree_(tree), records_(records), garbage_(garbage) {}

  // Starts the durable history, because the entry at `revision` raises the format.
  void begin_history(std::uint64_t revision) noexcept {
    next_.forgotten.begin_at(revision);
    changed_ = true;
  }
  // Keeps the plain record `before` if the rule says so. `by` replaces it, or is an erasure without a key.
  void replaced(const record& before, const record& by) {
    // Most writes are plain puts of undeclared keys, and end here.
    const bool is_plain = before.actor().empty() && by.actor().empty() && by.owner() == 0;
    if (!is_plain || by.key().empty() || filter_.may_cover(by.key())) keep_or_forget(before, by);
  }
  // Puts or erases a key that is_valid_system_item() accepts.
  CONFMAN_DECL void write(std::string_view key, std::optional<std::string_view> value,
                          const record::origin& now, trie_ref plain_root);
  // Takes a change of another map as it is. A reader's map applies no rule of its own.
  CONFMAN_DECL void take(const change& made);
  // Continues with a loaded state, whose trie is already in place. Returns the old index, to be freed later.
  CONFMAN_DECL std::shared_ptr<const void> adopt(const system_version& loaded,
                                                 std::unique_ptr<history_quotas> quotas);

  // Returns what the next published state holds.
  [[nodiscard]] const std::shared_ptr<const system_version>& publish() {
    if (changed_) make_version();
    return published_;
  }
  // Returns the counts and hashes as of the last change. The root is not up to date.
  [[nodiscard]] const system_version& next() const noexcept { return next_; }
  [[nodiscard]] system_change_log& changes() const noexcept { return changes_; }
  [[nodiscard]] std::uint64_t records_created() const noexcept { return records_created_; }

 private:
  [[nodiscard]] bool is_declared(std::string_view key) const noexcept {
    return filter_.may_cover(key) && find_declaration(tree_.root(), key).key_bytes != 0;
  }
  void forget_erase(std::string_view key, std::uint64_t revision) noexcept {
    next_.forgotten.add(key, revision);
    changed_ = true;
  }

  CONFMAN_DECL void make_version();
  // These two change only the trie. link() takes over one reference.
  CONFMAN_DECL void link(const record* added);
  CONFMAN_DECL void unlink(std::string_view key);
  CONFMAN_DECL void keep_or_forget(const record& before, const record& by);
  CONFMAN_DECL void keep(const record& before, const record& by);
  // Adds the newest version of a key, and evicts what then exceeds a bound.
  CONFMAN_DECL void add_version(std::string_view plain, kept_record kept, const record::origin& now);
  // These two change the trie and the quotas. remove_version() returns views into `r`, which stays valid
  // until the next publication.
  CONFMAN_DECL const record* store_version(key_tag tag, std::string_view plain, const kept_record& kept,
                                           const record::origin& now);
  CONFMAN_DECL kept_record remove_version(const record& r);
  CONFMAN_DECL void evict(const record& r);
  // Removes the versions of the key `plain`, or of all keys that begin with it, and appends them to `into` as
  // find_versions() does. They stay valid until the next publication.
  CONFMAN_DECL void remove_versions(std::string_view plain, bool is_prefix, std::vector<const record*>& into);
  // Keeps the removed `versions` again, after the declaration of `plain` has changed.
  CONFMAN_DECL void move_versions(std::string_view plain, const std::vector<const record*>& versions,
                                  const record::origin& now, trie_ref plain_root);
  // Records the loss of a removed version.
  CONFMAN_DECL void forget(const record& r);
  // Appends the `history` and `last_good` records of the key `plain`, or of all keys that begin with it. They
  // are sorted by their plain keys, and then from the oldest to the newest.
  CONFMAN_DECL void find_versions(std::string_view plain, bool is_prefix,
                                  std::vector<const record*>& into) const;

  trie_editor<reclaimer>& tree_;
  record_cache& records_;
  reclaimer& garbage_;
  bool changed_ = false;
  std::uint64_t records_created_ = 0;
  std::shared_ptr<const system_version> published_;
  system_version next_;
  declaration_filter filter_;
  std::unique_ptr<history_quotas> quotas_ = std::make_unique<history_quotas>();
  mutable system_change_log changes_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/system_table.ipp"
#endif
