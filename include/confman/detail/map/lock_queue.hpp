// A lock's queue: the keys directly below the lock's key ("places"), in the order of their creation.
#pragma once

#include <charconv>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "confman/api/map/map_view.hpp"

namespace confman::detail {

// The name of a place is the id of its live session in 16 hex digits, a dot, and a number in hex.
[[nodiscard]] inline std::string name_place(std::uint64_t session, std::uint64_t number) {
  char name[34];
  std::snprintf(name, sizeof name, "%016" PRIx64 ".%" PRIx64, session, number);
  return name;
}

[[nodiscard]] inline bool is_place(std::string_view name, std::uint64_t session) noexcept {
  constexpr std::size_t dot = 16;
  constexpr std::string_view hex = "0123456789abcdef";
  if (name.find_first_not_of(hex) != dot || name[dot] != '.') return false;
  std::uint64_t named = 0;
  std::from_chars(name.data(), name.data() + dot, named, 16);
  return named == session && name.find_first_not_of(hex, dot + 1) == std::string_view::npos;
}

// Calls visit(const record&) for each place, in the order of the keys. Skips other keys below the lock.
template <class Visit>
void for_each_place(const map_view& now, std::string_view lock, Visit visit) {
  const std::string below = std::string(lock) + "/";
  now.for_each_prefix(below, {}, [&](const record& r) {
    if (r.owner() != 0 && is_place(r.key().substr(below.size()), r.owner())) visit(r);
    return true;
  });
}

// Returns the first place in a lock's queue, if there is one. It scans the whole queue.
[[nodiscard]] inline std::optional<map_entry> first_place(const map_view& now, std::string_view lock) {
  std::optional<map_entry> first;
  for_each_place(now, lock, [&](const record& r) {
    if (!first || r.create_revision() < first->create_revision()) first = map_entry(r);
  });
  return first;
}

// Indexes a queue by revision, so that passing the lock through n waiters costs O(n log n). A place never
// appears before an existing one, so the index needs a new scan only after all places of the last scan are
// gone. Each `now` must be at least as new as the one before. Thread safety: as std::string.
class lock_queue {
 public:
  explicit lock_queue(std::string_view lock) : lock_(lock) {}

  // The holder's place; nothing if the queue is empty.
  [[nodiscard]] std::optional<map_entry> first(const map_view& now) {
    while (!places_.empty() && !find(now, *places_.begin())) places_.erase(places_.begin());
    if (places_.empty()) scan(now);
    if (places_.empty()) return std::nullopt;
    return map_entry(*find(now, *places_.begin()));
  }

  // How many places the scans have visited.
  [[nodiscard]] std::uint64_t visited() const noexcept { return visited_; }

 private:
  using places = std::map<std::uint64_t, std::string>;

  [[nodiscard]] static const record* find(const map_view& now, const places::value_type& place) {
    const record* const r = now.find(place.second);
    return r && r->create_revision() == place.first ? r : nullptr;
  }
  void scan(const map_view& now) {
    for_each_place(now, lock_, [this](const record& r) {
      places_.try_emplace(r.create_revision(), r.key());
      ++visited_;
    });
  }

  std::string lock_;
  places places_;  // It has each place of the last scan that may still exist.
  std::uint64_t visited_ = 0;
};

// Answers repeated questions for the holders of locks, such as those of clients that release one lock in
// turn. It keeps an index for a few long queues. Thread safety and `now`: as lock_queue.
class lock_holders {
 public:
  [[nodiscard]] std::optional<map_entry> of(const map_view& now, std::string_view lock) {
    constexpr std::size_t long_queue = 32, most_queues = 16;
    const auto queue = queues_.try_emplace(std::string(lock), lock).first;
    std::optional<map_entry> first = queue->second.first(now);
    if (!first || queue->second.visited() < long_queue)
      queues_.erase(queue);
    else if (queues_.size() > most_queues)
      queues_.clear();
    return first;
  }

 private:
  std::map<std::string, lock_queue> queues_;
};

}  // namespace confman::detail
