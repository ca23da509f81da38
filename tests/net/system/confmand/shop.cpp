// A reader with settings, for the tests of confmand and its page: shop ADDRESS NAME. It runs until its input
// is closed. With SHOP_MORE set, it has more settings.
// It refuses a quota whose burst is below its rate, and the rate 13 makes it unhealthy.
#include <array>
#include <cereal/cereal.hpp>
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>
#include <utility>

#include "confman/reader.hpp"
#include "confman/setting.hpp"

namespace {

using namespace std::chrono_literals;

struct limits {
  int rate = 100, burst = 200;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(rate), CEREAL_NVP(burst));
  }
};

enum class level { debug, info, warning };
constexpr auto setting_names(level) {
  return std::array{std::pair("debug", level::debug), std::pair("info", level::info),
                    std::pair("warning", level::warning)};
}

// These settings have the types for which the page has special controls.
struct further_settings {
  using flag = confman::setting<bool>;
  using count = confman::setting<int>;
  using duration = confman::setting<std::chrono::seconds>;

  confman::setting<level> log{"/shop/log", level::info, {.description = "The lowest level in the log"}};
  count pool{"/shop/pool", 8, {.min = 1, .max = 64, .description = "Database connections"}};
  count retries{"/shop/retries", 3, {.min = 0, .max = 10, .description = "Retries of a failed payment"}};
  count items{"/shop/cart/items", 50, {.min = 1, .description = "The most items in a cart"}};
  duration cart{"/shop/cart/lifetime", 72h, {.description = "How long a cart is kept"}};
  duration cache{"/shop/cache/lifetime", 5min, {.min = 1s, .description = "How long a price is cached"}};
  flag coupons{"/shop/flags/coupons", true, {.description = "The checkout takes coupons"}};
  flag gifts{"/shop/flags/gift-cards", false, {.description = "The shop sells gift cards"}};
  flag reviews{"/shop/flags/reviews", true, {.description = "Products show reviews"}};
  confman::setting<double> traces{"/shop/tracing", 0.01, {.description = "The share of traced requests"}};
};

std::string check_quota(const limits& quota) {
  return quota.burst < quota.rate ? "burst must not be below rate" : "";
}

confman::failure run(const std::string& address, const std::string& name) {
  const confman::setting<std::chrono::milliseconds> timeout{
      "/shop/timeout", 250ms, {.min = 1ms, .max = 1min, .description = "How long to wait for the bank"}};
  const confman::setting<limits> quota{
      "/shop/quota", {}, {.check = check_quota, .description = "Requests per customer", .staged = true}};
  const confman::setting<std::string> password{
      "/shop/password", "default-secret", {.secret = true, .description = "The database's password"}};
  const confman::setting<std::string> banner{
      "/shop/banner", "Welcome", {.environment = "SHOP_BANNER", .description = "The text in <h1> & <title>"}};
  std::optional<further_settings> further;
  if (std::getenv("SHOP_MORE")) further.emplace();  // NOLINT(concurrency-mt-unsafe): no thread runs yet
  confman::reader_options options{.addresses = {address}, .prefix = "/shop/"};
  options.process = {
      .program = "shop", .version = "2.4.1", .name = name, .closed = {"/shop/"}, .health = [&quota] {
        return quota.share()->rate == 13 ? "over 5% errors" : "";
      }};
  confman::reader map(options);
  if (auto bad = map.attach(confman::settings::of_process())) return bad;
  if (auto bad = map.start()) return bad;
  for (std::string line; std::getline(std::cin, line);) continue;
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return std::cerr << "usage: shop ADDRESS NAME\n", 2;
  const confman::failure bad = run(argv[1], argv[2]);
  if (bad) std::cerr << bad.what << "\n";
  return bad ? 1 : 0;
}
