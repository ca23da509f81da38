// A program without a replica: it reads, writes and watches through any member. With the addresses of some:
//   build/release/examples/client 127.0.0.1:7411 127.0.0.1:7412
#include "confman/client.hpp"

#include <future>
#include <iostream>

int main(int argc, char** argv) try {
  std::promise<std::string> heard;  // before the client, whose destructor waits for its callbacks
  confman::client client({.addresses = {argv + 1, argv + argc}});

  confman::client_watch watch = client.watch("/visits/", [&heard, told = false](
                                                             const confman::change_batch& batch) mutable {
    if (std::exchange(told, true)) return;
    heard.set_value(batch.error ? batch.error.what : std::string(batch.changes[0].key()) + " has changed");
  });

  // Counts once, also if a member dies before it has answered.
  client.update("/visits/count", [](std::optional<std::string_view> now) {
    return confman::edit::put(std::to_string(now ? std::stoull(std::string(*now)) + 1 : 1));
  });
  for (const confman::map_entry& entry : client.list("/visits/"))
    std::cout << entry.key() << " = " << entry.value() << "\n";
  std::cout << heard.get_future().get() << "\n";
} catch (const std::exception& error) {
  std::cerr << error.what() << "\n";
  return 1;
}
