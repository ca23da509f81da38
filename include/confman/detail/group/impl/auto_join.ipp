#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "confman/detail/group/auto_join.hpp"

namespace confman::detail {

// --- bootstrap

[[nodiscard]] inline std::string founder_ids(const configuration& members) {
  std::string ids;
  for (const member& m : members.incoming) ids += (ids.empty() ? "" : ",") + std::to_string(m.id.value());
  return ids;
}

[[nodiscard]] inline bool reports_data(const join_response& response) noexcept {
  return response.code == static_cast<std::uint16_t>(errc::no_leader);
}

// A peer without options.auto_join sends no list. As without this option, only its vote decides. Words follow
// the ids, and later releases may add some.
inline bool auto_join::allows_bootstrap(const join_response& response) const {
  if (response.leader || reports_data(response)) return false;
  if (response.leader_address.empty()) return true;
  const std::string theirs = "," + response.leader_address + ",";
  const std::string their_ids = theirs.substr(0, theirs.find_first_not_of("0123456789,"));
  if (their_ids == "," + founder_ids(core_.members()) + ",") return true;
  if (theirs.find(std::string(all_founders_empty) + ",") == std::string::npos) return false;
  const std::vector<member>& ours = core_.members().incoming;
  return std::all_of(ours.begin(), ours.end(), [&their_ids](const member& m) {
    return their_ids.find("," + std::to_string(m.id.value()) + ",") != std::string::npos;
  });
}

inline std::string auto_join::describe_list(tick_count now) const {
  const auto is_empty = [&](const member& m) {
    if (m.id == core_.options().self) return true;
    const auto found = answers_.find(m.id);
    return found != answers_.end() && is_recent(found->second.at, now) && !found->second.response.leader &&
           !found->second.response.leader_address.empty();
  };
  const std::vector<member>& listed = core_.members().incoming;
  std::string text = founder_ids(core_.members());
  if (!listed.empty() && std::all_of(listed.begin(), listed.end(), is_empty)) text += all_founders_empty;
  return text;
}

CONFMAN_DECL bool auto_join::admit(const message& m) const {
  if (core_.log().last_index()) return true;
  const auto* const pre_vote = std::get_if<pre_vote_response>(&m.body);
  const auto* const vote = std::get_if<vote_response>(&m.body);
  if (plan_.claim && !plan_.claim->may_bootstrap) {
    const auto* const first = std::get_if<pre_vote_request>(&m.body);
    const auto* const second = std::get_if<vote_request>(&m.body);
    if (pre_vote || vote || (first && !first->last.index) || (second && !second->last.index)) return false;
  }
  if (!(pre_vote && pre_vote->granted) && !(vote && vote->granted)) return true;
  const auto found = answers_.find(m.from);
  return found != answers_.end() && found->second.from == m.incarnation &&
         allows_bootstrap(found->second.response);
}

CONFMAN_DECL void auto_join::answered(const message& m, const join_response& response, tick_count now) {
  id_refused_ = {};
  if (plan_.addresses.contains(m.from)) answers_[m.from] = {m.incarnation, response, now};
}

CONFMAN_DECL failure auto_join::explain_wait(tick_count now) const {
  node_id leader = core_.leader();
  std::vector<member> silent, with_data, with_other_list, without_list;
  for (const member& m : core_.members().incoming) {
    if (m.id == core_.options().self) continue;
    const auto found = answers_.find(m.id);
    if (found == answers_.end() || !is_recent(found->second.at, now))
      silent.push_back(m);
    else if (const join_response& said = found->second.response; said.leader)
      leader = leader ? leader : said.leader;
    else if (!allows_bootstrap(said))
      (reports_data(said) ? with_data : with_other_list).push_back(m);
    else if (said.leader_address.empty())
      without_list.push_back(m);
  }
  if (leader)
    return {errc::no_leader, "this member has no data yet, and has asked the leader, node " +
                                 std::to_string(leader.value()) +
                                 ", to add it. If this lasts, check that the two can reach each other"};
  if (id_refused_) return id_refused_;
  const std::string advice = worded(
      "It joins when that cluster has a leader: start a majority of the voters with their data directories. "
      "If those are permanently lost, [[recover|recover_lost_majority() (confman/restore.hpp)]] creates a "
      "new cluster from a surviving directory");
  if (!with_data.empty())
    return {errc::no_leader,
            "no leader: this member has no data, and will not bootstrap a cluster, because one exists on " +
                names_of(with_data) + ". " + advice};
  if (!with_other_list.empty())
    return {
        errc::no_leader,
        worded(
            "no leader: this member cannot bootstrap the cluster, because [[options.members]] differs on ") +
            names_of(with_other_list) + ". Give all members the same list, and start them all"};
  if (silent.empty() && without_list.empty()) return {};
  // Such a peer does not say whether it has data. If it had none, the election would succeed.
  if (silent.empty())
    return {errc::no_leader,
            "no leader: this member has no data, and has not bootstrapped a cluster, probably because one "
            "exists on " +
                names_of(without_list) + ". " + advice};
  return {errc::no_leader,
          "no leader: this member has no data. It joins a running cluster, or bootstraps one when every "
          "member runs, but " +
              names_of(silent) +
              (silent.size() == 1 ? " has not answered; start it" : " have not answered; start them")};
}

// --- scale-up

CONFMAN_DECL void auto_join::accept_candidate(const message& m, const join_request& request) {
  if (core_.members().contains(m.from) || !request.address.ends_with(no_addition_mark)) return;
  const std::string address = request.address.substr(0, request.address.size() - 1);
  if (check_member_address(m.from.value(), address)) return;
  if (accepted_.size() < max_auto_join_members) accepted_.insert(m.from);
  if (accepted_.contains(m.from)) owner_.on_contact(m.from, address);
}

// --- replacement

CONFMAN_DECL join_response auto_join::answer(const message& m, const join_request& request, tick_count now) {
  const member* const known = core_.members().find_member(m.from);
  const bool claims_id = known && known->incarnation && known->incarnation != m.incarnation;
  if (claims_id && core_.role() == role::leader) {
    const std::error_code refusal = replace(m, request, now);
    return {refusal ? join_status::refused : join_status::accepted,
            static_cast<std::uint16_t>(refusal.value()),
            core_.leader(),
            {}};
  }
  if (claims_id) (void)renew_claim(m, now);
  join_response response = answer_join(core_, m.from, m.incarnation, request);
  if (response.leader) return response;
  if (core_.log().last_index())
    response.code = static_cast<std::uint16_t>(errc::no_leader);
  else
    response.leader_address = describe_list(now);
  return response;
}

inline auto_join::claim& auto_join::renew_claim(const message& m, tick_count now) {
  claim& c = claims_[m.from];
  if (c.by != m.incarnation || c.term != core_.term()) c = {m.incarnation, core_.term(), now};
  c.renewed = now;
  return c;
}

CONFMAN_DECL void auto_join::contest_claim(const message& m, tick_count now) {
  const auto found = claims_.find(m.from);
  if (found == claims_.end()) return;
  const member* const known = core_.members().find_member(m.from);
  claim& c = found->second;
  if (!known || known->incarnation == c.by) {
    claims_.erase(found);
  } else if (known->incarnation == m.incarnation) {
    c.since = now;
    c.contested = true;
  }
}

// The leader may have corrected the address in the log, for example from a host name to an IP address.
inline bool auto_join::may_have_address(const member& known, const std::string& address) const {
  if (address == known.address) return true;
  const auto listed = plan_.addresses.find(known.id);
  if (listed == plan_.addresses.end() || listed->second != address) return false;
  const std::vector<node_id> ids = core_.members().ids();
  return std::none_of(ids.begin(), ids.end(),
                      [&](node_id id) { return core_.members().find_member(id)->address == address; });
}

inline std::error_code auto_join::replace(const message& m, const join_request& request, tick_count now) {
  member successor = *core_.members().find_member(m.from);
  if (!may_have_address(successor, request.address)) return errc::bad_address;
  claim& c = renew_claim(m, now);
  const tick_count timeout = core_.options().election_ticks;
  // A running follower answers the leader at least once in two election timeouts.
  c.contested = c.contested && now - c.since <= 4 * timeout;
  if (c.contested) return errc::wrong_node;
  // A claimant that lacks the leader's term does not receive its messages, and could never catch up.
  if (now - c.since < replacement_wait * timeout || m.term < core_.term()) return {};
  successor.incarnation = m.incarnation;
  successor.address = request.address;
  if (core_.propose_replacement(successor).error) return {};  // The claimant asks again.
  claims_.erase(m.from);
  owner_.on_event({errc::directory_lost, name_of(successor) +
                                             " has lost its data directory: the leader is replacing that "
                                             "directory with the new one, which is a learner until it has "
                                             "caught up"});
  return {};
}

CONFMAN_DECL failure auto_join::explain_lost_directories(tick_count now) const {
  std::vector<member> lost;
  for (const auto& [id, c] : claims_)
    if (core_.members().is_voter(id) && is_recent(c.renewed, now))
      lost.push_back(*core_.members().find_member(id));
  if (lost.empty()) return {};
  return {errc::no_leader,
          "no leader: a majority of the voters must run with their data directories, but " + names_of(lost) +
              (lost.size() == 1 ? " runs with a new one" : " run with new ones") +
              worded(". Start the voters that are down, or put the original directories back. If a majority "
                     "is permanently lost, [[recover|recover_lost_majority() (confman/restore.hpp)]] creates "
                     "a new cluster from this member's data")};
}

}  // namespace confman::detail
