// Explains the result of a commit.
#pragma once

#include <string>
#include <utility>

#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/map/transaction_plan.hpp"
#include "confman/transaction.hpp"

namespace confman::detail {

// The lock in whose queue this key is a place, as name_place() writes one; empty for other keys.
[[nodiscard]] inline std::string_view lock_of_place(std::string_view key) noexcept {
  constexpr std::size_t dot = 16;
  const std::size_t slash = key.rfind('/');
  const std::string_view name = key.substr(slash + 1);
  const bool place = name.size() > dot + 1 && name.find('.') == dot &&
                     name.find_first_not_of("0123456789abcdef.") == std::string_view::npos;
  return place ? key.substr(0, slash) : std::string_view();
}

[[nodiscard]] inline std::string what_differs(const transaction_item& expected) {
  const std::string key = quoted(expected.key);
  if (expected.kind == item_kind::expect_value)
    return key + " doesn't have the expected value, or doesn't exist";
  if (expected.kind == item_kind::expect_present) return key + " doesn't exist";
  if (expected.revision == 0) return key + " exists already";
  if (const std::string_view lock = lock_of_place(expected.key); !lock.empty())
    return "the lock " + quoted(lock) + " was released or lost: acquire it again";
  return key + " isn't at revision " + std::to_string(expected.revision) +
         " any more: read it again, and retry with its new revision";
}

// Also names what in the transaction itself makes a retry useless.
[[nodiscard]] inline std::string why_refused(std::string_view items, const transaction_item& expected,
                                             std::size_t number) {
  const std::string which = "expectation " + std::to_string(number) + " of the transaction doesn't hold: ";
  bool put_before = false;
  std::size_t expectations = 0;
  transaction_item item;
  for (transaction_reader reader(items); reader.next(item) && item.kind != item_kind::otherwise;) {
    if (item.expects()) ++expectations;
    if (item.describes() || item.key != expected.key) continue;
    put_before = put_before || (item.kind == item_kind::put && expectations <= number);
    if (item.kind == item_kind::expect_revision && expected.kind == item.kind &&
        item.revision != expected.revision)
      return which + "it expects revision " + std::to_string(expected.revision) + " of " +
             quoted(expected.key) + ", but the same transaction also expects revision " +
             std::to_string(item.revision) +
             ". A reused transaction keeps its earlier expectations, so create a new transaction "
             "for each retry";
  }
  std::string text = which + what_differs(expected);
  if (!put_before || expected.kind == item_kind::expect_revision) return text;
  return text + "; expectations are checked before any change, so they don't see the transaction's own put()";
}

// The map may have moved on since the answer. Then this names the key that is in the way now, or none.
[[nodiscard]] inline std::string owned_key(std::string_view items, const map_reader& map) {
  const read_guard now = map.read();
  const transaction_plan plan = plan_transaction(items, root_of(now), state_of(now).system_root());
  for (const auto& change : plan.changes) {
    const record* const found = now.find(change.first);
    if (!found || found->owner() == 0 || found->owner() == plan.owner) continue;
    const std::string_view lock = lock_of_place(change.first);
    return lock.empty() ? quoted(change.first) : quoted(change.first) + " of the lock " + quoted(lock);
  }
  return {};
}

[[nodiscard]] inline std::string why_owned(std::string_view items, const map_reader* map) {
  const std::string key = map ? owned_key(items, *map) : std::string();
  return "the transaction would change " + (key.empty() ? "a key that" : "the key " + key + ", which") +
         " belongs to a lease (live session): nothing was changed. Only the lease's owner can change its "
         "locks and ephemeral keys (announcements), so use another key. To find the keys that belong to "
         "leases, call list() and look for records whose owner() is not 0";
}

CONFMAN_DECL commit_result explain_commit(std::string_view items, std::error_code code,
                                          const apply_result& answer, std::string why,
                                          const map_reader* map) {
  commit_result result;
  result.at = answer.at;
  result.revision = answer.revision;
  const auto outcome = transaction_outcome::unpack(answer.previous_revision);
  result.branch = static_cast<std::size_t>(outcome.branch);
  std::uint64_t number = 0;
  transaction_item item;
  for (transaction_reader reader(items); number < outcome.failed && reader.next(item);)
    if (item.expects()) ++number;
  if (outcome.failed != 0 && number == outcome.failed) {
    result.failed = static_cast<std::size_t>(number - 1);
    result.failed_key = item.key;
    if (code == errc::compare_failed) why = why_refused(items, item, *result.failed);
  }
  if (code == errc::key_owned && why.empty()) why = why_owned(items, map);
  if (code == errc::session_expired && why.empty())
    why =
        "the transaction's session or lease has ended: nothing was changed; open a new session or lease, and "
        "recreate any keys that the old one owned";
  if (code == errc::bad_option && why.empty())
    why = "the transaction has too many keys: nothing was changed. A transaction can't change more than " +
          std::to_string(max_transaction_keys) +
          " keys, and a lease can't own more than that. Erase large subtrees in several transactions, "
          "or spread the keys over more leases";
  if (code) result.what = why.empty() ? code.message() : std::move(why);
  return result;
}

}  // namespace confman::detail
