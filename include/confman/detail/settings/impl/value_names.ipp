#pragma once

#include <algorithm>
#include <vector>

#include "confman/detail/settings/value_names.hpp"
#include "confman/detail/settings/value_spellings.hpp"

namespace confman::detail {

// Removes the differences between max_rate, max-rate and maxRate.
[[nodiscard]] inline std::string folded_name(std::string_view name) {
  std::string folded;
  for (const char c : name)
    if (c != '_' && c != '-' && c != ' ') folded += in_lower_case(c);
  return folded;
}

CONFMAN_DECL std::size_t typing_errors_in(std::string_view name) {
  const std::size_t size = folded_name(name).size();
  return size < 3 ? 0 : size < 8 ? 1 : 2;
}

CONFMAN_DECL nearest_name::nearest_name(std::string_view given, std::size_t max_edits)
    : given_(folded_name(given)), bound_(max_edits + 1) {}

CONFMAN_DECL bool nearest_name::consider(std::string_view name) {
  work_ += 1 + name.size();
  const std::size_t distance = edits(given_, folded_name(name));
  if (distance >= bound_) return false;
  bound_ = distance;
  name_ = name;
  return true;
}

CONFMAN_DECL std::size_t nearest_name::edits(std::string_view one, std::string_view other) {
  while (!one.empty() && !other.empty() && one.front() == other.front()) {
    one.remove_prefix(1);
    other.remove_prefix(1);
  }
  if (std::max(one.size(), other.size()) - std::min(one.size(), other.size()) >= bound_) return bound_;
  // Row i has the distances from the first i characters of `one` to each beginning of `other`. The last three
  // rows are enough.
  const std::size_t width = other.size() + 1;
  std::vector<std::size_t> rows(3 * width);
  const auto at = [&](std::size_t i, std::size_t j) -> std::size_t& { return rows[i % 3 * width + j]; };
  for (std::size_t j = 0; j < width; ++j) at(0, j) = j;
  for (std::size_t i = 1; i <= one.size(); ++i) {
    work_ += width;
    std::size_t least = at(i, 0) = i;
    for (std::size_t j = 1; j < width; ++j) {
      std::size_t best = std::min(at(i - 1, j), at(i, j - 1)) + 1;
      best = std::min(best, at(i - 1, j - 1) + (one[i - 1] == other[j - 1] ? 0U : 1U));
      if (i > 1 && j > 1 && one[i - 1] == other[j - 2] && one[i - 2] == other[j - 1])
        best = std::min(best, at(i - 2, j - 2) + 1);
      least = std::min(least, at(i, j) = best);
    }
    if (least >= bound_) return bound_;
  }
  return at(one.size(), other.size());
}

}  // namespace confman::detail
