// The leader tracks those of its unapplied entries on which the conditions of later writes depend.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <unordered_map>
#include <utility>

#include "confman/api/core/ids.hpp"
#include "confman/detail/map/content_hash.hpp"

namespace confman::detail {

// Each function takes constant time per entry. The class belongs to a group and does no I/O.
class unapplied_writes {
 public:
  // A session's id, and a sequence number in it.
  using write_name = std::pair<std::uint64_t, std::uint64_t>;

  // Precondition of both: entries are added in the order of their indices.
  void add(log_index at, write_name name) {
    in_order_.emplace_back(at, name);
    ++entries_of_[name];
  }
  void add_client_lease(log_index at) { add(at, client_lease); }

  // Forgets the entries up to `last`.
  void forget(log_index last) noexcept {
    for (; !in_order_.empty() && in_order_.front().first <= last; in_order_.pop_front())
      if (const auto found = entries_of_.find(in_order_.front().second); --found->second == 0)
        entries_of_.erase(found);
  }

  [[nodiscard]] bool contains(write_name name) const { return entries_of_.contains(name); }
  // Returns how many of the entries open a client's lease.
  [[nodiscard]] std::size_t client_leases() const {
    const auto found = entries_of_.find(client_lease);
    return found == entries_of_.end() ? 0 : found->second;
  }

 private:
  static constexpr write_name client_lease{0, 0};  // No session has the id 0.
  struct name_hash {
    std::size_t operator()(write_name name) const noexcept {
      return std::hash<std::uint64_t>{}(hash_numbers(0, name.first, name.second));
    }
  };

  std::deque<std::pair<log_index, write_name>> in_order_;
  std::unordered_map<write_name, std::size_t, name_hash> entries_of_;  // A retry adds a second entry.
};

}  // namespace confman::detail
