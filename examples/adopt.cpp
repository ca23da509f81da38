// A server whose number of workers can be changed while it runs. The same binary is a member, a reader or a
// development server, as its flags and variables say (docs/start/adopt.md):
//   ./adopt --confman-dev
//   confman put /billing/workers 16
#include <chrono>
#include <confman/node.hpp>
#include <iostream>

confman::setting<int> workers{"/billing/workers", 4, {.min = 1}};

int main(int argc, char** argv) try {
  const confman::node node("billing", argc, argv, confman::strict);
  [[maybe_unused]] const auto subscription = workers.follow([](int n) { std::cerr << n << " workers\n"; });
  confman::wait_for_stop_signal();       // The server's own work goes here.
} catch (const std::exception& error) {  // Without this, a mistake in the options would abort the process.
  std::cerr << error.what() << '\n';
  return 1;
}
