// The line by which a benchmark says whether a figure meets its goal:
//
//   goal <name> <median> <limit> ok|short  [<lowest>..<highest>]
//
// A short goal changes no exit code, because the figures depend on the machine and on its other work.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <string>
#include <vector>

#include "samples.hpp"

namespace bench {

struct limit {
  double value;
  bool upper;
};
inline limit at_most(double value) {
  return {value, true};
}
inline limit at_least(double value) {
  return {value, false};
}

// `figures` has one figure for each repetition. A goal is short if it has no figures, or if a repetition
// gave no number. Blanks in the name become underscores, so that scripts can split the line.
inline void goal(std::string name, std::vector<double> figures, limit wanted) {
  std::ranges::replace(name, ' ', '_');
  if (figures.empty() || !std::ranges::all_of(figures, [](double each) { return std::isfinite(each); }))
    figures.assign(1, std::nan(""));
  std::ranges::sort(figures);
  const double median = bench::median(figures);
  const bool ok = wanted.upper ? median <= wanted.value : median >= wanted.value;
  const int decimals = median >= 1000 ? 0 : median >= 10 ? 1 : 3;
  std::printf("goal %s %.*f %s%.10g %s  [%.*f..%.*f]\n", name.c_str(), decimals, median,
              wanted.upper ? "<=" : ">=", wanted.value, ok ? "ok" : "short", decimals, figures.front(),
              decimals, figures.back());
  std::fflush(stdout);
}

// Prints the line of a goal that this run has no means to measure.
inline void unmeasured_goal(std::string name, limit wanted, const std::string& why) {
  std::ranges::replace(name, ' ', '_');
  std::printf("goal %s - %s%.10g unmeasured  [%s]\n", name.c_str(), wanted.upper ? "<=" : ">=", wanted.value,
              why.c_str());
  std::fflush(stdout);
}

}  // namespace bench
