#include <doctest/doctest.h>

#include <cmath>

#include "confman/detail/gossip/phi_accrual.hpp"
#include "confman/sim/detail/dice.hpp"

using namespace std::chrono_literals;
using confman::detail::gossip::instant;
using confman::detail::gossip::phi_accrual;

TEST_CASE("phi accrual: a regular heartbeat of 200 ms is given up after 480 ms") {
  phi_accrual detector;
  CHECK(detector.phi(1h) == 0);
  CHECK(!detector.suspect(1h));
  for (instant now = 0s; now <= 20s; now += 200ms) detector.heard(now);
  CHECK(!detector.suspect(20s + 480ms));
  CHECK(detector.suspect(20s + 481ms));
  CHECK(detector.phi(detector.suspect_at()) == doctest::Approx(8).epsilon(0.001));
}

TEST_CASE("phi accrual: phi is that of the normal distribution, and rises for as long as the silence lasts") {
  const phi_accrual detector;
  CHECK(detector.phi_after(200ms) == doctest::Approx(-std::log10(0.5)));
  CHECK(detector.phi_after(300ms) == doctest::Approx(-std::log10(0.02275013)));  // two deviations
  double before = detector.phi_after(0s);
  for (instant silence = 1ms; silence < 1000h; silence += silence / 50) {
    const double phi = detector.phi_after(silence);
    REQUIRE(std::isfinite(phi));
    REQUIRE(phi > before);
    before = phi;
  }
}

TEST_CASE("phi accrual: an irregular peer gets more time, and less again when it has calmed down") {
  phi_accrual detector;
  confman::sim::detail::dice d(1);
  instant now = 0s;
  for (int i = 0; i < 5000; ++i) {
    now += std::chrono::milliseconds(d.between(100, 900));
    if (i > 32) REQUIRE(!detector.suspect(now));
    detector.heard(now);
  }
  CHECK(detector.limit() > 1s);
  for (std::size_t i = 0; i < phi_accrual::window; ++i) detector.heard(now += 200ms);
  CHECK(detector.limit() < 490ms);
}

TEST_CASE("phi accrual: the limit keeps its bounds, and restart() teaches nothing") {
  phi_accrual detector({.shortest = 1s, .longest = 2s});
  CHECK(detector.limit() == 1s);
  detector.heard(0s);
  detector.restart(1h);
  CHECK(detector.suspect_at() == 1h + 1s);
  detector.heard(100h);
  CHECK(detector.limit() == 2s);
}
