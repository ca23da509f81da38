// What import, rollback and erase would change, and the transactions that do it. No I/O.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/files/file_layout.hpp"
#include "confman/files/file_tree.hpp"
#include "confman/transaction.hpp"
#include "keys/model.hpp"

namespace confman::cli {

// Sorted by key. All three leave locks and announcements alone: those belong to their processes.
using plan = std::vector<key_change>;

// `current`: all keys of the tree's directory. Throws command_error if the file names such an owned key.
// `nulls` has the sorted keys for which the file says that they have no value; they are erased.
[[nodiscard]] plan plan_import(std::vector<item> current, files::file_tree wanted, bool prune,
                               const std::vector<std::string>& nulls = {});
[[nodiscard]] bool has_keys_below(const files::file_tree& tree, const std::string& directory);
// Returns the keys of the names that `layout` spells in that way, in ascending order.
[[nodiscard]] std::vector<std::string> keys_spelled(files::detail::spelling as,
                                                    const files::file_layout& layout,
                                                    const std::string& directory);
// Returns a note for each name of the file that is a value there and a map in `current`, or the reverse. An
// import without --prune keeps the old keys, except for the sorted `nulls`.
[[nodiscard]] std::vector<std::string> notes_on_kept_keys(const std::vector<item>& current,
                                                          const files::file_tree& wanted,
                                                          const files::file_layout& layout,
                                                          const std::vector<std::string>& nulls);
// `since`: what differs between the revision to go back to and now.
[[nodiscard]] plan plan_rollback(std::vector<key_change> since);
// `revert` is the library's transaction that restores the keys `current`.
[[nodiscard]] plan plan_revert(const transaction& revert, const std::vector<item>& current);
[[nodiscard]] plan plan_erase(const std::vector<item>& current);

// The plan in as few parts as transactions of `most_bytes` allow. A change that is too large for any is a
// part of its own.
[[nodiscard]] std::vector<std::span<const key_change>> parts_of(
    const plan& changes, std::size_t most_bytes, std::size_t most_changes = max_transaction_items / 2);
// Adds the changes to `t`, which then changes nothing if any of the keys was written since the plan was made.
[[nodiscard]] transaction transaction_of(std::span<const key_change> part, transaction t = {});

// The tree with its keys below another directory. Throws command_error if one becomes too long.
[[nodiscard]] files::file_tree moved_to(files::file_tree tree, const std::string& directory);

}  // namespace confman::cli
