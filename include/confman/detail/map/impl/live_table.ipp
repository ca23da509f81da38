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

template <class Rows>
[[nodiscard]] auto find_row(Rows& in, std::uint64_t id) noexcept {
  const auto at =
      std::lower_bound(in.begin(), in.end(), id,
                       [](const live_session_row& s, std::uint64_t wanted) { return s.id < wanted; });
  return at != in.end() && at->id == id ? at : in.end();
}

CONFMAN_DECL const live_session_row* live_table::find(std::uint64_t id) const noexcept {
  const auto at = find_row(*rows_, id);
  return at == rows_->end() ? nullptr : &*at;
}

CONFMAN_DECL void live_table::become(live_table&& loaded) noexcept {
  loaded.changes_ += changes_ + 1;
  *this = std::move(loaded);
}

CONFMAN_DECL void live_table::open(const live_session_row& session) {
  CONFMAN_ASSERT(size() < max_live_sessions && (rows_->empty() || rows_->back().id < session.id),
                 "live sessions are opened one after the other, up to a bound");
  change().push_back(session);
  hash_ += hash_of(session);
  bytes_ += sizeof session;
}

CONFMAN_DECL void live_table::close(const std::set<std::uint64_t>& ids) {
  std::erase_if(change(), [&](const live_session_row& s) {
    if (!ids.contains(s.id)) return false;
    CONFMAN_ASSERT(keys_.find(s.id) == keys_.end(), "the keys of a live session go before it");
    hash_ -= hash_of(s);
    bytes_ -= sizeof s;
    return true;
  });
}

CONFMAN_DECL void live_table::revoke(std::uint64_t id) {
  rows& all = change();
  const auto at = find_row(all, id);
  CONFMAN_ASSERT(at != all.end(), "only a live session that is there is revoked");
  hash_ -= hash_of(*at);
  at->revoked = true;
  hash_ += hash_of(*at);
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
