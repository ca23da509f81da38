// These helpers give a test its own environment and log.
#pragma once

#include <doctest/doctest.h>

#include <map>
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

}  // namespace confman::testing
