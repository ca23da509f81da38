// The server of demo.sh. It embeds confman, prints its settings whenever they change, and reports its health.
#include <confman/node.hpp>
#include <iostream>

namespace {

confman::setting<int> workers{"/billing/workers", 4, {.min = 1}};
confman::setting<int> pool{"/billing/pool", 8, {.min = 1, .staged = true}};

// A real server measures its error rate. This one imitates a database that accepts only 32 connections.
const char* health() {
  return *pool > 32 ? "the database refuses connections" : "";
}

}  // namespace

int main(int argc, char** argv) try {
  const confman::node node({.process = {.program = "billing", .health = health, .strict = true},
                            .flags = confman::take_flags(argc, argv)});
  const auto on_workers = workers.follow([](int n) { std::cout << n << " workers\n" << std::flush; });
  const auto on_pool = pool.follow([](int n) { std::cout << n << " connections\n" << std::flush; });
  confman::wait_for_stop_signal();  // The server's own work goes here.
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
