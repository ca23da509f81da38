// The writer's side of the system keys, and the rule of the durable history (docs/format/system_keys.md).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "confman/api/map/change.hpp"
#include "confman/config.hpp"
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
    if (before.owner() != 0) return;
    const bool noted = !before.actor().empty() || !by.actor().empty();
    if (by.owner() == 0 && (noted || is_declared(before.key()))) return keep(before, by);
    // A key that a lease takes over will end without a trace, too.
    if (by.key().empty() || by.owner() != 0) forget_erase(before.key(), by.modify_revision());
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
    constexpr std::size_t place = place_of(key_tag::declared);
    return next_.hashes[place] != 0 && find_declaration(tree_.root(), key).key_bytes != 0;
  }
  void forget_erase(std::string_view key, std::uint64_t revision) noexcept {
    next_.forgotten.add(key, revision);
    changed_ = true;
  }

  CONFMAN_DECL void make_version();
  // These two change only the trie. link() takes over one reference.
  CONFMAN_DECL void link(const record* added);
  CONFMAN_DECL void unlink(std::string_view key);
  CONFMAN_DECL void keep(const record& before, const record& by);
  // Adds the newest version of a key, and evicts what then exceeds a bound. It can be a last known good value
  // only if it `is_recent`, which means that no gap follows it.
  CONFMAN_DECL void add_version(std::string_view plain, kept_record kept, const record::origin& now,
                                bool is_recent);
  // These two change the trie and the quotas. remove_version() returns views into `r`, which stays valid
  // until the next publication.
  CONFMAN_DECL const record* store_version(key_tag tag, std::string_view plain, const kept_record& kept,
                                           const record::origin& now);
  CONFMAN_DECL kept_record remove_version(const record& r);
  CONFMAN_DECL void evict(const record& r);
  // Appends the `history` and `last_good` records of the key `plain`, or of all keys that begin with it.
  CONFMAN_DECL void find_versions(std::string_view plain, bool is_prefix,
                                  std::vector<const record*>& into) const;

  trie_editor<reclaimer>& tree_;
  record_cache& records_;
  reclaimer& garbage_;
  bool changed_ = false;
  std::uint64_t records_created_ = 0;
  std::shared_ptr<const system_version> published_;
  system_version next_;
  std::unique_ptr<history_quotas> quotas_ = std::make_unique<history_quotas>();
  mutable system_change_log changes_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/system_table.ipp"
#endif
