// A program that goes on where it was: it tells what has changed since it ran last, and then each change.
//   cd build/release/examples && ./follow_keys     # a cluster of one member; Ctrl-C ends it
#include <asio.hpp>
#include <ctime>
#include <exception>
#include <fstream>
#include <iostream>

#include "confman/confman.hpp"

asio::awaitable<void> follow(confman::config_map& map) {
  std::uint64_t revision = 0;  // the first time: everything
  std::ifstream("follow_keys.revision") >> revision;
  confman::watch_reader jobs = map.watch({.prefixes = {"/jobs/"}, .after = revision});
  for (;;) {
    const confman::watch_batch batch = co_await jobs.next(asio::use_awaitable);
    if (batch.anew) std::cout << "forget the jobs you know, these are all:\n";
    for (const confman::change& c : batch.changes)
      std::cout << c.key() << (c.kind == confman::change_kind::put ? " was written\n" : " was erased\n");
    std::ofstream("follow_keys.revision") << batch.through;
  }
}

int main() {
  asio::io_context io;
  confman::options options;
  options.cluster = "jobs";
  options.self = 1;
  options.members = {{1, "127.0.0.1:7421"}};
  options.directory = "jobs";
  options.on_event = [](const confman::failure& event) { std::cerr << event.what << std::endl; };
  confman::config_map map(io, options);
  asio::signal_set signals(io, SIGINT, SIGTERM);
  signals.async_wait([&](std::error_code, int) { map.stop(); });
  map.async_run([&](std::error_code) { signals.cancel(); });
  // next() throws when the watch ends. If the map has not simply stopped, on_event prints the cause.
  asio::co_spawn(io, follow(map), [&](const std::exception_ptr&) { map.stop(); });
  map.async_put("/jobs/" + std::to_string(std::time(nullptr)), "new", asio::detached);
  io.run();
}
