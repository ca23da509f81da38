// These functions of a group ask to join, answer such requests, and explain why a member is waiting.
#pragma once

#include <string>
#include <variant>

#include "confman/detail/group/group.hpp"

namespace confman::detail {

CONFMAN_DECL void group::ask_to_join() {
  const node_id contact = joining_.ask(now_, core_);
  if (!contact) return;
  // The transport has forgotten a listed peer that is no member here, but that peer may need our vote.
  if (const auto listed = options_.join.addresses.find(contact);
      listed != options_.join.addresses.end() && !core_.members().contains(contact))
    owner_.on_contact(contact, listed->second);
  owner_.send(core_.envelope(contact, joining_.request(core_)));
  if (const failure alone = joining_.report(core_)) owner_.on_event(alone);
}

// The answer arrives just before the pre-vote that it makes count, so a bootstrap takes no longer.
CONFMAN_DECL void group::ask_before_pre_vote(const message& m) {
  if (std::holds_alternative<pre_vote_request>(m.body) && !core_.log().last_index())
    owner_.send(core_.envelope(m.to, joining_.request(core_)));
}

CONFMAN_DECL std::error_code group::receive_join(const message& m) {
  if (const auto* request = std::get_if<join_request>(&m.body)) {
    if (auto_join_ && joining_.lacks_leader(core_, now_)) auto_join_->accept_candidate(m, *request);
    owner_.send(core_.envelope(m.from, auto_join_ ? auto_join_->answer(m, *request, now_)
                                                  : answer_join(core_, m.from, m.incarnation, *request)));
    return {};
  }
  const auto& answer = std::get<join_response>(m.body);
  moved_.told(core_, answer);
  if (auto_join_) auto_join_->answered(m, answer, now_);
  if (answer.leader && answer.leader != options_.raft.self && !answer.leader_address.empty())
    owner_.on_contact(answer.leader, answer.leader_address);
  if (const failure refused = joining_.answered(m.from, answer, core_, now_)) owner_.on_event(refused);
  return {};
}

CONFMAN_DECL void group::record_listed() {
  if (const auto ids = sole_voter_.record(options_.listed)) metadata_.set_listed(*ids);
}

// A sole voter needs no vote, so auto_join::admit() cannot delay its bootstrap.
CONFMAN_DECL bool group::holds_election() const noexcept {
  const auto& claim = options_.join.claim;
  return sole_voter_.waits() || (claim && !core_.log().last_index() && !claim->may_bootstrap &&
                                 core_.members().incoming.size() == 1);
}

CONFMAN_DECL failure group::problem() const {
  if (core_.leader() && has_joined()) return {};
  if (sole_voter_.waits()) return sole_voter_.explain();
  if (!auto_join_ && !core_.leader()) return missed_.explain(core_, founding_, now_);
  if (failure refused = joining_.refusal(core_, now_)) return refused;
  if (auto_join_ && !core_.log().last_index()) return auto_join_->explain_wait(now_);
  if (core_.leader() && !joining_.wants_addition(core_))
    return {
        errc::no_leader,
        "this member is joining, and does not vote yet. The leader promotes it when it has caught up and a "
        "majority of the new voters is reachable; wait longer, and stop no other member meanwhile"};
  if (core_.leader())
    return {errc::no_leader,
            "this member is joining with a new data directory, and is catching up with the "
            "leader, node " +
                std::to_string(core_.leader().value()) + "; wait longer"};
  failure why = missed_.explain(core_, founding_, now_);
  if (!why) return why;
  failure lost = auto_join_->explain_lost_directories(now_);
  return lost ? lost : why;
}

}  // namespace confman::detail
