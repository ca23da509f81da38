// A transaction changes many keys atomically. This header does not need Asio.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/command.hpp"
#include "confman/api/map/key_prefix.hpp"
#include "confman/config.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/error.hpp"

namespace confman {

class map_view;
class transaction;

namespace detail {

class map_reader;
class scope_keys;
struct system_items;

// Returns whether a branch expects a lock, which partitioned keys cannot check.
[[nodiscard]] inline bool expects_lock(const transaction& t) noexcept;

}  // namespace detail

// A transaction lists changes that are applied in one revision if all of its expectations hold.
//
//   confman::transaction t;
//   t.expect("/billing/rate", revision).put("/billing/rate", "3").erase("/billing/old");
//   const auto done = map.commit(t);
//
// A commit checks all expectations first, wherever they appear, and then applies the changes in order. Only
// the last change of each key counts, so a watch sees each key at most once. A key that is erased and then
// put again keeps its create_revision.
//
// The functions copy their arguments, and throw only std::bad_alloc. They record an error in problem(), with
// which the commit then fails: an invalid key or value, or more than max_transaction_items,
// max_transaction_branches or max_transaction_bytes (16 MiB). They do not compile on a temporary.
//
// Thread safety: It is a value type, like std::string. Lifetime: It is independent of any map, and may be
// destroyed as soon as a commit has been started.
class transaction {
 public:
  // Requires the key's modify revision to be `revision`, where 0 means that the key must not exist.
  CONFMAN_DECL transaction& expect(std::string_view key, std::uint64_t revision) &;
  // Requires this process to still hold `lock`, which is a held_lock or a term_of_office.
  template <class Lock>
  requires requires(const Lock& l) { l.fence(), l.still_held(), l.key(), l.revision(); }
  transaction& expect(const Lock& lock) & { return expect_held(lock.key(), lock.revision()); }
  // Requires the key to exist, with any value.
  CONFMAN_DECL transaction& expect_present(std::string_view key) &;
  // Requires the key to exist with exactly this value.
  CONFMAN_DECL transaction& expect_value(std::string_view key, std::string_view value) &;

  // Sets `key` to `value`, and creates the key if it does not exist.
  CONFMAN_DECL transaction& put(std::string_view key, std::string_view value) &;
  // Erases `key`. A missing key is not an error.
  CONFMAN_DECL transaction& erase(std::string_view key) &;
  // Erases all keys that begin with `directory`, which must end in '/' so that "/billing2/x" is not erased
  // along with "/billing/x". The commit fails with bad_option if it would change more than
  // max_transaction_keys.
  CONFMAN_DECL transaction& erase_below(key_prefix directory) &;

  // Records who makes the changes and why. history(), diff() and watches report this note with each change.
  // `actor` is one line of 1 to max_actor_bytes (256). `comment` has 0 to max_comment_bytes (512), and may
  // contain \n. Both must be UTF-8 without other control characters. A later call replaces the note. A branch
  // from otherwise() uses its own note if it has one, and otherwise that of the committed transaction.
  CONFMAN_DECL transaction& note(std::string_view actor, std::string_view comment) &;

  // Makes the keys that this transaction puts ephemeral: they are erased when the lease `live_session_id`
  // ends (see live_session::id()). Every key that is put or erased must belong to that lease or to none.
  // Without this call, changing a key that a lease owns fails with key_owned. The commit fails with
  // session_expired if the lease has ended, and with bad_option if it would own more than max_owned_keys
  // (4,096). A branch from otherwise() inherits the owner unless it has its own.
  CONFMAN_DECL transaction& owned_by(std::uint64_t live_session_id) &;

  // Adds `other` as a branch to try if an expectation fails. Branches, including those of `other`, are tried
  // in the order added, and at most one is applied. An empty branch does nothing, and the commit succeeds.
  CONFMAN_DECL transaction& otherwise(const transaction& other) &;

  // Returns why the transaction cannot be committed: the first recorded error, or that it is empty.
  [[nodiscard]] CONFMAN_DECL failure problem() const;
  // Returns the number of expectations and changes in all branches.
  [[nodiscard]] std::size_t size() const noexcept { return count_; }
  // Returns the size of encoded() in bytes.
  [[nodiscard]] std::size_t bytes() const noexcept {
    return note_.size() + owner_.size() + items_.size() + others_.size();
  }
  // Returns a readable description with one line per item. Long values are truncated.
  [[nodiscard]] CONFMAN_DECL std::string describe() const;
  // Returns the transaction in its log format, which docs/format/command.md specifies.
  [[nodiscard]] std::string encoded() const { return note_ + owner_ + items_ + others_; }
  // Decodes the result of encoded(). Empty input yields an empty transaction. If `actor` is given, every
  // branch gets a note with that actor, and keeps its comment.
  // Errors: bad_command (the input is malformed), bad_option (`actor` is invalid, or the notes make the
  // transaction too large).
  [[nodiscard]] CONFMAN_DECL static result<transaction> decoded(std::string_view items,
                                                                std::string_view actor = {});

 private:
  friend class detail::scope_keys;
  friend struct detail::system_items;
  friend bool detail::expects_lock(const transaction& t) noexcept;

  transaction& add(const detail::transaction_item& item);
  CONFMAN_DECL transaction& append(const detail::transaction_item& item);  // It does not check the key.
  CONFMAN_DECL transaction& expect_held(std::string_view key, std::uint64_t revision);
  void refuse(failure why) {
    if (!problem_) problem_ = std::move(why);
  }
  void check_bounds();

  std::string note_;    // This string encodes the note of the first branch.
  std::string owner_;   // This string encodes the owner of the first branch.
  std::string items_;   // This string encodes the expectations and changes of the first branch.
  std::string others_;  // This string encodes the branches that otherwise() has added.
  // The branches expect these locks, given by key and revision. A scope does not add its prefix to the keys.
  std::vector<std::pair<std::string, std::uint64_t>> locks_;
  std::size_t count_ = 0;
  std::size_t branches_ = 1;
  failure problem_;
};

inline bool detail::expects_lock(const transaction& t) noexcept {
  return !t.locks_.empty();
}

// A commit_result says what a commit applied, or why it failed.
struct commit_result {
  version at;                  // The log entry with this version applied the transaction.
  std::uint64_t revision = 0;  // It equals at.index, and is the modify revision of every key that was put.
  // This branch was applied: 0 is the transaction itself, and those of otherwise() count from 1, in order.
  std::size_t branch = 0;
  // The first expectation of branch 0 that failed has this zero-based position. It is set after
  // compare_failed, and when another branch was applied.
  std::optional<std::size_t> failed;
  std::string failed_key;  // The failed expectation concerns this key.
  std::string what;        // This message explains the error if the commit failed.
};

namespace detail {

// Builds the result of a commit. `items` is transaction::encoded(), and `why` is the cluster's error message,
// if any. The answer has no room for the key behind key_owned, so it is looked up in `map` unless that is
// null.
[[nodiscard]] CONFMAN_DECL commit_result explain_commit(std::string_view items, std::error_code code,
                                                        const apply_result& answer, std::string why,
                                                        const map_reader* map = nullptr);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/transaction.ipp"
#include "confman/detail/map/impl/transaction_builder.ipp"
#endif
