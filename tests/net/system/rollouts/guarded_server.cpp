// This strict server has a setting for each kind of rule. SETTINGS adds that many described ones below the
// directory of PROGRAM. It answers each line of its input, which is a route, a key and a value. The routes
// are put, commit, check, callback (an async_put from a setting's callback), large (a put in several entries)
// and client. For the word `routes`, it prints the names in the settings that are maps.
#include <unistd.h>

#include <cereal/cereal.hpp>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <future>
#include <iostream>
#include <map>
#include <string>

#include "confman/client.hpp"
#include "confman/config_map.hpp"
#include "confman/node.hpp"

namespace {

struct limits {
  int low = 1, high = 100;

  template <class Archive>
  void serialize(Archive& archive) {
    archive(CEREAL_NVP(low), CEREAL_NVP(high));
  }
};

std::string variable(const char* name, const char* otherwise) {
  const char* const value = std::getenv(name);
  return value ? value : otherwise;
}

std::string is_even(const int& number) {
  if (number > std::stoi(variable("MOST_SHARDS", "64"))) return "these are too many";
  return number % 2 == 0 ? "" : "it must be even";
}
std::string is_long(const std::string& text) {
  return text.size() >= 8 ? "" : "it is too short";
}
std::string is_ordered(const limits& both) {
  return both.low <= both.high ? "" : "low is above high";
}

const confman::setting<int> workers{"/billing/workers", 4, {.min = 1}};
const confman::setting<int> shards{"/billing/shards", 2, {.check = is_even}};
const confman::setting<int> pool{"/billing/pool", 8, {.staged = true}};
const confman::setting<limits> range{"/billing/range", {}, {.check = is_ordered}};
const confman::setting<std::string> password{
    "/billing/password", "not set yet", {.check = is_long, .secret = true}};
const confman::setting<int> spare{"/billing/spare", 0, {.check = [](const int& n) -> std::string {
                                    return n <= *workers ? "" : "it exceeds the workers";
                                  }}};
const confman::setting<std::string> banner{"/billing/banner", "welcome"};
const confman::setting<std::map<std::string, int>> routes{"/billing/routes", {{"eu", 1}}};
const confman::setting<std::map<std::string, std::map<std::string, int>>> zones{"/billing/zones", {}};
const confman::setting<int> trigger{"/billing/trigger", 0};

void say(const std::string& line) {
  (void)::dprintf(STDOUT_FILENO, "%s\n", line.c_str());
}

confman::failure write(confman::any_config_map& map, const std::string& route, const std::string& key,
                       const std::string& value) {
  confman::failure refused;
  confman::transaction change;
  change.put(key, value);
  if (route == "check") return map.check(change);
  if (route == "commit") map.commit(change, refused);
  if (route == "put") map.put(key, value, refused);
  if (route == "large") map.put(key, value + std::string(600'000, ' '), refused);
  if (route == "client") confman::client(*confman::read_client_options()).put(key, value, refused);
  if (route != "callback") return refused;
  std::promise<confman::failure> outcome;
  const int next = *trigger + 1;
  const auto once = trigger.follow([&](int now) {
    if (now != next) return;
    map.async_put(key, value, [&](std::error_code code, const confman::write_result&) {
      outcome.set_value({code, ""});
    });
  });
  map.put("/billing/trigger", std::to_string(next));
  return outcome.get_future().get();
}

}  // namespace

int main(int argc, char** argv) try {
  const std::string program = variable("PROGRAM", "billing");
  std::deque<confman::setting<int>> many;
  for (int i = std::stoi(variable("SETTINGS", "0")); i > 0; --i)
    many.emplace_back(
        confman::setting_key::declared("/" + program + "/flags/number_" + std::to_string(i)), 1,
        confman::setting_rules<int>{.min = 1, .description = "This text describes one of many settings."});
  const confman::node node(program, argc, argv, confman::strict);
  say(node.ready() ? "started" : "started, but not ready");
  int answers = 0;
  for (std::string route, key, value; std::cin >> route >> key && std::getline(std::cin >> std::ws, value);) {
    if (route == "routes") {
      std::string names;
      for (const auto& entry : *routes) names += entry.first;
      for (const auto& [zone, hosts] : *zones) names += '_' + zone + std::to_string(hosts.size());
      say("answer " + std::to_string(++answers) + " routes=" + names + ' ');
      continue;
    }
    const confman::failure refused = write(node.map(), route, key, value);
    const char* const verdict = !refused                                   ? "accepted"
                                : refused.code == confman::errc::bad_value ? "refused"
                                                                           : "failed";
    say("answer " + std::to_string(++answers) + ' ' + verdict + ' ' + refused.what);
  }
  confman::wait_for_stop_signal();
} catch (const std::exception& error) {
  say(error.what());
  return 1;
}
