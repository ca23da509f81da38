// This member uses only the map, and has its own event loop. Its footprint is therefore what confman adds to
// a server. It obeys only `leads` and `first_write`.
//
//   confman_small_member member ID FIRST_PORT DIRECTORY SIZE STORAGE
#include <asio/io_context.hpp>
#include <iostream>
#include <string>
#include <vector>

#include "confman/config_map.hpp"
#include "loads.hpp"
#include "members.hpp"

int main(int count, char** arguments) try {
  const std::vector<std::string> words(arguments + 1, arguments + count);
  if (count != 7) throw std::invalid_argument("this program is started by benchmarks/deployments.sh");
  asio::io_context io;
  confman::config_map map(io, bench::member_options("bench", words, std::stoull(words[4])));
  if (!bench::start(map)) return 1;
  bench::writer<confman::config_map> loads(map);
  for (std::string line; std::getline(std::cin, line); io.restart(), io.poll()) {
    if (line == "leads")
      std::cout << bench::leads(map);
    else
      std::cout << (line == "first_write" ? loads.first_write() : "unknown command " + line);
    std::cout << '\n' << std::flush;
  }
  return 0;
} catch (const std::exception& error) {
  std::cerr << "confman_small_member: " << error.what() << '\n';
  return 2;
}
