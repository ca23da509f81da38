// These processes embed a confman::node. Only the API of release 0.3.0 is used, so that it can be a baseline.
#pragma once

#include <atomic>
#include <deque>
#include <filesystem>
#include <semaphore>
#include <string>
#include <vector>

#include "child.hpp"
#include "confman/config_map.hpp"
#include "confman/node.hpp"
#include "require.hpp"
#include "route.hpp"
#include "usage.hpp"

namespace bench {

// Writes so many keys with 64 bytes each. Returns the number of failed writes.
inline double fill_map(confman::any_config_map& map, long keys) {
  constexpr int window = 1000;
  static std::counting_semaphore<window> free_places(window);
  static std::atomic<int> failed{0};
  const std::string value(64, 'v');
  for (long i = 0; i < keys; ++i) {
    free_places.acquire();
    map.async_put(fmt::format("/tenants/{}/plan", i), value,
                  [](std::error_code error, const confman::write_result&) {
                    failed += error ? 1 : 0;
                    free_places.release();
                  });
  }
  for (int i = 0; i < window; ++i) free_places.acquire();
  free_places.release(window);
  return failed;
}

// Returns the first of ten ports, which are below those of outgoing connections.
inline int first_node_port() {
  return 10'000 + ::getpid() % 2000 * 10;
}

// Three processes of `program` run with the name "server", and answer `leads` with 1 or 0.
class node_cluster {
 public:
  node_cluster(const std::string& program, const std::string& flag, const std::string& directory, int port)
      : addresses_(fmt::format("{0}:{1},{0}:{2},{0}:{3}", dial_host(), port, port + 1, port + 2)) {
    std::filesystem::remove_all(directory);
    for (int id = 1; id <= 3; ++id) {
      flags_.push_back({"server", flag, fmt::format("--confman-id={}", id),
                        fmt::format("--confman-directory={}/{}", directory, id),
                        fmt::format("--confman-listen={}:{}", listen_host(), port + id - 1),
                        "--confman-ready-timeout=1m", "--confman-members=" + addresses_});
      servers_.emplace_back(flags_.back(), program);
    }
  }

  [[nodiscard]] const std::vector<std::string>& flags_of(std::size_t id) const { return flags_.at(id - 1); }
  [[nodiscard]] const std::string& addresses() const { return addresses_; }

  child& server(bool leads) {
    child* found = nullptr;
    require_within(std::chrono::minutes(1), std::chrono::milliseconds(100), "the cluster has no leader", [&] {
      for (child& one : servers_)
        if ((one.ask("leads") == "1") == leads) found = &one;
      return found != nullptr;
    });
    return *found;
  }

  // Returns the mean of a field of /proc/PID/status.
  [[nodiscard]] double status(std::string_view field) const {
    double sum = 0;
    for (const child& one : servers_) sum += status_field(std::to_string(one.pid()), field);
    return sum / 3;
  }

 private:
  std::string addresses_;
  std::vector<std::vector<std::string>> flags_;
  std::deque<child> servers_;
};

}  // namespace bench
