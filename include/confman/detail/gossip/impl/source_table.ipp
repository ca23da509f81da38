#pragma once

#include <algorithm>
#include <numeric>

#include "confman/detail/gossip/source_table.hpp"

namespace confman::detail::gossip {

CONFMAN_DECL source_table::map::cell source_table::cell_of(const rumour& r) {
  map::cell cell{{r.incarnation, r.state}, std::nullopt};
  if (r.state <= health::suspect) cell.value.emplace(r.who.prefix, r.who.depth, r.who.room);
  return cell;
}

CONFMAN_DECL rumour source_table::rumour_of(const std::string& address, const map::cell& cell) {
  rumour r{{address, {}, 0, 0}, cell.stamp.first, cell.stamp.second};
  if (cell.value) std::tie(r.who.prefix, r.who.depth, r.who.room) = *cell.value;
  return r;
}

CONFMAN_DECL bool source_table::beats(const rumour& a, const rumour& b) {
  return cell_of(a).beats(cell_of(b));
}

CONFMAN_DECL std::optional<rumour> source_table::find(std::string_view address) const {
  const auto at = entries_.cells().find(address);
  if (at == entries_.cells().end()) return std::nullopt;
  return rumour_of(at->first, at->second);
}

CONFMAN_DECL std::optional<health> source_table::health_of(std::string_view address) const {
  const map::cell* const cell = entries_.find(address);
  if (cell == nullptr) return std::nullopt;
  return cell->stamp.second;
}

CONFMAN_DECL std::vector<rumour> source_table::all() const {
  std::vector<rumour> found;
  found.reserve(size());
  for (const auto& [address, cell] : entries_.cells()) found.push_back(rumour_of(address, cell));
  return found;
}

CONFMAN_DECL std::vector<std::string> source_table::those(health state) const {
  std::vector<std::string> found;
  for (const auto& [address, cell] : entries_.cells())
    if (cell.stamp.second == state) found.push_back(address);
  return found;
}

CONFMAN_DECL std::vector<source> source_table::sample(std::string_view prefix, std::size_t count,
                                                      random_source& random) const {
  // The best of a few that are drawn, not the best of all: else every reader would rush to the same relay.
  const std::size_t all = living_.size(), enough = 2 * std::min(count, all);
  std::size_t stride = 1 + random.below(all);
  while (all != 0 && std::gcd(stride, all) != 1) ++stride;  // so that the walk meets each once
  std::vector<source> roomy, full;
  for (std::size_t i = 0, at = random.below(all); i < all && roomy.size() < enough; ++i) {
    at = (at + stride) % all;
    const map::cell& cell = *living_cells_[at];
    const auto& [held, depth, room] = *cell.value;
    // Depth 0: the relay hasn't described itself yet, and a reader would take it for a member.
    if (cell.stamp.second != health::alive || depth == 0 || !prefix.starts_with(held)) continue;
    if (room != 0 || full.size() < count)
      (room != 0 ? roomy : full).push_back({living_[at], held, depth, room});
  }
  std::stable_sort(roomy.begin(), roomy.end(),
                   [](const source& a, const source& b) { return a.depth < b.depth; });
  for (source& one : full) roomy.push_back(std::move(one));
  roomy.resize(std::min(count, roomy.size()));
  return roomy;
}

CONFMAN_DECL bool source_table::merge(const rumour& heard, instant now) {
  const std::string& address = heard.who.address;
  const bool lives = heard.state <= health::suspect;
  if (entries_.find(address) == nullptr && (!lives || !make_room())) return false;
  if (!entries_.merge(address, cell_of(heard))) return false;
  note& n = notes_[address];
  n.since = now;
  if (!lives) {
    unlist(n);
  } else if (!n.place) {
    n.place = living_.size();
    living_.push_back(address);
    living_cells_.push_back(entries_.find(address));
  }
  return true;
}

CONFMAN_DECL bool source_table::make_room() {
  if (size() < max_entries_) return true;
  if (living_.size() == size()) return false;
  auto oldest = notes_.end();
  for (auto at = notes_.begin(); at != notes_.end(); ++at)
    if (!at->second.place && (oldest == notes_.end() || at->second.since < oldest->second.since)) oldest = at;
  drop(oldest->first);
  return true;
}

CONFMAN_DECL void source_table::unlist(note& n) {
  if (!n.place) return;
  const std::size_t place = *n.place;
  notes_.find(living_.back())->second.place = place;
  std::swap(living_[place], living_.back());
  living_.pop_back();
  living_cells_[place] = living_cells_.back();
  living_cells_.pop_back();
  n.place.reset();
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): callers pass the key that this erases
CONFMAN_DECL void source_table::drop(std::string address) {
  const auto at = notes_.find(address);
  unlist(at->second);
  if (at->second.news) news_.erase(*at->second.news);
  notes_.erase(at);
  entries_.forget(address);
}

CONFMAN_DECL instant source_table::since(std::string_view address) const {
  return notes_.find(address)->second.since;
}

CONFMAN_DECL void source_table::renew(std::string_view address, instant now) {
  if (const auto at = notes_.find(address); at != notes_.end()) at->second.since = now;
}

CONFMAN_DECL void source_table::forget(instant before, bool living_too) {
  for (auto at = notes_.begin(); at != notes_.end();) {
    const auto& [address, n] = *at++;
    if (n.since < before && (living_too || !n.place)) drop(address);
  }
}

CONFMAN_DECL void source_table::spread(std::string_view address) {
  auto& [name, n] = *notes_.find(address);
  if (n.news) news_.erase(*n.news);
  n.news = turn{0, --latest_};
  news_.emplace(*n.news, name);
}

CONFMAN_DECL std::vector<rumour> source_table::take_news(std::size_t count, std::uint32_t times) {
  std::vector<rumour> told;
  for (; told.size() < count && !news_.empty(); news_.erase(news_.begin()))
    told.push_back(rumour_of(news_.begin()->second, *entries_.find(news_.begin()->second)));
  for (const rumour& one : told) {
    std::optional<turn>& news = notes_.find(one.who.address)->second.news;
    if (++news->first < times)
      news_.emplace(*news, one.who.address);
    else
      news.reset();
  }
  return told;
}

}  // namespace confman::detail::gossip
