// Latencies of one run, and the one line that each figure becomes.
#pragma once

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string_view>
#include <vector>

namespace bench {

using clock = std::chrono::steady_clock;

inline double microseconds_since(clock::time_point start) {
  return std::chrono::duration<double, std::micro>(clock::now() - start).count();
}

inline double seconds_since(clock::time_point start) {
  return microseconds_since(start) / 1e6;
}

// The same clock in all processes of a machine.
inline std::int64_t shared_microseconds() {
  return std::chrono::duration_cast<std::chrono::microseconds>(clock::now().time_since_epoch()).count();
}

struct samples {
  std::vector<double> values;  // microseconds

  void merge(const samples& other) { values.insert(values.end(), other.values.begin(), other.values.end()); }
  // Reorders the values. 0 when there is nothing.
  [[nodiscard]] double percentile(double p) {
    if (values.empty()) return 0;
    const std::size_t at =
        std::min(values.size() - 1, static_cast<std::size_t>(p * static_cast<double>(values.size())));
    std::nth_element(values.begin(), values.begin() + static_cast<std::ptrdiff_t>(at), values.end());
    return values[at];
  }
};

// Calls `operation` again and again for so many seconds.
template <class Operation>
samples latencies_of(double seconds, Operation operation) {
  samples all;
  for (const auto begin = clock::now(); seconds_since(begin) < seconds;) {
    const auto start = clock::now();
    operation();
    all.values.push_back(microseconds_since(start));
  }
  return all;
}

[[nodiscard]] inline double median(std::vector<double> figures) {
  std::ranges::sort(figures);
  return (figures.at((figures.size() - 1) / 2) + figures.at(figures.size() / 2)) / 2;
}

// Round by round, so that what the machine did to both in that round cancels out.
[[nodiscard]] inline std::vector<double> ratios(std::vector<double> above, const std::vector<double>& below,
                                                double factor = 1) {
  for (std::size_t i = 0; i < above.size(); ++i) above[i] *= factor / below.at(i);
  return above;
}

inline void figure(std::string_view name, double value, std::string_view unit) {
  fmt::print("{:<58} {:>14.2f} {}\n", name, value, unit);
  std::fflush(stdout);
}

// A ratio with the bound it is expected to keep; says so when it doesn't, and returns whether it does.
inline bool ratio(std::string_view name, double value, double bound, bool at_most) {
  const bool kept = at_most ? value <= bound : value >= bound;
  fmt::print("{:<58} {:>14.2f} {} {}{}\n", name, value, at_most ? "<=" : ">=", bound,
             kept ? "" : "   NOT KEPT");
  std::fflush(stdout);
  return kept;
}

}  // namespace bench
