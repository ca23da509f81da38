// The writes that wait on one node: in the leader's log, on their way to a leader, or for one.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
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
#include "confman/detail/group/operation.hpp"
#include "confman/detail/map/map_state.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// Decides whether a write may be proposed.

// Refuses what can't be decoded and what would bring the state above its bound, and tells what other members
// may not know yet. It stands where a write is asked for and again where it is proposed, never where it is
// applied: replicas stay equal whatever their options say. Free of I/O; belongs to a group and follows its
// rules.
class write_gate {
 public:
  // max_state_bytes: 0: no bound.
  write_gate(const map_state& map, std::size_t max_state_bytes) : map_(map), limit_(max_state_bytes) {}

  struct verdict {
    std::error_code code;   // none, bad_command, format_unsupported or state_full
    std::size_t bytes = 0;  // what the write can add to the state
    // Not 0: it is of this format, which the cluster doesn't write yet. The leader decides.
    format_number needs = 0;
  };
  [[nodiscard]] CONFMAN_DECL verdict check(const shared_bytes& command);

  // The format that the cluster writes.
  [[nodiscard]] format_number written() const noexcept { return map_.format(); }

  // A write that passed will be at this place: it counts until it is applied, or another entry in its place.
  CONFMAN_DECL void proposed(log_index at, std::size_t bytes);
  CONFMAN_DECL void applied(log_index last);

  // Forgets this node's proposals: they may have lost their place in the log, and the next leader counts its
  // own. Otherwise they would count for ever on a node that writes nothing because of them.
  CONFMAN_DECL void lost_leadership() noexcept;

  // The warnings to report, each once until the state is well below its bound again: that nine
  // tenths are taken, and that a write was refused. Ask at every tick.
  [[nodiscard]] CONFMAN_DECL failure notice();

 private:
  struct proposal {
    log_index at;
    std::size_t bytes;
  };
  void drop(const proposal& p) noexcept { in_flight_ -= p.bytes; }
  [[nodiscard]] std::string used_text(std::size_t used) const {
    return "the map uses " + std::to_string(used) + " bytes, and the limit (options.max_state_bytes) is " +
           std::to_string(limit_) + " bytes";
  }

  const map_state& map_;
  std::size_t limit_;
  std::size_t in_flight_ = 0;
  std::deque<proposal> proposals_;  // by place
  failure refused_;                 // the first since the state was well below its bound
  bool told_ = false;
  bool warned_ = false;
};

// Proposals that wait for their entry to be applied.

// A write in the leader's log, and whom to tell of its outcome: an operation of this process, or the member
// that forwarded it.
struct proposal {
  version at;
  write_operation* local = nullptr;
  node_id remote;
  std::uint64_t request = 0;
};

// A proposal is decided when the index it was given is applied: by an entry of its term it is done, by an
// entry of another term it is void for ever, since an entry is named by index and term alone. It is void as
// well once any entry of a later term is applied at a lower index: terms never fall along a log (paper, 5.3),
// so none of its term can follow. Until then, and whatever happens to the leader, its outcome is open.
class proposals {
 public:
  [[nodiscard]] std::size_t size() const noexcept { return current_.size() + older_.size(); }

  // Whether a write of this process that was proposed before this term is still open.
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

  // The state jumped to `index`: calls lost(proposal) for what was to be decided up to there.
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
      p.local = nullptr;  // its place stays, so that the order of the others does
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

  // This node led before, in an older term: those indices may be given again.
  void retire() {
    for (const proposal& p : current_)
      if (!vacant(p)) older_.emplace(p.at.index, p);
    current_.clear();
    older_local_ += std::exchange(current_local_, 0);
  }

  std::deque<proposal> current_;
  std::multimap<log_index, proposal> older_;
  std::size_t current_local_ = 0, older_local_ = 0;  // writes of this process among them
  term_t term_;                                      // of the last entry that was applied
};

struct write_limits {
  std::size_t max_waiting;  // more are refused with errc::busy
  // On their way to the leader; more is kept back, in order.
  std::size_t max_forwarded;
  std::size_t max_forwarded_bytes;
};

// Belongs to a group and follows its rules: one owner, free of I/O. Each write that is submitted or received
// is answered once, or given back by the functions that end it.
class group_writes {
 public:
  group_writes(const write_limits& limits, raft_core& core, group_owner& owner, write_gate& gate,
               cluster_format& formats, cluster_clock& clock)
      : limits_(limits),
        core_(core),
        owner_(owner),
        gate_(gate),
        formats_(formats),
        clock_(clock),
        forwarded_(core.options().boot, core.options().incarnation) {}

  [[nodiscard]] CONFMAN_DECL std::size_t waiting() const noexcept;

  CONFMAN_DECL void submit(write_operation& operation);

  // A forward_request or forward_response.
  CONFMAN_DECL std::error_code receive(message&& m);

  // --- what became of entries ---

  // An entry was executed. Its write is answered later, by tell(): the caller may read at once then, and must
  // see its write.
  CONFMAN_DECL void applied(const entry& e, const apply_result& result, const detail::entry_stamps& stamps);
  CONFMAN_DECL void tell();
  // This node's readers see everything up to `at`.
  CONFMAN_DECL void visible(log_index at);
  // The state was replaced: what became of the entries up to `at` isn't known here.
  CONFMAN_DECL void jumped(log_index at);

  // --- the leader ---

  CONFMAN_DECL void leader_heard();
  CONFMAN_DECL void leader_unreachable();
  // There is another leader, or none: writes that waited for one are passed on. Those that the old one has
  // may or may not have happened: the log will tell.
  CONFMAN_DECL void leader_changed();
  // Passes on what was kept back, when it is time: not after each answer, since each call goes through all of
  // it.
  CONFMAN_DECL void pass_on();
  // Answers the forwarded writes that are applied here. Call it now and then: if the leader's connection to
  // this node loses an answer, only the leader notices.
  CONFMAN_DECL void ask_log();

  // --- ends ---

  // Completes the writes that `pick(operation)` chooses: with `sent` those that may be applied, with `unsent`
  // those that certainly aren't, and with the leader's outcome those that are only not visible here yet.
  template <class Pick>
  void finish(Pick&& pick, std::error_code sent, std::error_code unsent) {
    const taken writes = take(pick);
    for (write_operation* w : writes.sent) w->complete(sent, {});
    for (write_operation* w : writes.unsent) w->complete(unsent, {});
    for (const answered_write& k : writes.done) k.operation->complete(k.result.code, k.result);
  }
  CONFMAN_DECL void abandon() noexcept;

 private:
  // A write that another node has sent here.
  struct held_write {
    node_id from;
    term_t term;
    forward_request request;
  };
  struct outcome {
    proposal p;
    bool applied;
    apply_result result;
  };
  struct taken {
    std::vector<write_operation*> sent;
    std::vector<write_operation*> unsent;
    std::vector<answered_write> done;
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
      found.done.push_back(waiting.second);
      return true;
    });
    return found;
  }

  // Passes a write on. False: there is no leader to pass it to yet, or it is just handing over, or it isn't
  // clear yet what became of earlier ones.
  bool offer(write_operation& operation);
  // Whether this node's log can tell what became of a write: its entries are known by their author.
  [[nodiscard]] bool ours(const shared_bytes& command) const noexcept {
    constexpr std::size_t author_at = 24;  // see encode(const command_view&)
    return command.size() >= author_at + 8 &&
           detail::load_little_endian(command.data() + author_at) == core_.options().self.value();
  }
  // Writes of an earlier term wait for an entry of a later one, which decides about them. Until then no other
  // is passed on: an older value must not come behind a newer one.
  [[nodiscard]] bool undecided() const noexcept {
    return (forwarded_.size() != 0 && forwarded_.term() < core_.term()) ||
           proposals_.open_before(core_.term());
  }
  // An entry of a later term than that of the forwarded writes is applied, or in the state.
  void end_forwarded();
  // What is to be sent again takes its turn among what waits.
  void put_back();
  // The leader asks this before it proposes what passed the gate.
  [[nodiscard]] cluster_format::answer may_write(const write_gate::verdict& passed) {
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
  // The write isn't applied this time; an earlier try may have been.
  static void refuse(write_operation& operation, std::error_code why);
  // Nobody knows whether it will be applied: an error for the caller, unless it may be tried again.
  void lose(write_operation& operation);

  // Whether writes can be sent to the leader. Not before leader_changed(), which asks again for all that was
  // sent. Nor while the connection to it is down: they would only get lost.
  [[nodiscard]] bool knows_leader() const noexcept;

  void offer_unsent();
  // No answer may come to what was sent.
  void doubt_forwarded();
  // The leader is there again: what it has seen it ignores.
  void ask_again();

  void answer(const proposal& p, bool applied, const apply_result& result);

  void accept(node_id from, term_t term, forward_request&& request);
  void propose(node_id from, forward_request&& request);

  // Ends the wait of the writes that were held: if this node still leads, they are proposed; if another does,
  // they certainly aren't applied.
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
  shared_bytes::packer packer_{16 * largest_packed};
  proposals proposals_;
  forwarded_writes forwarded_;
  forward_filter filter_;
  // Of the entries that are just being applied.
  std::vector<outcome> outcomes_;
  std::vector<answered_write> told_by_log_;
  std::vector<write_operation*> lost_;
  std::vector<write_operation*> again_;   // not applied, or repeatable: sent once more
  std::vector<write_operation*> unsent_;  // wait for a leader, or for room on the way to it
  // Came while leadership was being handed over, or before it was clear which format all members read.
  std::vector<held_write> held_;
  std::multimap<log_index, answered_write> unseen_;  // done, and not applied here yet
  // The leader as it was last noticed, and whether the transport has reported no trouble with it since.
  node_id leader_;
  term_t term_;
  bool reachable_ = true;
  bool asks_again_ = false;
  std::uint64_t turns_ = 0;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/group_writes.ipp"
#endif
