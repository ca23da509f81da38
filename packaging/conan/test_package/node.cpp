// Links confman::node, and with it the optional parts that were built. A development member needs no files.
#include <confman/node.hpp>

#include <cstdio>

confman::setting<int> workers{"/test/workers", 4};

int main() {
  confman::option_sources from;
  from.process.program = "test_package";
  from.defaults = {{"dev", "true"}, {"listen", "127.0.0.1:0"}};
  from.environment.emplace();  // The user's variables could name a real cluster.
  const confman::node node(from);
  const bool good = node.ready() && *workers == 4;
  std::printf("confman::node: %s\n", good ? "ok" : "wrong");
  return good ? 0 : 1;
}
