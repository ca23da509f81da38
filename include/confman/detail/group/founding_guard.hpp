// Keeps members with empty data directories from bootstrapping a second cluster while the first one runs.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "confman/config.hpp"
#include "confman/detail/core/raft_core.hpp"
#include "confman/detail/group/operation.hpp"
#include "confman/error.hpp"

namespace confman::detail {

// With first_election_by_majority, new nodes that are started without `join` can outnumber the members that
// have the data. So a founder counts no pre-vote before each other voter has answered or is unreachable, and
// it abstains from the first election once a voter has objected. An objection outlasts the objector's
// restart: it ends only when that voter shows that it has this node in its configuration.
//
// Members that were restored must all begin at the same log position. One that sees another position abstains
// too, because the election would otherwise choose one of the states and discard the others.
//
// The guard only delays and drops messages, as a network may, so it cannot affect Raft's safety. It does
// nothing once the cluster has added an entry to the log. It is not thread-safe, and the core must outlive
// it.
class founding_guard {
 public:
  // `wait` is group_options::founding_wait.
  founding_guard(const raft_core& core, tick_count wait) noexcept : core_(core), wait_(wait) {}

  // These three report what the transport has found at a peer's address.
  CONFMAN_DECL void unknown_to(node_id peer);
  CONFMAN_DECL void other_cluster_at(node_id peer);
  CONFMAN_DECL void unreachable(node_id peer);

  // Call this with each message that the core sends.
  CONFMAN_DECL void sent(const message& m, tick_count now);
  // Returns whether the core may have this message now. Otherwise it is dropped, or kept for release().
  [[nodiscard]] CONFMAN_DECL bool admit(const message& m, tick_count now);
  // Returns a pre-vote request for the sender of `m`, if that may have been restored from a later backup.
  // Only the sender can tell that from a cluster that has been bootstrapped meanwhile, and the request shows
  // it this member's position. Send it before the answer to `m`.
  [[nodiscard]] CONFMAN_DECL std::optional<message> counter_request(const message& m) const;
  // Returns the pre-votes that the core may count by now. Call it at every tick while holds_votes() is true.
  [[nodiscard]] CONFMAN_DECL std::vector<message> release(tick_count now);
  [[nodiscard]] bool holds_votes() const noexcept { return !held_.empty(); }

  // Returns why no cluster is founded and what to do, or no failure if nobody objects.
  [[nodiscard]] CONFMAN_DECL failure explain() const;

 private:
  enum class stance : std::uint8_t { unknown, lists_us, excludes_us, other_cluster };
  struct voter {
    stance takes = stance::unknown;
    std::optional<tick_count> asked_at{};  // of the oldest pre-vote request that is still unanswered
  };

  // Returns null unless this node is a founder and `peer` is another one.
  [[nodiscard]] CONFMAN_DECL voter* find(node_id peer);
  [[nodiscard]] CONFMAN_DECL bool founds() const noexcept;
  // Returns whether this node was restored, and its log has no entry of the new cluster yet.
  [[nodiscard]] CONFMAN_DECL bool is_restored() const noexcept;
  [[nodiscard]] CONFMAN_DECL bool admit_restored(const message& m);
  [[nodiscard]] CONFMAN_DECL node_id objector() const noexcept;
  [[nodiscard]] CONFMAN_DECL bool awaits_answer(tick_count now) const noexcept;

  const raft_core& core_;
  const tick_count wait_;
  std::map<node_id, voter> voters_;
  std::map<node_id, message> held_;
  std::map<node_id, version> other_bases_;  // The logs of these voters cannot continue this node's.
};

}  // namespace confman::detail

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/group/impl/founding_guard.ipp"
#endif
