#pragma once

#include "confman/detail/group/cluster_format.hpp"

namespace confman::detail {

CONFMAN_DECL void cluster_format::heard(node_id from, format_number reads, tick_count now) {
  heard_[from] = {reads, now};
}

// A new leader first gives every member the time to speak, because one may just have been downgraded.
CONFMAN_DECL format_number cluster_format::reads_of(node_id id, tick_count now) const {
  const auto said = heard_.find(id);
  if (said != heard_.end() && now - said->second.at <= timeout_) return said->second.reads;
  if (!metadata_ || now - leads_since_ <= timeout_) return 0;
  for (const member_format& last : metadata_->formats)
    if (last.id == id) return last.reads;
  return 0;
}

CONFMAN_DECL format_number cluster_format::common(const configuration& members, node_id self,
                                                  tick_count now) const {
  format_number all = reads_;
  // This runs at each step of a leader, and members.ids() would allocate.
  for (const auto* const list : {&members.incoming, &members.outgoing, &members.learners})
    for (const member& other : *list) {
      if (other.id == self) continue;
      const format_number reads = reads_of(other.id, now);
      if (reads == 0) return assured_;
      all = std::min(all, reads);
    }
  return all;
}

CONFMAN_DECL shared_bytes cluster_format::proposal(const raft_core& core, format_number written,
                                                   tick_count now) {
  if (written >= reads_ || raising(written, now)) return {};
  if (!core.committed_in_term() || core.change_under_way()) return {};
  // A format below the wanted one would help nobody, but would prevent a downgrade.
  const format_number readable = common(core.members(), core.options().self, now);
  const format_number all = readable >= wanted_ ? wanted_ : std::min(readable, unasked());
  if (all <= written) return {};
  proposed_ = all;
  next_ = now + timeout_;
  command_view raise;
  raise.kind = command_kind::raise_format;
  raise.format = all;
  raise.author = core.options().self;
  return encode(raise);
}

CONFMAN_DECL void cluster_format::raise(raft_core& core, format_number written, tick_count now) {
  now_ = now;
  if (now - asked_ > timeout_) wanted_ = unasked();
  note_lead(core);
  shared_bytes command = proposal(core, written, now);
  if (command.empty()) return;
  const format_number to = decode(command, reads_)->format;
  if (core.propose(std::move(command)).code) {
    next_ = now;  // the log has no room just now
  } else {
    raised_in_ = core.term();
    raised_to_ = to;
  }
}

CONFMAN_DECL void cluster_format::note_lead(const raft_core& core) {
  if (core.role() != role::leader || core.term() == leads_in_) return;
  leads_in_ = core.term();
  leads_since_ = now_;
}

CONFMAN_DECL bool cluster_format::has_answered(const raft_core& core, node_id id) const {
  if (id == core.options().self) return true;
  const progress* const follower = core.progress_of(id);
  return follower && roll_call_ && follower->round >= roll_call_->round;
}

CONFMAN_DECL cluster_format::answer cluster_format::call_roll(raft_core& core) {
  if (!roll_call_ || roll_call_->term != core.term()) {
    roll_call_ = {core.term(), core.latest_round() + 1, now_};
    // A read begins the round, and the leader then asks each member until it answers. Nobody waits for id 0.
    (void)core.read(read_id{});
  }
  const bool time_is_up = now_ - roll_call_->began > timeout_;
  for (const node_id id : core.members().ids())
    if (!has_answered(core, id)) return time_is_up ? answer::no : answer::soon;
  return answer::yes;
}

CONFMAN_DECL cluster_format::answer cluster_format::may_write(raft_core& core, format_number needed,
                                                              format_number written) {
  if (raised_in_ == core.term() && raised_to_ >= needed) return answer::yes;
  if (needs_roll_call(needed))
    if (const answer all = call_roll(core); all != answer::yes) return all;
  ask_for(needed);
  raise(core, written, now_);
  if (raised_in_ == core.term() && raised_to_ >= needed) return answer::yes;
  const lacking members = who_lacks(core, needed);
  if (members.old.empty() && (members.silent.empty() || now_ - leads_since_ <= timeout_)) return answer::soon;
  wanted_ = unasked();  // who is refused hasn't closed the way back to an older build
  return answer::no;
}

CONFMAN_DECL cluster_format::lacking cluster_format::who_lacks(const raft_core& core,
                                                               format_number needed) const {
  lacking found;
  if (needed <= assured_) return found;
  for (const node_id id : core.members().ids()) {
    if (id == core.options().self) continue;
    const bool counts = !needs_roll_call(needed) || has_answered(core, id);
    const format_number reads = counts ? reads_of(id, now_) : format_number{0};
    if (reads >= needed) continue;
    std::string& list = reads == 0 ? found.silent : found.old;
    list += (list.empty() ? "" : ", ") + std::to_string(id.value());
  }
  return found;
}

CONFMAN_DECL std::string cluster_format::explain(const raft_core& core, format_number needed) const {
  const lacking members = who_lacks(core, needed);
  const auto name = [](const std::string& ids) {
    return (ids.find(',') == std::string::npos ? "member " : "members ") + ids;
  };
  std::string text = "this operation needs a newer data format, but some members may not support it: ";
  if (!members.old.empty())
    text += "upgrade " + name(members.old) + " to " + first_release(needed) + ", and keep the data directory";
  if (!members.silent.empty())
    text +=
        (members.old.empty() ? "" : "; ") + name(members.silent) +
        (members.silent.find(',') == std::string::npos ? " is unreachable, so start it or remove it"
                                                       : " are unreachable, so start them or remove them");
  return text;
}

CONFMAN_DECL std::string cluster_format::blame(node_id leader, format_number needed) {
  return std::string("this operation needs a newer data format, which the leader doesn't support: start ") +
         first_release(needed) + " on member " + std::to_string(leader.value()) +
         " and on all other members, with their existing data directories";
}

CONFMAN_DECL void cluster_format::follow(format_number written, group_owner& owner) {
  if (written == told_) return;
  told_ = written;
  owner.require_format(written);
}

}  // namespace confman::detail
