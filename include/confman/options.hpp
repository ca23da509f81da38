// Everything a user can set. The defaults suit three to five members in one data centre.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "confman/api/core/ids.hpp"
#include "confman/api/map/limits.hpp"
#include "confman/client_access.hpp"
#include "confman/error.hpp"
#include "confman/event.hpp"

namespace confman {

class security;  // transport/security.hpp; confman/tls.hpp makes one

// What a map is made with. It keeps a copy: later changes have no effect.
struct options {
  // This process. Must be one of `members`.
  std::uint64_t self = 0;
  // Every member of the first configuration and the address it listens on for its peers, "host:port" or
  // "[ipv6]:port". The same on all. Once the cluster runs, its log says who the members are: changes go
  // through async_change_members(), and this may stay as it was. A member that comes back at another address
  // needs it here, in its own options at least: the others find it, and the log is corrected. With `join`:
  // this node, and members it may ask.
  std::map<std::uint64_t, std::string> members{};
  // Where this process accepts its peers, if not at its address in `members`: "0.0.0.0:7401" behind NAT or in
  // a container. Empty: that address.
  std::string listen{};
  // Where this node keeps its log; created if missing. One directory belongs to one node of one cluster for
  // ever. Relative to the working directory at the time when the map is made.
  std::string directory{};
  // Keeps clusters apart: members refuse each other, and data directories, when it differs. Empty: the
  // cluster has no name. It may get one later, on one member after the other, since a directory remembers
  // which cluster it is of, whatever becomes of `members`.
  std::string cluster{};
  // This node is new to a cluster that runs: it asks the others in `members` to take it in, first as a
  // learner, and as a voter when it has caught up. Without `cluster` it starts only if one of them answers
  // within 10 s, and says that theirs has no name. Without effect once it is a voter.
  bool join = false;
  bool join_as_learner = false;  // ... and stays a learner
  // Of the voters that have caught up, one with the highest priority should lead. A node with 0 stands for
  // election only after two election timeouts without a leader, in some cases one. By node id, 1 where
  // nothing is said; the same on all members. Part of the first configuration, or of the request to join;
  // later see async_change_members().
  std::map<std::uint64_t, std::uint8_t> priorities{};
  // The first election of a new cluster needs every member to be up, so that a wiped directory can't pass for
  // a new one. True: a majority will do (see docs/operate/membership.md before you use it).
  bool first_election_by_majority = false;

  // A leader speaks at least this often. A follower that hears nothing for election_timeout to twice that
  // stands for election. election_timeout must be at least three heartbeats, and well above a round trip plus
  // a sync.
  std::chrono::milliseconds heartbeat_interval{50};
  std::chrono::milliseconds election_timeout{300};
  // How long a write or a linearizable read may take; then outcome_unknown, no_leader or timed_out.
  std::chrono::milliseconds request_timeout{5000};

  // Keys are paths of at most 512 bytes (api/map/limits.hpp).
  std::size_t max_value_bytes =
      default_max_value_bytes;  // 128 MiB, the most there is; above 255 KiB it travels in pieces
  // So many writes, and as many reads, may wait at once; then errc::busy.
  std::size_t max_pending_requests = 1 << 16;
  std::size_t max_uncommitted_bytes = 256 << 20;  // proposals not yet on a majority; then errc::busy
  std::size_t segment_bytes = 64 << 20;           // size of one preallocated file of the log
  // A snapshot is taken when this much of the log was applied since the last one, or up to four times as much
  // where the state is large; then the log is cut, except for a tail for followers that are a little late.
  // Those that are later get the snapshot.
  std::size_t snapshot_log_bytes = 256 << 20;
  std::size_t snapshot_log_entries = 1'000'000;
  std::size_t log_tail_bytes = 32 << 20;
  std::size_t log_tail_entries = 50'000;
  std::size_t log_cache_bytes =
      64 << 20;  // of applied entries kept in memory; what is older is read from disk
  std::size_t snapshot_send_bytes_per_second = 0;  // to all followers together; 0: no limit
  bool snapshot_on_stop = false;                   // take one in stop(): the next start has no log to replay
  bool compress_snapshots = false;  // with zstd, where this build has it; all members must then have it
  std::size_t watch_history_changes = 1 << 16;  // how far back a watch may begin, in changes ...
  std::size_t watch_history_bytes = 64 << 20;   // ... and in bytes
  std::size_t watch_buffer_changes = 1 << 14;   // what one watch may have waiting before it is told it lagged
  std::size_t watch_buffer_bytes = 64 << 20;

  // How much memory this member may take for values that were replaced, so that the map can be read as it
  // was: at(), diff(), history(). 0: none; else 16 KiB or more. 16 MiB hold some 90,000 changes of small
  // values, which takes a tenth of a second to go back through; most of these values are in the history of
  // the watches anyway.
  std::size_t history_bytes = 0;

  // How much memory keys, values and what belongs to them may take, in bytes; 0: no bound. Beyond it puts end
  // with state_full, erasing goes on; an event tells when nine tenths are in use. The same on all members.
  std::size_t max_state_bytes = 0;

  // Called with what goes wrong and is worth a line in a log: options that can't be used, peers that can't be
  // reached, peers refused, this node refused by one, a snapshot or a message that failed, why the node
  // stopped. Connections and changes of leader that go well are no events: see status().
  // Runs where the map's callbacks run, one event at a time, in order, without a lock: it may call the map,
  // destroy it, or end the process. What it throws is dropped, and so are events while 1,024 wait. Never
  // called after the map's destructor has returned.
  std::function<void(const failure&)> on_event{};
  // Called with all that on_event gets, and with what else an operator wants in a log: changes of leader,
  // slow disks, lagging members, full bounds. Each event has a severity and a kind. Runs as on_event does,
  // and never at the same time.
  std::function<void(const event&)> on_log{};

  // TLS for members and clients, see confman/tls.hpp. Null: plain text, and whoever reaches the port may do
  // everything.
  std::shared_ptr<security> tls{};
  // The members' port serves clients, too: the command line and confman::client.
  client_access clients{};
};

// Says which option is wrong, what it is and what it may be. Changes nothing, touches nothing.
[[nodiscard]] CONFMAN_DECL failure validate(const options& o);

// The id that members and data directories of this cluster carry.
[[nodiscard]] CONFMAN_DECL cluster_id identify_cluster(const options& o);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/impl/options.ipp"
#endif
