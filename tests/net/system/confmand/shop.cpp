// A reader with settings, for the tests of confmand and its page: shop ADDRESS NAME. It runs until its input
// is closed. It refuses a quota whose burst is below its rate, and the rate 13 makes it unhealthy.
#include <cereal/cereal.hpp>
#include <chrono>
#include <iostream>
#include <string>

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
