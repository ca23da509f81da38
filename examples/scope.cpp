// Two teams share a map, and neither knows where its keys are. One member by itself:
//   cd build/release/examples && ./scope
#include <chrono>
#include <iostream>
#include <string>

#include "confman/confman.hpp"
#include "confman/scope.hpp"

// Code of a team: /rate is its key, whatever other keys there are.
void set_rate(const confman::map_scope& keys, const std::string& value) {
  const auto now = keys.get("/rate");
  confman::transaction t;
  t.expect("/rate", now ? now->modify_revision() : 0).put("/rate", value);
  std::error_code error;
  if (const auto done = keys.commit(t, error); error) std::cout << done.what << "\n";
}

int main() {
  confman::options options;
  options.cluster = "example";
  options.members = {{options.self = 1, "127.0.0.1:7411"}};
  options.directory = "data/scope";
  confman::config_map map(options);
  confman::failure bad = map.start();
  if (!bad) bad = map.wait_until_ready(std::chrono::seconds(30));  // from here on get() finds every key
  if (bad) return std::cerr << bad.what << "\n", 1;

  const confman::map_scope billing = map.scope("/prod/billing"), search = map.scope("/prod/search");
  const auto follows = billing.watch("/", [](const confman::scoped_batch& batch) {
    for (const auto& c : batch.changes)
      if (c.key() == "/rate") std::cout << "billing's rate: " + std::string(c.entry.value()) + "\n";
    if (batch.error && batch.error.code != confman::errc::stopped) std::cerr << batch.error.what + "\n";
  });
  set_rate(billing, "5");
  set_rate(search, "100");
  for (const auto& entry : map.list("/prod/"))
    std::cout << std::string(entry.key()) + " = " + std::string(entry.value()) + "\n";
  map.stop();
  return map.wait() ? 1 : 0;
}
