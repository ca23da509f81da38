// The members of a cluster, each a process of its own on this machine.
#pragma once

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "child.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/options.hpp"
#include "require.hpp"
#include "route.hpp"

namespace bench {

// --- in a member's process ---

// `words` begin with `member ID FIRST_PORT DIRECTORY`.
inline confman::options member_options(const std::string& cluster, const std::vector<std::string>& words,
                                       std::uint64_t size = 3) {
  const int first_port = std::stoi(words.at(2));
  confman::options o;
  o.self = std::stoull(words.at(1));
  o.cluster = cluster;
  for (std::uint64_t m = 1; m <= size; ++m)
    o.members[m] = fmt::format("{}:{}", dial_host(), first_port + static_cast<int>(m));
  if (listen_host() != dial_host())
    o.listen = fmt::format("{}:{}", listen_host(), first_port + static_cast<int>(o.self));
  o.directory = words.at(3);
  return o;
}

// Starts it and tells the process that measures.
template <class Map>
bool start(Map& map) {
  const confman::failure error = map.start();
  std::cout << (error ? "failed " + error.what : "started") << std::endl;
  return !error;
}

// Stops the map, and returns the process's exit code.
template <class Map>
int stop(Map& map) {
  map.stop();
  return map.wait() ? 1 : 0;
}

// It leads, and has applied what the log has.
template <class Map>
bool leads(const Map& map) {
  const confman::node_status s = map.status();
  return s.role == confman::role::leader && s.applied == s.commit && s.commit;
}

// --- in the process that measures ---

// Each call gives ten other ports, since clusters live side by side. All are below the outgoing ones.
inline int first_port() {
  static int calls = 0;
  return 16'000 + static_cast<int>(::getpid() % 16'000) + calls++ % 64 * 10;
}

// Starts `program` with these arguments. If it is empty, this program is started with the role as its name.
inline std::unique_ptr<child> spawn(std::vector<std::string> arguments, const std::string& program) {
  if (program.empty()) return std::make_unique<child>(arguments);
  arguments.insert(arguments.begin(), program);
  return std::make_unique<child>(arguments, program);
}

inline void await_start(child& process) {
  if (const std::string said = process.answer(); said != "started") throw std::runtime_error(said);
}

// Each is started with the arguments `member ID FIRST_PORT DIRECTORY MORE...`, and answers `leads` with 1 or
// 0.
class members {
 public:
  explicit members(const std::string& directory, int size = 3, const std::vector<std::string>& more = {},
                   std::string program = {})
      : program_(std::move(program)) {
    std::filesystem::create_directories(directory);
    const std::string port = std::to_string(first_port());
    for (int id = 1; id <= size; ++id) {
      std::vector<std::string> own{"member", std::to_string(id), port, directory + "/" + std::to_string(id)};
      own.insert(own.end(), more.begin(), more.end());
      all_.push_back(spawn(own, program_));
      arguments_.push_back(std::move(own));
    }
    for (auto& m : all_) await_start(*m);
    find_leader();
  }
  [[nodiscard]] child& leader() { return *all_[0]; }
  [[nodiscard]] std::vector<std::unique_ptr<child>>& all() { return all_; }  // the leader first

  [[nodiscard]] std::string id(std::size_t place) const { return arguments_[place][1]; }
  [[nodiscard]] std::string directory(std::size_t place) const { return arguments_[place][3]; }
  [[nodiscard]] std::vector<std::string> addresses() const {
    std::vector<std::string> found;
    found.reserve(arguments_.size());
    for (const auto& own : arguments_)
      found.push_back(fmt::format("{}:{}", dial_host(), std::stoi(own[2]) + std::stoi(own[1])));
    return found;
  }

  // Starts a "client" or a "reader" of the members' program, and gives it the address of all()[place].
  [[nodiscard]] std::unique_ptr<child> connect(const std::string& role, std::size_t place) const {
    return spawn({role, addresses().at(place)}, program_);
  }

  // Waits for a leader and moves it to the front.
  void find_leader() {
    const auto found = [this] {
      for (std::size_t i = 0; i < all_.size(); ++i) {
        if (all_[i]->ask("leads") != "1") continue;
        std::swap(all_[0], all_[i]);
        std::swap(arguments_[0], arguments_[i]);
        return true;
      }
      return false;
    };
    require_within(std::chrono::seconds(20), std::chrono::milliseconds(2), "no leader within 20 s", found);
  }

  // Starts all()[place] again, on its old directory, after it has ended. Only this start gets `more`.
  child& revive(std::size_t place, const std::vector<std::string>& more = {}) {
    std::vector<std::string> arguments = arguments_[place];
    arguments.insert(arguments.end(), more.begin(), more.end());
    all_[place] = spawn(arguments, program_);
    await_start(*all_[place]);
    return *all_[place];
  }

 private:
  std::string program_;
  std::vector<std::unique_ptr<child>> all_;
  std::vector<std::vector<std::string>> arguments_;  // in the order of all_
};

}  // namespace bench
