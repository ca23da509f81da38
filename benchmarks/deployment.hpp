// A deployment emulates the network and the disks of separate machines on this one.
#pragma once

#include <atomic>
#include <chrono>
#include <string>
#include <thread>

namespace bench {

struct delays {
  std::chrono::microseconds one_way, sync;
};

// The kernel adds about 0.1 ms to each round trip, which makes 1.2, 40 and 0.7 ms.
inline constexpr delays lan{std::chrono::microseconds(550), std::chrono::milliseconds(1)};
inline constexpr delays wan{std::chrono::milliseconds(20), std::chrono::milliseconds(1)};
inline constexpr delays slow_disk{std::chrono::microseconds(300), std::chrono::milliseconds(10)};
inline constexpr delays wan_with_slow_disk{wan.one_way, slow_disk.sync};

// While a deployment exists, its delays apply to this process and to new children: see route.hpp and
// slow_sync.cpp. Each IP packet waits in a tun device, so TCP's windows see the delay.
//
// The first deployment moves this process into its own user, network and mount namespaces permanently. The
// process must have only one thread at that time. Nothing outside those namespaces changes.
class deployment {
 public:
  deployment(const std::string& parent_directory, const delays& d);
  deployment(const deployment&) = delete;
  deployment& operator=(const deployment&) = delete;
  ~deployment();

  // Returns a directory on a tmpfs, for the members' data.
  [[nodiscard]] const std::string& directory() const { return directory_; }

 private:
  std::string directory_;
  int device_ = -1;
  std::atomic<bool> stopping_{false};
  std::thread link_;
};

}  // namespace bench
