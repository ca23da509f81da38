#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/system_keys.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/reader/feed_items.hpp"

namespace confman::detail::readers {

CONFMAN_DECL page_writer::page_writer(std::optional<map_snapshot> before, map_snapshot after,
                                      std::string_view prefix)
    : before_(std::move(before)), after_(std::move(after)) {
  walk_.emplace(before_ ? root_of(*before_) : detail::trie_ref{}, root_of(*after_), prefix);
}

CONFMAN_DECL bool page_writer::fetch() {
  if (!walk_) {
    if (next_ == changes_.size()) return false;
    current_ = std::move(changes_[next_++]);
    return true;
  }
  const detail::difference_walk::found next = walk_->next();
  if (next.after)
    current_ = {change_kind::put, next.after->at(), map_entry(*next.after)};
  else if (next.before)
    current_ = {change_kind::erase, after_->at(), map_entry(*next.before)};
  return static_cast<bool>(next);
}

CONFMAN_DECL bool page_writer::write(std::string& page, std::size_t page_bytes) {
  CONFMAN_ASSERT(page_bytes >= least_page_bytes, "the head of any item fits into a page");
  const std::size_t end = page.size() + page_bytes;
  bounded_writer out(page);
  while (current_.entry || fetch()) {
    const bool puts = current_.kind == change_kind::put;
    const std::string_view value = puts ? current_.entry.value() : std::string_view();
    if (!sent_) {
      const std::size_t begin = page.size();
      const map_entry& made = puts ? current_.entry : current_.erasure;
      out(current_.kind, current_.key(), current_.at, current_.timestamp(), made ? made.author() : node_id(),
          current_.actor(), current_.comment());
      if (puts)
        out(made.create_revision(), made.key_version(), made.owner(),
            static_cast<std::uint32_t>(value.size()));
      if (page.size() > end) {
        page.resize(begin);
        return false;
      }
      sent_ = 0;
    }
    const std::string_view piece = value.substr(*sent_, end - page.size());
    page.append(piece);
    *sent_ += piece.size();
    if (*sent_ != value.size()) return false;
    current_ = {};
    sent_.reset();
  }
  return true;
}

CONFMAN_DECL failure page_reader::read(std::string_view page, std::size_t& budget,
                                       std::vector<change>& into) {
  bounded_reader in(page);
  if (value_) continue_value(in, into);
  while (in.ok() && in.remaining() != 0)
    if (!read_item(in, budget, into)) return too_many_keys();
  return in.ok() ? failure() : in.error(errc::bad_frame, "a page of keys is invalid");
}

// Returns false if the budget is used up.
CONFMAN_DECL bool page_reader::read_item(bounded_reader& in, std::size_t& budget, std::vector<change>& into) {
  change_kind kind{};
  std::string_view key, actor, comment;
  std::uint32_t value_bytes = 0;
  record::origin from;
  in(kind, key, from.at, from.timestamp, from.author, actor, comment);
  from.create_revision = from.at.index.value();
  if (kind == change_kind::put)
    in(from.create_revision, from.key_version, from.owner, value_bytes);
  else if (kind != change_kind::erase)
    in.fail("an item has an unknown type");
  if (!(accepted_ == keys::plain ? is_valid_key(key) : is_valid_system_key(key))) in.fail("a key is invalid");
  if (actor.size() > max_actor_bytes || comment.size() > max_comment_bytes)
    in.fail("an actor or comment is too long");
  if (value_bytes > max_large_value_bytes) in.fail("a value is too large");
  if (from.create_revision == 0 || from.create_revision > from.at.index.value())
    in.fail("a key's revisions are invalid");
  if (!in.ok()) return true;

  const std::size_t cost = 2 * sizeof(record) + key.size() + value_bytes + actor.size() + comment.size();
  if (cost > budget) return false;
  budget -= cost;
  if (!actor.empty()) {
    if (!note_ || note_.key() != actor || note_.value() != comment)
      note_ = map_entry::adopt(records_.create(actor, comment, {}, 1));
    from.note = &*note_;
  }
  if (kind == change_kind::erase) {
    into.push_back({kind, from.at, map_entry::adopt(records_.create(key, {}, {}, 1)),
                    map_entry::adopt(records_.create("", {}, from, 1))});
  } else if (value_bytes <= in.remaining()) {
    into.push_back({kind, from.at, map_entry::adopt(records_.create(key, in.take(value_bytes), from, 1))});
  } else {
    origin_ = from;
    value_.emplace(key, value_bytes);
    continue_value(in, into);
  }
  return true;
}

CONFMAN_DECL void page_reader::continue_value(bounded_reader& in, std::vector<change>& into) {
  value_->append(in.take(std::min(in.remaining(), value_->total() - value_->filled())));
  if (value_->filled() != value_->total()) return;
  into.push_back({change_kind::put, origin_.at, map_entry::adopt(value_->seal(origin_, 1))});
  value_.reset();
}

}  // namespace confman::detail::readers
