// This header declares a member's options. The defaults suit three to five members in one data centre.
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
#include "confman/settings/process_options.hpp"

namespace confman {

class security;  // confman/tls.hpp creates one.
namespace detail {
class machine_claim;
}

// The options configure a member. A map copies them on construction, so later changes have no effect.
struct options {
  // This id identifies the member, and must appear in `members`.
  std::uint64_t self = 0;
  // This list gives the id and address ("host:port" or "[ipv6]:port") of every initial member. Use the same
  // list on all members. After bootstrap the log defines the membership, so async_change_members() needs no
  // change here. A member that restarts at a new address needs that address in its own list: the others then
  // find it, and the log is corrected. With `join`, list this member and the members to contact.
  std::map<std::uint64_t, std::string> members{};
  // The member binds this address, such as "0.0.0.0:7401" behind NAT or in a container. If it is empty, the
  // member binds its address in `members`.
  std::string listen{};
  // The member stores its data in this directory, which is created if missing and then belongs to one member
  // of one cluster forever. A relative path is resolved when the map is constructed.
  std::string directory{};
  // This optional name identifies the cluster. A member refuses peers and data directories with another name.
  // You can name an unnamed cluster later, one member at a time, because a data directory remembers its
  // cluster even if `members` changes.
  std::string cluster{};
  // If this is true, the member joins a running cluster. It asks the other `members` to add it as a learner,
  // and becomes a voter when it has caught up. If `cluster` is empty, it starts only if one of them confirms
  // within 10 s that their cluster is unnamed too. The option has no effect once the member is a voter.
  bool join = false;
  bool join_as_learner = false;  // With `join`, the member stays a learner.
  // Each member id has a leadership priority, by default 1. Use the same values on all members. Leadership
  // moves to an up-to-date voter with the highest priority. A member with priority 0 starts an election only
  // after two election timeouts without a leader, or in some cases one. The values apply at bootstrap or when
  // a member joins. Change them later with async_change_members(); on_log warns if a member's own value has
  // no effect.
  std::map<std::uint64_t, std::uint8_t> priorities{};
  // If this is true, a majority may bootstrap the cluster. By default the first election needs every member,
  // so that a wiped data directory cannot pass for a new one. Read docs/operate/membership.md before you set
  // it.
  bool first_election_by_majority = false;

  // The leader lets at most this much time pass between two messages.
  std::chrono::milliseconds heartbeat_interval{50};
  // A follower starts an election after hearing from no leader for one to two times this timeout. It must be
  // at least three heartbeat intervals, and should be well above a round trip plus a disk sync. A sole voter
  // does not wait for it, and a new cluster's first election normally does not either.
  std::chrono::milliseconds election_timeout{300};
  // Writes and linearizable reads fail after this time, with outcome_unknown, no_leader or timed_out.
  std::chrono::milliseconds request_timeout{5000};

  // A value may have at most this size. The default, 128 MiB, is also the upper limit. A value above 255 KiB
  // is replicated in pieces. Keys have a fixed limit of 512 bytes.
  std::size_t max_value_bytes = default_max_value_bytes;
  // At most this many writes, and as many reads, may be pending. Further requests fail with busy.
  std::size_t max_pending_requests = 1 << 16;
  // Uncommitted writes may have at most this total size. Further writes fail with busy.
  std::size_t max_uncommitted_bytes = 256 << 20;
  // Log files are preallocated with this size. If it has its default value, the first files are smaller.
  std::size_t segment_bytes = 64 << 20;
  // The member takes a snapshot after applying this many bytes of log, or up to four times as many if the
  // state is large. It then compacts the log, except for a tail. Followers that lag further get the snapshot.
  std::size_t snapshot_log_bytes = 256 << 20;
  std::size_t snapshot_log_entries = 1'000'000;    // This many applied entries also trigger a snapshot.
  std::size_t log_tail_bytes = 32 << 20;           // Compaction keeps a tail of this size.
  std::size_t log_tail_entries = 50'000;           // It keeps this many entries, if that is less.
  std::size_t log_cache_bytes = 64 << 20;          // This much of the applied log stays in memory.
  std::size_t snapshot_send_bytes_per_second = 0;  // All followers share this rate limit; 0 means none.
  // If this is true, stop() takes a snapshot, so that the next start has no log to replay.
  bool snapshot_on_stop = false;
  bool compress_snapshots = false;  // This enables zstd, which every member's build must then have.
  std::size_t watch_history_changes = 1 << 16;  // A watch can start up to this many changes in the past.
  std::size_t watch_history_bytes = 64 << 20;   // Those past changes may have this total size.
  std::size_t watch_buffer_changes = 1 << 14;   // One watch may buffer this many undelivered changes.
  std::size_t watch_buffer_bytes = 64 << 20;    // That buffer may have this total size.

  // This much memory holds replaced values, which at(), diff(), history() and revert() need. It is 0 (off) or
  // at least 16 KiB. 16 MiB holds about 90,000 changes of small values, and reading back through all of them
  // takes about 0.1 s. Most of these values are shared with the watch history.
  std::size_t history_bytes = 0;

  // This quota limits the memory for keys, values and their metadata; 0 means no quota. Use one value on all
  // members. When the map is full, puts fail with state_full but erases work. An event warns at 90%.
  std::size_t max_state_bytes = 0;

  // This callback receives failures that deserve a log line: invalid options, unreachable peers, refused
  // connections in either direction, failed snapshots or messages, and the reason why the member stopped.
  // Successful connections and leader changes are not reported here: see on_log and status().
  // It runs where the map's callbacks run, one event at a time and in order. No lock is held, so it may call
  // or destroy the map, or exit the process. Its exceptions are ignored, and new events are dropped while
  // 1,024 are waiting. It is never called after the map's destructor has returned.
  std::function<void(const failure&)> on_event{};
  // This callback receives all events, each with a severity and a kind. It receives what on_event receives,
  // and also leader changes, slow disks, lagging members and exhausted limits. It runs under the rules of
  // on_event, and never concurrently with it.
  std::function<void(const event&)> on_log{};

  // This object configures TLS for members and clients (see confman/tls.hpp). If it is null, the port uses
  // plain text, and by default anyone who can reach it has full access.
  std::shared_ptr<security> tls{};
  // These rules and limits apply to clients on the member's port: confman::client and the command line.
  client_access clients{};
  // Name your program here to get validated writes, fleet status, rollouts and durable history. A new cluster
  // then writes a format that release 0.2.0 cannot read. An existing one waits for `confman upgrade`.
  process_options process{};

  // The first log file has this size, and each further one is twice as large, up to segment_bytes. The value
  // 0 means 2 MiB if segment_bytes has its default value, and otherwise segment_bytes.
  std::size_t first_segment_bytes = 0;

  // If this is true on all members, they can keep one `members` list through their first start, restarts,
  // scale-ups and lost disks. A member with an empty directory joins the cluster if one exists, and
  // bootstraps it only together with every listed member. If the cluster knows its id with another directory,
  // the leader replaces that directory once it has been silent for ten election timeouts. The option needs
  // `cluster` and at most 24 members, and excludes first_election_by_majority. With `join` as well, the
  // member never bootstraps. A partitioned_map does not support it. See docs/operate/membership.md.
  bool auto_join = false;

  // If this is true on all members, `process` does not raise a new cluster's format, so the cluster can be
  // downgraded to release 0.2.0 until `confman upgrade`. It has no effect afterwards.
  bool keep_format = false;

  // A confman::node sets this for its member. Leave it null.
  std::shared_ptr<detail::machine_claim> claim{};
};

// Checks the options without side effects. A failure names the invalid option, its value and its valid range.
[[nodiscard]] CONFMAN_DECL failure validate(const options& o);

namespace detail {
// Checks the options that a reader has too. In messages, `owner` precedes the name of each field.
[[nodiscard]] CONFMAN_DECL failure validate_common(const options& o, const std::string& owner);
}  // namespace detail

// Returns the id that the members and data directories of this cluster carry.
[[nodiscard]] CONFMAN_DECL cluster_id identify_cluster(const options& o);

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/node/impl/options.ipp"
#endif
