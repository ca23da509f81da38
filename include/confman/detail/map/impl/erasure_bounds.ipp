#pragma once

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "confman/api/map/limits.hpp"
#include "confman/detail/map/erasure_bounds.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"

namespace confman::detail {

inline constexpr std::uint32_t erasure_file_version = 1;

CONFMAN_DECL void erasure_bounds::add(std::string_view key, std::uint64_t revision) {
  const auto next = ranges_.upper_bound(key);
  if (next != ranges_.begin()) {
    if (range& known = std::prev(next)->second; key <= known.last) {
      known.revision = std::max(known.revision, revision);
      return;
    }
  }
  ranges_.emplace_hint(next, key, range{std::string(key), revision});
  if (ranges_.size() > max_ranges) merge_half();
}

CONFMAN_DECL void erasure_bounds::merge_half() {
  const auto shared_with_previous = [](auto at) {
    const std::string &left = std::prev(at)->second.last, &right = at->first;
    return std::mismatch(left.begin(), left.end(), right.begin(), right.end()).first - left.begin();
  };
  std::vector<std::ptrdiff_t> shared;
  for (auto at = std::next(ranges_.begin()); at != ranges_.end(); ++at)
    shared.push_back(shared_with_previous(at));
  const auto median = shared.begin() + std::ssize(shared) / 2;
  std::nth_element(shared.begin(), median, shared.end());
  for (auto at = std::next(ranges_.begin()); at != ranges_.end();) {
    if (shared_with_previous(at) < *median) {
      ++at;
      continue;
    }
    range& merged = std::prev(at)->second;
    merged = {std::move(at->second.last), std::max(merged.revision, at->second.revision)};
    at = ranges_.erase(at);
  }
}

CONFMAN_DECL std::uint64_t erasure_bounds::newest(const watch_selection::part& keys) const {
  std::uint64_t revision = unknown_through_;
  auto at = ranges_.upper_bound(keys.text);
  if (at != ranges_.begin())
    if (const range& before = std::prev(at)->second; keys.text <= before.last)
      revision = std::max(revision, before.revision);
  for (; !keys.one_key && at != ranges_.end() && at->first.starts_with(keys.text); ++at)
    revision = std::max(revision, at->second.revision);
  return revision;
}

CONFMAN_DECL erasure_bounds erasure_bounds::below(std::string_view prefix) const {
  std::string highest(prefix);
  highest.resize(max_key_bytes, '\xff');
  erasure_bounds part(unknown_through_);
  for (const auto& [first, known] : ranges_)
    if (known.last >= prefix && first <= highest)
      part.ranges_.emplace(std::max<std::string_view>(first, prefix),
                           range{std::min(known.last, highest), known.revision});
  return part;
}

CONFMAN_DECL std::string erasure_bounds::encode(const snapshot_meta& snapshot) const {
  std::string bytes(sizeof(std::uint32_t), '\0');
  basic_writer<std::string> out(bytes);
  out(erasure_file_version, snapshot.at, snapshot.hash, unknown_through_);
  for (const auto& [first, known] : ranges_) out(first, known.last, known.revision);
  if (bytes.size() > max_encoded_bytes) {
    erasure_bounds coarser = *this;
    coarser.merge_half();
    return coarser.encode(snapshot);
  }
  store_integer(bytes.data(), crc32c(std::string_view(bytes).substr(sizeof(std::uint32_t))));
  return bytes;
}

CONFMAN_DECL std::optional<erasure_bounds> erasure_bounds::decode(std::string_view bytes,
                                                                  const snapshot_meta& snapshot) {
  bounded_reader in(bytes);
  std::uint32_t checksum = 0, layout = 0;
  version at;
  chain_hash hash;
  erasure_bounds bounds;
  in(checksum, layout, at, hash, bounds.unknown_through_);
  if (!in.ok() || checksum != crc32c(bytes.substr(sizeof checksum)) || layout != erasure_file_version ||
      at != snapshot.at || hash != snapshot.hash)
    return std::nullopt;
  for (std::string_view previous; in.remaining() != 0;) {
    std::string_view first, last;
    std::uint64_t revision = 0;
    in(first, last, revision);
    if (!in.ok() || first <= previous || last < first || bounds.ranges_.size() == max_ranges)
      return std::nullopt;
    bounds.ranges_.emplace(first, range{std::string(last), revision});
    previous = last;
  }
  return bounds;
}

}  // namespace confman::detail
