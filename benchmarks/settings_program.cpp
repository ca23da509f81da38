// code_size.sh measures this program, which uses only the map and a setting.
#include <confman/confman.hpp>
#include <confman/setting.hpp>
#include <iostream>

confman::setting<int> workers{"/billing/workers", 4, {.min = 1}};

int main() {
  confman::config_map map({.self = 1,
                           .members = {{1, "127.0.0.1:7401"}},
                           .directory = "data",
                           .cluster = "billing",
                           .process = {.program = "billing", .closed = {"/billing/"}}});
  const auto subscription = workers.follow([](int n) { std::cout << n << " workers\n"; });
  confman::failure failed = map.attach(confman::settings::of_process());
  if (!failed) failed = map.start();
  if (!failed) failed = map.wait();
  if (failed) return std::cerr << failed.what << "\n", 1;
}
