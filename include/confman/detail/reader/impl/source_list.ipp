#pragma once

#include <algorithm>
#include <chrono>
#include <tuple>

#include "confman/detail/reader/source_list.hpp"

namespace confman::detail::readers {

CONFMAN_DECL source_list::source_list(const std::vector<std::string>& addresses, std::uint64_t seed)
    : random_(seed) {
  for (const std::string& address : addresses) {
    if (find(address) != nullptr) continue;
    entries_.emplace_back().address = address;
    entries_.back().given = true;
  }
}

CONFMAN_DECL source_list::entry* source_list::find(std::string_view address) noexcept {
  for (entry& e : entries_)
    if (e.address == address) return &e;
  return nullptr;
}

CONFMAN_DECL void source_list::learn(const gossip::source& heard) {
  const bool member = heard.depth == 0;
  entry* e = find(heard.address);
  if (e == nullptr) {
    std::size_t of_its_kind = 0;
    for (entry& other : entries_) {
      if (other.given || (other.depth == 0) != member) continue;
      ++of_its_kind;
      if (e == nullptr || std::tuple(!other.failed, other.heard) < std::tuple(!e->failed, e->heard))
        e = &other;
    }
    if (of_its_kind < (member ? max_members : max_relays)) e = &entries_.emplace_back();
    *e = {};
    e->address = heard.address;
  }
  e->depth = heard.depth;
  e->heard = ++heard_;
  if (member) return;  // A member is listed even if it is down, and its capacity is unknown.
  e->has_room = heard.room != 0;
  e->failed = false;
}

// Returns the source's rank, where lower is better, or nothing if the source is not eligible.
CONFMAN_DECL std::optional<unsigned> source_list::rank(const entry& e, const criteria& wanted, instant now) {
  const bool member = e.depth == 0;
  if (now < e.backoff_until || (now < e.takes_until && wanted.need < e.takes) || e.depth > wanted.deepest)
    return std::nullopt;
  if (wanted.needs_room && !member && (e.failed || (!e.has_room && !wanted.for_relay))) return std::nullopt;
  if (std::find(wanted.but.begin(), wanted.but.end(), e.address) != wanted.but.end()) return std::nullopt;
  constexpr unsigned step = 2 * max_depth + 2;
  const unsigned last = e.failed ? 4 * step : 0;
  if (wanted.for_relay) return last + 2 * e.depth + (member || e.has_room ? 0 : 1);
  // Plain readers leave the members to the relays. They rank the first two levels equally, because otherwise
  // all of them would choose the few relays of the first level.
  if (member) return last + (wanted.members_first ? 0 : 2 * step);
  const unsigned depth = std::max<unsigned>(e.depth, 2);
  return last + depth + (e.has_room ? 0 : wanted.need == urgency::if_room ? 3 * step : step);
}

CONFMAN_DECL std::optional<std::string> source_list::pick(const criteria& wanted, instant now) {
  const entry* best = nullptr;
  unsigned best_rank = 0;
  std::uint64_t equals = 0;
  for (const entry& e : entries_) {
    const std::optional<unsigned> r = rank(e, wanted, now);
    if (!r || (best != nullptr && *r > best_rank)) continue;
    equals = best != nullptr && *r == best_rank ? equals + 1 : 1;
    best_rank = *r;
    if (random_.below(equals) == 0) best = &e;
  }
  return best != nullptr ? std::optional(best->address) : std::nullopt;
}

CONFMAN_DECL void source_list::answered(std::string_view address, std::uint32_t depth) {
  if (entry* const e = find(address)) {
    e->depth = depth;
    e->failed = false;
    e->heard = ++heard_;
  }
}

CONFMAN_DECL void source_list::was_full(std::string_view address, urgency asked, bool leads, instant now) {
  entry* const e = find(address);
  if (e == nullptr) return;
  e->has_room = false;
  e->takes = leads ? urgency::last_resort : urgency::insisting;
  e->takes_until = now + std::chrono::seconds(leads ? 60 : 5);
  if (asked >= e->takes) e->backoff_until = now + std::chrono::seconds(1);
}

CONFMAN_DECL void source_list::is_full(std::string_view address, instant now) {
  if (const entry* const e = find(address); e != nullptr && now >= e->takes_until)
    was_full(address, urgency::if_room, false, now);
}

CONFMAN_DECL void source_list::back_off(std::string_view address, instant until) {
  if (entry* const e = find(address)) e->backoff_until = std::max(e->backoff_until, until);
}

CONFMAN_DECL void source_list::failed(std::string_view address, instant until) {
  entry* const e = find(address);
  if (e == nullptr) return;
  e->failed = true;
  // Other sources keep advertising a dead relay until the gossip has declared it dead.
  back_off(address, e->given || e->depth == 0 ? until : until + std::chrono::seconds(5));
}

CONFMAN_DECL std::vector<std::string> source_list::members() const {
  std::vector<const entry*> known;
  for (const entry& e : entries_)
    if (e.depth == 0 && e.heard != 0) known.push_back(&e);
  std::stable_sort(known.begin(), known.end(),
                   [](const entry* a, const entry* b) { return a->heard > b->heard; });
  std::vector<std::string> all;
  all.reserve(known.size());
  for (const entry* const e : known) all.push_back(e->address);
  return all;
}

CONFMAN_DECL std::size_t source_list::relays() const noexcept {
  std::size_t count = 0;
  for (const entry& e : entries_) count += e.depth != 0 && !e.failed ? 1 : 0;
  return count;
}

}  // namespace confman::detail::readers
