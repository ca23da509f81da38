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

CONFMAN_DECL bool founding_guard::admit(const message& m, tick_count now) {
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
  const node_id id = founds() && !core_.leader() ? objector() : node_id{};
  if (!id) return {};
  const std::string why = voters_.at(id).takes == stance::other_cluster
                              ? " belongs to another cluster"
                              : " belongs to a cluster that does not list this process as a member";
  return {errc::no_leader,
          "no leader: " + name_of(*core_.members().find_member(id)) + why +
              ", so this member will not bootstrap a cluster of its own. To join the existing cluster, "
              "restart this member with options.join and an empty directory. If this member is "
              "misconfigured, correct "
              "options.members or options.cluster, and restart it"};
}

}  // namespace confman::detail
