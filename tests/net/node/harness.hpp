// These helpers give a test its own environment and log.
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "confman/node.hpp"
#include "net/net_harness.hpp"

namespace confman::testing {

using variables = std::map<std::string, std::string>;

inline void check_says(const std::string& text, const std::string& part) {
  CHECK_MESSAGE(text.find(part) != std::string::npos, text, " lacks: ", part);
}

class node_log {
 public:
  // Returns the sources of the program "billing", whose events go to this log.
  [[nodiscard]] option_sources sources(variables environment, std::vector<std::string> flags = {}) {
    return {.process = {.program = "billing"},
            .flags = std::move(flags),
            .environment = std::move(environment),
            .on_log = events_.sink()};
  }
  [[nodiscard]] std::string text() const {
    std::string all;
    for (const event& e : events_.all()) all += e.what + "\n";
    return all;
  }

 private:
  collected<event> events_;
};

// A busy machine may cause an election, which can interrupt a write.
inline void put_surely(any_config_map& map, const std::string& key, const std::string& value) {
  failure error;
  (void)eventually([&] { return (void)map.put(key, value, error), !error; }, 60s);
  REQUIRE_MESSAGE(!error, error.what);
}

inline bool receives(const any_config_map& map, const std::string& key, const std::string& value) {
  return eventually([&] { return value_of(map.get(key)) == value; });
}

// Only Linux has all of 127.0.0.0/8, which gives each machine its own address.
// The machines differ only in their host names and in what their disks hold.
class billing_fleet {
 public:
  struct machine {
    settings own;
    setting<int> workers{own, "/workers", 4};
    std::optional<node> running;
  };

  billing_fleet() { list(3); }

  void list(int members) {
    std::string all;
    for (int i = 1; i <= members; ++i) all += host(i) + ":" + std::to_string(port_) + ",";
    shared["CONFMAN_MEMBERS"] = all;
  }
  [[nodiscard]] std::string directory(int i) const { return place / std::to_string(i); }
  [[nodiscard]] result<node_config> config(int i) {
    return read_node_config(
        log.sources(shared, {"--confman-host-name", host(i), "--confman-directory", directory(i)}));
  }
  void start(int i) {
    machine& m = machines_[i];
    m.running.reset();
    m.running.emplace(*config(i), m.own);
  }
  void stop(int i) { machines_.erase(i); }
  [[nodiscard]] node& operator[](int i) { return *machines_.at(i).running; }
  [[nodiscard]] int workers(int i) const { return *machines_.at(i).workers; }
  // Returns whether all running machines take `value` after one of them has written it.
  [[nodiscard]] bool agree_on(int value) {
    put_surely(machines_.begin()->second.running->map(), "/workers", std::to_string(value));
    return eventually(
        [&] {
          return std::all_of(machines_.begin(), machines_.end(), [value](const auto& m) {
            return m.second.running->ready() && *m.second.workers == value;
          });
        },
        60s);
  }

  const temporary_directory place{place_without_stalls()};
  node_log log;
  variables shared{{"CONFMAN_READY_TIMEOUT", "0s"},
                   {"CONFMAN_ELECTION_MS", CONFMAN_SLOWED_DOWN ? "600" : "200"}};

 private:
  [[nodiscard]] static std::string host(int i) { return "127.0.0." + std::to_string(i); }

  const std::uint16_t port_ = free_ports(1)[0];
  std::map<int, machine> machines_;
};

}  // namespace confman::testing
