// The prototype behind ADR 29: many groups as many config_maps, which share nothing.
//
//   confman_separate_maps_study DIRECTORY GROUPS

#include <atomic>
#include <chrono>
#include <confman/config_map.hpp>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "../usage.hpp"

namespace {

using namespace std::chrono_literals;
using maps = std::vector<std::unique_ptr<confman::config_map>>;

constexpr std::size_t members = 3;

confman::options options_of(const std::string& directory, std::size_t group, std::size_t member) {
  confman::options o;
  o.self = member + 1;
  o.cluster = "group " + std::to_string(group);
  for (std::size_t each = 0; each < members; ++each)
    o.members[each + 1] = "127.0.0.1:" + std::to_string(24000 + group * members + each);
  o.priorities = {{1, 2}};
  o.directory = directory + "/" + std::to_string(group * members + member);
  o.segment_bytes = 1 << 20;
  o.election_timeout = 1s;
  return o;
}

// 64 callers, each of which writes to the next group in turn.
double writes_per_second(const maps& all) {
  std::atomic<std::size_t> done{0};
  const auto end = std::chrono::steady_clock::now() + 3s;
  std::vector<std::thread> callers(64);
  for (std::size_t caller = 0; caller < callers.size(); ++caller)
    callers[caller] = std::thread([&, caller] {
      for (std::size_t turn = caller; std::chrono::steady_clock::now() < end; ++turn) {
        std::error_code error;
        all[turn * members % all.size()]->put("/key", "value", error);
        if (!error) ++done;
      }
    });
  for (std::thread& caller : callers) caller.join();
  return static_cast<double>(done) / 3;
}

}  // namespace

int main(int argc, char** argv) {
  const std::size_t groups = argc == 3 ? std::strtoul(argv[2], nullptr, 10) : 0;
  if (groups == 0) return std::fputs("usage: confman_separate_maps_study DIRECTORY GROUPS\n", stderr), 2;
  maps all;
  for (std::size_t i = 0; i < groups * members; ++i) {
    all.push_back(std::make_unique<confman::config_map>(options_of(argv[1], i / members, i % members)));
    if (const auto bad = all.back()->start()) return std::puts(bad.what.c_str()), 1;
  }
  for (const auto& map : all)
    if (const auto bad = map->wait_until_ready(60s)) return std::puts(bad.what.c_str()), 1;
  std::this_thread::sleep_for(3s);
  const double before = bench::own_usage().processor;
  std::this_thread::sleep_for(4s);
  const double idle = (bench::own_usage().processor - before) / 4 / members;
  const auto threads = std::distance(std::filesystem::directory_iterator("/proc/self/task"), {});
  std::printf("%zu groups: an idle member takes %.1f %% of a core and %zu threads; %.0f writes/s\n", groups,
              100 * idle, static_cast<std::size_t>(threads) / members, writes_per_second(all));
}
