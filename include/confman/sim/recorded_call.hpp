// A simulation can record its clients' calls, so that a test can export or check the history of a run.
#pragma once

#include <cstdint>
#include <string>
#include <system_error>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/command.hpp"
#include "confman/sim/timeline.hpp"

namespace confman::sim::detail {
using namespace confman::detail;
}

namespace confman::sim {

// A recorded_call holds one request of a simulated client, and its result.
struct recorded_call {
  enum class ending : std::uint8_t { open, answered, refused, unknown };

  node_id at;  // This member received the request.
  micros called = 0;
  micros returned = 0;  // An answered or refused call completed at this time.

  // These fields describe a write, and `command` is valid only if it was sent. A large value that is sent in
  // pieces is recorded as its final put, with the whole value.
  bool write = false;
  bool sent = false;
  detail::command_kind command = detail::command_kind::put;
  std::string key;
  std::string value;  // It holds the value, or a transaction's items as encoded in a log entry.
  std::uint64_t expected_revision = 0;
  std::uint64_t session = 0;
  std::uint64_t sequence = 0;
  // These fields describe a read of `key`.
  enum class freshness : std::uint8_t { linearizable, at_least, local };
  freshness fresh = freshness::linearizable;
  std::uint64_t at_least = 0;  // freshness::at_least requires at least this revision.

  ending end = ending::open;
  std::error_code code;        // An answered write reports success or compare_failed.
  version place;               // The write, or the state that a read saw, has this log position.
  std::uint64_t revision = 0;  // A read found this revision, or 0 for a missing key.
  // It holds the key's prior revision, or a transaction's encoded outcome.
  std::uint64_t previous_revision = 0;
  std::string found;
};

}  // namespace confman::sim
