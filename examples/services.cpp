// Each process says where it serves, and sees the others come and go. Each is one member:
//   cd build/release/examples && (./services 1 & ./services 2 & ./services 3)
// End one of them, by Ctrl-C or by kill -9, and see what the others say.
#include <cstdlib>
#include <iostream>
#include <string>

#include "confman/confman.hpp"
#include "confman/lock.hpp"

int main(int argc, char** argv) {
  confman::options options;
  const std::string self = argc > 1 ? argv[1] : "1";
  options.cluster = "services";
  options.self = std::strtoull(self.c_str(), nullptr, 10);
  options.members = {{1, "127.0.0.1:7411"}, {2, "127.0.0.1:7412"}, {3, "127.0.0.1:7413"}};
  options.directory = "data/services/" + self;
  options.on_event = [](const confman::failure& event) { std::cerr << event.what << "\n"; };
  confman::config_map map(options);

  // There as long as this process is; also before the map runs.
  const confman::failure wrong = map.announce("/services/billing/" + self, "10.0.0." + self + ":8080");
  if (wrong) return std::cerr << wrong.what << "\n", 1;
  // With `after`, the watch continues when the map loads a snapshot, or when this function falls behind.
  const confman::watch_options services{.prefixes = {"/services/billing/"}, .after = 0};
  const auto follows = map.watch(services, [&map](const confman::change_batch& batch) {
    if (batch.error) return;                            // the map has stopped; on_event reports a failure
    const auto there = map.list("/services/billing/");  // on any member, without a message
    std::string line = std::to_string(there.size()) + " serve billing:";
    for (const auto& service : there) line += " " + std::string(service.value());
    std::cout << line << std::endl;
  });
  if (confman::failure failed = map.start()) return std::cerr << failed.what << "\n", 1;
  return map.wait() ? 1 : 0;
}
