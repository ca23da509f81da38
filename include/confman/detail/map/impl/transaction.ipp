#pragma once

#include <algorithm>
#include <utility>

#include "confman/api/map/difference.hpp"
#include "confman/detail/map/map_reader.hpp"
#include "confman/detail/map/revert_builder.hpp"
#include "confman/detail/map/transaction_plan.hpp"
#include "confman/transaction.hpp"

namespace confman {

CONFMAN_DECL transaction& transaction::add(const detail::transaction_item& item) {
  if (failure wrong = validate_key(item.key)) return refuse(std::move(wrong)), *this;
  return append(item);
}

CONFMAN_DECL transaction& transaction::append(const detail::transaction_item& item) {
  // Before the copy, which would be for nothing.
  if (item.value.size() > max_transaction_bytes) {
    refuse({errc::value_too_large,
            "the value of " + detail::quoted(item.key) + " has " + std::to_string(item.value.size()) +
                " bytes, but the limit for a transaction is " + std::to_string(max_transaction_bytes) +
                "; write it with a separate put()"});
    return *this;
  }
  if (problem_) return *this;
  detail::append_item(items_, item);
  ++count_;
  check_bounds();
  return *this;
}

CONFMAN_DECL void transaction::check_bounds() {
  const auto too_many = [this](std::size_t has, const char* what, std::size_t limit) {
    if (has > limit)
      refuse({errc::bad_option, "the transaction has " + std::to_string(has) + " " + what + ": at most " +
                                    std::to_string(limit) +
                                    " are allowed; split it into several transactions"});
  };
  too_many(count_, "expectations and changes", max_transaction_items);
  too_many(branches_, "branches", max_transaction_branches);
  too_many(bytes(), "bytes", max_transaction_bytes);
}

CONFMAN_DECL transaction& transaction::expect(std::string_view key, std::uint64_t revision) & {
  return add({detail::item_kind::expect_revision, key, {}, revision});
}
CONFMAN_DECL transaction& transaction::expect_held(std::string_view key, std::uint64_t revision) {
  if (!key.empty()) {
    locks_.emplace_back(key, revision);
    return expect(key, revision);
  }
  refuse({errc::session_expired, "expect(): that lock was released, or never acquired: acquire it again"});
  return *this;
}
CONFMAN_DECL transaction& transaction::expect_present(std::string_view key) & {
  return add({detail::item_kind::expect_present, key, {}, 0});
}
CONFMAN_DECL transaction& transaction::expect_value(std::string_view key, std::string_view value) & {
  return add({detail::item_kind::expect_value, key, value, 0});
}
CONFMAN_DECL transaction& transaction::put(std::string_view key, std::string_view value) & {
  return add({detail::item_kind::put, key, value, 0});
}
CONFMAN_DECL transaction& transaction::erase(std::string_view key) & {
  return add({detail::item_kind::erase, key, {}, 0});
}

CONFMAN_DECL transaction& transaction::erase_below(key_prefix directory) & {
  if (!validate_key(directory) && !detail::is_folder_key(directory))
    refuse({errc::bad_option, "erase_below(" + detail::quoted(directory) +
                                  "): pass a prefix that ends in '/'. Without the slash, a prefix such as "
                                  "/app would also match /apple"});
  return add({detail::item_kind::erase_below, directory, {}, 0});
}

CONFMAN_DECL transaction& transaction::note(std::string_view actor, std::string_view comment) & {
  if (const char* const wrong = detail::wrong_note(actor, comment)) {
    refuse({errc::bad_option, "note(" + detail::quoted(actor) + "): " + wrong});
    return *this;
  }
  note_.clear();
  detail::append_item(note_, {detail::item_kind::note, actor, comment, 0});
  check_bounds();
  return *this;
}

CONFMAN_DECL transaction& transaction::owned_by(std::uint64_t live_session_id) & {
  if (live_session_id == 0) {
    refuse({errc::session_expired, "owned_by(): that lease (live session) was never opened: open it first"});
    return *this;
  }
  owner_.clear();
  detail::append_item(owner_, {detail::item_kind::owner, {}, {}, live_session_id});
  check_bounds();
  return *this;
}

CONFMAN_DECL transaction& transaction::otherwise(const transaction& other) & {
  if (failure wrong = other.problem_) return refuse(std::move(wrong)), *this;
  if (problem_) return *this;
  std::string added;  // first, since `other` may be this one
  detail::append_item(added, {detail::item_kind::otherwise, {}, {}, 0});
  added += other.encoded();
  others_ += added;
  if (&other != this) locks_.insert(locks_.end(), other.locks_.begin(), other.locks_.end());
  count_ += other.count_;
  branches_ += other.branches_;
  check_bounds();
  return *this;
}

CONFMAN_DECL result<transaction> transaction::decoded(std::string_view items, std::string_view actor) {
  if (const char* const wrong = items.empty() ? nullptr : detail::wrong_transaction(items))
    return failure(errc::bad_command, std::string("the bytes are not a valid transaction: ") + wrong);
  std::vector<transaction> branches(1);
  if (!actor.empty()) branches[0].note(actor, {});  // also that of the branches without one
  detail::transaction_item item;
  for (detail::transaction_reader reader(items); reader.next(item);) {
    if (item.kind == detail::item_kind::otherwise)
      branches.emplace_back();
    else if (item.kind == detail::item_kind::note)
      branches.back().note(actor.empty() ? item.key : actor, item.value);
    else if (item.kind == detail::item_kind::owner)
      branches.back().owned_by(item.revision);
    else
      branches.back().add(item);
  }
  transaction all = std::move(branches[0]);
  for (std::size_t i = 1; i < branches.size(); ++i) all.otherwise(branches[i]);
  if (all.problem_) return all.problem_;
  return all;
}

CONFMAN_DECL failure transaction::problem() const {
  if (problem_ || count_ != 0) return problem_;
  return {errc::bad_option,
          "the transaction is empty: add an expectation or a change. revert() and import_transaction() "
          "return an empty transaction when nothing differs, so check size() before you commit"};
}

namespace detail {

[[nodiscard]] inline std::string describe(const transaction_item& item) {
  const std::string key = quoted(item.key);
  switch (item.kind) {
    case item_kind::expect_revision:
      return item.revision == 0 ? "expect no " + key
                                : "expect " + key + " at revision " + std::to_string(item.revision);
    case item_kind::expect_present:
      return "expect " + key;
    case item_kind::expect_value:
      return "expect " + key + " = " + quoted(item.value);
    case item_kind::put:
      return "put " + key + " = " + quoted(item.value);
    case item_kind::erase:
      return "erase " + key;
    case item_kind::erase_below:
      return "erase all below " + key;
    case item_kind::otherwise:
      return "otherwise:";
    case item_kind::owner:
      return "owned by live session " + std::to_string(item.revision);
    case item_kind::note:
      break;
  }
  std::string comment(item.value);  // a further line of it would look like an item
  std::replace(comment.begin(), comment.end(), '\n', ' ');
  return "note of " + std::string(item.key) + ": " + comment;
}

}  // namespace detail

CONFMAN_DECL std::string transaction::describe() const {
  std::string all;
  const std::string items = encoded();
  detail::transaction_item item;
  for (detail::transaction_reader reader(items); reader.next(item);) all += detail::describe(item) + "\n";
  return all;
}

namespace detail {

CONFMAN_DECL result<transaction> make_revert(const map_view& then, const map_view& now,
                                             std::string_view what) {
  if (failure wrong = validate_key(what)) return wrong;
  const bool one_key = !is_folder_key(what);
  if (one_key && !then.find(what) && !now.find(what)) return revert_builder::no_such_key(what);
  revert_builder all;
  for_each_difference(then, now, what, [&](const record* was, const record* is) {
    CONFMAN_ASSERT(was || is, "a difference has at least one side");
    if (one_key && (was ? was : is)->key() != what) return false;  // it comes before longer ones
    all.add(was, is);
    return true;
  });
  return all.finish(what, then.revision());
}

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
         " any more: read it again, and retry with its modify_revision()";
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

}  // namespace detail

}  // namespace confman
