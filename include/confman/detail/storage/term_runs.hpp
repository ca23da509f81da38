// The terms of a log's entries, run-length encoded.
#pragma once

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "confman/api/core/ids.hpp"

namespace confman::detail {

// The terms of entries as runs: a log has few terms.
class term_runs {
 public:
  void add(log_index index, term_t term) {
    if (runs_.empty() || runs_.back().second != term) runs_.emplace_back(index, term);
  }
  void truncate_from(log_index from) {
    while (!runs_.empty() && runs_.back().first >= from) runs_.pop_back();
  }
  // Entries up to this one are gone.
  void release_to(log_index last) {
    const auto keep = std::upper_bound(runs_.begin(), runs_.end(), last,
                                       [](log_index i, const auto& run) { return i < run.first; });
    if (keep != runs_.begin()) runs_.erase(runs_.begin(), std::prev(keep));
  }
  void clear() noexcept { runs_.clear(); }

  // Precondition: an entry of this index was added.
  [[nodiscard]] term_t at(log_index index) const {
    const auto after = std::upper_bound(runs_.begin(), runs_.end(), index,
                                        [](log_index i, const auto& run) { return i < run.first; });
    return std::prev(after)->second;
  }

 private:
  std::vector<std::pair<log_index, term_t>> runs_;  // the first entry of each run, and its term
};

}  // namespace confman::detail
