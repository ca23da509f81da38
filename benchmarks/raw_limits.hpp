// What the machine itself can do: the yardstick for every other figure of the same run.
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "samples.hpp"

namespace bench {

// Appends of `bytes` bytes, each followed by fdatasync, in a growing or a zero-filled file in `directory`.
samples sync_appends(const std::string& directory, std::size_t bytes, bool zero_filled, double seconds);

// The same in a zero-filled file while two others do it to the same disk, as the members of a cluster on one
// machine do.
samples sync_appends_beside_others(const std::string& directory, std::size_t bytes, double seconds);

// One such append each `pause`, in a zero-filled file, until took() returns false. It is given the
// microseconds since the append was due: one that a stall of the disk delays has waited, too.
void sync_appends_each(const std::string& directory, std::size_t bytes, std::chrono::microseconds pause,
                       const std::function<bool(double took)>& took);

// What the disk takes in large writes of `bytes` bytes into allocated blocks, each followed by fdatasync.
double synced_bytes_per_second(const std::string& directory, std::size_t bytes, double seconds);

// Round trips of `bytes` bytes over TCP to another process that echoes them, by the route of route.hpp.
samples tcp_round_trips(std::size_t bytes, double seconds);

// Sends `bytes` bytes `count` times over one connection by that route. Returns the microseconds until each
// transfer was acknowledged. The first includes the handshake and TCP's slow start.
std::vector<double> tcp_transfers(std::size_t bytes, int count);

}  // namespace bench
