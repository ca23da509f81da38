// Version 2: a fuel surcharge comes on top.
#include "price.hpp"
#include "settings.hpp"

namespace parcels {

const int version = 2;

// With its default both versions name the same prices, so they can serve side by side.
confman::setting<int> fuel_percent{
    "/settings/fuel_percent", 0, {.min = 0, .max = 100, .description = "The fuel surcharge on each price"}};

std::optional<int> price(int grams) {
  const auto bands = tariff.share();  // one tariff for the whole loop, whatever is written meanwhile
  for (const band& b : *bands)
    if (grams <= b.up_to_grams) return b.cents + b.cents * *fuel_percent / 100;
  return std::nullopt;
}

}  // namespace parcels
