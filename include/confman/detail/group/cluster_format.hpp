// Which formats the members read, and when the cluster may write a newer one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "confman/api/core/format.hpp"
#include "confman/api/map/command.hpp"
#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/cluster_metadata.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/operation.hpp"

namespace confman::detail {

// Every member listens, and the leader acts. A newer format is written only when *all* members, learners
// included, have said that they read it. For format 2, which an ordinary write may need, a member that is
// away counts by what it last said (ADR 39). A later format is raised on purpose, and needs a roll call:
// every member must answer a heartbeat that was sent after the request, because it may just have been
// downgraded. Free of I/O; belongs to a group and follows its rules.
class cluster_format {
 public:
  // `reads`: the newest format of this node. `timeout`: a member is away after that many ticks, more than an
  // idle follower may be silent (raft_core::answer_due). `assured`: every member reads it, whether it has
  // said so or not. `metadata`, if given, must outlive this object.
  cluster_format(format_number reads, tick_count timeout, format_number assured = oldest_format,
                 const cluster_metadata* metadata = nullptr)
      : reads_(reads), timeout_(timeout), assured_(assured), metadata_(metadata), wanted_(unasked()) {}

  // A member of the cluster spoke: see message::reads.
  CONFMAN_DECL void heard(node_id from, format_number reads, tick_count now);

  // The leader of `term` spoke. A process leads at most until it ends, so its format holds for the term.
  void leader_heard(term_t term, format_number reads) noexcept { leader_ = {term, std::min(reads, reads_)}; }
  // Returns the newest format that both this node and the current leader read, or 0 if that is unknown.
  [[nodiscard]] format_number leader_reads(const raft_core& core) const noexcept {
    if (core.role() == role::leader) return reads_;
    return core.leader() && leader_.first == core.term() ? leader_.second : format_number{0};
  }

  // The newest format that all members read, as far as is known now.
  [[nodiscard]] CONFMAN_DECL format_number common(const configuration& members, node_id self,
                                                  tick_count now) const;

  // A write needs this format: that is a reason to raise the cluster's, until the write is refused or nothing
  // has asked again for a while. unasked_format needs none.
  void ask_for(format_number needed) noexcept {
    wanted_ = std::max(wanted_, needed);
    asked_ = now_;
  }
  // Whether the leader may propose a command of `needed`, a format that the cluster doesn't write yet. `yes`:
  // its log has, or got by this, the command that raises the format, so that it comes first. `soon`: ask
  // again at a later tick; the leader hasn't heard from everybody, or members are just changing. `no`: see
  // explain().
  enum class answer : std::uint8_t { yes, soon, no };
  [[nodiscard]] CONFMAN_DECL answer may_write(raft_core& core, format_number needed, format_number written);
  // Call this when a write arrives while no other waits, so that it cannot use the answers to an earlier one.
  void end_roll_call() noexcept { roll_call_.reset(); }
  // Returns whether the roll call is so old that every write which waited for it has had its answer.
  [[nodiscard]] bool roll_call_is_stale() const noexcept {
    return roll_call_ && now_ - roll_call_->began > 2 * timeout_;
  }
  // Time has passed without calls of raise().
  void skip_to(tick_count now) noexcept { now_ = now; }
  // One sentence: which members keep the cluster from writing `needed`, and what to do about each.
  [[nodiscard]] CONFMAN_DECL std::string explain(const raft_core& core, format_number needed) const;
  // The same where only the leader can be the reason: it doesn't know the format at all.
  [[nodiscard]] CONFMAN_DECL static std::string blame(node_id leader, format_number needed);

  // The command that a leader should propose now, so that the cluster writes a newer format than `written`;
  // nothing if there is no reason. If that hasn't come to be after a while, it is given again. It waits for a
  // change of members under way, since the members have to be settled first.
  [[nodiscard]] CONFMAN_DECL shared_bytes proposal(const raft_core& core, format_number written,
                                                   tick_count now);
  // Proposes that command, if there is one. Call it at every tick.
  CONFMAN_DECL void raise(raft_core& core, format_number written, tick_count now);
  // The state says what the cluster writes: a member that can't read that is refused from here on. Call it
  // whenever the state has changed.
  CONFMAN_DECL void follow(format_number written, group_owner& owner);

  // Returns whether something here needs a later format. Any tick may then raise it, or end a roll call.
  [[nodiscard]] bool waits(format_number written) const noexcept {
    return written < wanted_ || (written < reads_ && roll_call_ && now_ - roll_call_->began <= timeout_);
  }

  // A proposed raise may still be on its way: members are not changed until it has arrived or is given up.
  [[nodiscard]] bool raising(format_number written, tick_count now) const noexcept {
    return written < proposed_ && now < next_;
  }

 private:
  struct word {
    format_number reads = oldest_format;
    tick_count at = 0;
  };
  struct roll_call {
    term_t term;
    std::uint64_t round = 0;  // A member must answer this heartbeat round, or a later one.
    tick_count began = 0;
  };

  // Returns the newest format that a member reads, or 0 if that is unknown.
  [[nodiscard]] format_number reads_of(node_id id, tick_count now) const;
  // Members that are not known to read `needed`, by whether their format is known.
  struct lacking {
    std::string old, silent;  // ids, for a person
  };
  [[nodiscard]] lacking who_lacks(const raft_core& core, format_number needed) const;
  [[nodiscard]] format_number unasked() const noexcept { return std::max(unasked_format, assured_); }
  void note_lead(const raft_core& core);
  [[nodiscard]] bool needs_roll_call(format_number needed) const noexcept {
    return needed > std::max<format_number>(2, unasked());
  }
  [[nodiscard]] bool has_answered(const raft_core& core, node_id id) const;
  // Begins a roll call unless one is under way. Returns `yes` if all members have answered, and `no` if the
  // time is up.
  [[nodiscard]] answer call_roll(raft_core& core);

  format_number reads_;
  tick_count timeout_;
  format_number assured_;
  const cluster_metadata* metadata_;
  std::pair<term_t, format_number> leader_{};
  format_number proposed_ = oldest_format;  // The last proposal raises to this format.
  tick_count next_ = 0;                     // It may be repeated at this time.
  format_number told_ = oldest_format;      // what the owner was told last
  format_number wanted_;
  tick_count asked_ = 0;  // when something wanted that last
  tick_count now_ = 0;
  // The raise that this node has proposed, as leader of that term.
  term_t raised_in_;
  format_number raised_to_ = oldest_format;
  // The term in which this node leads, and since when.
  term_t leads_in_;
  tick_count leads_since_ = 0;
  std::map<node_id, word> heard_;
  std::optional<roll_call> roll_call_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/cluster_format.ipp"
#endif
