// These pure functions compute the next configuration for a membership change (thesis, chapter 4):
//   - change_one changes at most one voter, so every old majority overlaps every new majority (4.1);
//   - enter_joint, then leave_joint, makes any change; in between, decisions need both majorities (4.3).
// enter_joint and change_one reject a change that has no effect, as the caller's mistake. Their lenient forms
// are equally safe, but treat a repeated change as already done.
#pragma once

#include <cstdint>
#include <span>

#include "confman/api/core/configuration.hpp"
#include "confman/error.hpp"

namespace confman {

// A member_change tells async_change_members() how to change one member.
struct member_change {
  enum class action : std::uint8_t {
    add_voter,    // It adds a voter, or promotes a learner.
    add_learner,  // It adds a learner, or demotes a voter.
    remove,
    update,  // It sets the priority, and the address unless that is empty. Role and incarnation remain.
  };

  action what = action::add_voter;
  // The change applies to this member. A new member gets all these fields, even if a removed member had the
  // same id; an incarnation of 0 leaves it unbound. Promotion and demotion use only the id, and keep the
  // other fields.
  member who;

  friend bool operator==(const member_change&, const member_change&) = default;
};

// This tag forces a membership change although too few voters would be reachable after it. It is for an
// operator who repairs a cluster and knows that the unreachable voters will return.
struct forced_t {
  explicit forced_t() = default;
};
inline constexpr forced_t forced{};

namespace detail {

// Returns the joint configuration for `changes`: `incoming` holds the requested voters, and `outgoing` those
// of `current`. A demoted voter waits in learners_next until the joint phase ends. Errors:
//   bad_change        `current` is joint; `changes` is empty, repeats an id, or has id 0 or an address longer
//                     than max_address_bytes; or every voter would have priority 0
//   already_a_member  the member already has the role in which it is to be added
//   not_a_member      the id to remove or update is not a member
//   last_voter        no voter would be left
//   bad_address       another member has the address
[[nodiscard]] CONFMAN_DECL result<configuration> enter_joint(const configuration& current,
                                                             std::span<const member_change> changes,
                                                             bool auto_leave);

// Returns the configuration after the joint phase, in which the incoming voters decide alone and the members
// of learners_next are learners. Fails with bad_change if `joint` is not joint.
[[nodiscard]] CONFMAN_DECL result<configuration> leave_joint(const configuration& joint);

// Returns the configuration after `changes`, without a joint phase. Errors: those of enter_joint, and
// bad_change if more than one voter would change.
[[nodiscard]] CONFMAN_DECL result<configuration> change_one(const configuration& current,
                                                            std::span<const member_change> changes);

// Checks the invariants of `configuration`. Fails with bad_change, which names the first broken one.
[[nodiscard]] CONFMAN_DECL failure check_configuration(const configuration& c);

// Checks `changes` against `current`, and returns the errors that make enter_joint and change_one strict.
[[nodiscard]] CONFMAN_DECL failure check_changes(const configuration& current,
                                                 std::span<const member_change> changes);

// Applies the changes in order to the incoming voters and the learners. It never fails, and may leave no
// voter. It ignores id 0, the addition of an existing member, and the removal or update of a missing one. A
// demoted voter of `base.outgoing` goes to learners_next, and votes until the joint phase ends.
[[nodiscard]] CONFMAN_DECL configuration apply_changes(configuration base,
                                                       std::span<const member_change> changes);

// Returns the joint configuration for `changes`, without calling check_changes. Errors: bad_change if
// `current` is joint or has no voter; last_voter.
[[nodiscard]] CONFMAN_DECL result<configuration> enter_joint_leniently(const configuration& current,
                                                                       std::span<const member_change> changes,
                                                                       bool auto_leave);

// Returns the configuration after `changes`, without a joint phase or check_changes. `current` may have no
// voters, as before the first member is added. Errors: bad_change if `current` is joint or more than one
// voter would change; last_voter.
[[nodiscard]] CONFMAN_DECL result<configuration> change_one_leniently(const configuration& current,
                                                                      std::span<const member_change> changes);

}  // namespace detail

}  // namespace confman

#if !defined(CONFMAN_COMPILED)
#include "confman/detail/core/impl/joint_change.ipp"
#endif
