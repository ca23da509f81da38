// What the connections of one member count for its metrics.
#pragma once

namespace confman {

// Thread safety: any thread counts, any thread reads.
struct connection_counters {};

}  // namespace confman
