// This program is a partition host that uses the config space of release 0.3.0. It speaks the line protocol
// of peer.cpp, and can run in the directory of one of its hosts.
//
//   config_peer host NAME=VALUE...
#include <confman/lock.hpp>
#include <confman/partitioned_map.hpp>

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <functional>
#include <iostream>
#include <iterator>
#include <map>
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

words split(const std::string& line) {
  std::istringstream stream(line);
  return {std::istream_iterator<std::string>(stream), {}};
}

std::uint32_t number(const std::string& text) {
  return static_cast<std::uint32_t>(std::stoul(text));
}

std::string describe(const std::vector<confman::map_entry>& entries) {
  std::string text;
  for (const confman::map_entry& entry : entries) {
    std::string value(entry.value().empty() ? "_" : entry.value());
    std::replace(value.begin(), value.end(), ' ', '_');  // The value must be one word, also that of a lock.
    text += fmt::format("{} {} {} ", entry.key(), entry.modify_revision(), value);
  }
  return text;
}

confman::options options_of(arguments& given) {
  confman::options o;
  o.self = number(given.at("id"));
  for (const std::string& address : split(given.at("members")))
    o.members.emplace(o.members.size() + 1, address);
  o.cluster = given.at("cluster");
  o.directory = given.at("directory");
  o.join = given.contains("join");
  o.election_timeout = 1s;
  o.request_timeout = patience;
  o.segment_bytes = 4 << 20;
  o.log_tail_entries = 0;
  o.clients.plain = confman::client_role::everything();
  o.clients.busy_time_percent = o.clients.time_percent;  // An unoptimised build needs more time.
  o.on_log = [](const confman::event& event) { std::fprintf(stderr, "%s\n", event.what.c_str()); };
  return o;
}

// "lock KEY TTL_MS" waits for the lock, and answers with the fencing token.
void add_config_commands(commands& known, confman::any_config_map& config, confman::held_lock& held) {
  known["config_put"] = [&](const words& w) { return std::to_string(config.put(w.at(0), w.at(1)).revision); };
  known["config_erase_below"] = [&](const words& w) {
    confman::transaction t;
    return std::to_string(config.commit(t.erase_below(w.at(0))).revision);
  };
  known["config_list"] = [&](const words& w) {
    std::error_code code;
    config.read_barrier(confman::linearizable, code);
    if (code) throw std::system_error(code);
    return describe(config.list(w.at(0)));
  };
  known["config_hash"] = [&](const words&) {
    const confman::map_snapshot now = config.snapshot();
    return fmt::format("{}:{}", now.revision(), now.replica_hash());
  };
  known["lock"] = [&](const words& w) {
    held =
        config.lock(w.at(0), {.time_to_live = std::chrono::milliseconds(number(w.at(1))), .wait = patience});
    return std::to_string(held.fence());
  };
  known["held"] = [&](const words&) { return held.still_held() ? std::to_string(held.fence()) : "no"; };
  known["transfer"] = [&](const words& w) { return check(config.transfer_leadership(number(w.at(0)))); };
  known["snapshot"] = [&](const words&) { return check(config.take_snapshot().error()); };
}

int run_host(arguments& given) {
  confman::partitioned_map map(options_of(given), {.partitions = number(given.at("partitions")),
                                                   .replicas = number(given.at("replicas")),
                                                   .change_timeout = patience});
  check(map.start());
  confman::held_lock held;
  commands known;
  add_config_commands(known, map.config(), held);
  known["ready"] = [&](const words&) { return check(map.wait_until_ready(patience)); };
  known["put"] = [&](const words& w) { return std::to_string(map.put(w.at(0), w.at(1)).revision); };
  known["list"] = [&](const words& w) { return describe(map.list(w.at(0), confman::linearizable).entries); };
  known["rebalance"] = [&](const words&) { return check(map.rebalance()); };
  known["status"] = [&](const words&) {
    const confman::node_status s = map.config().status();
    return fmt::format("leader={} first={} snapshot={} format={} awake={}", s.leader.value(), s.first.value(),
                       s.snapshot.value(), map.metrics().format, map.status().awake);
  };

  std::cout << "ok\n" << std::flush;
  for (std::string line; std::getline(std::cin, line); std::cout << std::flush) {
    const words asked = split(line);
    try {
      std::cout << "ok " + known.at(asked.at(0))({asked.begin() + 1, asked.end()}) + "\n";
    } catch (const std::system_error& failed) {
      const bool refused = failed.code() == confman::errc::bad_option;
      std::cout << fmt::format("error {} {}\n",
                               refused ? "bad_option" : std::to_string(failed.code().value()), failed.what());
    }
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) try {
  arguments named;
  for (const std::string& word : words(argv + 1, argv + argc))
    if (const std::size_t at = word.find('='); at != std::string::npos)
      named[word.substr(0, at)] = word.substr(at + 1);
  return run_host(named);
} catch (const std::exception& failed) {
  std::cout << "error fatal " << failed.what() << '\n';
  return 1;
}
