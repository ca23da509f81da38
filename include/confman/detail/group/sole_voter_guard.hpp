// This guard keeps an old disk image of a cluster's only voter from forming a second cluster.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/joining.hpp"

namespace confman::detail {

// A sole voter elects itself without asking anybody. If its options list members that its directory has never
// seen, the cluster is either about to grow, or has grown since the directory was copied. The voter therefore
// waits until a majority of the listed members shows that no larger cluster exists. The guard only delays an
// election, so it cannot affect Raft's safety. The core must outlive it.
class sole_voter_guard {
 public:
  // `listed_before` is what record() gave in the last run. It is empty if release 0.3.0 ran it, and
  // then only a configuration that has never changed proves that the listed members were not removed.
  sole_voter_guard(const raft_core& core, const std::vector<node_id>& listed,
                   const std::vector<node_id>& listed_before)
      : core_(core), listed_(listed.size()), recorded_(listed_before.begin(), listed_before.end()) {
    if (!core.log().last_index() || (listed_before.empty() && core.members_at() > log_index(1))) return;
    for (const node_id id : listed)
      if (listed_before.empty() ? !core.members().contains(id) : !recorded_.contains(id)) unknown_.insert(id);
    follow();
  }

  [[nodiscard]] bool waits() const noexcept { return !unknown_.empty(); }

  // Call this with each request to join, and with each message while waits() is true.
  void heard(const message& m) {
    const auto* const join = std::get_if<join_request>(&m.body);
    const auto* const pre_vote = std::get_if<pre_vote_request>(&m.body);
    const bool wants_vote = join && !join->as_learner;
    const bool has_no_vote =
        join ? wants_vote || !join->address.ends_with(no_addition_mark) : pre_vote && !pre_vote->last.index;
    if (has_no_vote && m.term <= core_.term()) unknown_.erase(m.from);
    if (join) joining_.erase(m.from);
    if (wants_vote && joining_.size() < max_joining) joining_.insert(m.from);
  }

  // Returns the members that the next start need not wait for, or nothing if the earlier record must stay.
  // While a second voter is joining, only permanent learners are added, because a copy from that time is soon
  // outdated.
  [[nodiscard]] std::optional<std::vector<node_id>> record(const std::vector<node_id>& listed) {
    if (waits()) return std::nullopt;
    if (!is_alone()) joining_.clear();
    if (joining_.empty()) recorded_ = std::set<node_id>(listed.begin(), listed.end());
    for (const node_id id : core_.members().ids())
      if (!listed.empty() && !joining_.contains(id)) recorded_.insert(id);
    return std::vector<node_id>(recorded_.begin(), recorded_.end());
  }

  // Updates waits(). Call it after each input.
  void follow() noexcept {
    if (!is_alone() || 2 * unknown_.size() < listed_) unknown_.clear();
  }

  [[nodiscard]] failure explain() const {
    std::string names;
    for (const node_id id : unknown_)
      names += (names.empty() ? "node " : ", node ") + std::to_string(id.value());
    return {
        errc::no_leader,
        worded("no leader: this data directory has only one voter, but [[options.members]] also contains ") +
            names +
            ". The directory may be an old copy, so this member waits for a majority of the listed members. "
            "Start them; after a restore, they need empty directories. List only this member if it is "
            "recovered, or if the cluster has never had other voters. If they have a "
            "leader, and you have restored nothing, remove this member from their cluster, and let it join "
            "with an empty directory"};
  }

 private:
  static constexpr std::size_t max_joining = 1024;

  [[nodiscard]] bool is_alone() const noexcept {
    const configuration& members = core_.members();
    return members.incoming.size() == 1 && members.outgoing.empty() && members.is_voter(core_.options().self);
  }

  const raft_core& core_;
  std::size_t listed_;
  std::set<node_id> recorded_;
  std::set<node_id> joining_;  // These members have asked for a vote.
  std::set<node_id> unknown_;  // These listed members may belong to a later configuration.
};

}  // namespace confman::detail
