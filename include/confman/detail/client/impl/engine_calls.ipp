// The client's engine sends calls to members, handles their answers, and retries or fails over.
#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include "confman/detail/client/engine.hpp"

namespace confman::detail {

// As many as a member allows a connection by default.
inline constexpr std::size_t max_listings_at_once = 8;
inline constexpr std::chrono::hours longest_snapshot{1};

// The place in the log that gave an answer; index 0: it doesn't say.
[[nodiscard]] inline version place_of(const protocol::answer& answer) {
  return std::visit(
      [](const auto& body) -> version {
        if constexpr (requires { body.result.at; })
          return body.result.at;
        else if constexpr (requires { body.at.index; })
          return body.at;
        else
          return {};
      },
      answer.body);
}

[[nodiscard]] inline bool fits(const protocol::request_body& request, const protocol::answer& answer) {
  return std::visit(
      [&](const auto& body) {
        using type = std::decay_t<decltype(body)>;
        if constexpr (requires { typename type::answer_type; })
          return std::holds_alternative<typename type::answer_type>(answer.body);
        else
          return false;
      },
      request);
}

// Each page gives a list more time, so one whose pages don't get on would never end.
[[nodiscard]] inline bool makes_progress(client_call& call, const protocol::answer& answer) {
  const auto* const page = std::get_if<protocol::list_page>(&answer.body);
  if (!page) return true;
  std::string_view greatest = page->entries.empty() ? std::string_view() : page->entries.back().key();
  if (!page->directories.empty()) greatest = std::max<std::string_view>(greatest, page->directories.back());
  if (greatest.empty()) return answer.last;
  return std::exchange(call.listed, std::string(greatest)) < greatest;
}

CONFMAN_DECL std::uint64_t client_engine::add_own(call_kind kind, protocol::request_body request,
                                                  which_member target,
                                                  std::function<void(protocol::answer&&)> done) {
  if (!done) done = [](protocol::answer&&) {};
  const auto call = std::make_shared<single_call>(kind, std::move(request), std::string(), std::move(done));
  call->number = next_number();
  call->target = std::move(target);
  admit(call);
  return call->number;
}

// --- what a turn does

CONFMAN_DECL void client_engine::look_at_sent(client_call& call, turn_state& look) {
  if (call.deadline != client_time::max()) {
    const client_time deadline = call.deadline + std::chrono::seconds(call.link->arriving_bytes() >> 20);
    if (look.now >= deadline) return time_is_up(call);
    look.wake_by(deadline);
  }
  look.writes_wait = look.writes_wait || call.holds_writes;
  const known_member& at = call.link->member;
  const bool may_move = call.repeatable && !call.has_target() && call.record.kind != call_kind::change &&
                        call.record.kind != call_kind::snapshot;
  // Only for a better member: this one may still say that a write was certainly not applied.
  if (may_move && roster_.cut_off(at, look.now)) {
    if (roster_.serving(true, look.now))
      return interrupted(call, {errc::no_leader, at.name() + " has no known leader"}, look.now);
    look.wants_member = true;
    look.hurries = look.hurries || !call.record.lasts();
  }
  look.wake_by(call.look_after(*this, look.now));
}

CONFMAN_DECL void client_engine::look_at_waiting(client_call& call, turn_state& look) {
  if (look.now >= call.deadline) return time_is_up(call);
  look.wake_by(call.deadline);
  look.wake_by(call.look_while_waiting(*this, look.now));
  look.writes_wait = look.writes_wait || call.holds_writes;
  if (look.now < call.not_before) return look.wake_by(call.not_before);
  if (const known_member* const to = call.has_target() ? named_member(call, look) : any_member(call, look))
    send(call, *links_.at(to), look);
}

CONFMAN_DECL known_member* client_engine::any_member(client_call& call, turn_state& look) {
  const bool needs_leader =
      call.record.kind != call_kind::local_read && call.record.kind != call_kind::snapshot;
  if (!call.search.passed.empty()) return other_member(call, look);
  if (known_member* const to = roster_.serving(needs_leader, look.now)) {
    if (!to->leaderless_since || !std::exchange(call.prefers_leader, false)) return to;
    call.search = {{to->id}, look.now};
    return other_member(call, look);
  }
  if (!look.given_up) look.given_up = roster_.given_up(look.now) ? roster_.explain() : failure();
  // An answer to a write in doubt is worth the wait.
  const bool waits = call.record.in_doubt || (look.now < call.waits_until && roster_.met_any());
  if (*look.given_up && (!waits || needs_operator(look.given_up->code))) {
    fail(call, *look.given_up);
    return nullptr;
  }
  look.wants_member = true;
  look.hurries = look.hurries || call.deadline != client_time::max();
  return nullptr;
}

CONFMAN_DECL known_member* client_engine::other_member(client_call& call, turn_state& look) {
  known_member* const to = roster_.besides(call.search.passed, call.search.since, look.now);
  if (!to) {
    member_search over = std::exchange(call.search, {});
    if (over.final_answer) deliver(call, *std::move(over.final_answer), look.now);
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
  look.wake_by(look.now + std::chrono::milliseconds(10));
  return nullptr;
}

CONFMAN_DECL known_member* client_engine::named_member(client_call& call, turn_state& look) {
  const member_roster::way way = call.target.id
                                     ? roster_.way_to(call.target.id, call.target_since, look.now)
                                     : roster_.way_to(call.target.address, call.target_since, look.now);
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
  look.wake_by(look.now + std::chrono::milliseconds(10));
  if (!way.to) {
    if (roster_.given_up(look.now) && !roster_.serving(false, look.now))
      fail(call, roster_.explain());
    else
      look.wants_members = true;
  } else if (way.to->state == known_member::link::none && !way.to->breaker.pauses(look.now)) {
    dial(*way.to, look.now);
  }
  return nullptr;
}

// With two clusters among the addresses, chance would decide which one is changed. False: the call has to
// wait, or has failed.
CONFMAN_DECL bool client_engine::one_cluster(client_call& call, turn_state& look) {
  member_roster::comparison found = roster_.compare_addresses(look.now);
  for (; found.to_dial; found = roster_.compare_addresses(look.now)) dial(*found.to_dial, look.now);
  if (found.wait_until) look.wake_by(*found.wait_until);
  if (found.two_clusters) fail(call, found.two_clusters);
  return !found.wait_until && !found.two_clusters;
}

CONFMAN_DECL void client_engine::send(client_call& call, member_link& link, turn_state& look) {
  const bool writes = call.record.kind == call_kind::write;
  const bool changes = writes || call.record.kind == call_kind::change || call.record.kind == call_kind::lock;
  if (changes && !one_cluster(call, look)) return;
  if (writes && std::holds_alternative<protocol::write>(call.request))
    if (failure wrong = validate_value(std::get<protocol::write>(call.request).key, call.bytes,
                                       static_cast<std::size_t>(link.welcome().max_value_bytes)))
      return fail(call, wrong);
  if (writes && (look.writes_wait || !join_session(call, look.now))) return;
  if (call.paged && link.listings() >= max_listings_at_once) return;
  if (!call.record.lasts() && (look.full == &link || !link.has_room(call.bytes))) {
    // The writes that wait for a session don't get here, so its opening never waits behind them.
    look.full = &link;
    return;
  }
  call.prepare(look.now);
  std::visit(
      [&](auto& body) {
        if constexpr (requires { body.once; })
          body.once = {call.session->name, call.sequence, call.session->numbers.acknowledged()};
        if constexpr (requires { body.fresh; }) {
          // A linearizable read is later than all that anybody has seen.
          using level = protocol::freshness::level;
          const version least = seen();
          if (!call.fresh) call.fresh = body.fresh;
          body.fresh = *call.fresh;
          if (body.fresh.kind != level::linearizable && body.fresh.token.index < least.index)
            body.fresh = {level::at_least, least};
        }
      },
      call.request);
  // The pong has the incarnations by which the client recognizes the other members. A status may lead the
  // client to them, and after a membership change this member may be gone before it can be asked.
  const bool needs_incarnations = std::holds_alternative<protocol::status>(call.request) ||
                                  std::holds_alternative<protocol::change_members>(call.request);
  if (needs_incarnations && !link.silent_since()) link.ping(look.now);
  call.id = link.ask(call.request, {call.number, call.bytes, look.now, call.record.lasts(), call.paged});
  call.link = &link;
  call.listed.clear();
  link.used_at = look.now;
  link.had_locks = link.had_locks || call.record.kind == call_kind::lock;
  if (call.record.kind == call_kind::snapshot)
    call.time_left = std::exchange(call.deadline, look.now + longest_snapshot) - look.now;
}

// --- answers, and what comes instead

CONFMAN_DECL void client_engine::answered(client_call& call, protocol::answer&& answer, client_time now) {
  known_member& from = call.link->member;
  const version at = place_of(answer);
  const failure why(answer.error.code, answer.error ? from.name() + ": " + answer.error.what : std::string());
  // The member may have sent it twice itself, with the end of the session in between. A clock that jumps
  // forward ends a session up to 10 s early.
  const std::chrono::milliseconds lives = options_.session_time_to_live;
  const auto surely = std::min<std::chrono::milliseconds>(lives / 2, lives - std::chrono::seconds(10));
  if (why.code == errc::session_expired && now - call.began > surely) (void)call.record.lost();
  if (why.code == errc::session_expired && session_ && call.session == session_) session_.reset();
  next_step step = call.record.answered(why.code, static_cast<bool>(at.index));
  // Each member has its own history, and its own room for what lasts. It may well serve all other calls.
  const bool no_room = why.code == errc::busy && (call.paged || call.record.lasts());
  const bool forgotten =
      why.code == errc::compacted && !std::holds_alternative<protocol::status>(call.request);
  if (call.repeatable && (no_room || forgotten)) {
    call.last = why;
    return pass_over(call, from, std::move(answer), now);
  }
  if (step != next_step::deliver) call.link->forget(call.id);
  switch (step) {
    case next_step::deliver:
      if (roster_.served(from)) log(severity::info, {std::error_code(), from.name() + " is available again"});
      saw(at);
      // The next change may remove the only member that the client knows.
      if (!answer.error && options_.learn_members &&
          std::holds_alternative<protocol::change_members>(call.request))
        add_own(call_kind::local_read, protocol::status{}, from.address, {});
      return deliver(call, std::move(answer), now);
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
  if (at_once) call.not_before = now;
}

CONFMAN_DECL void client_engine::deliver(client_call& call, protocol::answer&& answer, client_time now) {
  if (answer.error && call.counted) {
    const bool names_it = call.record.kind == call_kind::change || answer.error.what.starts_with("key ");
    answer.error = noted({answer.error.code, (names_it ? "" : call.what + ": ") + answer.error.what});
  }
  call.take(*this, std::move(answer), now);
}

CONFMAN_DECL void client_engine::pass_over(client_call& call, const known_member& whom,
                                           protocol::answer&& answer, client_time now) {
  member_search& search = call.search;
  const bool first = search.passed.empty();
  if (first) search.since = now;
  search.passed.push_back(whom.id);
  // A member without room may still have the history.
  if (answer.error.code == errc::compacted && (first || search.final_answer))
    search.final_answer = std::move(answer);
  else
    search.final_answer.reset();
  call.link->forget(call.id);
  take_back(call, now);
}

CONFMAN_DECL void client_engine::take_back(client_call& call, client_time now) {
  if (call.link && call.record.kind == call_kind::snapshot) call.deadline = now + call.time_left;
  withdraw(call);
  ask_for_turn();
}

CONFMAN_DECL void client_engine::try_again(client_call& call, failure why, client_time now) {
  take_back(call, now);
  call.last = std::move(why);
  call.not_before = now + roster_.times().pause(++call.tries);
}

CONFMAN_DECL void client_engine::interrupted(client_call& call, const failure& why, client_time now) {
  if (!call.record.lost() || !call.repeatable) return fail(call, why);
  call.last = why;
  call.search.since = now;
  take_back(call, now);
}

CONFMAN_DECL void client_engine::time_is_up(client_call& call) {
  if (!call.link && call.search.final_answer)
    return deliver(call, *std::exchange(call.search.final_answer, {}), call.deadline);
  const auto taken = std::chrono::duration_cast<std::chrono::milliseconds>(call.deadline - call.began);
  const std::string after = " after " + std::to_string(taken.count()) + " ms";
  if (call.link)
    return fail(
        call, {errc::timed_out, call.link->member.name() + " had not answered" + after +
                                    "; check that a majority of the members is running, or allow more time"});
  if (const auto opening = calls_.find(opening_); call.record.kind == call_kind::write && !call.session &&
                                                  opening != calls_.end() && opening->second->link)
    return fail(call, {errc::no_leader,
                       "the write was not applied: " + opening->second->link->member.name() +
                           " could not open a session within " + std::to_string(taken.count()) + " ms" +
                           "; check that a majority of the members is running, or allow more time"});
  const client_time now = std::chrono::steady_clock::now();
  failure why = roster_.explain();
  // While members serve others, the call's own last try says more.
  if (call.has_target() || (call.last && roster_.serving(true, now))) {
    const std::string who =
        call.target.id ? "node " + std::to_string(call.target.id.value()) : call.target.address;
    why = call.last ? call.last : failure(errc::unreachable, who + " has not answered");
    const bool is_promised = why.code == errc::busy || why.code == errc::unreachable ||
                             (why.code == errc::timed_out && !call.record.has_effect());
    if (!is_promised) why.code = errc::no_leader;
  }
  fail(call, {why.code, "gave up" + after + ": " + why.what});
}

// The call waits again, and answers to its request are dropped.
CONFMAN_DECL void client_engine::withdraw(client_call& call) {
  member_link* const link = std::exchange(call.link, nullptr);
  member_link::asked* const note = link ? link->find(call.id) : nullptr;
  if (!note) return;
  note->call = 0;
  if (!call.paged && !call.record.lasts())
    return;  // it counts against the member's bounds until it is answered
  link->forget(call.id);
  if (!call.left_to_expire) link->tell(call.id, protocol::cancel{});
}

CONFMAN_DECL void client_engine::finish(client_call& call) {
  calls_.erase(call.number);
  if (std::exchange(call.counted, false)) {
    const std::lock_guard lock(mutex_);
    --pending_;
    pending_bytes_ -= call.bytes;
  }
  leave_session(call);
  withdraw(call);
  ask_for_turn();
}

CONFMAN_DECL void client_engine::fail(client_call& call, const failure& why) {
  const bool may_have_happened = call.record.in_doubt || (call.link && call.record.has_effect());
  const bool aborted = why.code == asio::error::operation_aborted;
  failure told(why.code, call.what.empty() ? why.what : call.what + ": " + why.what);
  if (may_have_happened && !aborted)
    told = {errc::outcome_unknown,
            call.what + " may or may not have happened, so check before you retry. Cause: " + why.what};
  if (call.counted && !aborted) noted(told);
  finish(call);
  call.fail(*this, std::move(told));
}

// --- the session

// False: the write has to wait.
CONFMAN_DECL bool client_engine::join_session(client_call& call, client_time now) {
  // Only the session that may have an answer to it can tell.
  if (call.record.in_doubt) return true;
  if (call.session != session_) leave_session(call);
  if (!session_) {
    const auto time_to_live = static_cast<std::uint64_t>(options_.session_time_to_live.count());
    if (!calls_.contains(opening_))
      opening_ = add_own(call_kind::read, protocol::open_session{time_to_live}, {},
                         [this](protocol::answer&& answer) { session_opened(std::move(answer)); });
    return false;
  }
  if (!call.session) {
    call.sequence = session_->numbers.begin();
    if (call.sequence == 0) return false;
    call.session = session_;
  }
  session_->used_at = now;
  return true;
}

CONFMAN_DECL void client_engine::leave_session(client_call& call) noexcept {
  if (call.session) call.session->numbers.end(call.sequence);
  call.session.reset();
}

CONFMAN_DECL void client_engine::session_opened(protocol::answer&& answer) {
  if (!answer.error) {
    session_ = std::make_shared<write_session>();
    session_->name = std::get<protocol::session_answer>(answer.body).session;
    session_->used_at = std::chrono::steady_clock::now();
    if (closes_at_) close_session();
    return;
  }
  const std::error_code code = answer.error.code;
  // After these each write has its own time, and asks for another.
  if (code == errc::timed_out || code == errc::no_leader || code == errc::busy || code == errc::unreachable)
    return;
  for (const auto& [number, call] : std::map(calls_))
    if (call->record.kind == call_kind::write && !call->session) fail(*call, answer.error);
}

CONFMAN_DECL void client_engine::close_session() {
  add_own(call_kind::read, protocol::close_session{std::exchange(session_, nullptr)->name}, {}, {});
}

}  // namespace confman::detail
