// Builds, decodes and describes transactions.
#pragma once

#include <algorithm>
#include <utility>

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
    refuse({errc::bad_option, detail::worded("[[note]](") + detail::quoted(actor) + "): " + wrong});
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
          detail::worded("the transaction is empty: add an expectation or a change[[empty_transaction|. "
                         "revert() and import_transaction() return an empty transaction when nothing "
                         "differs, so check size() before you commit]]")};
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

}  // namespace confman
