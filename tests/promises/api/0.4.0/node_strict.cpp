// A strict node validates its own writes, closes its directories, and stops at a signal.
#include <atomic>
#include <confman/confman.hpp>
#include <confman/node.hpp>
#include <csignal>
#include <thread>

#include "../job.hpp"

int main() {
  job::within(120);
  confman::settings all;
  const confman::setting<int> shards{all, "/billing/shards", 2, {.check = [](const int& n) -> std::string {
                                       return n % 2 == 0 ? "" : "it is odd";
                                     }}};
  auto node = confman::node::start(
      confman::read_node_config({.process = {.program = "billing", .strict = true},
                                 .environment = {{{"CONFMAN_DEV", "1"},
                                                  {"CONFMAN_LISTEN", "127.0.0.1:0"},
                                                  {"CONFMAN_REQUEST_TIMEOUT_MS", "40000"},
                                                  {"CONFMAN_PLAIN_CLIENTS", "read:/,declare:/billing"}}}}),
      all);
  job::expect(static_cast<bool>(node), "a strict node starts");
  std::error_code refused;
  for (const auto& [key, value] : {std::pair("/billing/shards", "3"), std::pair("/billing/shrads", "4")}) {
    const std::string name = key, text = value;  // clang 14 cannot capture a structured binding.
    job::wait_for("the write is stored or refused", [&] {
      node->map().put(name, text, refused);
      return !refused || refused == confman::errc::bad_value;
    });
    job::expect(refused == confman::errc::bad_value, "its own bad write is refused");
  }
  node->map().put("/billing/shards", "4");
  job::wait_for("its own good write takes effect", [&] { return *shards == 4; });
  static_assert(std::is_constructible_v<confman::node, std::string, int&, char**, confman::strict_t>);

  (void)std::signal(SIGTERM, SIG_IGN);
  std::atomic<int> received{0};
  std::thread waiter([&] { received = confman::wait_for_stop_signal(); });
  job::wait_for("the wait returns the signal",
                [&] { return received == SIGTERM || std::raise(SIGTERM) != 0; });
  waiter.join();
}
