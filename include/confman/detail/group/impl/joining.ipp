#pragma once

#include <variant>

#include "confman/detail/group/joining.hpp"

namespace confman::detail {

CONFMAN_DECL node_id joining::ask(tick_count now, const raft_core& core) {
  if (const member* me = core.members().find_member(core.options().self); me && !core.change_under_way()) {
    was_member_ = true;
    // A newcomer's log may show an earlier directory of its id as a voter.
    if (me->incarnation == core.options().incarnation && core.members().is_voter(me->id)) was_voter_ = true;
  }
  if (core.leader()) leader_seen_ = now;
  if (!has_reason(core, now)) {
    if (refusal_) refusal_ = {};
    return node_id{};
  }
  if (now < next_) return node_id{};
  next_ = now + interval_;
  if (plan_.automatic && core.leader() && core.role() != role::leader) return core.leader();
  if (leader_) return std::exchange(leader_, node_id{});
  return plan_.contacts[turn_++ % plan_.contacts.size()];
}

CONFMAN_DECL std::optional<tick_count> joining::next_in(tick_count now, const raft_core& core) const {
  if (!has_reason(core, now)) return std::nullopt;
  return now < next_ ? next_ - now : 1;
}

// With the mark, a directory that was removed without its knowledge cannot come back by asking for its
// promotion, or for the leader's address. A voter still tells its address; see auto_join::accept_candidate().
CONFMAN_DECL join_request joining::request(const raft_core& core) const {
  if (!plan_.automatic || wants_addition(core)) return plan_.request;
  const std::string& own = plan_.request.address;
  const bool tells = core.members().is_voter(core.options().self) && own.size() < max_address_bytes;
  return {(tells ? own : std::string()) + no_addition_mark, !wants_change(core), plan_.request.priority};
}

// A new directory may have received entries before the leader refused its answers. The commit index of the
// old directory would then look like proof of a damaged log.
CONFMAN_DECL void joining::screen(message& m, const raft_core& core) const {
  if (!wants_addition(core) || !core.log().last_index()) return;
  if (auto* const beat = std::get_if<heartbeat>(&m.body)) beat->commit = {};
  if (auto* const notice = std::get_if<commit_notice>(&m.body)) notice->commit = {};
}

CONFMAN_DECL failure joining::answered(node_id from, const join_response& answer, const raft_core& core,
                                       tick_count now) {
  leader_ = answer.status == join_status::accepted ? from : answer.leader;
  if (leader_ == core.options().self) leader_ = node_id{};
  if (answer.status == join_status::not_leader &&
      answer.code == static_cast<std::uint16_t>(errc::not_a_member))
    also_joining_.insert(from);
  else
    also_joining_.erase(from);
  if (answer.status == join_status::accepted || !answer.leader) refusal_ = {};
  if (answer.status != join_status::refused) return {};
  // The answer may be meant for a second process with this id.
  if (plan_.automatic && !has_reason(core, now)) return {};
  const std::error_code code = make_error_code(static_cast<errc>(answer.code));
  refusal_ = explain_refusal(from, code, core);
  return std::exchange(refused_, code) == code ? failure{} : refusal_;
}

CONFMAN_DECL failure joining::refusal(const raft_core& core, tick_count now) const {
  return has_reason(core, now) ? refusal_ : failure{};
}

CONFMAN_DECL failure joining::explain_refusal(node_id leader, std::error_code code,
                                              const raft_core& core) const {
  const std::string id = std::to_string(core.options().self.value());
  std::string why = code.message();
  if (plan_.automatic && !wants_addition(core)) {
    if (code == errc::bad_address || code == errc::already_a_member)
      return {errc::not_a_member,
              "the leader, node " + std::to_string(leader.value()) +
                  ", says that this data directory was removed from the cluster or replaced" +
                  (plan_.claim ? ", so this process continues as a reader"
                               : ": stop this process. To rejoin, restart it with an empty directory")};
  } else if (code == errc::wrong_node) {
    why = "another process is running as node " + id + ". Stop this one, or give it its own id";
  } else if (plan_.automatic && code == errc::already_a_member) {
    why =
        "it knows node " + id +
        worded(
            " with another data directory, and does not replace that, because it lacks [[options.auto_join]] "
            "or runs confman 0.2.0 or older. Set the option on all members, or remove node ") +
        id + " from the cluster; this process then joins by itself";
  } else if (plan_.automatic && code == errc::bad_address) {
    why = "the cluster has node " + id + " at another address than " + plan_.request.address +
          worded(
              ", or another member at this one. Correct [[options.self]] or [[options.members]], or remove "
              "that member from the cluster; this process then joins by itself");
  }
  return {code, "node " + std::to_string(leader.value()) +
                    " refused this member's request to join the cluster: " + why};
}

CONFMAN_DECL failure joining::report(const raft_core& core) {
  constexpr std::size_t least_requests = 5;  // A contact may be in the middle of joining a cluster itself.
  if (reported_ || turn_ < least_requests || core.log().last_index()) return {};
  std::vector<member> contacts;
  for (const node_id id : plan_.contacts) {
    if (!also_joining_.contains(id)) return {};
    contacts.push_back({id, {}});
  }
  reported_ = true;
  return {
      errc::no_leader,
      "there is no cluster to join, because " + names_of(contacts) +
          (contacts.size() == 1 ? " has" : " have") +
          worded(
              " [[options.join]] set too. To bootstrap a cluster, restart its first members without "
              "[[options.join]]. To join an existing one, list one of its members in [[options.members]]")};
}

CONFMAN_DECL bool joining::has_reason(const raft_core& core, tick_count now) const {
  const node_id self = core.options().self;
  if (plan_.contacts.empty()) return false;
  // A member that was down during a scale-up may not know the leader, whose connections it then refuses.
  if (plan_.automatic) return wants_change(core) || lacks_leader(core, now);
  if (core.members().contains(self))
    return !core.members().is_voter(self) && !was_voter_ &&
           !(plan_.request.as_learner && !core.change_under_way());
  return began_empty_ && !was_member_;
}

CONFMAN_DECL join_response answer_join(raft_core& core, node_id from, incarnation_id incarnation,
                                       const join_request& request) {
  join_response answer;
  answer.leader = core.leader();
  if (core.role() != role::leader) {
    answer.status = join_status::not_leader;
    if (core.members().incoming.empty()) answer.code = static_cast<std::uint16_t>(errc::not_a_member);
    if (const member* leader = core.members().find_member(core.leader()))
      answer.leader_address = leader->address;
    return answer;
  }
  answer.status = join_status::accepted;
  const member* known = core.members().find_member(from);
  const auto refuse = [&answer](std::error_code code) {
    answer.status = join_status::refused;
    answer.code = static_cast<std::uint16_t>(code.value());
  };
  if (known && known->incarnation && known->incarnation != incarnation) {
    refuse(errc::already_a_member);
    return answer;
  }
  if (known && (request.as_learner || core.members().is_voter(from))) return answer;
  if (!known && !request.address.empty() && check_member_address(from.value(), request.address)) {
    refuse(errc::bad_address);
    return answer;
  }
  member_change change;
  change.what = known ? member_change::action::add_voter : member_change::action::add_learner;
  change.who = known ? *known : member{from, incarnation, request.address, request.priority};
  const failure error = core.propose_change({&change, 1}).error;
  // An error that passes by itself is no refusal: the newcomer asks again.
  if (error && error.code != errc::change_in_flight && error.code != errc::learner_behind &&
      error.code != errc::majority_at_risk && error.code != errc::busy && error.code != errc::not_leader)
    refuse(error.code);
  return answer;
}

}  // namespace confman::detail
