// The messages that members exchange.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "confman/api/core/entry.hpp"
#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"

namespace confman {

// Asks whether the receiver would vote for the sender in `campaign_term`, without a promise (thesis, 9.6).
struct pre_vote_request {
  term_t campaign_term;
  version last;  // the position of the candidate's last entry
};
// Answers a pre_vote_request, and repeats its `campaign_term`.
struct pre_vote_response {
  term_t campaign_term;
  bool granted = false;
};

// RequestVote (paper, figure 2), for the term of the envelope.
struct vote_request {
  version last;
  // Whether the leader asked for this election, so that leader stickiness does not apply (thesis, 4.2.3).
  bool transfer = false;
};
// Answers a vote_request.
struct vote_response {
  bool granted = false;
  incarnation_id candidate = {};  // the data directory that asked; only it may count this vote
  std::int64_t clock = 0;         // the sender's wall clock in microseconds since 1970, or 0
};

// AppendEntries with entries, or a probe without (paper, figure 2).
struct append_request {
  version previous;            // the position just before `entries`
  chain_hash previous_hash;    // the leader's chain hash at `previous`
  log_index commit;            // the leader's commit index
  std::vector<entry> entries;  // the consecutive entries from previous.index + 1
};
// Confirms that the sender's log equals the leader's up to `match`, and is durable that far.
struct append_ok {
  log_index match;
};
// Reports that the sender has no entry at `rejected` with the term that the leader named. `hint` is the last
// position at which the logs may agree, found by skipping whole terms (paper, 5.3). If `rejected` is 0, the
// sender's log is empty, although the leader says that it has acknowledged entries.
struct append_reject {
  log_index rejected;
  version hint;
};

// Asserts leadership. `commit` never exceeds what the receiver is known to hold. `round` numbers the
// read-index rounds. `clock` is the cluster's time in microseconds since 1970, or 0 if it is unknown.
struct heartbeat {
  log_index commit;
  std::uint64_t round = 0;
  std::int64_t clock = 0;
  CONFMAN_NEXT(std::uint64_t marker = 7;)
};
// Answers a heartbeat, and repeats its `round`.
struct heartbeat_response {
  std::uint64_t round = 0;
  std::int64_t clock = 0;  // the sender's wall clock in microseconds since 1970, or 0
};
// Announces a new commit index when no other message would carry it. It has no response.
struct commit_notice {
  log_index commit;
};

// Asks the leader for a read index (thesis, 6.4). The response repeats `context`.
struct read_index_request {
  std::uint64_t context = 0;
};
// Answers a read_index_request with the index that the reader must apply first.
struct read_index_response {
  std::uint64_t context = 0;
  log_index index;
};

// Tells the target of a leadership transfer, once it has the whole log, to campaign now (thesis, 3.10).
struct timeout_now {};

// Carries at most 256 KiB of a snapshot file. `digest` identifies the file, so pieces of two files never mix,
// and an interrupted transfer resumes when the same file is offered again.
struct snapshot_piece {
  version at;  // the last entry that the snapshot contains
  std::uint64_t digest = 0;
  std::uint64_t total = 0;   // the file's size in bytes
  std::uint64_t offset = 0;  // the offset of `bytes` in the file
  shared_bytes bytes;
};
// Requests the snapshot's bytes from `next` on; next == total confirms the whole file. If `installed` is set,
// the sender needs no more pieces, because its state is at least as new as the snapshot.
struct snapshot_piece_response {
  version at;
  std::uint64_t digest = 0;
  std::uint64_t next = 0;
  bool installed = false;
};

// Asks any member to add the sender to the cluster.
struct join_request {
  std::string address;
  bool as_learner = false;  // if false, the sender is promoted once it has caught up
  std::uint8_t priority = 1;
};
enum class join_status : std::uint8_t {
  accepted = 0,    // the change is under way; the sender repeats its request until it is in the log
  not_leader = 1,  // the sender should ask `leader` at `leader_address`, if they are set
  refused = 2,     // `code` holds the reason, as an errc
};
// Answers a join_request.
struct join_response {
  join_status status = join_status::refused;
  std::uint16_t code = 0;
  node_id leader;
  std::string leader_address;
};

// Answers a message of an older term. The envelope carries the newer term, so the receiver steps down.
struct stale_term {};

// Rejects the receiver's messages, because the receiver's id is bound to the data directory `bound`. That is
// usually another data directory. It is the receiver's own if the receiver has lost entries that it
// acknowledged to this leader.
struct refused {
  incarnation_id bound;
};

// Forwards a write from a follower to the leader of the envelope's term. A sender never reuses `request`,
// even after a restart. That leader drops duplicates, and a leader of another term ignores the request.
struct forward_request {
  std::uint64_t request = 0;
  shared_bytes command;
};
enum class forward_status : std::uint8_t {
  applied = 0,      // `at` and `result` hold the outcome
  not_applied = 1,  // the write was certainly not applied, because the sender does not lead
  unknown = 2,
  busy = 3,  // the write was certainly not applied, because the leader is overloaded
};
// Answers the forward_request with the number `request`.
struct forward_response {
  std::uint64_t request = 0;
  forward_status status = forward_status::unknown;
  version at;
  shared_bytes result;  // the state machine's encoded answer
};

// A keep-alive for all leases of the sender's process. `given_up` lists those that the leader should end.
struct live_request {
  std::uint64_t number = 0;  // a number that the sender never reuses
  std::vector<std::uint64_t> given_up;
};
// Lists the process's leases that are alive. The leader sends it after a majority has confirmed that it still
// led when the keep-alive arrived.
struct live_response {
  std::uint64_t number = 0;
  std::vector<std::uint64_t> alive;
};

// A message between two hosts of a partitioned map that belongs to no Raft group (docs/format/hosts.md).
struct host_message {
  std::uint8_t service = 0;  // the service that reads `bytes`, or 0 for the host itself
  shared_bytes bytes;
};

using message_body =
    std::variant<pre_vote_request, pre_vote_response, vote_request, vote_response, append_request, append_ok,
                 append_reject, heartbeat, heartbeat_response, commit_notice, read_index_request,
                 read_index_response, stale_term, refused, forward_request, forward_response, timeout_now,
                 snapshot_piece, snapshot_piece_response, join_request, join_response, live_request,
                 live_response, host_message>;

// A message body in its envelope, which is the unit that a transport carries.
struct message {
  cluster_id cluster;
  group_id group;
  node_id from;
  node_id to;
  incarnation_id incarnation;  // the sender's data directory
  term_t term;                 // the sender's current term
  message_body body;
  // The newest format that the sender reads. It is not encoded: a transport learns it from the handshake. A
  // map lowers it to the receiver's format before it passes the message to a custom transport.
  format_number reads = newest_format;
};

}  // namespace confman
