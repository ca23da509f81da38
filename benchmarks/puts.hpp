// What the benchmarks in one process share: log entries that fill a map, a clock, and repeated figures.
#pragma once

#include <time.h>

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "confman/api/core/entry.hpp"
#include "confman/api/map/command.hpp"

namespace bench {

// CPU time in nanoseconds, by default of this thread.
inline double cpu_ns(clockid_t of = CLOCK_THREAD_CPUTIME_ID) {
  timespec t{};
  clock_gettime(of, &t);
  return static_cast<double>(t.tv_sec) * 1e9 + static_cast<double>(t.tv_nsec);
}

// One figure for each repetition of a measurement.
struct repeated {
  std::vector<double> values;

  void add(double value) { values.push_back(value); }
  [[nodiscard]] double median() const {
    std::vector<double> sorted = values;
    std::ranges::sort(sorted);
    return (sorted[(sorted.size() - 1) / 2] + sorted[sorted.size() / 2]) / 2;
  }
  // Divides each figure by the other side's of the same repetition, so that a slow moment affects both.
  [[nodiscard]] std::vector<double> over(const repeated& other) const {
    std::vector<double> ratios = values;
    for (std::size_t i = 0; i < ratios.size(); ++i) ratios[i] /= other.values[i];
    return ratios;
  }
};

inline confman::entry make_put(std::uint64_t index, std::string_view key, std::string_view value) {
  confman::detail::command_view command;
  command.key = key;
  command.value = value;
  command.timestamp = 1;
  command.author = confman::node_id(1);
  confman::entry e;
  e.term = confman::term_t(1);
  e.index = confman::log_index(index);
  e.type = confman::entry_type::command;
  e.payload = confman::detail::encode(command);
  return e;
}

}  // namespace bench
