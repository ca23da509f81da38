// These rules make one member list safe for a bootstrap, a scale-up and a replaced disk (options.auto_join).
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/group_owner.hpp"
#include "confman/detail/group/joining.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// A founder's answer has this word after its list if none of the listed members has data. The list travels in
// join_response::leader_address; docs/format/protocol.md#automatic-joining says why.
inline constexpr std::string_view all_founders_empty = ",empty";
// A join_response must hold the ids of a list, and an id has up to 20 digits.
inline constexpr std::size_t max_auto_join_members = (max_address_bytes - all_founders_empty.size()) / 21;

// A member with an empty log campaigns as a founder and asks to join at the same time. The first election
// needs every listed member, and a member with data denies its vote, so at most one of the two succeeds.
// This class adds two rules:
//
//   1. A founder counts a vote only if the voter has answered that it has no data, knows no leader, and has
//      the same list. A longer list also suffices if all of its members have no data. Otherwise a cluster
//      could live on a majority that a shorter list does not contain, and that list could bootstrap again.
//   2. A leader replaces a member's data directory when another one has claimed the member's id and address
//      for a while, and the bound directory has been silent for all that time.
//
// The class belongs to a group and does no I/O. Its arguments must outlive it.
class auto_join {
 public:
  auto_join(const join_plan& plan, raft_core& core, group_owner& owner) noexcept
      : plan_(plan), core_(core), owner_(owner) {}

  // Call this with each message that has passed check_envelope().
  void heard(const message& m, tick_count now) {
    if (!claims_.empty()) contest_claim(m, now);
  }
  // Returns false for a vote that rule 1 does not count, and for a first election that the node delays.
  [[nodiscard]] CONFMAN_DECL bool admit(const message& m) const;

  // Answers the request in `m`, instead of answer_join().
  [[nodiscard]] CONFMAN_DECL join_response answer(const message& m, const join_request& request,
                                                  tick_count now);
  // Makes the sender a peer if it says that it is a voter, although the configuration lacks it. This member
  // may have missed a scale-up, and the sender may need its vote. Call it only while there is no leader.
  CONFMAN_DECL void accept_candidate(const message& m, const join_request& request);
  // Records the answer in `m`.
  CONFMAN_DECL void answered(const message& m, const join_response& response, tick_count now);
  // Records why the transport was refused under this member's id, for explain_wait().
  void id_refused(const failure& why) { id_refused_ = why; }

  // Returns what a founder with an empty log waits for, or no failure if the election is about to succeed.
  [[nodiscard]] CONFMAN_DECL failure explain_wait(tick_count now) const;
  // Returns why there is no leader if some voters run without their data directories, or else no failure.
  [[nodiscard]] CONFMAN_DECL failure explain_lost_directories(tick_count now) const;

 private:
  // A restart of the member, or a short partition, must not let a second process take its place.
  static constexpr tick_count replacement_wait = 10;  // election timeouts

  struct peer_answer {
    incarnation_id from;
    join_response response;
    tick_count at = 0;
  };
  // Another data directory than the bound one has asked to join under a member's id.
  struct claim {
    incarnation_id by;
    term_t term;             // This member had this term when the claim began.
    tick_count since = 0;    // The bound directory has been silent from here on.
    tick_count renewed = 0;  // The latest request arrived then.
    bool contested = false;  // The bound directory has sent a message since the previous request.
  };

  CONFMAN_DECL void contest_claim(const message& m, tick_count now);
  [[nodiscard]] claim& renew_claim(const message& m, tick_count now);
  [[nodiscard]] bool may_have_address(const member& known, const std::string& address) const;
  // Proposes the replacement if it is due. Returns the reason for a refusal, if there is one.
  [[nodiscard]] std::error_code replace(const message& m, const join_request& request, tick_count now);
  [[nodiscard]] bool allows_bootstrap(const join_response& response) const;
  [[nodiscard]] std::string describe_list(tick_count now) const;
  [[nodiscard]] bool is_recent(tick_count at, tick_count now) const noexcept {
    return now - at <= 6 * tick_count{core_.options().election_ticks};
  }

  const join_plan& plan_;
  raft_core& core_;
  group_owner& owner_;
  std::map<node_id, peer_answer> answers_;  // It has the latest answer of each founder.
  std::map<node_id, claim> claims_;
  std::set<node_id> accepted_;  // accept_candidate() has made these peers.
  failure id_refused_;
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/auto_join.ipp"
#endif
