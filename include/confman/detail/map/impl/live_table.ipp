#pragma once

#include <algorithm>
#include <utility>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/content_hash.hpp"
#include "confman/detail/map/live_table.hpp"

namespace confman::detail {

[[nodiscard]] inline std::uint64_t hash_of(const live_session_row& s) noexcept {
  return hash_numbers(8, s.id, s.member.value(), s.incarnation.value(), s.time_to_live_ms, s.revoked);
}

// Of a key in its set.
[[nodiscard]] inline std::size_t bytes_of_owned(std::string_view key) noexcept {
  return key.size() + 80;
}

// Returns the first row whose id is not below `id`.
template <class Block>
[[nodiscard]] auto find_row(Block& in, std::uint64_t id) noexcept {
  return std::partition_point(in.begin(), in.end(), [id](const live_session_row& s) { return s.id < id; });
}

inline std::size_t live_rows::block_of(std::uint64_t id) const noexcept {
  const auto before = [id](const shared_piece<block>& b) { return b->back().id < id; };
  return static_cast<std::size_t>(std::partition_point(blocks_.begin(), blocks_.end(), before) -
                                  blocks_.begin());
}

CONFMAN_DECL const live_session_row& live_rows::operator[](std::size_t position) const noexcept {
  const shared_piece<block>* in = blocks_.data();
  for (; position >= (*in)->size(); ++in) position -= (*in)->size();
  return (**in)[position];
}

CONFMAN_DECL const live_session_row* live_rows::find(std::uint64_t id) const noexcept {
  const std::size_t in = block_of(id);
  if (in == blocks_.size()) return nullptr;
  const auto at = find_row(*blocks_[in], id);
  return at->id == id ? &*at : nullptr;
}

CONFMAN_DECL void live_rows::push_back(const live_session_row& row) {
  if (blocks_.empty() || blocks_.back()->size() == block_rows) {
    shared_piece<block> fresh;
    fresh.own().push_back(row);
    blocks_.push_back(std::move(fresh));
  } else {
    blocks_.back().own().push_back(row);
  }
  ++size_;
  if (row.is_of_client()) ++of_clients_;
}

CONFMAN_DECL void live_rows::erase(std::uint64_t id) {
  const std::size_t in = block_of(id);
  block& own = blocks_[in].own();
  const auto at = find_row(own, id);
  --size_;
  if (at->is_of_client()) --of_clients_;
  own.erase(at);
  if (own.empty())
    blocks_.erase(blocks_.begin() + static_cast<std::ptrdiff_t>(in));
  else
    merge_if_sparse(in);
  if (in != 0) merge_if_sparse(in - 1);
}

// Without this, each lease that outlives its neighbours would keep a block of its own.
inline void live_rows::merge_if_sparse(std::size_t first) {
  if (first + 1 >= blocks_.size()) return;
  const block& next = *blocks_[first + 1];
  if (blocks_[first]->size() + next.size() > block_rows / 2) return;
  block& own = blocks_[first].own();
  own.insert(own.end(), next.begin(), next.end());
  blocks_.erase(blocks_.begin() + static_cast<std::ptrdiff_t>(first + 1));
}

CONFMAN_DECL void live_rows::revoke(std::uint64_t id) {
  find_row(blocks_[block_of(id)].own(), id)->revoked = true;
}

CONFMAN_DECL const live_rows& lease_view::rows() const noexcept {
  static const live_rows none;
  return rows_ ? *rows_ : none;
}

CONFMAN_DECL void live_table::become(live_table&& loaded) noexcept {
  loaded.changes_ += changes_ + 1;
  loaded.changes_of_members_ += changes_of_members_ + 1;
  *this = std::move(loaded);
}

CONFMAN_DECL void live_table::open(const live_session_row& session) {
  CONFMAN_ASSERT(size() < max_live_sessions && (rows_->empty() || rows_->back().id < session.id),
                 "live sessions are opened one after the other, up to a bound");
  change(session).push_back(session);
  if (!session.is_of_client()) of_members_.insert(of_members_.end(), session.id);
  hash_ += hash_of(session);
  bytes_ += sizeof session;
}

CONFMAN_DECL void live_table::close(const std::set<std::uint64_t>& ids) {
  for (const std::uint64_t id : ids) {
    const live_session_row* const s = find(id);
    if (!s) continue;
    CONFMAN_ASSERT(keys_.find(id) == keys_.end(), "the keys of a live session go before it");
    hash_ -= hash_of(*s);
    bytes_ -= sizeof *s;
    of_members_.erase(id);
    change(*s).erase(id);
  }
}

CONFMAN_DECL void live_table::revoke(std::uint64_t id) {
  const live_session_row* const s = find(id);
  CONFMAN_ASSERT(s != nullptr, "only a live session that is there is revoked");
  hash_ -= hash_of(*s);
  change(*s).revoke(id);
  hash_ += hash_of(*find(id));
}

CONFMAN_DECL void live_table::forget_incarnations() {
  const shared_piece<rows> before = std::exchange(rows_, {});
  (void)rows_.own();
  of_members_.clear();
  for (live_session_row s : *before) {
    hash_ -= hash_of(s);
    bytes_ -= sizeof s;
    s.incarnation = {};
    open(s);
  }
}

CONFMAN_DECL const live_table::keys& live_table::keys_of(std::uint64_t id) const noexcept {
  static const keys none;
  const auto at = keys_.find(id);
  return at == keys_.end() ? none : at->second;
}

CONFMAN_DECL void live_table::own(std::uint64_t id, std::string_view key) {
  if (keys_[id].emplace(key).second) bytes_ += bytes_of_owned(key);
}

CONFMAN_DECL void live_table::disown(std::uint64_t id, std::string_view key) {
  const auto at = keys_.find(id);
  CONFMAN_ASSERT(at != keys_.end(), "an owned key is one of its session's");
  const auto found = at->second.find(key);
  CONFMAN_ASSERT(found != at->second.end(), "an owned key is one of its session's");
  at->second.erase(found);
  bytes_ -= bytes_of_owned(key);
  if (at->second.empty()) keys_.erase(at);
}

}  // namespace confman::detail
