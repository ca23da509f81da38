#pragma once

#include <algorithm>

#include "confman/clock/version_vector.hpp"

namespace confman {

namespace detail {

// libc++ 14 has no algorithms for ranges.
inline bool writer_is_below(const version_vector::entry& e, std::uint64_t writer) noexcept {
  return e.writer < writer;
}

}  // namespace detail

CONFMAN_DECL std::uint64_t version_vector::increment(std::uint64_t writer) {
  return ++place_of(writer);
}

CONFMAN_DECL void version_vector::merge(const version_vector& other) {
  for (const entry& theirs : other.entries_) {
    std::uint64_t& ours = place_of(theirs.writer);
    ours = std::max(ours, theirs.changes);
  }
}

CONFMAN_DECL std::uint64_t version_vector::changes_of(std::uint64_t writer) const noexcept {
  const auto at = std::lower_bound(entries_.begin(), entries_.end(), writer, detail::writer_is_below);
  return at != entries_.end() && at->writer == writer ? at->changes : 0;
}

CONFMAN_DECL bool version_vector::includes(const version_vector& other) const noexcept {
  return std::all_of(other.entries_.begin(), other.entries_.end(),
                     [&](const entry& theirs) { return changes_of(theirs.writer) >= theirs.changes; });
}

CONFMAN_DECL causality version_vector::compare(const version_vector& other) const noexcept {
  if (includes(other)) return other.includes(*this) ? causality::equal : causality::after;
  return other.includes(*this) ? causality::before : causality::concurrent;
}

CONFMAN_DECL std::uint64_t& version_vector::place_of(std::uint64_t writer) {
  auto at = std::lower_bound(entries_.begin(), entries_.end(), writer, detail::writer_is_below);
  if (at == entries_.end() || at->writer != writer) at = entries_.insert(at, {writer, 0});
  return at->changes;
}

// Changes nothing that is in order: serialize() writes, too, and other threads may read the vector meanwhile.
CONFMAN_DECL void version_vector::put_in_order() {
  const auto none = [](const entry& e) { return e.changes == 0; };
  const auto not_before = [](const entry& a, const entry& b) { return a.writer >= b.writer; };
  if (std::none_of(entries_.begin(), entries_.end(), none) &&
      std::adjacent_find(entries_.begin(), entries_.end(), not_before) == entries_.end())
    return;
  std::erase_if(entries_, none);
  std::sort(entries_.begin(), entries_.end(), [](const entry& a, const entry& b) {
    return a.writer != b.writer ? a.writer < b.writer : a.changes > b.changes;
  });
  const auto same_writer = [](const entry& a, const entry& b) { return a.writer == b.writer; };
  entries_.erase(std::unique(entries_.begin(), entries_.end(), same_writer), entries_.end());
}

CONFMAN_DECL std::string to_text(const version_vector& versions) {
  std::string text = "{";
  for (const version_vector::entry& e : versions.entries())
    text += (text.size() > 1 ? ", " : "") + std::to_string(e.writer) + ": " + std::to_string(e.changes);
  return text + "}";
}

}  // namespace confman
