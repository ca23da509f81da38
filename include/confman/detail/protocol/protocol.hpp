// These are the messages between a client and a member. docs/format/clients.md describes their layout.
//
// After the transport's preamble and any TLS handshake, both sides send the frames of
// detail/transport/framing.hpp. The client begins with a hello, and may send requests right after it. Each
// request has an id that no unfinished request has. Answers carry that id, and come in any order. An answer
// with id 0 is the welcome or, if it has an error, the reason why the member closes the connection.
//
// Streams (list, watch, history, diff, backup) have several answers. The member sends the first one, and one
// further for each `more`. The answer with `last` ends the stream. An error may come unrequested.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "confman/api/core/joint_change.hpp"
#include "confman/api/map/change.hpp"
#include "confman/api/map/difference.hpp"
#include "confman/api/map/watch_options.hpp"
#include "confman/api/monitor/node_status.hpp"
#include "confman/config.hpp"
#include "confman/detail/control/messages.hpp"
#include "confman/detail/protocol/partition_messages.hpp"
#include "confman/detail/transport/framing.hpp"
#include "confman/error.hpp"
#include "confman/metrics.hpp"
#include "confman/transaction.hpp"

namespace confman::detail::protocol {

inline constexpr std::uint16_t newest_version = 2;
inline constexpr std::uint16_t oldest_version = 1;

// A larger value or transaction is bulk traffic, which has a connection of its own.
inline constexpr std::size_t bulk_bytes = std::size_t{64} << 10;
// One renew_leases request names at most this many leases.
inline constexpr std::size_t max_renewals = 1024;

// What a request may have beside its value or transaction.
inline constexpr std::size_t request_overhead_bytes = std::size_t{64} << 10;
// For a client's frame_reader. A key's difference has two values.
inline constexpr std::size_t max_answer_bytes = 2 * max_large_value_bytes + (std::size_t{32} << 20);

// How fresh a read must be: see api/group/consistency.hpp.
struct freshness {
  enum class level : std::uint8_t { local, linearizable, at_least };
  level kind = level::local;
  version token{};  // at_least
};

// A session as open_session gave it. With TLS a member takes it only from the role that has opened it, and
// tells that by the proof.
struct session_name {
  std::uint64_t id = 0;  // 0: none
  std::uint64_t proof = 0;
};
// As confman::once.
struct once_token {
  session_name session{};
  std::uint64_t sequence = 0;
  std::uint64_t acknowledged = 0;
};

// A client proves with the secret that a lease is its own. Any member can verify it.
using lease_secret = std::array<std::uint64_t, 2>;
struct lease_name {
  std::uint64_t id = 0;  // 0: none
  lease_secret secret{};

  friend bool operator==(const lease_name&, const lease_name&) = default;
};

// --- answers

// Any request that fails may get this: look at answer::error first, and take the body with std::get_if.
struct nothing {};

struct welcome {
  std::uint16_t version = newest_version;  // what both speak from here on
  node_id member{};                        // 0: a relay
  node_id leader{};                        // 0: none known
  std::string cluster{};                   // options.cluster
  std::string build{};                     // confman's version there
  std::string role{};                      // of the client's certificate; empty: a plain client
  bool ready = false;
  configuration members{};  // as in status_answer
  std::uint64_t max_value_bytes = 0;
  std::uint64_t max_requests = 0;       // that may wait on this connection; further ones get errc::busy
  std::uint64_t max_request_bytes = 0;  // of those together, unless there is only one
  std::uint64_t election_timeout_ms = 0;
  std::uint64_t request_timeout_ms = 0;  // how long a write or read may take there
  std::uint64_t idle_timeout_ms = 0;     // a client that sends nothing for so long is closed: ping before
  cluster_id id{};                       // identifies the cluster; relays and members of 0.2.0 give none
  // Version 2 adds these fields.
  timeline_id timeline{};
  std::string replaces{};        // The cluster was restored as the successor of the one with this name.
  bool partitioned = false;      // The member is a host of a partitioned cluster.
  std::uint32_t partitions = 0;  // A host that does not know their number yet is not ready.
};

// The incarnations of those members that are bound to a data directory.
[[nodiscard]] inline std::vector<std::uint64_t> incarnations_of(const configuration& members) {
  std::vector<std::uint64_t> bound;
  for (const node_id id : members.ids())
    if (const incarnation_id its = members.find_member(id)->incarnation) bound.push_back(its.value());
  return bound;
}

// Comes at once, also while other requests wait.
struct pong {
  node_id leader{};  // 0: none known
  std::uint64_t revision = 0;
  bool ready = false;
  // The incarnations of the members, as a welcome has them: so a client keeps up while members are replaced.
  std::vector<std::uint64_t> incarnations{};
  // Version 2 adds these fields.
  timeline_id timeline{};
  log_index members_at{};             // The membership last changed at this index, or earlier.
  bool certificate_replaced = false;  // The member has loaded another certificate since the handshake.
  std::uint32_t partitions = 0;
};

struct value_answer {
  map_entry entry{};  // holds nothing: there is no such key
  version at{};       // of the state that was read
  std::optional<placement> placed{};
};

struct list_page {
  std::vector<map_entry> entries{};          // in the order of their keys
  std::vector<std::uint64_t> value_bytes{};  // keys_only: the size of each entry's value, which is left out
  std::vector<std::string> directories{};    // one_level: whole paths that end in '/', in their order
  version at{};                              // the same in all pages
  bool truncated = false;                    // last page: `limit` was reached, and there are further keys
  std::optional<placement> placed{};  // It replaces `at` for partitioned keys, and is the same in all pages.
};

// Also with the error compare_failed. result.code is answer::error's.
struct write_answer {
  apply_result result{};
  std::optional<placement> placed{};
};
// Also with errors. result.what is answer::error's.
struct commit_answer {
  commit_result result{};
  std::optional<placement> placed{};
};
struct session_answer {
  session_name session{};
  version at{};
};

// A watch's first answer comes at once and has no changes: `through` says after which revision it watches.
// Later ones without changes are notices of progress. Go on after the latest `through` that isn't 0, on any
// member. The last answer has an error, which is also batch.error.
struct watch_answer {
  watch_batch batch{};
};

struct history_page {
  std::vector<change> changes{};  // oldest first
  std::uint64_t oldest_revision = 0;
  version at{};  // of the state that was read, or an earlier one
};
struct diff_page {
  std::vector<difference> differences{};  // in the order of their keys
  std::uint64_t to = 0;
};
struct revert_answer {
  std::string items{};  // for transaction::decoded(); empty: nothing differs
};

// The member holds the lock for the client, who may believe in it only after a renew_lock.
struct lock_answer {
  std::uint64_t fence = 0;
  std::string place{};  // held_lock::key() and revision(), for transaction::expect()
  std::uint64_t revision = 0;
  std::uint64_t time_to_live_ms = 0;
};
// Nobody else gets the lock for so long after the client *sent* the renewal, whatever becomes of connection
// and member. Renew after a third of it. The member has allowed for clocks that run apart.
struct lease_answer {
  std::uint64_t lease_ms = 0;
};

struct status_answer {
  node_status node{};  // node.members has the addresses; incarnations are 0 unless the client may administer
  std::string cluster{};
  std::string build{};
  bool ready = false;
  // Equal on all members at one revision; 0 unless the client may administer, or read all keys.
  std::uint64_t state_hash = 0;
  std::uint64_t hash_revision = 0;
  std::uint64_t keys = 0;  // at that revision
  std::uint64_t oldest_revision = 0;
  confman::metrics metrics{};
  // Whether other machines may connect without TLS. Members up to 0.2.0 do not send it.
  std::optional<bool> plain_beyond_loopback{};
  // Version 2 adds these fields.
  timeline_id timeline{};
  std::uint64_t client_leases = 0;      // The cluster has this many leases of clients and readers.
  std::uint64_t renewed_here = 0;       // This many of them are being renewed through this member.
  std::int64_t certificate_issued = 0;  // The member's certificate is valid from then: seconds since 1970.
  std::int64_t authority_issued = 0;    // The CA of metrics.authority_expiry is valid from then.
  std::uint64_t authority_id = 0;       // See security::authority_id().
  // This many connections renew leases, and rely on a different CA.
  std::uint64_t holders_on_other_authority = 0;
  std::string health{};                // This is encode_health(), if the request wants it.
  std::vector<std::string> dropped{};  // See member_status::dropped.
};

// Of change_members, transfer_leadership and take_snapshot; also with errors.
struct cluster_answer {
  version at{};
  node_id leader{};  // whom to ask after not_leader; 0: none known
  std::string leader_address{};
};

// The pieces, one after the other, are a file for restore(). The first answer may take long.
struct backup_piece {
  version at{};
  std::uint64_t total_bytes = 0;
  std::uint64_t offset = 0;
  std::string bytes{};
};

// A message of reader/ or gossip/, which have versions of their own. Empty: gossip that needs no answer.
struct carried_answer {
  std::string bytes{};
};

// --- answers of version 2

struct lease_opened {
  std::uint64_t id = 0;
  std::uint64_t fence_base = 0;  // A fencing token is the sum of this and the revision of a lock's place.
  version at{};
};
// The client may rely on each lease in `alive` for its time to live, counted from when it sent the request.
// The other leases of the request have ended or are revoked.
struct leases_renewed {
  std::vector<std::uint64_t> alive{};
};
struct turn_answer {
  enum class state : std::uint8_t { first, waiting, gone };
  state place = state::gone;
  std::string holder{};  // A waiting client gets the holder's `who`, if it may read the lock's keys.
  version at{};          // A state at this position has all that the previous holders wrote.
};
// An entry describes an ephemeral key and the lease that owns it.
struct lease_entry {
  map_entry key{};
  std::uint64_t fence = 0;
  std::uint64_t time_to_live_ms = 0;
  bool revoked = false;
};
struct lease_page {
  std::vector<lease_entry> entries{};  // in the order of their keys
  version at{};
  bool truncated = false;  // Ask again, with the last key as `start_after`.
};
// The answer would delay the connection's other answers: repeat the request on a bulk connection. It is the
// request's only answer, except that a watch may get it at any time, and resumes after its latest `through`.
struct use_bulk {};
// `bytes` is a control::answer.
struct control_answer {
  std::string bytes{};
};

// The index is the kind on the wire: never reordered.
using answer_body =
    std::variant<nothing, welcome, pong, value_answer, list_page, write_answer, commit_answer, session_answer,
                 watch_answer, history_page, diff_page, revert_answer, lock_answer, lease_answer,
                 status_answer, cluster_answer, backup_piece, carried_answer, lease_opened, leases_renewed,
                 turn_answer, lease_page, use_bulk, control_answer, many_values, partition_changes,
                 hosts_answer, hosts_changed>;

struct answer {
  std::uint64_t id = 0;
  bool last = true;  // no further answer has this id
  failure error{};
  answer_body body{};
};

// --- requests; `answer_type` is what they get without an error

// The client is about to send open_session, so the member may open that session while its welcome travels.
struct session_hint {
  std::uint64_t time_to_live_ms = 0;  // 0: the client needs no session
  timeline_id timeline{};             // Unless it is 0, a member of another timeline opens nothing.
  // A host opens the session in its config space, or else in the partition of this key_hash(), if any.
  bool config_space = false;
  std::optional<std::uint64_t> key_hash{};
};

// With id 0. Errors: protocol_mismatch, wrong_cluster, not_allowed, tls_mismatch, bad_certificate, busy.
struct hello {
  using answer_type = welcome;
  std::uint16_t newest = newest_version;
  std::uint16_t oldest = oldest_version;
  std::string cluster{};  // empty: any
  // Version 2 adds these fields.
  bool bulk = false;          // The connection carries large values, so it never gets use_bulk.
  bool holds_leases = false;  // The client needs the connection to renew leases.
  bool follows = false;       // The client also accepts the declared successor of `cluster`.
  control::skipped_checks skipped =
      control::skipped_checks::none;  // The member validates writes without these.
  session_hint session{};
};
struct ping {
  using answer_type = pong;
};
// `more` and `cancel` carry the id of their request, and get no answer. The member ignores unknown ids.
struct more {
  std::uint32_t answers = 1;
};
// Ends a stream or the wait for a lock, and releases a lock: the client has stopped believing in it. Answers
// that are on their way still come. Other requests go on.
struct cancel {};

struct get {
  using answer_type = value_answer;
  std::string key{};
  freshness fresh{};
  std::optional<std::uint64_t> revision{};  // as it was then
  // Version 2: if this is set, the key is a partitioned key, and the read sees at least these revisions.
  std::optional<version_vector> partitioned{};
};
// A stream. All pages are of one revision.
struct list {
  using answer_type = list_page;
  std::string prefix{};  // empty: "/"
  freshness fresh{};
  std::optional<std::uint64_t> revision{};
  std::string start_after{};  // a key, or with one_level a directory
  std::uint64_t limit = 0;    // of entries and directories in all pages together; 0: none
  bool keys_only = false;
  bool one_level = false;  // keys with a further '/' behind the prefix are told as their directory
  std::optional<version_vector> partitioned{};  // as in `get`; each page then reads the partitions again
};

struct write {
  using answer_type = write_answer;
  command_kind kind = command_kind::put;  // put, erase, compare_exchange or compare_erase
  std::string key{};
  std::string value{};
  std::uint64_t expected_revision = 0;
  once_token once{};
  // Version 2: the write is applied only after the write of its session that has this sequence number. If
  // that one is neither applied nor in the leader's log, the answer is busy. 0 names none, and is not
  // encoded.
  std::uint64_t after = 0;
  // Version 2: the key is a partitioned key, and `once` names a session of its partition.
  bool partitioned = false;
  bool repeated = false;  // An earlier attempt of this partitioned write may have been applied.
};
// With a certificate the actor of its note is the client's identity, whatever it says. owned_by() is refused
// unless it names `lease`.
struct commit {
  using answer_type = commit_answer;
  std::string items{};  // transaction::encoded()
  once_token once{};
  // Version 2 adds these fields, which are encoded only if one of them is set.
  std::uint64_t after = 0;  // as in `write`
  lease_name lease{};
  bool partitioned = false;  // As in `write`. A commit across partitions has no session.
};
struct open_session {
  using answer_type = session_answer;
  std::uint64_t time_to_live_ms = 0;
  std::optional<partition_id> partition{};  // Version 2: the session belongs to this partition.
};
struct keep_session {
  using answer_type = write_answer;
  session_name session{};
};
struct close_session {
  using answer_type = write_answer;
  session_name session{};
  std::optional<partition_id> partition{};
};

// A stream. Version 2 adds what.timeline, which is encoded only if it is set.
struct watch {
  using answer_type = watch_answer;
  watch_options what{};
};
// history and diff are streams. Like revert, they read the member's state once it is as fresh as requested.
struct history {
  using answer_type = history_page;
  std::string key{};
  freshness fresh{};
};
struct diff {
  using answer_type = diff_page;
  std::uint64_t from = 0;
  std::optional<std::uint64_t> to{};  // nothing: now
  std::string prefix{};               // empty: "/"
  freshness fresh{};
};
// No stream, and changes nothing.
struct revert {
  using answer_type = revert_answer;
  std::string what{};
  std::uint64_t to = 0;
  freshness fresh{};
  // If it is set and `to` is older than the in-memory history, the answer has the next keys that fit.
  std::optional<std::string> start_after{};
};

// The lock belongs to this connection, and keeps this request's id until a `cancel` releases it. The member
// releases it, too, when the last lease has run out.
struct lock {
  using answer_type = lock_answer;
  std::string key{};
  std::uint64_t time_to_live_ms = 0;       // 0: the usual one
  std::optional<std::uint64_t> wait_ms{};  // nothing: for ever
  std::string who{};
};
// With an id of its own. Error: session_expired, the lock is lost.
struct renew_lock {
  using answer_type = lease_answer;
  std::uint64_t lock_id = 0;
};
struct holder {
  using answer_type = value_answer;
  std::string key{};
  freshness fresh{};
};

struct status {
  using answer_type = status_answer;
  std::optional<std::uint64_t> hash_at{};  // a past revision for state_hash; errors as of at()
  // Version 2: the answer has renewed_here and holders_on_other_authority. The member visits every connection
  // for them, so a client that only learns the membership does not ask.
  bool counts_holders = false;
  bool wants_health = false;  // Only a host of a partitioned cluster has that.
};
// Only the leader accepts change_members and transfer_leadership.
struct change_members {
  using answer_type = cluster_answer;
  std::vector<member_change> changes{};
  bool forced = false;
};
struct transfer_leadership {
  using answer_type = cluster_answer;
  node_id to{};  // 0: the best of the others
};
struct take_snapshot {
  using answer_type = cluster_answer;
};
// A stream.
struct backup {
  using answer_type = backup_piece;
  // Version 2: a host waits at most this long for its partitions before the first piece.
  std::optional<std::uint32_t> wait_ms{};
};

// A long poll for changes, which is answered at the next change or heartbeat. `bytes` is a
// readers::feed_request. A connection has one at a time, and an amendment of it gets no answer of its own. A
// relay serves only feed, gossip and ping.
struct feed {
  using answer_type = carried_answer;
  std::string bytes{};
};
// A relay's gossip::message.
struct gossip {
  using answer_type = carried_answer;
  std::string bytes{};
};

// --- requests of version 2

// The error is format_unsupported while a member is too old for clients' leases.
struct open_lease {
  using answer_type = lease_opened;
  lease_secret secret{};
  std::uint64_t time_to_live_ms = 0;
};
// The leader confirms each renewal with a majority. An error says nothing about the leases.
struct renew_leases {
  using answer_type = leases_renewed;
  std::vector<lease_name> leases{};
};
// Ends the lease and erases its keys. It is no error if the lease has already ended.
struct close_lease {
  using answer_type = write_answer;
  lease_name lease{};
};
// The answer comes when `place`, which `lease` created at `revision`, is the first in the queue of `lock` or
// is gone. Without `wait` it comes as soon as the member has reached `revision`. Any member can answer, and
// `cancel` ends the wait.
struct await_turn {
  using answer_type = turn_answer;
  lease_name lease{};
  std::string lock{};
  std::string place{};
  std::uint64_t revision = 0;
  bool wait = true;
};
// Lists the ephemeral keys below a prefix, linearizably. It needs the right to administer.
struct list_leases {
  using answer_type = lease_page;
  std::string prefix{};  // empty: "/"
  std::string start_after{};
};
// Revokes the lease of the lock's holder, if the holder has this fencing token. The lease then runs out. The
// error is compare_failed if the lock has another holder or none. It needs the right to administer.
struct revoke_lock {
  using answer_type = write_answer;
  std::string lock{};
  std::uint64_t fence = 0;
};
// `bytes` is a control::request, which may be repeated on any member.
struct control_call {
  using answer_type = control_answer;
  std::string bytes{};
};

// The index is the kind on the wire: never reordered.
using request_body =
    std::variant<hello, ping, more, cancel, get, list, write, commit, open_session, keep_session,
                 close_session, watch, history, diff, revert, lock, renew_lock, holder, status,
                 change_members, transfer_leadership, take_snapshot, backup, feed, gossip, open_lease,
                 renew_leases, close_lease, await_turn, list_leases, revoke_lock, control_call, get_many,
                 watch_partitions, inspect_hosts, change_hosts>;

struct request {
  std::uint64_t id = 0;
  request_body body{};
};

// Returns whether the request is about a client's lease, which version 1 does not have.
[[nodiscard]] inline bool concerns_leases(const request_body& body) noexcept {
  if (const auto* const owned = std::get_if<commit>(&body)) return owned->lease.id != 0;
  return std::holds_alternative<open_lease>(body) || std::holds_alternative<renew_leases>(body) ||
         std::holds_alternative<close_lease>(body) || std::holds_alternative<await_turn>(body) ||
         std::holds_alternative<list_leases>(body) || std::holds_alternative<revoke_lock>(body);
}

// --- as bytes. All throw std::bad_alloc alone.

// Each appends one whole frame.
CONFMAN_DECL void append_request(std::string& out, std::uint64_t id, const request_body& body);
CONFMAN_DECL void append_answer(std::string& out, const answer& what);

// How many bytes append_answer() appends.
[[nodiscard]] CONFMAN_DECL std::size_t answer_bytes(const answer& what);

// The first bytes of a request's frame tell its id, its kind and its size: a member can refuse it unread.
inline constexpr std::size_t request_head_bytes = frame_header_bytes + 8 + 1;

// Any frame gives a request or an answer, which owns its bytes, or errc::bad_frame. The refusal of a member's
// transport, as one that serves no clients sends it, is an answer with id 0.
[[nodiscard]] CONFMAN_DECL result<request> decode_request(const frame& from);
[[nodiscard]] CONFMAN_DECL result<answer> decode_answer(const frame& from);

}  // namespace confman::detail::protocol

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/protocol/impl/protocol.ipp"
#endif
