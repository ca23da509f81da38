// The end of job.hpp for Windows: as much as open_data and write_data need.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>

namespace job {

inline void within(unsigned seconds) {
  std::thread([seconds] {
    std::this_thread::sleep_for(std::chrono::seconds(seconds));
    fail("the time is up");
  }).detach();
}

// Below the ports of outgoing connections, both on Windows and on the Linux beneath Wine.
inline std::vector<std::string> addresses(std::size_t count) {
  std::mt19937 draw{std::random_device{}()};
  asio::io_context context;
  std::vector<asio::ip::tcp::acceptor> held;
  std::vector<std::string> found;
  while (found.size() < count) {
    const auto port = std::uniform_int_distribution<unsigned short>(10000, 32767)(draw);
    asio::ip::tcp::acceptor& one = held.emplace_back(context, asio::ip::tcp::v4());
    std::error_code taken;
    one.bind({asio::ip::address_v4::loopback(), port}, taken);
    if (!taken) one.listen(1, taken);
    if (!taken) found.push_back("127.0.0.1:" + std::to_string(port));
  }
  return found;
}

}  // namespace job
