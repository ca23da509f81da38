// The settings that operators change while the service runs. The first values are in parcels.yaml.
#pragma once

#include <cereal/cereal.hpp>
#include <chrono>
#include <string>
#include <vector>

#include "confman/setting.hpp"

namespace parcels {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

struct band {
  int up_to_grams = 0;
  int cents = 0;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(up_to_grams), CEREAL_NVP(cents));
  }
};

inline std::string check_tariff(const std::vector<band>& bands) {
  int lighter = 0;
  for (const band& b : bands) {
    if (b.up_to_grams <= lighter) return "up_to_grams must rise from band to band";
    if (b.cents < 1 || b.cents > 100'000) return "each band needs cents from 1 to 100000";
    lighter = b.up_to_grams;
  }
  return bands.empty() ? "it needs a band" : "";
}

// The bands must fit together, so all of them are one setting. A valid tariff can still turn customers away,
// so it changes only by a rollout.
inline confman::setting<std::vector<band>> tariff{
    "/settings/tariff",
    {{2000, 990}},
    {.check = check_tariff, .description = "The price of each weight band, lightest first", .staged = true}};
inline confman::setting<std::string> notice{
    "/settings/notice", "", {.description = "The text at the top of the status page"}};
inline confman::setting<milliseconds> drain{
    "/settings/drain",
    5s,
    {.min = 0s, .max = 1min, .description = "How long a stopping process serves, for the load balancer"}};
inline confman::setting<milliseconds> night_every{
    "/settings/night/every",
    24h,
    {.min = 1s, .max = 7 * 24h, .description = "The nightly job is due at each multiple of this since 1970"}};
inline confman::setting<milliseconds> night_work{
    "/settings/night/work",
    1s,
    {.min = 0s, .max = 1min, .description = "How long the slow part of the nightly job takes"}};

}  // namespace parcels
