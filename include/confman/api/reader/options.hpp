// Everything that can be set of a confman::reader. docs/develop/readers.md explains it.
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

namespace confman {

class security;  // transport/security.hpp; confman/tls.hpp makes one

// A reader's options. It keeps a copy: later changes have no effect. No time may be longer than a
// day.
struct reader_options {
  // Of any members or relays, at least one: "host:port" or "[ipv6]:port". They name further sources, and
  // the members to which writes go.
  std::vector<std::string> addresses{};
  // Sources of another options.cluster are refused. If this is empty, the first of `addresses` to answer
  // decides the cluster, and the sources that it names must belong to the same one.
  std::string cluster{};
  // The reader holds the keys that begin with this, and behaves as if there were no others. End it with '/'.
  std::string prefix = "/";
  // Where the reader keeps its last good state, for a start at which nobody answers; created if missing. One
  // reader at a time. Relative to the working directory at the time when the reader is made. Empty: nowhere.
  std::string directory{};
  // A client's certificate, see confman/tls.hpp, whose role may read `prefix`. With one the reader never
  // dials in plain text. A relay's must allow it to serve, too: make-certificates.sh --relay.
  std::shared_ptr<security> tls{};

  // Makes this reader a relay, which feeds others at this address: "10.0.0.9:7402". Port 0: any free one.
  std::string listen{};
  // Where other readers reach the relay, if not at `listen`: that may be "0.0.0.0:7402". Port 0: the one at
  // which it listens.
  std::string advertise{};
  // Whom a relay feeds, and with which keys: give it what the members have in options.clients. With TLS,
  // any reader that has these roles also refuses a source whose role lacks `relay`.
  client_access clients{};

  // If the reader has found no fresh source so long after its start, it is ready with what it has or gets:
  // the saved state, or that of a source which is cut off itself.
  std::chrono::milliseconds start_timeout{1000};
  // How long a write may take to reach the cluster, and again to come back; and a read that waits.
  std::chrono::milliseconds request_timeout{10'000};
  // The state is saved at most so often, when a key has changed, and at the end.
  std::chrono::milliseconds save_interval{5000};

  // So many writes and waiting reads may be under way; then errc::busy.
  std::size_t max_pending_requests = 4096;
  // The reader keeps its state rather than take one of more bytes: errc::state_full in its status.
  std::size_t max_state_bytes = std::size_t{4} << 30;
  // These five are as in confman::options. Readers of a relay go on from its watch history, too.
  std::size_t watch_history_changes = 1 << 16;
  std::size_t watch_history_bytes = 64 << 20;
  std::size_t watch_buffer_changes = 1 << 14;
  std::size_t watch_buffer_bytes = 64 << 20;
  std::size_t history_bytes = 0;

  // Called with what goes wrong: a source that is lost or refuses, a start from disk, a save that fails, a
  // setting's value that is refused. Runs as options.on_event does.
  std::function<void(const failure&)> on_event{};
  // Called with all that on_event gets, and with each new source. Runs as options.on_log does.
  std::function<void(const event&)> on_log{};
};

}  // namespace confman
