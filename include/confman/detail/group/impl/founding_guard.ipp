#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/group/founding_guard.hpp"

namespace confman::detail {

CONFMAN_DECL bool founding_guard::founds() const noexcept {
  return !core_.log().last_index() && core_.members().is_voter(core_.options().self);
}

CONFMAN_DECL founding_guard::voter* founding_guard::find(node_id peer) {
  return founds() && core_.members().is_voter(peer) ? &voters_[peer] : nullptr;
}

CONFMAN_DECL void founding_guard::unknown_to(node_id peer) {
  if (voter* const v = find(peer)) v->takes = stance::excludes_us;
}

// Without a name a cluster's id is made of its first members, so a longer list gives another id.
CONFMAN_DECL void founding_guard::other_cluster_at(node_id peer) {
  if (voter* const v = wait_ != 0 ? find(peer) : nullptr) v->takes = stance::other_cluster;
}

CONFMAN_DECL void founding_guard::unreachable(node_id peer) {
  if (voter* const v = find(peer)) v->asked_at.reset();
}

CONFMAN_DECL void founding_guard::sent(const message& m, tick_count now) {
  voter* const v = std::holds_alternative<pre_vote_request>(m.body) ? find(m.to) : nullptr;
  if (v && !v->asked_at) v->asked_at = now;
}

CONFMAN_DECL bool founding_guard::is_restored() const noexcept {
  if (core_.members_at() || !core_.snapshot() || core_.snapshot()->at != core_.log().last()) return false;
  const member* const me = core_.members().find_member(core_.options().self);
  return me && !me->incarnation;
}

// An entry of the new cluster has both a later term and a higher index than the position of the restore.
[[nodiscard]] inline bool may_continue(version base, version last) noexcept {
  return last.term > base.term && last.index > base.index;
}

CONFMAN_DECL bool founding_guard::admit_restored(const message& m) {
  const auto* const pre_vote = std::get_if<pre_vote_request>(&m.body);
  const auto* const vote = std::get_if<vote_request>(&m.body);
  if (!pre_vote && !vote)
    return other_bases_.empty() || !(std::holds_alternative<pre_vote_response>(m.body) ||
                                     std::holds_alternative<vote_response>(m.body));
  if (!core_.members().is_voter(m.from)) return true;
  // A voter with an empty log gets the restored state from the leader.
  const version base = core_.log().last(), last = pre_vote ? pre_vote->last : vote->last;
  if (!last.index || last == base || may_continue(base, last))
    other_bases_.erase(m.from);
  else
    other_bases_.insert_or_assign(m.from, last);
  return other_bases_.empty();
}

CONFMAN_DECL std::optional<message> founding_guard::counter_request(const message& m) const {
  const auto* const pre_vote = std::get_if<pre_vote_request>(&m.body);
  if (!pre_vote || !is_restored() || !may_continue(core_.log().last(), pre_vote->last)) return std::nullopt;
  return core_.envelope(m.from, pre_vote_request{core_.term() + 1, core_.log().last()});
}

CONFMAN_DECL bool founding_guard::admit(const message& m, tick_count now) {
  if (is_restored()) return admit_restored(m);
  voter* const v = find(m.from);
  if (!v || core_.check_envelope(m)) return true;
  const auto* const pre_vote = std::get_if<pre_vote_request>(&m.body);
  const auto* const vote = std::get_if<vote_request>(&m.body);
  const auto* const answer = std::get_if<pre_vote_response>(&m.body);
  // A candidate asks only the voters of its configuration, and a member with a log grants nothing to a
  // founder.
  if (pre_vote || vote || (answer && answer->granted)) v->takes = stance::lists_us;
  if (wait_ == 0) return true;
  // This member has the cluster's data, and knows another data directory under our id.
  if (std::holds_alternative<refused>(m.body) || (pre_vote && pre_vote->last.index) ||
      (vote && vote->last.index))
    v->takes = stance::excludes_us;
  // A member that was restarted with the longer list accepts its connections for a while, and denies instead.
  if (answer && v->takes != stance::lists_us) v->takes = stance::excludes_us;

  if (pre_vote || vote) return !objector() || bool((pre_vote ? pre_vote->last : vote->last).index);
  if (std::holds_alternative<vote_response>(m.body)) return !objector();
  if (!answer || !answer->granted) return true;
  if (objector()) return false;
  if (!awaits_answer(now)) return true;
  held_.insert_or_assign(m.from, m);
  return false;
}

CONFMAN_DECL std::vector<message> founding_guard::release(tick_count now) {
  if (held_.empty()) return {};
  if (!founds() || objector()) held_.clear();
  if (awaits_answer(now)) return {};
  std::vector<message> due;
  for (auto& [from, vote] : std::exchange(held_, {})) due.push_back(std::move(vote));
  return due;
}

CONFMAN_DECL node_id founding_guard::objector() const noexcept {
  for (const auto& [id, v] : voters_)
    if (v.takes == stance::excludes_us || v.takes == stance::other_cluster) return id;
  return node_id{};
}

CONFMAN_DECL bool founding_guard::awaits_answer(tick_count now) const noexcept {
  return std::any_of(voters_.begin(), voters_.end(), [&](const auto& each) {
    const voter& v = each.second;
    return v.takes == stance::unknown && v.asked_at && now - *v.asked_at < wait_;
  });
}

CONFMAN_DECL failure founding_guard::explain() const {
  if (is_restored() && !other_bases_.empty() && !core_.leader()) {
    const auto& [other, base] = *other_bases_.begin();
    const auto text = [](version at) {
      return std::to_string(at.term.value()) + ":" + std::to_string(at.index.value());
    };
    return {errc::no_leader,
            "no leader: this member was restored at log position " + text(core_.log().last()) +
                " (term:index), but " + name_of(*core_.members().find_member(other)) + " at " + text(base) +
                ", so this member will not bootstrap the cluster. They were probably restored from "
                "different backups, or with different partitionings. Restore all members again into empty "
                "directories, from the same backup, with the same confman version and the same options"};
  }
  const node_id id = founds() && !core_.leader() ? objector() : node_id{};
  if (!id) return {};
  const std::string why = voters_.at(id).takes == stance::other_cluster
                              ? " belongs to another cluster"
                              : " belongs to a cluster that does not list this process as a member";
  return {
      errc::no_leader,
      "no leader: " + name_of(*core_.members().find_member(id)) + why +
          worded(", so this member will not bootstrap a cluster of its own. To join the existing cluster, "
                 "restart this member with [[options.join]] and an empty directory. If this member is "
                 "misconfigured, correct [[options.members]] or [[options.cluster]], and restart it")};
}

}  // namespace confman::detail
