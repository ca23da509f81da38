// What the benchmarks in one process share: log entries that fill a map, a clock, and repeated figures.
#pragma once

#include <time.h>

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include "confman/api/core/entry.hpp"
#include "confman/api/map/command.hpp"
#include "confman/detail/map/map_state.hpp"
#include "samples.hpp"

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
  [[nodiscard]] double median() const { return bench::median(values); }
  [[nodiscard]] std::vector<double> over(const repeated& other) const { return ratios(values, other.values); }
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

// Publishes after each batch. Returns the CPU nanoseconds for each entry.
inline double apply_in_batches(confman::detail::map_state& map, const std::vector<confman::entry>& entries,
                               std::size_t batch) {
  const double start = cpu_ns();
  for (std::size_t i = 0; i < entries.size(); i += batch) {
    map.apply_all(
        std::min(batch, entries.size() - i), [&](std::size_t k) -> const auto& { return entries[i + k]; },
        [](const auto&, const auto&) {});
    map.publish();
  }
  return (cpu_ns() - start) / static_cast<double>(entries.size());
}

}  // namespace bench
