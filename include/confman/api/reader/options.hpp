// This header defines the options of confman::reader. docs/develop/readers.md is the guide.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "confman/client_access.hpp"
#include "confman/error.hpp"
#include "confman/event.hpp"
#include "confman/settings/process_options.hpp"

namespace confman {

class security;  // confman/tls.hpp creates objects of this class.

// A reader copies its options, so later changes have no effect. Each duration must be from 1 ms to one day.
struct reader_options {
  // The reader dials these members or relays (at least one), given as "host:port" or "[ipv6]:port". From them
  // the reader learns of further sources, and of the members that take its writes.
  std::vector<std::string> addresses{};
  // The reader rejects sources whose options.cluster differs from this name. If it is empty, the first
  // of `addresses` to answer determines the cluster, and all other sources must belong to that one. In both
  // cases the reader follows a restored cluster that declares itself the successor of the reader's.
  std::string cluster{};
  // The reader holds only the keys that start with this prefix, and treats others as absent. End it with '/'.
  std::string prefix = "/";
  // This directory stores the last good state and the members' addresses, for a start at which none of
  // `addresses` answers. It is created if it is missing, and only one reader may use it at a time. A relative
  // path is resolved when the reader is constructed. If it is empty, nothing is saved.
  std::string directory{};
  // The role of this client certificate (see confman/tls.hpp) must be allowed to read `prefix`. With it the
  // reader never connects in plain text. A relay's must also be valid for a server: use make-certificates.sh
  // --relay.
  std::shared_ptr<security> tls{};

  // An address such as "10.0.0.9:7402" makes this reader a relay that feeds others. Port 0 picks a free port.
  std::string listen{};
  // Other readers reach the relay at this address. Set it if it differs from `listen` (which may then be
  // "0.0.0.0:7402"). Port 0 stands for the listening port.
  std::string advertise{};
  // These access rules apply to a relay's readers; use the members' options.clients. With TLS, any reader
  // that has these roles also rejects a source whose role lacks `relay`.
  client_access clients{};

  // If the reader finds no fresh source within this time after its start, it becomes ready with any state
  // that it has or receives: the saved state, or that of a source that is itself disconnected.
  std::chrono::milliseconds start_timeout{1000};
  // This timeout applies to a waiting read, to a write's commit, and again to its arrival at this reader.
  std::chrono::milliseconds request_timeout{10'000};
  // Saves are at least this far apart. The state is saved only if a key has changed, and also at the stop.
  std::chrono::milliseconds save_interval{5000};

  // At most this many writes and waiting reads may be pending. Further requests fail with errc::busy.
  std::size_t max_pending_requests = 4096;
  // The reader rejects a larger state and keeps its current one. Its status then reports errc::state_full.
  std::size_t max_state_bytes = std::size_t{4} << 30;
  // The first two limits bound the history from which watches and a relay's readers resume. The next two
  // bound what one watch may buffer before it lags. history_bytes bounds the old values for at(), diff() and
  // history(); it is 0 (none are kept) or at least 16 KiB.
  std::size_t watch_history_changes = 1 << 16;
  std::size_t watch_history_bytes = 64 << 20;
  std::size_t watch_buffer_changes = 1 << 14;
  std::size_t watch_buffer_bytes = 64 << 20;
  std::size_t history_bytes = 0;

  // This callback receives each failure: a source that is lost or rejects the reader, a start from disk, a
  // failed save, or a rejected value of a setting. Calls are made one at a time, in order, where the reader's
  // callbacks run.
  std::function<void(const failure&)> on_event{};
  // This callback receives all that on_event does, and each change of source. The two never run concurrently.
  std::function<void(const event&)> on_log{};

  // Name your program here to publish its settings, report their values and take part in rollouts.
  process_options process{};
};

}  // namespace confman
