// Loopback ports for tests that run side by side.
#pragma once

// Before Asio: see config_map.hpp.
#include "confman/config.hpp"

#if !defined(_WIN32)
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>
#endif

#include <algorithm>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/transport/socket_kinds.hpp"

namespace confman::testing {

// Four hundred ports that no other process with this class takes while this one runs, since a member that is
// down doesn't hold its port. They lie below the range from which the kernel takes the ports of outgoing
// connections: there a peer that tries to reconnect could take that port, and the member could not listen
// again.
class own_ports {
 public:
#if defined(_WIN32)
  // A socket at the port before them is the lock. Under Wine, Linux's tests take theirs from 10000 up.
  own_ports() {
    for (first_ = 32001 - count; first_ > 20000; first_ -= count + 1) {
      const auto before = static_cast<std::uint16_t>(first_ - 1);
      std::error_code taken = detail::listen_at(lock_, {asio::ip::address_v4::loopback(), before});
      if (!taken) return;
      lock_.close(taken);
    }
    std::abort();
  }
#else
  own_ports() {
    unsigned first_outgoing = 32768;
    std::ifstream("/proc/sys/net/ipv4/ip_local_port_range") >> first_outgoing;
    const unsigned highest = std::max(first_outgoing, 12000u) - 1;
    const std::string lock = "/tmp/confman-test-ports-";  // the same for all, whatever TMPDIR says
    for (first_ = std::min(10000u, highest - 1000); first_ + count <= highest; first_ += count) {
      const int file = ::open((lock + std::to_string(first_)).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666);
      if (file >= 0 && ::flock(file, LOCK_EX | LOCK_NB) == 0) return;  // until the process ends
      if (file >= 0) ::close(file);
    }
    std::abort();
  }
#endif
  std::uint16_t next() noexcept {
    return static_cast<std::uint16_t>(first_ + next_++ % count);
  }

 private:
  static constexpr unsigned count = 400;
  unsigned first_ = 0;
  std::atomic<unsigned> next_{0};
#if defined(_WIN32)
  asio::io_context io_;
  detail::listening_socket lock_{io_.get_executor()};
#endif
};

// Ports of loopback that were free a moment ago, all different.
inline std::vector<std::uint16_t> free_ports(std::size_t count) {
  static own_ports own;
  asio::io_context io;
  std::vector<asio::ip::tcp::acceptor> held;
  std::vector<std::uint16_t> ports;
  for (int tries = 0; ports.size() < count && tries < 10'000; ++tries) {
    const std::uint16_t port = own.next();
    asio::ip::tcp::acceptor acceptor(io, asio::ip::tcp::v4());
    std::error_code taken;
    acceptor.bind({asio::ip::address_v4::loopback(), port}, taken);  // without reuse_address: really free
    if (taken) continue;
    held.push_back(std::move(acceptor));
    ports.push_back(port);
  }
  if (ports.size() < count) std::abort();
  return ports;
}

// Unlike a port that the kernel chooses, this one can be bound again, later or at another loopback address.
inline std::string free_address(const std::string& host = "127.0.0.1") {
  return host + ":" + std::to_string(free_ports(1)[0]);
}

}  // namespace confman::testing
