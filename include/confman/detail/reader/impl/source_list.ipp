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

CONFMAN_DECL void source_list::keep_members(const std::vector<std::string_view>& current) {
  std::erase_if(entries_, [&](const entry& e) {
    return !e.given && e.depth == 0 && std::find(current.begin(), current.end(), e.address) == current.end();
  });
}

CONFMAN_DECL void source_list::reset() {
  std::erase_if(entries_, [](const entry& e) { return !e.given; });
  for (entry& e : entries_) e = {.address = e.address, .given = true};
}

// Returns the source's rank, where lower is better, or nothing if the source is not eligible.
CONFMAN_DECL std::optional<std::uint64_t> source_list::rank(const entry& e, const criteria& wanted,
                                                            instant now) {
  const bool member = e.depth == 0;
  if (now < e.backoff_until || (now < e.takes_until && wanted.need < e.takes) || e.depth > wanted.deepest)
    return std::nullopt;
  if (wanted.needs_room && !member && (e.failed || (!e.has_room && !wanted.for_relay))) return std::nullopt;
  if (std::find(wanted.but.begin(), wanted.but.end(), e.address) != wanted.but.end()) return std::nullopt;
  // Stale relays keep answering, so they would outrank for ever a member that has failed once.
  if (wanted.members_first && (member || e.given)) return e.picked;
  constexpr std::uint64_t step = 2 * max_depth + 2;
  const std::uint64_t last = (std::uint64_t{1} << 63) + (e.failed ? 4 * step : 0);
  if (wanted.for_relay) return last + 2 * e.depth + (member || e.has_room ? 0 : 1);
  // Plain readers leave the members to the relays. They rank the first two levels equally, because otherwise
  // all of them would choose the few relays of the first level.
  if (member) return last + 2 * step;
  const unsigned depth = std::max<unsigned>(e.depth, 2);
  return last + depth + (e.has_room ? 0 : wanted.need == urgency::if_room ? 3 * step : step);
}

CONFMAN_DECL std::optional<std::string> source_list::pick(const criteria& wanted, instant now) {
  entry* best = nullptr;
  std::uint64_t best_rank = 0;
  std::uint64_t equals = 0;
  for (entry& e : entries_) {
    const std::optional<std::uint64_t> r = rank(e, wanted, now);
    if (!r || (best != nullptr && *r > best_rank)) continue;
    equals = best != nullptr && *r == best_rank ? equals + 1 : 1;
    best_rank = *r;
    if (random_.below(equals) == 0) best = &e;
  }
  if (best == nullptr) return std::nullopt;
  best->picked = ++picked_;
  return best->address;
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

CONFMAN_DECL bool source_list::is_given_and_confirmed(std::string_view address) const noexcept {
  return std::any_of(entries_.begin(), entries_.end(),
                     [address](const entry& e) { return e.address == address && e.given && e.heard != 0; });
}

CONFMAN_DECL std::size_t source_list::relays() const noexcept {
  std::size_t count = 0;
  for (const entry& e : entries_) count += e.depth != 0 && !e.failed ? 1 : 0;
  return count;
}

CONFMAN_DECL bool source_list::tried_all_given() const noexcept {
  return std::all_of(entries_.begin(), entries_.end(),
                     [](const entry& e) { return !e.given || e.failed || e.heard != 0; });
}

}  // namespace confman::detail::readers
