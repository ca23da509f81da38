// The client's core sends calls to members, handles their answers, and retries or fails over.
#pragma once

#include <algorithm>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "confman/detail/client/core.hpp"

namespace confman::detail {

// A member allows a connection this many listings by default.
inline constexpr std::size_t max_listings_at_once = 8;
inline constexpr std::chrono::hours longest_snapshot{1};

// Returns the log position that gave an answer. Its index is 0 if the answer does not say.
[[nodiscard]] inline version place_of(const protocol::answer& answer) {
  return std::visit(
      [](const auto& body) -> version {
        if constexpr (requires { body.result.at; })
          return body.result.at;
        else if constexpr (std::is_same_v<decltype(body), const protocol::diff_page&>)
          return {term_t(), log_index(body.to)};
        else if constexpr (requires { body.at.index; })
          return body.at;
        else
          return {};
      },
      answer.body);
}

// Returns null unless the answer has read or written partitioned keys.
[[nodiscard]] inline const protocol::placement* placement_of(const protocol::answer& answer) {
  return std::visit(
      [](const auto& body) -> const protocol::placement* {
        if constexpr (requires { body.placed; })
          return body.placed ? &*body.placed : nullptr;
        else
          return nullptr;
      },
      answer.body);
}

// A host counts a large read of partitioned keys as a listing.
[[nodiscard]] inline bool counts_as_listing(const client_call& call) noexcept {
  return call.paged || (call.bulk && call.space == key_space::partitions &&
                        protocol::is_any_of<protocol::get, protocol::get_many>(call.request));
}

// Returns the partition that the call waits for, where max_partitions stands for several.
[[nodiscard]] inline std::optional<partition_id> awaited_partition(const client_call& call) noexcept {
  if (call.space != key_space::partitions || call.record.lasts() ||
      protocol::is_any_of<protocol::inspect_hosts, protocol::change_hosts>(call.request))
    return std::nullopt;
  return call.partition.value_or(max_partitions);
}

// Returns false if the call has to wait for earlier calls to its partition.
[[nodiscard]] inline bool fits_partition(client_call& call, const client_link& link,
                                         std::uint32_t partitions) {
  if (call.space != key_space::partitions) return true;
  if (const auto* const get = std::get_if<protocol::get>(&call.request); get && partitions != 0)
    call.partition = partition_of(get->key, partitions);
  else if (const auto* const open = std::get_if<protocol::open_session>(&call.request))
    call.partition = open->partition;
  else if (const auto* const close = std::get_if<protocol::close_session>(&call.request))
    call.partition = close->partition;
  const std::optional<partition_id> awaited = awaited_partition(call);
  if (!awaited || link.has_room_in(*awaited)) return true;
  if (!call.last)
    call.last = {errc::busy, "too many calls are waiting for " +
                                 (call.partition ? "partition " + std::to_string(*call.partition)
                                                 : "several partitions") +
                                 ": check for a partition without a leader, or allow more time"};
  return false;
}

// --- choosing a member. These return null if the call has to wait, or has failed.

CONFMAN_DECL known_member* client_core::any_member(client_call& call, turn_state& look) {
  const bool needs_leader =
      call.record.kind != call_kind::local_read && call.record.kind != call_kind::snapshot;
  if (!call.search.passed.empty()) return other_member(call, look);
  if (known_member* const to = roster_.serving(needs_leader, look.now)) {
    if (!to->leaderless_since || !std::exchange(call.prefers_leader, false)) return to;
    call.search = {{to->id}, look.now};
    return other_member(call, look);
  }
  if (known_member* const host = host_without_leader(call, look)) return host;
  if (gives_up(call, look)) return nullptr;
  look.wants_member = true;
  look.hurries = look.hurries || call.deadline != client_time::max();
  return nullptr;
}

// Fails the call if no member is worth waiting for.
CONFMAN_DECL bool client_core::gives_up(client_call& call, turn_state& look) {
  if (!look.given_up) look.given_up = roster_.given_up(look.now) ? roster_.explain() : failure();
  // An answer to a write in doubt is worth the wait.
  const bool waits = call.record.in_doubt || (look.now < call.waits_until && roster_.met_any()) ||
                     (options_.wait_for_cluster && !closes_at_);
  if (!*look.given_up || (waits && !needs_operator(look.given_up->code))) return false;
  // An expired certificate can be renewed without a restart, so an established watch waits for that.
  const bool watches = call.record.kind == call_kind::watch && call.waits_until == client_time::max();
  if (watches && look.given_up->code == errc::bad_certificate) return false;
  fail(call, *look.given_up);
  return true;
}

CONFMAN_DECL known_member* client_core::other_member(client_call& call, turn_state& look) {
  known_member* const to = roster_.besides(call.search.passed, call.search.since, look.now);
  if (!to) {
    member_search over = std::exchange(call.search, {});
    if (over.final_answer) deliver(call, std::move(*over.final_answer), look.now);
    // The client's writes must not wait until there is room for a watch. A listing gets room soon.
    else if (call.holds_writes && !call.paged && call.tries >= 2)
      fail(call, failure(call.last));
    else
      try_again(call, call.last, look.now);
    return nullptr;
  }
  const bool pauses = to->breaker.pauses(look.now);
  if (to->state == known_member::link::connected && !pauses) return to;
  if (to->state == known_member::link::none && !pauses) dial(*to, look.now);
  return nullptr;
}

CONFMAN_DECL known_member* client_core::named_member(client_call& call, turn_state& look) {
  const member_roster::way way = call.target.id
                                     ? roster_.way_to(call.target.id, call.target_since, look.now)
                                     : roster_.way_to(call.target.address, call.target_since, look.now);
  const bool is_slow = way.to && way.to->state == known_member::link::dialing &&
                       look.now - way.to->dialed_at >= member_roster::next_member;
  if (call.record.kind == call_kind::change && call.target.id && (way.none || is_slow))
    seek_behind_balancer(call.target.id, look);
  if (way.none) {
    // A leader that is gone has a successor soon.
    if (call.record.kind != call_kind::change || needs_operator(way.none.code)) {
      fail(call, way.none);
    } else {
      call.target = {};
      try_again(call, {errc::unreachable, "the leader can't be reached: " + way.none.what}, look.now);
    }
    return nullptr;
  }
  if (way.to && way.to->state == known_member::link::connected) return way.to;
  if (!way.to) {
    if (roster_.serving(false, look.now) || !gives_up(call, look)) look.wants_members = true;
  } else if (way.to->state == known_member::link::none && !way.to->breaker.pauses(look.now)) {
    dial(*way.to, look.now);
  }
  return nullptr;
}

// With two clusters among the addresses, chance would decide which one is changed. Returns false if the
// call has to wait, or has failed.
CONFMAN_DECL bool client_core::one_cluster(client_call& call, turn_state& look) {
  member_roster::comparison found = roster_.compare_addresses(look.now);
  for (; found.to_dial; found = roster_.compare_addresses(look.now)) dial(*found.to_dial, look.now);
  if (found.wait_until) look.wake_by(*found.wait_until);
  if (found.two_clusters) fail(call, found.two_clusters);
  return !found.wait_until && !found.two_clusters;
}

// Returns the bulk link for an ordinary one, or null if the call has to wait or to try elsewhere.
CONFMAN_DECL client_link* client_core::bulk_link(client_call& call, client_link& beside, client_time now) {
  if (client_link* const link = link_to(&beside.member, true)) return link->welcomed() ? link : nullptr;
  if (!beside.bulk_failure || beside.bulk_failed_at < call.waits_since) {
    dial_bulk(beside, now);
  } else if (needs_operator(beside.bulk_failure.code)) {
    fail(call, beside.bulk_failure);
  } else if (call.has_target()) {
    try_again(call, beside.bulk_failure, now);
  } else {
    call.last = beside.bulk_failure;
    pass_over(call, beside.member.id, {}, now);
  }
  return nullptr;
}

// --- sending

// A lease outlives the downgrade of a member while others renew it, so its keys must follow it there.
CONFMAN_DECL void client_core::avoid_old_member(client_call& call, const known_member& old, client_time now) {
  call.last = {errc::format_unsupported,
               old.name() + " is too old for clients' leases: upgrade all members to confman 0.3 or later"};
  const auto renews = [](const link_pointer& link) { return link->can_renew_leases(); };
  if (std::holds_alternative<protocol::open_lease>(call.request) || call.has_target() ||
      std::none_of(links_.begin(), links_.end(), renews))
    return fail(call, failure(call.last));
  pass_over(call, old.id, {}, now);
}

// Sends the call to this member, unless it has to wait.
CONFMAN_DECL void client_core::send(client_call& call, client_link& ordinary, turn_state& look) {
  if (std::holds_alternative<protocol::hello>(call.request)) return prepare_write(call, ordinary, look);
  const bool writes = call.record.kind == call_kind::write;
  const bool changes = call.record.has_effect() || call.record.kind == call_kind::lock;
  if (ordinary.welcome().version < 2 && protocol::concerns_leases(call.request))
    return avoid_old_member(call, ordinary.member, look.now);
  // Failing over would not help, because this old member prevents the upgrade of the cluster's format.
  if (ordinary.welcome().version < 2 && std::holds_alternative<protocol::control_call>(call.request))
    return fail(call,
                {errc::format_unsupported,
                 ordinary.member.name() +
                     " is too old for catalogs, fleet status and rollouts: upgrade all members to confman "
                     "0.3 or later, and then run `confman upgrade`"});
  if ((changes && !one_cluster(call, look)) || !choose_space(call, ordinary)) return;
  if (const auto* const write = std::get_if<protocol::write>(&call.request))
    if (failure wrong = validate_value(write->key, call.bytes,
                                       static_cast<std::size_t>(ordinary.welcome().max_value_bytes)))
      return fail(call, wrong);
  if (writes && !holding_writes_.empty() && *holding_writes_.begin() < call.place) return;
  client_link* const link = call.bulk ? bulk_link(call, ordinary, look.now) : &ordinary;
  if (!link || (counts_as_listing(call) && link->listings() >= max_listings_at_once)) return;
  if (!call.record.lasts() && (link->full_in == turns_ || !link->has_room(call.bytes))) {
    link->full_in = turns_;
    return;
  }
  if (!fits_partition(call, *link, ordinary.partitions)) return;
  if (writes && !(keeps_order(call, *link, look.now) && join_session(call, look.now))) return;
  call.prepare(*this, *link, look.now);
  if (call.ended) return;
  // The pong has the incarnations by which the client recognizes the other members. A status may lead the
  // client to them, and after a membership change this member may be gone before it can be asked.
  const bool needs_incarnations = std::holds_alternative<protocol::status>(call.request) ||
                                  std::holds_alternative<protocol::change_members>(call.request);
  if (needs_incarnations && !link->silent_since()) link->ping(look.now);
  transmit(call, *link, look.now);
}

CONFMAN_DECL void client_core::transmit(client_call& call, client_link& link, client_time now) {
  if (call.space == key_space::partitions) complete_for_partitions(call, link);
  // The host enforces the timeout of a backup's first piece, because it can name the partition at fault.
  if (auto* const backup = std::get_if<protocol::backup>(&call.request)) {
    using std::chrono::milliseconds;
    const auto left = std::clamp<client_time::duration>(call.deadline - now, {}, longest_snapshot);
    backup->wait_ms.reset();
    if (link.welcome().partitioned)
      backup->wait_ms = static_cast<std::uint32_t>(std::chrono::ceil<milliseconds>(left).count());
  }
  std::visit(
      [&](auto& body) {
        if constexpr (requires { body.once; }) {
          if (call.session)
            body.once = {call.session->name, call.sequence, call.session->numbers.acknowledged()};
          body.after = call.after;
        }
        if constexpr (requires { body.fresh; }) {
          if (call.space == key_space::partitions) return;
          // A linearizable read is later than all that anybody has seen.
          using level = protocol::freshness::level;
          if (!call.fresh) call.fresh = body.fresh;
          body.fresh = *call.fresh;
          if (body.fresh.kind != level::linearizable && body.fresh.token.index < seen_.index)
            body.fresh = {level::at_least, seen_};
        }
      },
      call.request);
  call.id = link.ask(call.request, {call.number, call.bytes, now, call.record.lasts() || call.direct,
                                    counts_as_listing(call), call.direct, awaited_partition(call)});
  call.link = &link;
  call.attempt = ++attempts_;
  call.listed.clear();
  link.used_at = now;
  link.evacuated = false;
  link.had_locks = link.had_locks || std::holds_alternative<protocol::lock>(call.request);
  if (call.record.kind == call_kind::snapshot)
    call.time_left = std::exchange(call.deadline, now + longest_snapshot) - now;
  wake_followers(call);
}

// --- answers, and what comes instead

CONFMAN_DECL void client_core::answered(client_call& call, protocol::answer&& answer, client_time now) {
  if (!answer.error && std::holds_alternative<protocol::use_bulk>(answer.body)) {
    (void)call.record.lost();  // The member has carried out the request, but did not send the result.
    call.redirected();
    return take_back(call, now);
  }
  if (!answer.error) return accept(call, std::move(answer), now);
  call.direct ? deliver(call, std::move(answer), now) : refused(call, std::move(answer), now);
}

// A leaderless partition must not open a host's circuit breaker, because the host still serves the others.
[[nodiscard]] inline bool waited_for_partition(const client_call& call, std::error_code code) noexcept {
  const bool backs_up_hosts = call.record.kind == call_kind::snapshot && call.link->welcome().partitioned;
  return (call.space == key_space::partitions || backs_up_hosts) &&
         (code == errc::no_leader || code == errc::timed_out || code == errc::outcome_unknown);
}

CONFMAN_DECL void client_core::refused(client_call& call, protocol::answer&& answer, client_time now) {
  known_member& from = call.link->member;
  const bool from_log = static_cast<bool>(place_of(answer).index);
  const failure why(answer.error.code, from.name() + ": " + answer.error.what);
  if (call.record.kind == call_kind::write && (!from_log || why.code == errc::busy)) {
    suspect_through_ = attempts_;
    if (is_out_of_order(call, answer, now)) {
      call.last = why;
      return take_back(call, now);
    }
  }
  const bool of_partitions = call.space == key_space::partitions;
  // The session keeps this answer, so the write needs a new number. The host has waited for the lock.
  if (of_partitions && call.record.kind == call_kind::write && why.code == errc::lock_taken) {
    if (call.session) std::exchange(call.session, nullptr)->numbers.end(call.sequence);
    call.record.in_doubt = false;
    call.last = why;
    return take_back(call, now);
  }
  // The member may have sent it twice itself, with the end of the session in between. A clock that jumps
  // forward ends a session up to 10 s early.
  const std::chrono::milliseconds lives = options_.session_time_to_live;
  const auto surely = std::min<std::chrono::milliseconds>(lives / 2, lives - std::chrono::seconds(10));
  if (why.code == errc::session_expired && now - call.began > surely) (void)call.record.lost();
  if (why.code == errc::session_expired && call.session && call.session == slot_of(call).open)
    slot_of(call).open.reset();
  // A control request may have to wait for the fleet, which is no failure of the member.
  const bool too_early =
      why.code == errc::busy && std::holds_alternative<protocol::control_call>(call.request);
  const next_step step = too_early ? next_step::again : call.record.answered(why.code, from_log);
  // Each member has its own history, and its own room for what lasts and for each partition. It may well
  // serve all other calls.
  const bool no_room = why.code == errc::busy && (call.paged || of_partitions || call.record.lasts() ||
                                                  call.record.kind == call_kind::lease);
  const bool forgotten = why.code == errc::compacted && !of_partitions &&
                         !std::holds_alternative<protocol::status>(call.request);
  const bool partition_is_down = step == next_step::elsewhere && waited_for_partition(call, why.code);
  // A backup's clock stops while a member works on it, but not while a host awaits a failed partition.
  if (partition_is_down && call.record.kind == call_kind::snapshot)
    call.time_left = std::max(call.began + options_.request_timeout, now) - now;
  const bool asks_others = call.repeatable && (no_room || forgotten || partition_is_down);
  if (step != next_step::deliver || asks_others) call.link->forget(call.id);
  if (asks_others) {
    call.last = why;
    return pass_over(call, from.id, std::move(answer), now);
  }
  switch (step) {
    case next_step::deliver:
      return accept(call, std::move(answer), now);
    case next_step::unknown:
      return fail(call, why);
    case next_step::ask_leader:
      if (const auto* const told = std::get_if<protocol::cluster_answer>(&answer.body)) {
        call.target = told->leader;
        call.target_since = now;
      }
      break;
    case next_step::elsewhere:
      blame(from, answer.error, now);
      break;
    case next_step::new_session:
    case next_step::again:
      break;
  }
  if (!call.repeatable) return fail(call, {errc::unreachable, why.what});
  // The way to the leader and a watch's way through its history are no failures.
  const bool at_once = why.code == errc::watch_lagged || (call.tries == 0 && step == next_step::ask_leader);
  try_again(call, why, now);
  if (at_once) call.waits_since = now;
}

// Handles an answer that is the call's result, or a part of it.
CONFMAN_DECL void client_core::accept(client_call& call, protocol::answer&& answer, client_time now) {
  client_link& link = *call.link;
  if (roster_.served(link.member))
    log(severity::info, {std::error_code(), link.member.name() + " is available again"});
  if (!known_to_differ(link.timeline, timeline_)) {
    if (const protocol::placement* const placed = placement_of(answer))
      saw(placed->versions, placed->timeline);
    else if (call.space != key_space::partitions)
      saw(place_of(answer));
    if (const auto* const past = std::get_if<protocol::history_page>(&answer.body);
        past && !past->changes.empty())
      saw(past->changes.back().at);
  }
  // The next change may remove the only member that the client knows.
  if (!answer.error && options_.learn_members &&
      std::holds_alternative<protocol::change_members>(call.request)) {
    if (!link.silent_since()) link.ping(now);
    send_on(link, protocol::status{}, options_.request_timeout, {});
  }
  deliver(call, std::move(answer), now);
}

CONFMAN_DECL void client_core::deliver(client_call& call, protocol::answer&& answer, client_time now) {
  if (answer.error && call.counted) {
    const bool names_it = call.record.kind == call_kind::change || call.name().empty() ||
                          (answer.error.code == errc::bad_value && words_for("call").empty()) ||
                          answer.error.what.starts_with("key ");
    answer.error = {answer.error.code, (names_it ? "" : call.name() + ": ") + answer.error.what};
    owner_.on_failure(answer.error);
  }
  call.take(*this, std::move(answer), now);
}

CONFMAN_DECL void client_core::pass_over(client_call& call, node_id whom, protocol::answer&& answer,
                                         client_time now) {
  member_search& search = call.search;
  const bool first = search.passed.empty();
  if (first) search.since = now;
  search.passed.push_back(whom);
  // A member without room may still have the history.
  if (answer.error.code == errc::compacted && (first || search.final_answer))
    search.final_answer = std::make_unique<protocol::answer>(std::move(answer));
  else
    search.final_answer.reset();
  take_back(call, now);
}

CONFMAN_DECL void client_core::take_back(client_call& call, client_time now) {
  if (call.link && call.record.kind == call_kind::snapshot) call.deadline = now + call.time_left;
  withdraw(call);
  call.waits_since = now;
  touch(call);
}

CONFMAN_DECL void client_core::try_again(client_call& call, failure why, client_time now) {
  take_back(call, now);
  call.last = std::move(why);
  call.waits_since = now + roster_.times().pause(++call.tries);
}

CONFMAN_DECL void client_core::interrupted(client_call& call, const failure& why, client_time now) {
  if (!call.record.lost() || !call.repeatable) return fail(call, why);
  call.last = why;
  call.search.since = now;
  take_back(call, now);
}

CONFMAN_DECL failure client_core::why_unserved(const client_call& call, client_time now) {
  if (call.link && call.link->member.leaderless_since)
    return {errc::no_leader, call.link->member.name() + " has no known leader"};
  // While members serve others, the call's own last attempt says more.
  return call.last && roster_.serving(true, now) ? call.last : roster_.explain();
}

CONFMAN_DECL void client_core::time_is_up(client_call& call, client_time now) {
  if (!call.link && call.search.final_answer)
    return deliver(call, std::move(*std::exchange(call.search.final_answer, nullptr)), now);
  const auto taken = std::chrono::duration_cast<std::chrono::milliseconds>(call.deadline - call.began);
  const std::string time = std::to_string(taken.count()) + " ms";
  const char* advice = "; check that a majority of the voters is running, or allow more time";
  if (partitioned_.value_or(false))
    advice =
        call.space == key_space::partitions
            ? "; each partition needs a majority of its replicas: see `confman status`, or allow more time"
            : "; the directory group needs a majority of its voters: see `confman status`, or allow more "
              "time";
  if (call.link)
    return fail(call,
                {errc::timed_out, call.link->member.name() + " had not answered after " + time + advice});
  if (call.follows && roster_.serving(true, now))
    return fail(call, {errc::busy, "gave up after " + time +
                                       ": an earlier write of this client to the same key is still pending; "
                                       "wait for that write to complete, or allow more time"});
  const client_call* const opening = call.lacks_session() ? find(slot_of(call).opening) : nullptr;
  if (opening && opening->link)
    return fail(call, {errc::no_leader, "the write was not applied: " + opening->link->member.name() +
                                            " could not open a session within " + time + advice});
  const client_call& attempted = opening && opening->last ? *opening : call;
  failure why = call.has_target() ? call.last : why_unserved(attempted, now);
  if (!why)
    why = {errc::unreachable,
           (call.target.id ? "node " + std::to_string(call.target.id.value()) : call.target.address) +
               " has not answered"};
  const bool is_promised = why.code == errc::busy || why.code == errc::unreachable ||
                           (why.code == errc::timed_out && !call.record.has_effect()) ||
                           (needs_operator(why.code) && !call.has_target());
  // The writes that wait for a session quote this error, and state their own time.
  if (!std::holds_alternative<protocol::open_session>(call.request))
    why.what = "gave up after " + time + ": " + why.what;
  fail(call, {is_promised ? why.code : make_error_code(errc::no_leader), why.what});
}

// The call waits again, and answers to its request are dropped.
CONFMAN_DECL void client_core::withdraw(client_call& call) {
  client_link* const link = std::exchange(call.link, nullptr);
  member_link::asked* const note = link ? link->find(call.id) : nullptr;
  if (!note) return;
  note->call = 0;
  if (call.direct) return link->forget(call.id);
  // A plain request counts against the member's limits until it is answered.
  if (!call.paged && !call.record.lasts()) return;
  link->forget(call.id);
  if (!call.left_to_expire) link->tell(call.id, protocol::cancel{});
}

CONFMAN_DECL void client_core::finish(client_call& call) {
  const call_pointer kept = call.shared_from_this();
  call.ended = true;
  calls_.erase(call.number);
  release(call);
  schedule_.remove(call);
  holding_writes_.erase(call.place);
  order_.remove(call);
  if (call.session) std::exchange(call.session, nullptr)->numbers.end(call.sequence);
  withdraw(call);
  wake_followers(call);
  ask_for_turn();
}

CONFMAN_DECL void client_core::fail(client_call& call, const failure& why) {
  const call_pointer kept = call.shared_from_this();
  const bool may_have_happened = call.record.in_doubt || (call.link && call.record.has_effect());
  const std::string name = call.name();
  failure told(why.code, name.empty() ? why.what : name + ": " + why.what);
  if (may_have_happened && !call.cancelled)
    told = {errc::outcome_unknown,
            (name.empty() ? "the change" : name) +
                " may or may not have happened, so check before you retry. Cause: " + why.what};
  if (call.counted && !call.cancelled) owner_.on_failure(told);
  finish(call);
  call.fail(*this, std::move(told));
}

}  // namespace confman::detail
