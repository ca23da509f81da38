// Transactions: changes of many keys that happen together or not at all. Needs no Asio.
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

namespace detail {

class map_reader;
class scope_keys;

}  // namespace detail

// What is to happen in one revision, if everything expected holds:
//
//   confman::transaction t;
//   t.expect("/billing/rate", revision).put("/billing/rate", "3").erase("/billing/old");
//   const auto done = map.commit(t);
//
// All expectations are checked first, wherever they stand; then the changes are made in the order written. Of
// several changes of one key only the last counts, and watches see each key at most once. A key that is
// erased and put again in one transaction was there all the time: it keeps its create_revision.
//
// Each function keeps a copy of its arguments, and throws std::bad_alloc alone. What can't be committed is
// remembered in problem(), and the commit ends with it: a key or value that breaks the rules, or more than
// max_transaction_items, _branches or _bytes (16 MiB). Give the transaction a name first, as above: on a
// temporary one the functions don't compile. Thread safety: as std::string. Lifetime: it belongs to no map,
// and may be destroyed as soon as a commit has been started.
class transaction {
 public:
  // The key's modify revision is `revision`; 0: there is no such key.
  CONFMAN_DECL transaction& expect(std::string_view key, std::uint64_t revision) &;
  // Applied only while this process has that lock, or that office: a held_lock or a term_of_office.
  template <class Lock>
  requires requires(const Lock& l) { l.fence(), l.still_held(), l.key(), l.revision(); }
  transaction& expect(const Lock& lock) & { return expect_held(lock.key(), lock.revision()); }
  // There is such a key, whatever its value.
  CONFMAN_DECL transaction& expect_present(std::string_view key) &;
  // There is such a key, with exactly this value.
  CONFMAN_DECL transaction& expect_value(std::string_view key, std::string_view value) &;

  // Gives the key this value, whether or not it exists.
  CONFMAN_DECL transaction& put(std::string_view key, std::string_view value) &;
  // Erasing a key that doesn't exist is no error.
  CONFMAN_DECL transaction& erase(std::string_view key) &;
  // Erases all keys that begin with `directory`, which ends in '/': "/billing" would be "/billing2/x", too.
  // The transaction is refused with bad_option if it would change more than max_transaction_keys in all.
  CONFMAN_DECL transaction& erase_below(key_prefix directory) &;

  // Who makes the changes, and why: history(), diff() and watches tell it with each of them. `actor`: one
  // line of 1 to max_actor_bytes (256); `comment`: up to max_comment_bytes (512), may be empty or have
  // several lines, which end in \n alone. Both in UTF-8 without other control characters; what they say is up
  // to you. The last call counts. A branch that otherwise() adds has its own note, or else that of the
  // transaction that is committed.
  CONFMAN_DECL transaction& note(std::string_view actor, std::string_view comment) &;

  // The keys that are put go with this live session: see live_session::id(). They may belong to it already,
  // or to nobody; so may those that are erased. If the session has ended, the commit ends with
  // session_expired; if it would own more than max_owned_keys (4,096), with bad_option. For branches as
  // note(). Without it a transaction that changes a key of a live session ends with key_owned.
  CONFMAN_DECL transaction& owned_by(std::uint64_t live_session_id) &;

  // If an expectation doesn't hold, `other` is tried instead; then what otherwise() adds further, here or
  // there. At most one of all is applied. An empty one does nothing, and the commit succeeds.
  CONFMAN_DECL transaction& otherwise(const transaction& other) &;

  // Why it can't be committed: the first thing that was refused, or that it is empty.
  [[nodiscard]] CONFMAN_DECL failure problem() const;
  // How many expectations and changes it has, with those of otherwise().
  [[nodiscard]] std::size_t size() const noexcept { return count_; }
  // The size of encoded().
  [[nodiscard]] std::size_t bytes() const noexcept {
    return note_.size() + owner_.size() + items_.size() + others_.size();
  }
  // What it expects and does, for people to read: a line for each item, with the beginnings of long values.
  [[nodiscard]] CONFMAN_DECL std::string describe() const;
  // As a log entry has it: docs/format/command.md.
  [[nodiscard]] std::string encoded() const { return note_ + owner_ + items_ + others_; }
  // The transaction that encoded() gave these bytes for; no bytes are an empty one. With `actor`, every
  // branch has a note of that actor, and the comment that it had. Errors: bad_command; bad_option (that actor
  // can't be, or the notes make it too large).
  [[nodiscard]] CONFMAN_DECL static result<transaction> decoded(std::string_view items,
                                                                std::string_view actor = {});

 private:
  friend class detail::scope_keys;

  transaction& add(const detail::transaction_item& item);
  CONFMAN_DECL transaction& expect_held(std::string_view key, std::uint64_t revision);
  void refuse(failure why) {
    if (!problem_) problem_ = std::move(why);
  }
  void check_bounds();

  std::string note_;    // of this branch, as an item
  std::string owner_;   // the same
  std::string items_;   // of this branch
  std::string others_;  // of those that otherwise() has added
  // Key and revision of the locks that any branch expects: a scope leaves these keys as they are.
  std::vector<std::pair<std::string, std::uint64_t>> locks_;
  std::size_t count_ = 0;
  std::size_t branches_ = 1;
  failure problem_;
};

// What a commit did.
struct commit_result {
  version at;                  // the entry that had the effect
  std::uint64_t revision = 0;  // at.index: the modify revision of everything that was put
  // What was applied: 0: the transaction itself; 1 and more: what otherwise() added, in that order.
  std::size_t branch = 0;
  // The first expectation of the transaction itself that didn't hold, from 0 on in the order written, and its
  // key: with the error compare_failed, or if another branch was applied.
  std::optional<std::size_t> failed;
  std::string failed_key;
  std::string what;  // with an error: one sentence that says more than the code
};

namespace detail {

// For config_map::revert(): a key, or those below a directory, get the values of `then`, and have to be as in
// `now`.
[[nodiscard]] CONFMAN_DECL result<transaction> make_revert(const map_view& then, const map_view& now,
                                                           std::string_view what);

// `items`: as transaction::encoded(). `why`: what the cluster said about the error, if it did. `map`: where
// to look for the key that key_owned means, since an answer has no room for it; may be null.
[[nodiscard]] CONFMAN_DECL commit_result explain_commit(std::string_view items, std::error_code code,
                                                        const apply_result& answer, std::string why,
                                                        const map_reader* map = nullptr);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/map/impl/transaction.ipp"
#endif
