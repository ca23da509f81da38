// This value answers whether a host of a partitioned cluster can be stopped.
#pragma once

#include <string>
#include <vector>

namespace confman {

// A stop_verdict holds for one host at one moment: ask again after each stop or restart of another host.
// Threads and lifetime: It is a value, like std::string.
struct stop_verdict {
  // Without the host, the directory group and each of the host's partitions keep a majority of voters that
  // are live and caught up, no move depends on the host, and no other host's stop is reserved. Unknown or
  // stale knowledge is never safe. A leader of release 0.2.0 does not report lag, so its live followers count
  // unless their own reports or other leaders show a fault.
  bool safe = false;
  std::vector<std::string> reasons;  // Each sentence names one obstacle and its remedy. It is empty if safe.
};

}  // namespace confman
