// This program is a member or reader of a shop, and some values of its setting /shop/mode harm it.
//
//   confman_rollout_process name=NAME members=A,B,C fanout=N [directory=DIR] [listen=ADDRESS]
//                           [self=ID cluster=NAME [restore=FILE replaces=NAME]]
//
// Each line of its output begins with its name. It prints "uses KEY VALUE" before it acts on a value. It
// answers each line of its input, and stops in an orderly way when the input ends.
#include <fmt/format.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <map>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "confman/config_map.hpp"
#include "confman/reader.hpp"
#include "confman/restore.hpp"
#include "confman/setting.hpp"

namespace {

using namespace std::chrono_literals;
using arguments = std::map<std::string, std::string>;
using steady = std::chrono::steady_clock;

void need(const confman::failure& outcome) {
  if (outcome) throw confman::failure_exception(outcome);
}

void log_event(const confman::event& event) {
  const std::chrono::duration<double> now = std::chrono::system_clock::now().time_since_epoch();
  fmt::print(stderr, "{:.3f} {}\n", now.count(), event.what);
}

class shop {
 public:
  explicit shop(std::string name) : name_(std::move(name)) {}

  // All processes append to one file, so each line is one write.
  void say(const std::string& line) const {
    fmt::print("{} {}\n", name_, line);
    std::fflush(stdout);
  }
  [[nodiscard]] std::string values() const { return fmt::format("{} {}", *mode_, *limit_); }
  [[nodiscard]] confman::process_options process() const {
    return {.program = "shop", .version = "1.0", .name = name_, .closed = {"/shop/"}, .health = [this] {
              return steady::now() > fails_from_.load() ? "over 5% errors" : "";
            }};
  }

 private:
  void take(const std::string& mode) {
    say("uses /shop/mode " + mode);
    // An error rate needs some time to rise.
    fails_from_ = mode.starts_with("unhealthy") ? steady::now() + 2s : steady::time_point::max();
    if (mode.starts_with("abort")) std::abort();
    if (mode.starts_with("hang")) std::this_thread::sleep_for(1h);
  }

  std::string name_;
  std::atomic<steady::time_point> fails_from_{steady::time_point::max()};
  confman::setting<std::string> mode_{"/shop/mode", "normal", {.staged = true}};
  confman::setting<int> limit_{"/shop/limit", 1, {.min = 1, .max = 1000}};
  confman::subscription modes_ = mode_.follow([this](const std::string& mode) { take(mode); });
};

std::string history_of(const confman::any_config_map& map, const std::string& key) {
  const auto changes = map.history(key);
  if (!changes) need(changes.error());
  std::string text;
  for (const confman::change& c : *changes)
    text +=
        fmt::format("{}|{}|{}|{}|{}|{} ", c.revision(), c.kind == confman::change_kind::put ? "put" : "erase",
                    c.entry.value(), c.timestamp(), c.actor(), c.comment());
  return text;
}

// "values" asks for the settings, and "history KEY" for this member's own history.
template <class Map>
void serve(Map& map, confman::any_config_map& data, const shop& own) {
  need(map.attach(confman::settings::of_process()));
  need(map.start());
  need(map.wait_until_ready(120s));
  own.say("ready " + own.values());
  for (std::string command, key; std::cin >> command;) {
    if (command == "history" && std::cin >> key)
      own.say("answers " + history_of(data, key));
    else
      own.say("answers " + own.values());
  }
  // A hung callback must not keep the process alive after the test has ended.
  std::thread([] {
    std::this_thread::sleep_for(30s);
    std::_Exit(3);
  }).detach();
  map.stop();
  need(map.wait());
}

void run(arguments& given) {
  const shop own(given.at("name"));
  std::vector<std::string> addresses;
  std::istringstream list(given.at("members"));
  for (std::string address; std::getline(list, address, ',');) addresses.push_back(address);
  confman::client_access clients;
  clients.max_readers = std::stoul(given.at("fanout"));

  if (!given.contains("self")) {
    confman::reader reader({.addresses = addresses,
                            .directory = given["directory"],
                            .listen = given["listen"],
                            .clients = clients,
                            .start_timeout = 60s,
                            .on_log = log_event,
                            .process = own.process()});
    return serve(reader, reader.as_map(), own);
  }
  confman::options o;
  o.self = std::stoull(given.at("self"));
  for (const std::string& address : addresses) o.members.emplace(o.members.size() + 1, address);
  o.cluster = given.at("cluster");
  o.directory = given.at("directory");
  o.election_timeout = 1s;  // The readers share the processors.
  o.request_timeout = 20s;
  o.segment_bytes = 1 << 20;
  o.clients = clients;
  o.on_log = log_event;
  o.process = own.process();
  if (given.contains("restore"))
    need(confman::restore(given["restore"], o, {.replaces = given.at("replaces")}));
  confman::config_map member(o);
  serve(member, member, own);
}

}  // namespace

int main(int argc, char** argv) try {
  arguments given;
  for (const std::string& word : std::vector<std::string>(argv + 1, argv + argc))
    given[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
  run(given);
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "error: %s\n", error.what());
  return 1;
}
