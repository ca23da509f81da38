// The note of a write that has skipped validation says so.
#pragma once

#include <string>
#include <string_view>

#include "confman/detail/base/utf8.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::control {

inline constexpr std::string_view forced_mark = "(forced)";
// A note needs an actor, so a forced write without one gets this.
inline constexpr std::string_view unknown_actor = "anonymous";

// Returns transaction::encoded() with forced_mark at the start of every branch's comment. A comment that
// becomes too long is truncated. Malformed items stay malformed.
[[nodiscard]] inline std::string mark_as_forced(std::string_view items) {
  std::string marked, comment;
  bool has_note = false;
  transaction_item item;
  // The other branches inherit the first one's note.
  for (transaction_reader head(items); head.next(item) && item.describes();)
    has_note = has_note || item.kind == item_kind::note;
  if (!has_note && !items.empty()) append_item(marked, {item_kind::note, unknown_actor, forced_mark});
  transaction_reader reader(items);
  for (; reader.next(item); append_item(marked, item)) {
    if (item.kind != item_kind::note) continue;
    comment = std::string(forced_mark) + (item.value.empty() ? "" : " ") + std::string(item.value);
    if (comment.size() > max_comment_bytes) {
      comment.resize(max_comment_bytes);
      while (!is_utf8(comment)) comment.pop_back();
    }
    item.value = comment;
  }
  return marked.append(reader.rest());
}

// Errors: those of t.problem() and of transaction::decoded().
[[nodiscard]] inline result<transaction> with_forced_note(const transaction& t) {
  if (failure wrong = t.problem()) return wrong;
  return transaction::decoded(mark_as_forced(t.encoded()));
}

}  // namespace confman::detail::control
