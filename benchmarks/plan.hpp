// The parts of confman_cluster_bench. Each prints its figures and its goals.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace bench {

// A system that is measured. Its program obeys the member protocol of README.md, and is empty for this build.
struct contender {
  std::string name, program;
};

// A part takes its loads and their yardsticks in turn, round after round, since machines change by the
// minute.
struct plan {
  std::string directory;
  double seconds = 0;  // of one load in one round
  int rounds = 5;
  std::size_t most = ~std::size_t{0};               // where growth ends early
  std::string etcd_members;                         // the path of etcd_members.py
  std::string etcd_client;                          // the path of the program of etcd_client.go
  std::string small_member;                         // the path of the program of small_member.cpp
  std::vector<contender> systems{{"confman", ""}};  // this build, and then the peers
};

// against_limits.cpp. The first two return whether their bounds are kept.
bool measure_writes(const plan& p);
bool measure_idle(const plan& p);
void measure_memory_storage(const plan& p);
void measure_reads(const plan& p);
void measure_watches(const plan& p);
void measure_large_values(const plan& p);

// recovery.cpp
void measure_failover(const plan& p);
void measure_restart(const plan& p);
void measure_stability(const plan& p);

// against_peers.cpp
void compare_peers(const plan& p);

// latency.cpp
void measure_lan(const plan& p);
void measure_wan(const plan& p);
void measure_slow_disk(const plan& p);

// transfers.cpp
void measure_transfers(const plan& p);
void measure_catch_up(const plan& p);

// footprint.cpp
void measure_footprint(const plan& p);

// against_etcd.cpp
void compare_small_values(const plan& p);
void compare_large_values(const plan& p);
void compare_clients(const plan& p);

// growth.cpp
void grow_keys(const plan& p);
void grow_values(const plan& p);
void grow_members(const plan& p);
void grow_watches(const plan& p);
void grow_clients(const plan& p);

}  // namespace bench
