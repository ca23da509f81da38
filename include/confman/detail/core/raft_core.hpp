// Raft as a deterministic state machine without I/O (Ongaro and Ousterhout, "In Search of an Understandable
// Consensus Algorithm", the paper; Ongaro, "Consensus: Bridging Theory and Practice", the thesis).
#pragma once

#include <algorithm>
#include <deque>
#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "confman/api/core/joint_change.hpp"
#include "confman/detail/core/configuration_log.hpp"
#include "confman/detail/core/follower_reads.hpp"
#include "confman/detail/core/log_view.hpp"
#include "confman/detail/core/progress.hpp"
#include "confman/detail/core/random.hpp"
#include "confman/detail/core/read_rounds.hpp"
#include "confman/detail/core/ready.hpp"
#include "confman/detail/core/votes.hpp"
#include "confman/detail/core/write_window.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Whether a core can be made of it: errc::format_unsupported for a configuration entry that this build can't
// read, which a newer one must have written; errc::log_damaged when entries were released and no snapshot
// holds them, the snapshot contradicts what was released, or a term is one that no node can have written;
// errc::log_diverged when log and snapshot have different histories.
[[nodiscard]] CONFMAN_DECL failure check_recovered(const recovered_log& recovered);
// The error for a snapshot that the log doesn't continue, though it has an entry of that index and term.
[[nodiscard]] CONFMAN_DECL failure snapshot_of_another_log(const snapshot_meta& snapshot);

// No higher term is accepted from a peer: a damaged one must not make our own next term overflow.
inline constexpr term_t highest_term{(std::uint64_t{1} << 56) - 1};

// Entries that one input drops from memory, on top of those that it makes droppable itself.
inline constexpr std::size_t max_trimmed_entries = 2000;

// Inputs go in through the member functions, work comes out of take_ready(); nothing else happens in between.
// The core never blocks, reads no clock (time is ticks) and rolls no die but the seeded one.
//
// Thread safety: none; one owner calls it. Errors returned are about the one input, the core stays usable.
//
// clang-format off
//
// Which role handles which message; everything else is ignored on purpose (o):
//
//                        follower   pre-candidate   candidate   leader
//   pre_vote_request        x             x             x          x   (1)
//   pre_vote_response       o             x             o          o
//   vote_request            x             x             x          x   (1)
//   vote_response           o             o             x          o
//   append_request          x       x, as follower  x, as follower  errc::two_leaders
//   append_ok/_reject       o             o             o          x
//   heartbeat, notice       x       x, as follower  x, as follower  errc::two_leaders
//   heartbeat_response      o             o             o          x
//   read_index_request      o             o             o          x
//   read_index_response     x             o             o          o
//   durable_notice          x             o             o          o   from the leader of the term only
//   timeout_now             x             o             o          o   from the leader of the term only
//   stale_term              only its term counts, and that is compared before dispatch
//   refused                 x             x             x          x   remembered, see refused_by()
//   forward_*, snapshot_piece*   not the core's: their owner asks admit()
//   join_*                       the same, check_envelope()
//
//   (1) a node that leads or hears a leader grants none, unless that leader asked for the election (transfer)
//
// clang-format on
//
// Invariants. check_invariants() checks them after every input; truncate() and begin_at() check that a leader
// never truncates.
//   1. stable <= last; applied <= commit <= last.
//   2. term, commit and applied never go back.
//   3. a leader has only entries of terms up to its own, and never truncates.
//   4. at most one vote per term, for one data directory.
//   5. what is not applied is in memory: base <= applied; what is not applied is not released.
class raft_core {
 public:
  // A core that continues from what storage recovered; `bootstrap` is the configuration before the first
  // entry. Precondition: options are valid, check_recovered() found no failure, recovered.entries are
  // consecutive from recovered.base on, and the state machine is what recovered.snapshot says: commit and
  // applied begin there.
  CONFMAN_DECL raft_core(const raft_options& options, configuration bootstrap, recovered_log recovered);

  // --- inputs ---

  // A message from a peer. errc::wrong_cluster, unknown_peer, wrong_incarnation, two_leaders, log_diverged,
  // log_damaged, history_lost (see contradicted()), busy (too many reads wait), bad_command,
  // format_unsupported (a configuration that only a later build reads): the message was not accepted. The
  // first three, and bad_command for a term above highest_term: it changed nothing. The others come after its
  // term, and its sender as the leader of that term, may have been taken over; log and commit index are as
  // before.
  CONFMAN_DECL std::error_code step(message&& m);
  // For a message whose body the core doesn't handle: checks its sender and follows its term, as step() does.
  // Errors: wrong_cluster, unknown_peer, wrong_incarnation, bad_command. Whether the message is of the
  // current term, the caller compares afterwards.
  CONFMAN_DECL std::error_code admit(const message& m);
  // The same for senders that are no members yet: only whether the message is for this node at all, and from
  // another one. Errors: wrong_cluster, unknown_peer.
  [[nodiscard]] CONFMAN_DECL std::error_code check_envelope(const message& m) const;
  // A message from this node, of its current term.
  [[nodiscard]] CONFMAN_DECL message envelope(node_id to, message_body body) const;
  // One unit of time passed.
  CONFMAN_DECL void tick();
  // So many units may pass without anything to do; at least 1. Any other input may change it.
  [[nodiscard]] CONFMAN_DECL std::uint32_t quiet_ticks() const noexcept;

  struct proposed {
    std::error_code code;  // errc::not_leader or errc::busy: nothing happened
    version at;            // where the entry will be if it commits
  };
  // Appends a command to the leader's log. It is committed when applied at `at` with the same term.
  CONFMAN_DECL proposed propose(shared_bytes command);
  // Makes a leader of three voters notify its followers once its current last entry is durable. They can then
  // commit that entry before this member does (docs/internals/early-commit.md).
  CONFMAN_DECL void announce_when_durable() noexcept;
  // Asks for a read index; the answer comes in ready.reads. The read is kept across changes of leader until
  // it is answered: the caller watches its deadline. errc::busy when too many wait.
  CONFMAN_DECL std::error_code read(read_id id);
  // Forgets reads that nobody waits for any more (cancelled, or their time is up), which makes room for
  // others. Precondition: sorted.
  CONFMAN_DECL void forget_reads(const std::vector<read_id>& gone);
  // Everything up to this write survives a crash.
  CONFMAN_DECL void persisted(write_seq seq);
  // The state machine has executed everything up to `index`.
  CONFMAN_DECL void applied(log_index index);
  // The transport lost what it had for this peer: find out where it stands.
  CONFMAN_DECL void unreachable(node_id peer);

  // --- membership ---

  struct change_proposed {
    failure error;  // nothing happened, and why
    version at;     // where the configuration that begins the change will be if it commits
    bool open =
        false;  // refused for what may soon be otherwise: a learner catches up, voters are being asked
  };
  // Leader: appends the configuration that begins this change: a joint one when more than one voter changes,
  // else the new one itself (thesis, 4.1, 4.3). Once a joint one is committed, the leader of that time
  // proposes the way out. Errors: not_leader; busy (leadership is being transferred, or the log's tail is
  // full); change_in_flight (an uncommitted configuration is in the log, a joint one isn't left yet, or
  // nothing of this term is committed yet: Ongaro 2015); learner_behind (a learner to be promoted is silent,
  // not bound to a data directory yet, or not close_behind());
  // majority_at_risk (too few of the new voters answer; not with `force`); those of enter_joint().
  CONFMAN_DECL change_proposed propose_change(std::span<const member_change> changes, bool force = false);
  // Leader: appends one configuration that removes the member with the successor's id, and adds the successor
  // as a learner. At most one voter leaves (thesis, 4.1). If that voter is silent, the others have no fewer
  // votes than they need. Errors: not_leader, busy, change_in_flight and last_voter. Precondition: the id is
  // another member's, and is bound to another data directory.
  CONFMAN_DECL change_proposed propose_replacement(const member& successor);
  // Why this change can't begin now, whatever the voters after it would say: the errors above but for
  // majority_at_risk.
  [[nodiscard]] CONFMAN_DECL failure refuse_change(std::span<const member_change> changes) const;
  // Where the effective configuration stands in the log; 0: the bootstrap one.
  [[nodiscard]] log_index members_at() const noexcept { return configurations_.effective_index(); }
  // Returns whether an earlier configuration since the last snapshot has given this data directory a vote.
  [[nodiscard]] bool was_voter() const noexcept {
    return configurations_.had_voter(options_.self, options_.incarnation);
  }
  // Returns the chain hash of the entry that has replaced the bootstrap configuration, if that entry is
  // committed and still in memory.
  [[nodiscard]] std::optional<chain_hash> founding_hash() const noexcept {
    const log_index first = configurations_.first_entry();
    return first && first <= state_.commit ? log_.hash_at(first) : std::nullopt;
  }
  // The effective configuration is joint, or not known to be committed.
  [[nodiscard]] bool change_under_way() const noexcept {
    return members().joint() || members_at() > state_.commit;
  }

  // --- leadership ---

  // Begins a pre-vote now, as an election timeout would. It does nothing on a node that knows a leader, is a
  // candidate, or would not campaign at a timeout either.
  CONFMAN_DECL void campaign();
  // Makes a follower or pre-candidate a follower without a leader, which grants votes at once. An election
  // timeout does the same at any time, so safety does not depend on when this is called.
  CONFMAN_DECL void forget_leader();
  // Leader: hands over to voter `to`; 0: to the best one, of the highest priority, then of the highest match,
  // among those heard lately and, as far as there are any, close behind. Until it has taken over, or one
  // election timeout has passed, proposals and changes of members are refused with errc::busy (thesis, 3.10).
  // A transfer to ourselves does nothing; one to another voter replaces the one under way. Errors:
  // not_leader; not_a_member: no such voter.
  CONFMAN_DECL std::error_code transfer_leadership(node_id to);
  // To whom leadership is being transferred; 0: to nobody.
  [[nodiscard]] CONFMAN_DECL node_id transferring_to() const noexcept;
  // A leader steps down at once, in its term, and lets others go first: its own next campaign waits for
  // 2 * options.election_ticks more. Does nothing on a node that doesn't lead.
  CONFMAN_DECL void resign();

  // --- snapshots and compaction ---

  // To be called before install(): whether a leader's snapshot shows entries of another history than the one
  // that is committed here. Then errc::history_lost, see contradicted(). A snapshot doesn't say where the
  // terms of its log begin, so one that shows no entry at the places in question passes.
  [[nodiscard]] CONFMAN_DECL std::error_code check_history(node_id leader, std::span<const term_span> shown);
  // A leader's snapshot is durable in this node's store and can be loaded (paper, figure 13). True: it is
  // ahead of this log, and the state machine must be replaced by it before anything else is applied; log,
  // commit and applied index and configuration are the snapshot's already; the leader is told once storage
  // has done the same. False: there is nothing to load, since this log has the snapshot's last entry (what
  // follows it is kept, and all up to it is committed now) or is ahead of it; the leader is told. Also false,
  // without effect: it contradicts this log's hash, or a leader's own log.
  [[nodiscard]] CONFMAN_DECL bool install(const snapshot_meta& meta);
  // A snapshot as described is durable here. Entries before `keep_from`, at most meta.at.index + 1, are no
  // longer needed, as far as they are applied: storage is told so in the next write. A follower that needs
  // them gets the snapshot. Ignored when a later one is known.
  CONFMAN_DECL void compacted(const snapshot_meta& meta, log_index keep_from);
  // Answers ready.fetches: entries as read from disk, consecutive from `from`; none if they can't be read.
  // Every fetch is to be answered; an answer that is not needed any more is ignored.
  CONFMAN_DECL void entries_fetched(node_id peer, log_index from, std::vector<entry> entries);
  // The transfer of a snapshot to this follower has ended, and the snapshot may not have arrived: the
  // follower is asked where it stands, and named again in ready.snapshots_wanted if it still needs one.
  CONFMAN_DECL void snapshot_failed(node_id peer);
  // Describes a snapshot of the state machine as of applied(). Precondition: applied() > 0.
  [[nodiscard]] CONFMAN_DECL snapshot_meta describe_snapshot() const;
  // The newest durable snapshot that this core was told of.
  [[nodiscard]] const std::optional<snapshot_meta>& snapshot() const noexcept { return snapshot_; }

  // --- output ---

  [[nodiscard]] CONFMAN_DECL bool has_ready(bool storage_idle) const;
  // Takes the work to be done. With storage_idle false no write is taken: what arrives meanwhile joins the
  // next one.
  [[nodiscard]] CONFMAN_DECL ready take_ready(bool storage_idle);
  // Returns a ready's list of messages, whose memory the next ready may use.
  void give_back(std::vector<message>&& messages) noexcept {
    constexpr std::size_t most_kept = 16;
    messages.clear();
    if (outbox_.empty() && messages.capacity() <= most_kept) outbox_ = std::move(messages);
  }
  // See write_window.
  [[nodiscard]] write_batch commit_note() const { return writes_.commit_note(state_); }
  [[nodiscard]] write_batch last_write() const { return writes_.last_write(log_, state_); }

  // --- observers ---

  [[nodiscard]] confman::role role() const noexcept { return static_cast<confman::role>(role_.index()); }
  [[nodiscard]] term_t term() const noexcept { return state_.term; }
  [[nodiscard]] node_id vote() const noexcept { return state_.vote; }
  [[nodiscard]] node_id leader() const noexcept { return leader_; }
  [[nodiscard]] log_index commit() const noexcept { return state_.commit; }
  [[nodiscard]] log_index stable() const noexcept { return writes_.stable(); }
  [[nodiscard]] log_index applied() const noexcept { return applied_; }
  // What is compared with max_uncommitted_bytes: the cost() of all entries behind the commit index.
  [[nodiscard]] std::size_t uncommitted_bytes() const noexcept { return uncommitted_bytes_; }
  [[nodiscard]] const log_view& log() const noexcept { return log_; }
  [[nodiscard]] const configuration& members() const noexcept { return configurations_.effective(); }
  [[nodiscard]] const raft_options& options() const noexcept { return options_; }
  // A leader that has committed an entry of its own term: it knows the commit index (paper, 8).
  [[nodiscard]] bool committed_in_term() const noexcept {
    return is_leader() && log_.term_at(state_.commit) == state_.term;
  }
  // Returns how far this leader has allowed followers to commit without it, or 0 on another member.
  [[nodiscard]] log_index announced() const noexcept {
    const auto* const self = std::get_if<leader_role>(&role_);
    return self ? self->announced : log_index{};
  }
  // Two entries at one place, of which ours is committed: the reason for errc::history_lost.
  struct contradiction {
    node_id leader;
    version theirs;
    term_t ours;
  };
  [[nodiscard]] const std::optional<contradiction>& contradicted() const noexcept { return contradicted_; }
  // The member that refused this data directory, if one did.
  [[nodiscard]] node_id refused_by() const noexcept { return refused_by_; }
  // Returns the last heartbeat round that this leader has begun for reads, or 0 on another member.
  [[nodiscard]] std::uint64_t latest_round() const noexcept {
    const auto* const self = std::get_if<leader_role>(&role_);
    return self ? self->rounds.latest() : 0;
  }
  // A leader's view of one follower; null elsewhere.
  [[nodiscard]] CONFMAN_DECL const progress* progress_of(node_id id) const noexcept;
  // Leader: returns whether this follower lacks at most options.promotion_lag entries, or keeps up with a
  // load that has more than that in flight.
  [[nodiscard]] CONFMAN_DECL bool close_behind(const progress& peer) const noexcept;
  // Shows a visitor all that the next inputs and outputs depend on, apart from options(). A copy of a core is
  // an independent core in the same state. Defined in state_visitor.hpp, for those who need it.
  template <class Visitor>
  void visit_state(Visitor& visit) const;

 private:
  struct follower_role {};
  struct pre_candidate_role {
    votes answers;
  };
  struct candidate_role {
    votes answers;
  };
  struct leader_role {
    std::vector<progress> peers;  // sorted by id, self included
    read_rounds rounds;
    std::uint32_t period_elapsed = 0;    // of election_ticks: priorities are looked at once in each
    log_index period_commit;             // the commit index when that period began, or 0
    std::uint32_t priority_elapsed = 0;  // since the election, or since priorities were last looked at
    node_id transfer_to;                 // gone with the role: a step-down leaves nothing in progress
    std::uint32_t transfer_elapsed = 0;
    log_index awaited;    // A follower waits for a durable_notice of this index.
    log_index announced;  // the highest index in a durable_notice of this term
    [[nodiscard]] progress* find(node_id id) noexcept {
      for (progress& p : peers)
        if (p.id == id) return &p;
      return nullptr;
    }
  };

  // dispatch
  std::error_code check_sender(const message& m);
  bool pass_term_gate(const message& m);
  std::error_code dispatch(message& m);
  std::error_code on_pre_vote_request(const message& m, const pre_vote_request& body);
  std::error_code on_pre_vote_response(const message& m, const pre_vote_response& body);
  std::error_code on_vote_request(const message& m, const vote_request& body);
  std::error_code on_vote_response(const message& m, const vote_response& body);
  std::error_code on_append_request(const message& m, append_request& body);
  std::error_code on_append_ok(const message& m, const append_ok& body);
  std::error_code on_append_reject(const message& m, const append_reject& body);
  std::error_code on_heartbeat(const message& m, const heartbeat& body);
  std::error_code on_heartbeat_response(const message& m, const heartbeat_response& body);
  std::error_code on_commit_notice(const message& m, const commit_notice& body);
  std::error_code on_read_index_request(const message& m, const read_index_request& body);
  std::error_code on_read_index_response(const message& m, const read_index_response& body);
  std::error_code on_durable_notice(const message& m, const durable_notice& body);
  std::error_code on_timeout_now(const message& m);
  std::error_code on_refused(const message& m, const refused& body);

  // elections
  void become_follower(term_t term, node_id leader);
  void become_pre_candidate();
  void become_candidate(bool transfer);
  void become_leader(const votes& granted);
  void tick_leader(leader_role& self);
  std::error_code become_follower_of(const message& m);
  void reset_election_timer();
  [[nodiscard]] bool hears_leader() const noexcept;
  // Whether a log that ends at `last` is at least as up to date as ours (paper, 5.4.1): the later last term
  // wins, then the longer log.
  [[nodiscard]] bool up_to_date(version last) const noexcept { return last >= log_.last(); }

  // replication
  void append(entry_type type, shared_bytes payload);
  [[nodiscard]] bool tail_full() const noexcept;
  std::error_code check_place(node_id leader, version theirs);
  std::error_code check_content(node_id leader, version place, chain_hash hash);
  std::error_code check_append(node_id leader, const append_request& body);
  std::error_code append_new(const append_request& body);
  void truncate(log_index from);
  void commit_to(log_index index);
  std::error_code check_acknowledged(node_id leader, log_index commit);
  void advance_commit();
  void replicate(leader_role& self);
  void send_appends(progress& peer);
  void send_entries(progress& peer, const log_place& previous, std::vector<entry> entries);
  [[nodiscard]] std::vector<entry> entries_for(const progress& peer) const;
  [[nodiscard]] bool window_open(const progress& peer) const noexcept;
  void send_heartbeats(leader_role& self);
  void send_heartbeat(const leader_role& self, progress& p);
  [[nodiscard]] bool answer_due(const leader_role& self, const progress& peer) const noexcept;
  [[nodiscard]] bool is_silent(const progress& peer) const noexcept {
    return peer.unheard_ticks >= 2 * options_.election_ticks &&
           peer.unanswered_ticks >= options_.election_ticks;
  }
  void count_silence(leader_role& self) const noexcept;
  [[nodiscard]] std::uint32_t quiet_ticks(const leader_role& self) const noexcept;
  // Ticks until a clock gets there; 1 if it already has.
  [[nodiscard]] static std::uint32_t left(std::uint32_t elapsed, std::uint32_t until) noexcept {
    return elapsed < until ? until - elapsed : 1;
  }
  [[nodiscard]] log_index last_for(const progress& peer) const noexcept;
  [[nodiscard]] bool replication_due(const progress& peer) const noexcept;

  // early commit
  [[nodiscard]] bool forms_majority_with(node_id peer) const noexcept;
  void announce(leader_role& self);
  [[nodiscard]] bool answer_without_round(leader_role& self, const message& m, std::uint64_t context);
  void commit_early();

  // membership
  void append_configuration(configuration next);
  void follow_configuration();
  void follow_commit();
  [[nodiscard]] bool founding() const noexcept { return members_at() == log_index{}; }
  [[nodiscard]] vote_result count(const votes& answers) const;
  [[nodiscard]] failure refuse_any_change() const;
  [[nodiscard]] failure refuse_promotion(const member_change& change) const;
  [[nodiscard]] std::uint32_t how_lately(const configuration& next) const;
  [[nodiscard]] std::optional<bool> is_answering(const member& voter, std::uint32_t lately) const;
  [[nodiscard]] change_proposed check_majority_after(const configuration& next);
  void ask_voters(leader_role& self, std::uint32_t lately);
  void note_who_keeps_up(leader_role& self) const noexcept;
  [[nodiscard]] bool removed_for_good() const noexcept;

  // the binding of ids to data directories
  [[nodiscard]] const member* self_as_voter() const noexcept;
  [[nodiscard]] bool bound_to_self(const member& voter) const noexcept;
  [[nodiscard]] bool may_be_newer(const message& m) const;
  [[nodiscard]] log_index acknowledged(const member& m) const noexcept;
  void note_incarnation(progress& peer, incarnation_id incarnation, bool acknowledges);
  std::error_code check_incarnation(const member& sender, const message& m);
  [[nodiscard]] std::optional<configuration> bind_electors(const votes& granted) const;
  void bind_answered();

  // leadership
  [[nodiscard]] bool may_campaign() const noexcept;
  void miss_leader();
  void push_transfer(leader_role& self);
  void tick_transfer(leader_role& self);
  void tick_priority(leader_role& self);
  [[nodiscard]] node_id best_successor(const leader_role& self, unsigned above_priority) const;
  [[nodiscard]] std::uint32_t priority_delay() const noexcept;

  // snapshots and compaction
  void recover_log(recovered_log& recovered);
  void begin_at(const snapshot_meta& meta);
  void acknowledge(log_index match);
  void trim(std::size_t just_droppable = 0);
  void skip_compacted(append_request& body);
  [[nodiscard]] std::optional<log_place> place_before(const progress& peer) const;
  void read_or_snapshot(progress& peer, log_index from);
  void want_snapshot(progress& peer);
  [[nodiscard]] bool is_of_log(log_index from, const std::vector<entry>& entries) const;
  void ask_again(progress& peer);
  void ask_silent_peers();

  // reads
  // No member has committed beyond this index in our term.
  [[nodiscard]] log_index read_index(const leader_role& self) const noexcept {
    return std::max(state_.commit, self.announced);
  }
  void begin_reads();
  void confirm_reads(leader_role& self);
  void retry_reads();
  void release_reads();
  [[nodiscard]] bool reads_due() const noexcept;

  // plumbing
  void send(node_id to, message_body body);
  void send_when_durable(node_id to, message_body body);
  void release_held();
  [[nodiscard]] bool is_leader() const noexcept { return std::holds_alternative<leader_role>(role_); }
  [[nodiscard]] leader_role* as_leader() noexcept { return std::get_if<leader_role>(&role_); }
  void check_invariants();

  struct held_message {
    write_seq after;
    message m;
  };

  raft_options options_;
  random_source random_;
  hard_state state_;
  log_view log_;
  configuration_log configurations_;
  write_window writes_;
  std::variant<follower_role, pre_candidate_role, candidate_role, leader_role> role_;
  node_id leader_;
  incarnation_id voted_incarnation_;  // the data directory that has our vote; 0: not known, since a restart
  node_id refused_by_;
  std::optional<contradiction> contradicted_;
  version leader_durable_;  // the term and index of the highest durable_notice received
  log_index applied_;       // executed by the state machine
  log_index apply_handed_;  // given out to be executed
  std::size_t uncommitted_bytes_ = 0;
  std::uint32_t election_elapsed_ = 0;  // ticks since a leader was heard, a vote granted, or a campaign began
  std::uint32_t election_timeout_ = 0;
  std::uint32_t heartbeat_elapsed_ = 0;
  std::uint32_t missed_leaders_ = 0;  // election timeouts in a row in which we didn't stand
  bool refused_behind_ = false;  // a candidate asked in vain, its log is behind ours; since the last leader
  std::vector<read_id> new_reads_;
  std::vector<remote_read> new_remote_reads_;
  follower_reads follower_reads_;
  std::vector<read_answer> answered_reads_;
  std::vector<message> outbox_;
  std::deque<held_message> held_;  // promises that wait for the disk, in order
  std::optional<snapshot_meta> snapshot_;
  log_index stored_first_{1};             // what is before, storage may have freed
  std::optional<log_place> stored_base_;  // the place before that, if its hash is known
  std::vector<node_id> snapshots_wanted_;
  std::vector<entry_fetch> fetches_;
  // what invariants 2 and 4 compare with
  term_t checked_term_;
  node_id checked_vote_;
  log_index checked_commit_;
  log_index checked_applied_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/core/impl/early_commit.ipp"
#include "confman/detail/core/impl/election.ipp"
#include "confman/detail/core/impl/incarnations.ipp"
#include "confman/detail/core/impl/leadership.ipp"
#include "confman/detail/core/impl/membership.ipp"
#include "confman/detail/core/impl/raft_core.ipp"
#include "confman/detail/core/impl/reads.ipp"
#include "confman/detail/core/impl/replication.ipp"
#include "confman/detail/core/impl/snapshots.ipp"
#endif
