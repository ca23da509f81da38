// This server has its own Asio, and passes no Asio object to confman.
#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <confman/node.hpp>
#include <exception>
#include <iostream>
#include <optional>

int main() try {
  const confman::setting<int> workers{"/billing/workers", 4};
  asio::io_context io;
  std::optional<confman::node> node;
  // In a handler, the two copies of Asio would also share the thread's state.
  asio::steady_timer timer(io, std::chrono::milliseconds(0));
  timer.async_wait([&node](std::error_code) { node.emplace("billing"); });
  io.run();
  return node && node->ready() && *workers == 4 ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
