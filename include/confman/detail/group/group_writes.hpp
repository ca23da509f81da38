// A member's pending writes, which are in its log, forwarded to the leader, or waiting for a leader.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <variant>
#include <vector>

#include "confman/api/map/command.hpp"
#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/cluster_clock.hpp"
#include "confman/detail/group/cluster_format.hpp"
#include "confman/detail/group/forwarding.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/host_activity.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/detail/group/round_trip_meter.hpp"
#include "confman/detail/group/unapplied_writes.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/detail/map/system_state.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// These terms qualify the limit on a state's size. The texts must outlive the group.
struct state_limit_terms {
  const char* option = "options.max_state_bytes";  // Messages name this option.
  std::string_view exempt_key{};                   // The limit never refuses a write of this key.
};

// Decides whether a write may be proposed. It refuses commands that cannot be decoded or would exceed the
// state's size limit, and detects those that need a newer format. It is not consulted when entries are
// applied, so replicas stay equal whatever their options are. It runs when a write is submitted and again
// when it is proposed. The class belongs to a group and does no I/O.
class write_gate {
 public:
  // A `max_state_bytes` of 0 means no limit.
  write_gate(const map_state& map, std::size_t max_state_bytes, state_limit_terms terms = {})
      : map_(map), limit_(max_state_bytes), terms_(terms) {}

  struct verdict {
    std::error_code code;   // none, bad_command, format_unsupported or state_full
    std::size_t bytes = 0;  // what the write can add to the state
    // The format that the write needs, if the cluster does not write it yet, or else 0. The leader decides.
    format_number needs = 0;
    command_view command{};  // Its views point into the bytes that were checked.
  };
  [[nodiscard]] CONFMAN_DECL verdict check(const shared_bytes& command);

  // Returns whether the leader's state contains all entries that it has not proposed in `term`. The next two
  // functions need that.
  [[nodiscard]] bool is_current(term_t term) const noexcept { return map_.applied().term == term; }
  // Returns whether the write `after` of the command's session can no longer take effect after the command.
  [[nodiscard]] CONFMAN_DECL bool is_in_order(const command_view& command, std::uint64_t after) const;
  // Returns the number of clients' leases, including those that unapplied entries open.
  [[nodiscard]] std::size_t client_leases() const {
    return map_.live().image()->of_clients() + unapplied_.client_leases();
  }

  // Returns whether no user's command has ever been applied.
  [[nodiscard]] bool is_unused() const { return !has_had_writes(map_.read()); }
  // Returns the format that the cluster writes.
  [[nodiscard]] format_number written() const noexcept { return map_.format(); }

  // Records the write at `at` and reserves its bytes, until an entry is applied at that index.
  CONFMAN_DECL void proposed(log_index at, const verdict& passed, bool opens_client_lease);
  CONFMAN_DECL void applied(log_index last);

  // Drops all reservations, because their entries may be overwritten and the next leader keeps its own. They
  // could otherwise block this member's writes for ever.
  CONFMAN_DECL void lost_leadership() noexcept;

  // Returns a warning if the state has reached 90% of its limit, or if a write was refused. Neither repeats
  // until the state has fallen below 80%. Call it at every tick.
  [[nodiscard]] CONFMAN_DECL failure notice();

 private:
  struct proposal {
    log_index at;
    std::size_t bytes;
  };
  void drop(const proposal& p) noexcept { in_flight_ -= p.bytes; }
  [[nodiscard]] std::string used_text(std::size_t used) const {
    return "the map uses " + std::to_string(used) + " bytes, and the limit (" + words_for(terms_.option) +
           ") is " + std::to_string(limit_) + " bytes";
  }

  const map_state& map_;
  std::size_t limit_;
  state_limit_terms terms_;
  std::size_t in_flight_ = 0;
  unapplied_writes unapplied_;
  std::deque<proposal> proposals_;  // ordered by index
  failure refused_;                 // the first refusal since the state was below 80% of its limit
  bool told_ = false;
  bool warned_ = false;
};

// A write in the leader's log, and the local operation or forwarding member that awaits its outcome.
struct proposal {
  version at;
  write_operation* local = nullptr;
  node_id remote;
  std::uint64_t request = 0;
};

// The proposals that wait for their entries. A proposal is decided when its index is applied: it has
// succeeded if the entry has its term, and can never be applied otherwise. It has also failed once an entry
// of a later term is applied at a lower index, because terms never decrease along a log (paper, 5.3). Until
// then its outcome is open, whatever happens to the leader.
class proposals {
 public:
  [[nodiscard]] std::size_t size() const noexcept { return current_.size() + older_.size(); }

  // Returns whether a local write that was proposed before `term` is still undecided.
  [[nodiscard]] bool open_before(term_t term) const noexcept {
    return older_local_ != 0 || (current_local_ != 0 && current_.back().at.term < term);
  }

  // Precondition: proposals of one term arrive in order of index.
  void add(const proposal& p) {
    if (!current_.empty() && current_.back().at.term != p.at.term) retire();
    current_.push_back(p);
    current_local_ += is_local(p);
  }

  // Calls decided(proposal, applied) for every proposal that the entry at `place` decides.
  template <class Decided>
  void applied(version place, Decided&& decided) {
    take_up_to(place.index, [&](const proposal& p) { decided(p, p.at == place); });
    if (place.term <= term_) return;
    term_ = place.term;
    for (const proposal& p : take_if([&](const proposal& q) { return q.at.term < place.term; }))
      decided(p, false);
  }

  // Calls lost(proposal) for each proposal up to `index`, to which a snapshot has advanced the state.
  template <class Lost>
  void jumped(log_index index, Lost&& lost) {
    take_up_to(index, lost);
  }

  // Removes and returns what `pick(proposal)` chooses.
  template <class Pick>
  [[nodiscard]] std::vector<proposal> take_if(Pick&& pick) {
    std::vector<proposal> taken;
    for (proposal& p : current_) {
      if (!pick(p)) continue;
      taken.push_back(p);
      current_local_ -= is_local(p);
      p.local = nullptr;  // the slot stays, which preserves the order of the others
      p.remote = node_id{};
    }
    while (!current_.empty() && vacant(current_.front())) current_.pop_front();
    for (auto it = older_.begin(); it != older_.end();) {
      if (!pick(it->second)) {
        ++it;
        continue;
      }
      taken.push_back(it->second);
      older_local_ -= is_local(it->second);
      it = older_.erase(it);
    }
    return taken;
  }

  [[nodiscard]] static bool vacant(const proposal& p) noexcept { return !p.local && !p.remote; }

 private:
  [[nodiscard]] static std::size_t is_local(const proposal& p) noexcept { return p.local ? 1 : 0; }

  template <class Take>
  void take_up_to(log_index index, Take&& take) {
    while (!current_.empty() && current_.front().at.index <= index) {
      const proposal p = current_.front();
      current_.pop_front();
      current_local_ -= is_local(p);
      take(p);
    }
    while (!older_.empty() && older_.begin()->first <= index) {
      const proposal p = older_.begin()->second;
      older_.erase(older_.begin());
      older_local_ -= is_local(p);
      take(p);
    }
  }

  // Sets aside the proposals of an earlier term, because the new term may reuse their indices.
  void retire() {
    for (const proposal& p : current_)
      if (!vacant(p)) older_.emplace(p.at.index, p);
    current_.clear();
    older_local_ += std::exchange(current_local_, 0);
  }

  std::deque<proposal> current_;
  std::multimap<log_index, proposal> older_;
  std::size_t current_local_ = 0, older_local_ = 0;  // the numbers of local writes in each
  term_t term_;                                      // the term of the last applied entry
};

struct write_limits {
  std::size_t max_waiting;  // more are refused with errc::busy
  // The limits for forwarded writes in flight. Further writes wait in order.
  std::size_t max_forwarded;
  std::size_t max_forwarded_bytes;
  std::chrono::microseconds early_commit_round_trip;  // See group_options.
};

// Proposes or forwards a group's writes, on the group's thread and without I/O. Each submitted or received
// write is answered once, unless finish() or abandon() ends it.
class group_writes {
 public:
  group_writes(const write_limits& limits, raft_core& core, group_owner& owner, write_gate& gate,
               cluster_format& formats, cluster_clock& clock, host_activity& hosts)
      : limits_(limits),
        core_(core),
        owner_(owner),
        gate_(gate),
        formats_(formats),
        clock_(clock),
        hosts_(hosts),
        forwarded_(core.options().boot, core.options().incarnation),
        round_trip_(limits.early_commit_round_trip) {}

  [[nodiscard]] CONFMAN_DECL std::size_t waiting() const noexcept;

  CONFMAN_DECL void submit(write_operation& operation);

  // Handles a forward_request, an extended_forward_request or a forward_response.
  CONFMAN_DECL std::error_code receive(message&& m);

  // --- outcomes of entries ---

  // Records an applied entry. tell() answers its write later, because the caller may then read at once and
  // must see its write.
  CONFMAN_DECL void applied(const entry& e, const apply_result& result, const detail::entry_stamps& stamps);
  CONFMAN_DECL void tell();
  // Completes the writes up to `at`, which local reads now see.
  CONFMAN_DECL void visible(log_index at);
  // Records that a snapshot replaced the state, so the outcomes of the entries up to `at` are unknown here.
  CONFMAN_DECL void jumped(log_index at);

  // --- the leader ---

  // Call it with each append that arrives.
  void measure(const append_request& append) {
    if (round_trip_.is_ended_by(append, term_)) round_trip_.end_sample(owner_.boot_time());
  }
  void set_leader_distant(bool distant) noexcept { leader_is_distant_ = distant; }
  CONFMAN_DECL void leader_heard();
  CONFMAN_DECL void leader_unreachable();
  // Forwards the waiting writes to the new leader, if there is one. The log will show whether the writes that
  // were sent to the old leader took effect.
  CONFMAN_DECL void leader_changed();
  // Sends the waiting writes when there is enough room. Sending after each answer would scan them too often.
  CONFMAN_DECL void pass_on();
  // Completes the forwarded writes that are applied here. Call it periodically, because only the leader
  // notices when its connection to this member loses an answer.
  CONFMAN_DECL void ask_log();

  // From now on, while this member leads a cluster that has never had a write, it raises the format to
  // `wanted` first. Writes wait for that, unless a member is too old or stays silent.
  void upgrade_if_new(format_number wanted) noexcept { first_format_ = wanted; }
  // Proposes that raise, and returns true if writes must still wait for it. Call it at every tick.
  CONFMAN_DECL bool raise_first();
  // While this is set, only writes that are marked as a client's are proposed or forwarded.
  void hold_own(bool hold) noexcept { holds_own_ = hold; }

  // --- termination ---

  // Completes the writes that `pick(operation)` chooses: with `sent` those that may be applied, with `unsent`
  // those that certainly aren't. A write that the leader has answered also gets `sent` until it is applied
  // here, because the answer promises that local reads see the write, or the one that it lost against.
  template <class Pick>
  void finish(Pick&& pick, std::error_code sent, std::error_code unsent) {
    const taken writes = take(pick);
    for (write_operation* w : writes.sent) w->complete(sent, {});
    for (write_operation* w : writes.unsent) w->complete(unsent, {});
  }
  CONFMAN_DECL void abandon() noexcept;

 private:
  // A write that another member has forwarded to this one.
  struct held_write {
    node_id from;
    term_t term;
    extended_forward_request request;
  };
  struct outcome {
    proposal p;
    bool applied;
    apply_result result;
  };
  struct taken {
    std::vector<write_operation*> sent;
    std::vector<write_operation*> unsent;
  };
  template <class Pick>
  taken take(Pick&& pick) {
    put_back();
    taken found;
    found.sent = forwarded_.take_if(pick);
    for (const proposal& p : proposals_.take_if([&](const proposal& q) { return q.local && pick(*q.local); }))
      found.sent.push_back(p.local);
    std::vector<write_operation*> kept;
    for (write_operation* w : unsent_) {
      if (!pick(*w))
        kept.push_back(w);
      else
        (w->in_doubt ? found.sent : found.unsent).push_back(w);
    }
    unsent_ = std::move(kept);
    std::erase_if(unseen_, [&](const auto& waiting) {
      if (!pick(*waiting.second.operation)) return false;
      found.sent.push_back(waiting.second.operation);
      return true;
    });
    return found;
  }

  // Proposes, forwards or refuses a write. Returns false if it must wait for a leader, for room, for a
  // leadership transfer, for the members' formats, or for earlier writes.
  bool offer(write_operation& operation);
  // The leader checks a write's conditions with this, before it proposes the write. `queued` says that
  // earlier writes from the same queue are waiting, of which one may be the predecessor.
  enum class conditions : std::uint8_t { met, undecided, unmet };
  template <class Write>
  [[nodiscard]] conditions check_conditions(const Write& write, const command_view& command,
                                            bool queued) const {
    if (write.after == 0 && write.max_client_leases == 0) return conditions::met;
    if (!gate_.is_current(core_.term())) return conditions::undecided;
    // A session's id is the index of the entry that opened it. If only a follower has applied that entry, the
    // session would look expired here.
    if (const log_index opened(command.session); opened > core_.applied() && opened <= core_.announced())
      return conditions::undecided;
    if (write.max_client_leases != 0 && gate_.client_leases() >= write.max_client_leases)
      return conditions::unmet;
    if (gate_.is_in_order(command, write.after)) return conditions::met;
    return queued ? conditions::undecided : conditions::unmet;
  }
  // Returns whether this member is the command's author, so that its log can reveal the write's outcome.
  [[nodiscard]] bool ours(const shared_bytes& command) const noexcept {
    constexpr std::size_t author_at = 24;  // see encode(const command_view&)
    return command.size() >= author_at + 8 &&
           detail::load_little_endian(command.data() + author_at) == core_.options().self.value();
  }
  // Returns whether writes of an earlier term still wait for an entry of a later term to decide them. No
  // other write is sent until then, so that an older value cannot overwrite a newer one.
  [[nodiscard]] bool undecided() const noexcept {
    return (forwarded_.size() != 0 && forwarded_.term() < core_.term()) ||
           proposals_.open_before(core_.term());
  }
  // Decides the forwarded writes, once the state contains an entry of a later term.
  void end_forwarded();
  // Merges the writes to retry into `unsent_`, in the order of their submission.
  void put_back();
  // A new write gets a roll call of its own, unless it joins writes that wait for one.
  void end_unused_roll_call() noexcept {
    if (first_format_ == 0 && ((unsent_.empty() && held_.empty()) || formats_.roll_call_is_stale()))
      formats_.end_roll_call();
  }
  // The leader checks the format with this before it proposes a write that passed the gate.
  [[nodiscard]] cluster_format::answer may_write(const write_gate::verdict& passed) {
    if (first_format_ != 0 && raise_first()) return cluster_format::answer::soon;
    return passed.needs == 0 ? cluster_format::answer::yes
                             : formats_.may_write(core_, passed.needs, gate_.written());
  }
  // The log gets small commands packed into blocks, as a follower's has them: the caller's own buffer then
  // goes back to the caller's thread while it is still in the cache, and the log frees many entries at once.
  [[nodiscard]] raft_core::proposed propose_stamped(shared_bytes command) {
    if (gate_.written() >= 2) clock_.before_write();
    if (command.size() > largest_packed) return core_.propose(std::move(command));
    const raft_core::proposed proposed = core_.propose(packer_.copy(command.view()));
    if (proposed.code) packer_.take_back();
    return proposed;
  }
  // Fails a write with `why`, or with outcome_unknown if an earlier attempt may have been applied.
  static void refuse(write_operation& operation, std::error_code why);
  // Retries a write whose outcome is unknown if it is repeatable, and otherwise fails it.
  void lose(write_operation& operation);

  // Returns whether writes can be forwarded. That is false until leader_changed() has resent the earlier
  // ones, and while the connection to the leader is down.
  [[nodiscard]] bool knows_leader() const noexcept;

  // Returns whether this follower should ask the leader for a durable_notice of the write's entry.
  [[nodiscard]] bool wants_early_commit(const write_operation& operation) const noexcept;
  // Returns whether a follower may have applied committed entries that this leader has yet to apply. The
  // follower's next write can depend on them, for example on the quota that an erase has freed.
  [[nodiscard]] bool is_behind_followers() const noexcept {
    return core_.applied() < std::min(core_.commit(), core_.announced());
  }

  void offer_unsent();
  // Handles the possibility that the forwarded writes will never be answered.
  void doubt_forwarded();
  // Resends the forwarded writes when the leader is reachable again. The leader ignores duplicates.
  void ask_again();

  void answer(const proposal& p, bool applied, const apply_result& result);

  void forward(std::uint64_t request, const write_operation& operation);
  void accept(node_id from, term_t term, extended_forward_request&& request);
  void propose(node_id from, extended_forward_request&& request);

  // Proposes the held writes if this member still leads in their term, and otherwise answers not_applied.
  void release_held();

  void answered(write_operation& operation, const forward_response& response);

  void respond(node_id to, forward_response response) { send(to, std::move(response)); }
  void send(node_id to, message_body body) { owner_.send(core_.envelope(to, std::move(body))); }

  static constexpr std::size_t largest_packed = 1024;  // bytes; a block then wastes a sixteenth at most

  write_limits limits_;
  raft_core& core_;
  group_owner& owner_;
  write_gate& gate_;
  cluster_format& formats_;
  cluster_clock& clock_;
  host_activity& hosts_;
  shared_bytes::packer packer_{16 * largest_packed};
  proposals proposals_;
  forwarded_writes forwarded_;
  round_trip_meter round_trip_;
  forward_filter filter_;
  // The outcomes of the entries that are being applied.
  std::vector<outcome> outcomes_;
  std::vector<answered_write> told_by_log_;
  std::vector<write_operation*> lost_;
  std::vector<write_operation*> again_;   // the writes to retry: not applied, or repeatable
  std::vector<write_operation*> unsent_;  // the writes that wait for a leader or for room
  // The writes that arrived during a leadership transfer, before all members' formats were known, or before
  // they could be checked.
  std::vector<held_write> held_;
  std::multimap<log_index, answered_write> unseen_;  // committed, but not yet applied here
  // The leader as it was last noticed, and whether the transport has reported no trouble with it since.
  node_id leader_;
  term_t term_;
  bool reachable_ = true;
  bool asks_again_ = false;
  bool leader_is_distant_ = false;     // See group::set_leader_distant().
  bool expects_early_commit_ = false;  // The next pass_on() must call ask_log() for the latest writes.
  bool holds_own_ = false;
  format_number first_format_ = 0;  // See upgrade_if_new(). It is 0 once the cluster is not new.
  bool holds_first_ = false;        // held_ has writes that wait for raise_first().
  std::uint64_t turns_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/group_writes.ipp"
#endif
