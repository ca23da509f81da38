// The client's core keeps writes of a key in order, and numbers them in sessions.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>
#include <variant>

#include "confman/detail/client/core.hpp"

namespace confman::detail {

// The cluster may be upgraded while the connection lasts, so the client tries ordered writes again.
inline constexpr std::chrono::seconds order_refusal_lasts{30};

// Sets call.after, or makes the call wait for a predecessor and returns false.
CONFMAN_DECL bool client_core::keeps_order(client_call& call, const client_link& link, client_time now) {
  call.after = 0;
  const write_order::predecessors earlier = order_.before(call);
  if (!earlier.newest) return true;
  const client_call& last = *earlier.newest;
  const bool member_orders = link.welcome().version >= 2 && now >= link.unordered_until && !link.bulk &&
                             call.space != key_space::partitions;
  const bool same_session = last.session == (call.record.in_doubt ? call.session : slot_of(call).open);
  // Behind a suspect attempt the write would be refused too, and so would each that is queued behind it.
  if (!earlier.second && member_orders && last.link == &link && same_session &&
      last.attempt > suspect_through_) {
    call.after = last.sequence;
    return true;
  }
  (earlier.second ? earlier.second : earlier.newest)->followers.push_back(call.number);
  call.follows = true;
  return false;
}

// Returns whether the error may be due to the predecessor that the write has named. That is no failure of
// the member, and the write needs no pause, because it now waits for its predecessor.
CONFMAN_DECL bool client_core::is_out_of_order(client_call& call, const protocol::answer& answer,
                                               client_time now) {
  const bool unsupported = answer.error.code == errc::format_unsupported;
  if (call.after == 0 || (!unsupported && answer.error.code != errc::busy)) return false;
  if (unsupported) call.link->unordered_until = now + order_refusal_lasts;
  return true;
}

CONFMAN_DECL void client_core::wake_followers(client_call& call) {
  for (const std::uint64_t number : std::exchange(call.followers, {}))
    if (client_call* const follower = find(number); follower && std::exchange(follower->follows, false))
      touch(*follower);
}

CONFMAN_DECL void client_core::open_session(session_slot& slot) {
  if (slot.open || find(slot.opening)) return;
  const auto time_to_live = static_cast<std::uint64_t>(options_.session_time_to_live.count());
  slot.opening = add_own(call_kind::read, protocol::open_session{time_to_live, slot.partition},
                         [this, &slot](protocol::answer&& answer) { session_opened(slot, answer); });
}

CONFMAN_DECL void client_core::dial_given() {
  if (closes_at_ || shut_) return;
  while (known_member* const other = roster_.compare_addresses(loop_.now()).to_dial)
    dial(*other, loop_.now());
}

// Answers a call for a hello with the welcome of the member that serves from now on. That is the leader if it
// is connected, because another member needs a further round trip for each read and write.
CONFMAN_DECL void client_core::prepare_write(client_call& call, const client_link& first, turn_state& look) {
  if (!one_cluster(call, look)) return;
  const client_link* best = &first;
  for (const link_pointer& link : links_)
    if (link->of_cluster && !link->bulk && link->member.id == first.welcome().leader) best = link.get();
  roster_.prefer(best->member);
  if (!best->welcome().partitioned || options_.config_space) open_session(sessions_[{std::nullopt, false}]);
  deliver(call, {.body = best->welcome()}, look.now);
}

// Returns false if the write has to wait.
CONFMAN_DECL bool client_core::join_session(client_call& call, client_time now) {
  // Only the session that may have an answer to the write can tell its outcome.
  if (call.record.in_doubt || call.record.sessionless) return true;
  session_slot& slot = slot_of(call);
  // The write's old number stays unacknowledged, or a successor that names it could be applied first.
  if (call.session != slot.open) call.session.reset();
  if (!slot.open) {
    open_session(slot);
    return false;
  }
  if (!call.session) {
    call.sequence = slot.open->numbers.begin();
    if (call.sequence == 0) return false;
    call.session = slot.open;
  }
  slot.open->used_at = now;
  return true;
}

// Returns the next hello's hint for the session that the oldest waiting write needs. The write and the
// request for the session still wait for the welcome, and for all checks of the cluster's identity.
CONFMAN_DECL protocol::session_hint client_core::announce_session() const {
  const timeline_id timeline = pinned_.timeline ? pinned_.timeline : timeline_;
  // Without a timeline, a member cannot tell whether it belongs to the cluster that the client requires.
  if (!timeline && (pinned_.is_set() || roster_.knows_cluster())) return {};
  const auto is_open = [](const auto& each) { return each.second.open != nullptr; };
  if (!links_.empty() || std::any_of(sessions_.begin(), sessions_.end(), is_open)) return {};
  for (const auto& [number, call] : calls_) {
    if (call->record.kind != call_kind::write || call->record.in_doubt) continue;
    const auto* const write = std::get_if<protocol::write>(&call->request);
    return {static_cast<std::uint64_t>(options_.session_time_to_live.count()), timeline,
            options_.config_space, write ? std::optional(key_hash(write->key)) : std::nullopt};
  }
  return {};
}

CONFMAN_DECL void client_core::session_opened(session_slot& slot, const protocol::answer& answer) {
  if (!answer.error) {
    slot.open = std::make_shared<write_session>();
    slot.open->name = std::get<protocol::session_answer>(answer.body).session;
    slot.open->used_at = loop_.now();
    if (closes_at_) close_session(slot);
    return;
  }
  const std::error_code code = answer.error.code;
  // After these errors each write keeps its own deadline, and asks for another session.
  const bool is_temporary =
      code == errc::timed_out || code == errc::no_leader || code == errc::busy || code == errc::unreachable;
  for (const auto& [number, call] : std::map(calls_)) {
    if (call->ended || !call->lacks_session() || &slot_of(*call) != &slot) continue;
    if (is_temporary)
      call->last = {code, "no session could be opened for it: " + answer.error.what};
    else
      fail(*call, answer.error);
  }
}

CONFMAN_DECL void client_core::close_session(session_slot& slot) {
  add_own(call_kind::read, protocol::close_session{std::exchange(slot.open, nullptr)->name, slot.partition},
          {});
}

}  // namespace confman::detail
