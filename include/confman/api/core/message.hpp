// Members exchange these messages.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "confman/api/core/entry.hpp"
#include "confman/api/core/format.hpp"
#include "confman/api/core/ids.hpp"

namespace confman {

// The sender asks whether the receiver would vote for it in `campaign_term`. The answer is not a promise
// (thesis, 9.6).
struct pre_vote_request {
  term_t campaign_term;
  version last;  // The candidate's log ends at this position.
};
// A member answers a pre_vote_request with this message, and repeats its `campaign_term`.
struct pre_vote_response {
  term_t campaign_term;
  bool granted = false;
};

// A candidate requests a vote for the term of the envelope (RequestVote in the paper, figure 2).
struct vote_request {
  version last;
  // If this is true, the leader asked for the election, so leader stickiness does not apply (thesis, 4.2.3).
  bool transfer = false;
};
// A member answers a vote_request with this message.
struct vote_response {
  bool granted = false;
  incarnation_id candidate = {};  // Only this data directory, which asked, may count the vote.
  std::int64_t clock = 0;         // The sender's wall clock gives it in microseconds since 1970, or it is 0.
};

// The leader sends entries, or a probe without any (AppendEntries in the paper, figure 2).
struct append_request {
  version previous;            // `entries` directly follows this position.
  chain_hash previous_hash;    // The leader's log has this chain hash at `previous`.
  log_index commit;            // The leader has committed the entries up to this index.
  std::vector<entry> entries;  // The entries are consecutive, and begin at previous.index + 1.
};
// The sender confirms that its log equals the leader's up to `match`, and is durable that far.
struct append_ok {
  log_index match;
};
// The sender reports that it has no entry at `rejected` with the term that the leader named. `hint` is the
// last position at which the logs may agree, found by skipping whole terms (paper, 5.3). If `rejected` is 0,
// the sender's log is empty, although the leader says that it has acknowledged entries.
struct append_reject {
  log_index rejected;
  version hint;
};

// A heartbeat asserts leadership. `commit` never exceeds what the receiver is known to hold. `round` numbers
// the read-index rounds. `clock` is the cluster's time in microseconds since 1970, or 0 if it is unknown.
struct heartbeat {
  log_index commit;
  std::uint64_t round = 0;
  std::int64_t clock = 0;
  CONFMAN_NEXT(std::uint64_t marker = 7;)
};
// A member answers a heartbeat with this message, and repeats its `round`.
struct heartbeat_response {
  std::uint64_t round = 0;
  std::int64_t clock = 0;  // The sender's wall clock gives it in microseconds since 1970, or it is 0.
};
// The leader announces a new commit index when no other message would carry it. There is no response.
struct commit_notice {
  log_index commit;
};

// A member asks the leader for a read index (thesis, 6.4). The response repeats `context`.
struct read_index_request {
  std::uint64_t context = 0;
};
// The leader answers a read_index_request with the index that the reader must apply first.
struct read_index_response {
  std::uint64_t context = 0;
  log_index index;
};

// The leader sends this to the target of a leadership transfer once the target has the whole log. The target
// then campaigns at once (thesis, 3.10).
struct timeout_now {};

// A piece carries at most 256 KiB of a snapshot file. `digest` identifies the file, so pieces of two files
// never mix, and an interrupted transfer resumes when the same file is offered again.
struct snapshot_piece {
  version at;  // The snapshot ends with this entry.
  std::uint64_t digest = 0;
  std::uint64_t total = 0;   // The file has this many bytes.
  std::uint64_t offset = 0;  // `bytes` begins at this offset in the file.
  shared_bytes bytes;
};
// The sender requests the snapshot's bytes from `next` on; next == total confirms the whole file. If
// `installed` is set, the sender needs no more pieces, because its state is at least as new as the snapshot.
struct snapshot_piece_response {
  version at;
  std::uint64_t digest = 0;
  std::uint64_t next = 0;
  bool installed = false;
};

// The sender asks any member to add it to the cluster. A transport must pass the addresses of this message
// and its response unchanged, because they can hold other text (docs/format/protocol.md#automatic-joining).
struct join_request {
  std::string address;
  bool as_learner = false;  // If this is false, the sender is promoted once it has caught up.
  std::uint8_t priority = 1;
};
enum class join_status : std::uint8_t {
  accepted = 0,    // The change is under way. The joiner repeats its request until it is in the log.
  not_leader = 1,  // The joiner should ask `leader` at `leader_address`, if they are set.
  refused = 2,     // `code` holds the reason, as an errc.
};
// A member answers a join_request with this message.
struct join_response {
  join_status status = join_status::refused;
  std::uint16_t code = 0;
  node_id leader;
  std::string leader_address;
};

// This reply answers a message of an older term. Its envelope has the newer term, so the receiver steps down.
struct stale_term {};

// The sender rejects the receiver's messages, because the receiver's id is bound to the data directory
// `bound`. That is usually another data directory. It is the receiver's own if the receiver has lost entries
// that it acknowledged to this leader.
struct refused {
  incarnation_id bound;
};

// A follower forwards a write to the leader of the envelope's term. A sender never reuses `request`,
// even after a restart. That leader drops duplicates, and a leader of another term ignores the request.
struct forward_request {
  std::uint64_t request = 0;
  shared_bytes command;
};
enum class forward_status : std::uint8_t {
  applied = 0,      // `at` and `result` hold the outcome.
  not_applied = 1,  // The write was certainly not applied, because the sender does not lead.
  unknown = 2,
  busy = 3,  // The write was certainly not applied, because the leader is overloaded.
};
// This message answers the forward_request with the number `request`.
struct forward_response {
  std::uint64_t request = 0;
  forward_status status = forward_status::unknown;
  version at;
  shared_bytes result;  // It holds the state machine's encoded answer.
};

// A process sends this keep-alive for all its leases. `given_up` lists those that the leader should end.
struct live_request {
  std::uint64_t number = 0;  // The sender never reuses this number.
  std::vector<std::uint64_t> given_up;
};
// The response lists the process's leases that are alive. The leader sends it after a majority has confirmed
// that it still led when the keep-alive arrived.
struct live_response {
  std::uint64_t number = 0;
  std::vector<std::uint64_t> alive;
};

// The hosts of a partitioned map exchange these messages outside any Raft group (docs/format/hosts.md).
struct host_message {
  std::uint8_t service = 0;  // This service reads `bytes`; 0 stands for the host itself.
  shared_bytes bytes;
};

// A follower sends this instead of a forward_request if it sets a field after `command`. Both types share
// their request numbers and their response, whose status is `busy` if a condition is not met.
struct extended_forward_request {
  std::uint64_t request = 0;
  shared_bytes command;
  bool client = false;  // The write is a client's, and not the host application's.
  // Unless this is 0, the write of the command's session with this sequence number must come first.
  std::uint64_t after = 0;
  // Unless this is 0, the command opens a client's lease, and the clients must have fewer leases than this.
  std::uint64_t max_client_leases = 0;
  bool early = false;  // The sender asks for a durable_notice of the write's entry.
};

// A member asks the leader to renew leases of clients.
struct lease_renewal_request {
  // The verifier shows that the client knows the lease's secret.
  struct lease {
    std::uint64_t id = 0;
    std::uint64_t verifier = 0;

    template <class Archive>
    void serialize(Archive& archive) {
      archive(id, verifier);
    }
  };
  std::uint64_t number = 0;  // The sender repeats this number only with the same leases.
  std::vector<lease> leases;
};
// The leader sends this after a majority has confirmed that it still led when the request arrived.
struct lease_renewal_response {
  std::uint64_t number = 0;
  std::vector<std::uint8_t> renewed;  // It has a byte for each lease of the request, which is 1 or 0.
};

// A member tells a peer what it knows about the cluster beyond the log. The term of the envelope has no
// effect on the receiver's term.
struct metadata_notice {
  // The member `id` last said that it reads formats up to `reads`. A higher `serial` is more recent.
  struct member_format {
    node_id id;
    format_number reads = 0;
    std::uint64_t serial = 0;

    friend bool operator==(const member_format&, const member_format&) = default;
    template <class Archive>
    void serialize(Archive& archive) {
      archive(id, reads, serial);
    }
  };
  timeline_id timeline;  // It is 0 if the sender knows none.
  std::string replaces;  // The cluster was restored as the successor of the one with this name.
  std::vector<member_format> formats;
  bool leads = false;        // The sender leads, and has committed an entry of its term.
  bool hosts_write = false;  // The leader has lately received many writes of host applications.
  bool is_answer = false;    // The notice answers another one, and gets no answer itself.
};

// A leader sends this before the first and the last piece of a snapshot, so that the follower's watches can
// continue if they have missed nothing. The bytes name their snapshot. The envelope's term has no effect.
struct snapshot_erasures {
  shared_bytes summary;
};

// Members send each other the states of their processes with this message, once the cluster writes format 3
// (docs/format/fleet.md). The envelope's term has no effect.
struct control_message {
  shared_bytes bytes;
};

// A leader of three voters tells another voter that its own log is durable up to `index`. The entries that
// the receiver has also synced are stored on a majority, so it commits them (docs/internals/early-commit.md).
struct durable_notice {
  log_index index;
  incarnation_id voter;  // Only this data directory may use the notice.
  // Unless this is 0, the notice answers that read_index_request. The reads wait until `index` is committed.
  std::uint64_t context = 0;
};

using message_body =
    std::variant<pre_vote_request, pre_vote_response, vote_request, vote_response, append_request, append_ok,
                 append_reject, heartbeat, heartbeat_response, commit_notice, read_index_request,
                 read_index_response, stale_term, refused, forward_request, forward_response, timeout_now,
                 snapshot_piece, snapshot_piece_response, join_request, join_response, live_request,
                 live_response, host_message, extended_forward_request, lease_renewal_request,
                 lease_renewal_response, metadata_notice, snapshot_erasures, control_message, durable_notice>;

// A message wraps a body in its envelope, and is the unit that a transport carries.
struct message {
  cluster_id cluster;
  group_id group;
  node_id from;
  node_id to;
  incarnation_id incarnation;  // It identifies the sender's data directory.
  term_t term;                 // The sender is currently in this term.
  message_body body;
  // The sender reads formats up to this one. The field is not encoded: a transport learns it from the
  // handshake. A map lowers it to the receiver's format before it passes the message to a custom transport.
  format_number reads = newest_format;
};

}  // namespace confman
