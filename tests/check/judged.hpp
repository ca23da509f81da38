// A history, judged by every checker.
#pragma once

#include <doctest/doctest.h>

#include <chrono>
#include <string>

#include "check/recorded_map.hpp"
#include "confman/check/linearizability.hpp"
#include "confman/check/witness.hpp"

namespace confman_test {

inline void require_verdict(const history& all, verdict expected) {
  const report seen = check_witness(all);
  CAPTURE(why_of(seen));
  REQUIRE(seen.end == expected);
  REQUIRE(check_linearizability(all, register_model::value).end == expected);
  REQUIRE(check_linearizability(all, register_model::revision).end == expected);
}

// Each must find this long history good; how long each takes is printed.
inline void check_is_good(const history& all) {
  const auto time = [](const std::string& name, const auto& check) {
    const auto start = std::chrono::steady_clock::now();
    const report end = check();
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - start;
    MESSAGE(name, ": ", took.count(), " s, ", end.steps, " steps ", end.why);
    CHECK(end.end == verdict::good);
  };
  time("witness", [&] { return check_witness(all); });
  time("search by value", [&] { return check_linearizability(all, register_model::value); });
  time("search by revision", [&] { return check_linearizability(all, register_model::revision); });
}

}  // namespace confman_test
