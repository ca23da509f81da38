// A member asks for the catalog of one process. The wish follows that process's row back to its origin, so
// the body is exactly as trustworthy as the row.
#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/fleet/table.hpp"

namespace confman::detail::fleet {

CONFMAN_DECL void table::fetch_catalogs(const catalog_filter& lacks, instant now) {
  for (auto& [key, users] : catalogs_) {
    // A wish follows a process that has moved, and another process replaces one that has gone. Otherwise the
    // program's settings would be unknown to validation and to rollouts for the whole pause.
    if (const auto open = transfers_.find(users.asked);
        now < users.next_attempt && open != transfers_.end() && open->second.for_owner) {
      const instant expires = open->second.expires;
      if (users.live.contains(users.asked))
        begin_transfer(users.asked, true, now);
      else
        users.next_attempt = now;
      open->second.expires = expires;
    }
    if (now < users.next_attempt || !std::apply(lacks, key)) continue;
    const auto next = users.live.upper_bound(users.asked);
    users.asked = next == users.live.end() ? *users.live.begin() : *next;
    if (own_catalog_.bytes && users.live.contains(own_id())) {
      arrived_.push_back(own_catalog_);
      ++changes_;
    } else if (transfer* const begun = begin_transfer(users.asked, true, now)) {
      begun->for_owner = true;
      hand_over(*begun);
    } else {
      continue;
    }
    users.next_attempt = now + std::chrono::seconds(5 << std::min(users.attempts++, 4U));
  }
}

CONFMAN_DECL void table::wish(process_id process, instant now) {
  if (process != own_id()) begin_transfer(process, false, now);
}

// Returns null if the process cannot be asked now.
CONFMAN_DECL table::transfer* table::begin_transfer(process_id process, bool with_peers, instant now) {
  constexpr std::size_t most = 256, most_if_unbound = 32;
  constexpr duration lasts = std::chrono::seconds(20);
  const auto at = entries_.find(process);
  const std::optional<known_process> known =
      at == entries_.end() ? std::nullopt : merge(at->second.claims, with_peers);
  if (!known) return nullptr;
  const claim* best = nullptr;
  const auto rank = [](const claim& c) { return std::tuple(c.quiet || c.silent, c.peer, c.from); };
  for (const claim& c : at->second.claims)
    if (c.state == presence::live && c.binding == known->binding && (with_peers || !c.peer) &&
        (best == nullptr || rank(c) < rank(*best)))
      best = &c;
  const bool full = transfers_.size() >= (known->binding ? most : most_if_unbound);
  if (best == nullptr || (full && !transfers_.contains(process))) return nullptr;

  transfer& t = transfers_[process];
  if (t.body.hash != known->row->catalog || t.body.binding != known->binding ||
      (!t.body.bytes && t.from != best->from)) {
    t = {.from = best->from,
         .for_owner = t.for_owner,
         .body = {known->row->catalog, nullptr, known->binding, known->prefix}};
    ++transfers_begun_;
  }
  t.expires = now + lasts;
  next_check_ = std::min(next_check_, t.expires);
  return &t;
}

CONFMAN_DECL std::vector<catalog_wish> table::wishes(origin_id from) const {
  std::vector<catalog_wish> all;
  for (const auto& [process, t] : transfers_)
    if (t.from == from && !t.body.bytes && all.size() < max_wishes)
      all.push_back({process, static_cast<std::uint32_t>(t.received.size())});
  return all;
}

CONFMAN_DECL void table::take(origin_id from, const catalog_piece& piece) {
  const auto at = transfers_.find(piece.process);
  if (at == transfers_.end()) return;
  transfer& t = at->second;
  if (t.from != from || t.body.bytes || piece.offset != t.received.size()) return;
  if (piece.offset == 0) t.size = piece.size;
  if (piece.hash != t.body.hash || piece.size != t.size || t.size > max_catalog_bytes ||
      piece.bytes.empty() || piece.bytes.size() > t.size - piece.offset) {
    transfers_.erase(at);
    return;
  }
  t.received += piece.bytes;
  if (t.received.size() != t.size) return;
  t.body.bytes = std::make_shared<const std::string>(std::exchange(t.received, {}));
  hand_over(t);
}

CONFMAN_DECL void table::hand_over(transfer& t) {
  if (!t.body.bytes || !std::exchange(t.for_owner, false)) return;
  arrived_.push_back(t.body);
  ++changes_;
}

CONFMAN_DECL const catalog_body* table::catalog_of(process_id process) const noexcept {
  const auto at = transfers_.find(process);
  const catalog_body* const body = process == own_id()      ? &own_catalog_
                                   : at != transfers_.end() ? &at->second.body
                                                            : nullptr;
  return body != nullptr && body->bytes ? body : nullptr;
}

}  // namespace confman::detail::fleet
