// A cluster of one agrees with itself on a write: that takes the core, the log, the map and the event loop.
#include <confman/confman.hpp>

#include <cstdio>
#include <filesystem>
#include <random>
#include <string>
#include <system_error>

int main() {
  const unsigned number = std::random_device()() % 10000;  // several builds may run at once
  const std::string directory = "confman-test-" + std::to_string(number);
  confman::options options;
  options.self = 1;
  options.members = {{1, "127.0.0.1:" + std::to_string(20000 + number)}};
  options.directory = directory;
  std::string value;
  {
    confman::config_map map(options);
    std::error_code error;
    if (const confman::failure failed = map.start()) {
      std::printf("%s\n", failed.what.c_str());
    } else if (map.put("/a", "250", error); error) {
      std::printf("%s\n", error.message().c_str());
    } else if (const auto entry = map.get("/a")) {
      value = entry->value();
    }
  }
  std::filesystem::remove_all(directory);
  std::printf("confman %s: %s\n", CONFMAN_VERSION_STRING, value == "250" ? "ok" : "wrong");
  return value == "250" ? 0 : 1;
}
