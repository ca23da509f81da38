// This program is a member or reader with settings. It names its program if the library has that option, and
// otherwise uses only the API of release 0.2.0. It speaks the line protocol of peer.cpp.
//
//   shop_peer member|reader NAME=VALUE...       a reader with `listen` is a relay
//   shop_peer node NAME=VALUE...                a confman::node of 0.3.0, with its own option names
#include <confman/config_map.hpp>
#include <confman/lock.hpp>
#include <confman/reader.hpp>
#include <confman/setting.hpp>
#ifdef SHOP_HAS_NODE
#include <confman/node.hpp>
#endif

#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <functional>
#include <iostream>
#include <iterator>
#include <map>
#include <mutex>
#include <sstream>
#include <string>
#include <vector>

namespace {

using namespace std::chrono_literals;
using words = std::vector<std::string>;
using commands = std::map<std::string, std::function<std::string(const words&)>>;
using arguments = std::map<std::string, std::string>;

constexpr auto patience = 30s;

std::string check(const confman::failure& failed) {
  if (failed) throw confman::failure_exception(failed);
  return {};
}

std::string name_of(std::error_code code) {
  if (code == confman::errc::bad_value) return "bad_value";
  if (code == confman::errc::lock_taken) return "lock_taken";
  return std::to_string(code.value());
}

words split(const std::string& line) {
  std::istringstream stream(line);
  return {std::istream_iterator<std::string>(stream), {}};
}

template <class Options>
void complete(Options& o, arguments& given) {
  o.cluster = given.at("cluster");
  o.directory = given.at("directory");
  o.request_timeout = patience;
  o.clients.busy_time_percent = o.clients.time_percent;  // An unoptimised build needs more time.
  if (given.contains("max_readers")) o.clients.max_readers = std::stoul(given["max_readers"]);
  o.on_log = [](const confman::event& event) { std::fprintf(stderr, "%s\n", event.what.c_str()); };
  if constexpr (requires { o.process; })
    o.process = {.program = "shop", .version = "1.0", .closed = {"/shop/"}};
}

struct shop_settings {
  const confman::setting<int> limit{"/shop/limit", 1, {.min = 1, .max = 1000}};
  const confman::setting<std::string> mode{"/shop/mode", "normal"};
  std::mutex mutex;
  std::string modes;
  std::atomic<bool> harmed{false};
  const confman::subscription following = mode.follow([this](const std::string& now) {
    const std::lock_guard lock(mutex);
    modes += now + " ";
    harmed = now == "harmful";
  });
};

template <class Map>
void start(Map& map) {
  check(map.attach(confman::settings::of_process()));
  check(map.start());
}

// "modes" lists every value that the mode has had. "state" has the number of keys and their hash.
template <class Map>
int serve(shop_settings& shop, Map& map, confman::any_config_map& data, commands known) {
  const auto fresh = [&] {
    std::error_code code;
    data.read_barrier(confman::linearizable, code);
    if (code) throw std::system_error(code);
    return data.snapshot();
  };
  known["ready"] = [&](const words&) { return check(map.wait_until_ready(patience)); };
  known["put"] = [&](const words& w) { return std::to_string(map.put(w.at(0), w.at(1)).revision); };
  known["limit"] = [&](const words&) { return std::to_string(*shop.limit); };
  known["modes"] = [&](const words&) {
    const std::lock_guard lock(shop.mutex);
    return shop.modes;
  };
  known["state"] = [&](const words&) {
    const confman::map_snapshot now = fresh();
    return fmt::format("{} {}", now.size(), now.state_hash());
  };
  known["list"] = [&](const words& w) {
    (void)fresh();
    std::string text;
    for (const confman::map_entry& entry : data.list(w.at(0)))
      text += fmt::format("{} {} {} ", entry.key(), entry.modify_revision(), entry.value());
    return text;
  };

  std::cout << "ok\n" << std::flush;
  for (std::string line; std::getline(std::cin, line); std::cout << std::flush) {
    const words given = split(line);
    try {
      std::cout << "ok " + known.at(given.at(0))({given.begin() + 1, given.end()}) + "\n";
    } catch (const std::system_error& failed) {
      std::cout << fmt::format("error {} {}\n", name_of(failed.code()), failed.what());
    }
  }
  return 0;
}

commands member_commands(confman::any_config_map& map) {
  commands known;
  known["transfer"] = [&](const words& w) { return check(map.transfer_leadership(std::stoull(w.at(0)))); };
  known["status"] = [&](const words&) { return fmt::format("leader={}", map.status().leader.value()); };
  known["snapshot"] = [&](const words&) {
    const auto taken = map.take_snapshot();
    return taken ? "" : check(taken.error());
  };
  return known;
}

int run_member(shop_settings& shop, arguments& given) {
  confman::options o;
  complete(o, given);
  o.self = std::stoull(given.at("id"));
  for (const std::string& address : split(given.at("members")))
    o.members.emplace(o.members.size() + 1, address);
  o.join = given.contains("join");
  o.election_timeout = 1s;
  o.segment_bytes = 4 << 20;
  confman::config_map map(o);
  start(map);
  return serve(shop, map, map, member_commands(map));
}

int run_reader(shop_settings& shop, arguments& given) {
  confman::reader_options o;
  complete(o, given);
  o.addresses = split(given.at("addresses"));
  o.listen = given["listen"];
  o.start_timeout = patience;
  confman::reader reader(o);
  start(reader);
  return serve(shop, reader, reader.as_map(),
               {{"status", [&](const words&) { return "source=" + reader.status().source; }}});
}

#ifdef SHOP_HAS_NODE
// The node does not wait for its cluster, because a scenario starts the members one after another.
int run_node(shop_settings& shop, arguments& given) {
  given.insert({{"ready-timeout", "0s"},
                {"election-ms", "1000"},
                {"request-timeout-ms", "30000"},
                {"timeout", "30s"},
                {"time-percent", "100"},
                {"busy-time-percent", "100"},
                {"log-level", "info"}});
  const confman::process_options process{
      .program = "shop", .version = "1.0", .closed = {"/shop/"}, .health = [&] {
        return shop.harmed ? "the mode does harm" : "";
      }};
  const confman::node node(confman::option_sources{.process = process, .defaults = given});
  confman::any_config_map& map = node.map();
  std::map<std::string, confman::held_lock> locks;
  commands known = member_commands(map);
  // These work as in lease_peer.cpp.
  known["lock"] = [&](const words& w) {
    const std::chrono::milliseconds time_to_live(std::stoi(w.at(1))), wait(std::stoi(w.at(2)));
    auto lock = map.lock(w.at(0), {.time_to_live = time_to_live, .wait = wait});
    return std::to_string((locks[w[0]] = std::move(lock)).fence());
  };
  known["held"] = [&](const words& w) {
    const confman::held_lock& lock = locks.at(w.at(0));
    return lock.still_held() ? std::to_string(lock.fence()) : "no";
  };
  known["guarded"] = [&](const words& w) {
    confman::transaction t;
    t.expect(locks.at(w.at(0))).put("/guarded", w[0]);
    return std::to_string(map.commit(t).revision);
  };
  return serve(shop, map, map, known);
}
#endif

}  // namespace

int main(int argc, char** argv) try {
  const words given(argv + 1, argv + argc);
  arguments named;
  for (const std::string& word : given)
    if (const std::size_t at = word.find('='); at != std::string::npos)
      named[word.substr(0, at)] = word.substr(at + 1);
  shop_settings shop;
#ifdef SHOP_HAS_NODE
  if (given.at(0) == "node") return run_node(shop, named);
#endif
  return given.at(0) == "member" ? run_member(shop, named) : run_reader(shop, named);
} catch (const std::exception& failed) {
  std::cout << "error fatal " << failed.what() << '\n';
  return 1;
}
