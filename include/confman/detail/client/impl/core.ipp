// This file has the life cycle of a client's core: the admission of calls, the turns, and the shutdown.
#pragma once

#include <new>
#include <string>
#include <system_error>
#include <utility>
#include <variant>

#include "confman/detail/client/core.hpp"

namespace confman::detail {

CONFMAN_DECL client_core::client_core(event_loop& loop, client_owner& owner, client_options o)
    : loop_(loop),
      owner_(owner),
      options_(std::move(o)),
      bad_options_(validate(options_)),
      roster_(bad_options_ ? client_options() : options_, loop.random()),
      cluster_(options_.cluster) {}

// --- any thread

CONFMAN_DECL failure client_core::reserve(client_call& call, failure wrong) {
  if (bad_options_) return bad_options_;
  if (wrong) return wrong;
  const std::size_t calls = pending_.fetch_add(1);
  const std::size_t bytes = pending_bytes_[call.bulk ? 1 : 0].fetch_add(call.bytes);
  call.counted = true;
  const bool fits = bytes == 0 || call.bytes == 0 || bytes + call.bytes <= options_.max_pending_bytes;
  if (calls < options_.max_pending_requests && fits) return {};
  release(call);
  return {errc::busy, call.name() + (call.name().empty() ? "" : ": ") + "not sent, because " +
                          std::to_string(calls) + " calls totalling " +
                          std::to_string(pending_bytes_[0] + pending_bytes_[1]) +
                          " bytes are pending; wait for some to complete, or raise "
                          "client_options.max_pending_requests or max_pending_bytes"};
}

CONFMAN_DECL void client_core::release(client_call& call) noexcept {
  if (!std::exchange(call.counted, false)) return;
  --pending_;
  pending_bytes_[call.bulk ? 1 : 0] -= call.bytes;
}

CONFMAN_DECL void client_core::log(severity how, const failure& what, event_kind kind) {
  // A watch that is not served keeps its kind whatever the cause, because callers wait for that kind.
  const bool of_security =
      kind == event_kind::client && (what.code == errc::bad_certificate || what.code == errc::tls_mismatch ||
                                     what.code == errc::not_allowed);
  owner_.on_event({how, of_security ? event_kind::security : kind, what.code, one_line(what.what)});
}

// --- calls arrive

CONFMAN_DECL void client_core::submit(std::uint64_t number, call_pointer call, failure wrong) {
  wrong = closes_at_ || shut_ ? client_has_ended() : reserve(*call, std::move(wrong));
  call->number = number;
  if (!wrong) return admit(call);
  owner_.on_failure(wrong);
  call->fail(*this, std::move(wrong));
}

CONFMAN_DECL void client_core::admit(const call_pointer& call) {
  call->began = call->target_since = call->waits_since = loop_.now();
  call->deadline = call->began + options_.request_timeout + std::chrono::seconds(call->bytes >> 20);
  call->place = call->urgent ? ++last_urgent_place_ : ++last_place_;
  try {
    calls_.emplace_hint(calls_.end(), call->number, call);
  } catch (const std::bad_alloc&) {
    release(*call);  // recover() follows, but will not find this call.
    call->fail(*this, {std::make_error_code(std::errc::not_enough_memory), "out of memory"});
    throw;
  }
  order_.add(*call);
  call->admitted(*this);
  if (call->holds_writes) holding_writes_.insert(call->place);
  touch(*call);
}

CONFMAN_DECL std::uint64_t client_core::add_own(call_kind kind, protocol::request_body request,
                                                done_function done) {
  const auto call = std::make_shared<single_call>(kind, std::move(request), std::move(done));
  call->number = next_number();
  admit(call);
  return call->number;
}

CONFMAN_DECL std::uint64_t client_core::send_on(client_link& link, protocol::request_body request,
                                                std::chrono::milliseconds timeout, done_function done) {
  client_call& call = *find(add_own(call_kind::local_read, std::move(request), std::move(done)));
  call.direct = true;
  call.repeatable = false;
  call.deadline = call.began + timeout;
  transmit(call, link, call.began);
  return call.number;
}

CONFMAN_DECL client_call* client_core::find(std::uint64_t number) const noexcept {
  const auto found = calls_.find(number);
  return found == calls_.end() ? nullptr : found->second.get();
}

CONFMAN_DECL void client_core::visit(std::uint64_t number, const call_visitor& work) {
  client_call* const found = find(number);
  if (!found) return;
  const call_pointer call = found->shared_from_this();
  work(*this, *call);
  touch(*call);
}

CONFMAN_DECL void client_core::with(std::uint64_t number, call_visitor work) noexcept {
  try {
    loop_.post([weak = weak_from_this(), number, later = std::move(work)] {
      if (const std::shared_ptr<client_core> self = weak.lock()) self->visit(number, later);
    });
  } catch (const std::bad_alloc&) {
    return;  // The call keeps its deadline.
  }
}

CONFMAN_DECL void client_core::cancel(std::uint64_t number) noexcept {
  with(number, [](client_core& core, client_call& call) {
    core.cancel_now(call.number, std::make_error_code(std::errc::operation_canceled));
  });
}

CONFMAN_DECL void client_core::cancel_now(std::uint64_t number, std::error_code aborted) {
  client_call* const call = find(number);
  if (!call || call->held) return;
  call->cancelled = true;
  fail(*call, {aborted,
               "the call was cancelled; if it had already sent a change, that change may still be applied"});
}

CONFMAN_DECL void client_core::saw(version at) {
  if (at.term <= seen_.term && at.index <= seen_.index) return;
  seen_ = {std::max(seen_.term, at.term), std::max(seen_.index, at.index)};
  owner_.on_seen(seen_);
}

// --- turns

CONFMAN_DECL void client_core::touch(client_call& call) {
  if (call.ended) return;
  schedule_.touch(call);
  ask_for_turn();
}

CONFMAN_DECL void client_core::ask_for_turn() {
  if (turn_asked_ || shut_) return;
  if (!loop_.post([self = shared_from_this()] { self->turn(); })) throw std::bad_alloc();
  turn_asked_ = true;
}

CONFMAN_DECL void client_core::turn() {
  turn_asked_ = false;
  if (shut_) return;
  ++turns_;
  turn_state look{loop_.now()};
  each_link([&](client_link& link) { check_silence(link, look); });
  each_link([&](client_link& link) { check_leader(link, look); });
  each_link([&](client_link& link) { check_replacement(link, look); });
  schedule_.touch_due(look.now);
  dispatch(look);
  if (closes_at_ && (calls_.empty() || look.now >= *closes_at_)) return shut_down();
  if (closes_at_) look.wake_by(*closes_at_);
  find_members(look);
  for (auto& [key, slot] : sessions_) {
    if (!slot.open || !slot.open->numbers.idle()) continue;
    // Closing it is cheaper than keeping it alive for a write that may never come.
    const client_time unused = slot.open->used_at + options_.session_time_to_live / 2;
    look.now >= unused ? close_session(slot) : look.wake_by(unused);
  }
  each_link([&](client_link& link) { keep_up(link, look); });
  roster_.tidy(look.now);
  look.wake_by(std::min(schedule_.next_due(), roster_.next_change(look.now)));

  // A timer that is too early costs one turn, whereas moving it would cost a system call per request.
  if (look.wake == client_time::max() || (timer_due_ && *timer_due_ <= look.wake)) return;
  if (!timer_)
    timer_ = loop_.make_timer([this] {
      timer_due_.reset();
      ask_for_turn();  // The turn then follows the answers that have arrived meanwhile.
    });
  timer_->set(look.wake);
  timer_due_ = look.wake;
}

// Tries the waiting calls in their order. If a call has to wait, so does the rest of its queue.
CONFMAN_DECL void client_core::dispatch(turn_state& look) {
  for (;;) {
    while (const call_pointer changed = schedule_.next_touched()) review(*changed, look.now);
    client_call* const first = schedule_.first(turns_);
    if (!first) return schedule_.drop_empty_queues();
    const call_pointer call = first->shared_from_this();
    call_queue* const queue = call->queue;
    if (const known_member* const to =
            call->has_target() ? named_member(*call, look) : any_member(*call, look))
      send(*call, *link_to(to), look);
    if (call->touched) continue;
    review(*call, look.now);
    if (call->queue == queue) queue->blocked_in = turns_;
  }
}

// Enforces the call's deadline, and brings its entries in the schedule up to date.
CONFMAN_DECL void client_core::review(client_call& call, client_time now) {
  if (call.ended) return;
  if (!call.holds_writes) holding_writes_.erase(call.place);
  client_time due = call.deadline;
  if (call.link && due != client_time::max()) due += std::chrono::seconds(call.link->arriving_bytes() >> 20);
  if (now >= due) return time_is_up(call, now);
  due = std::min(due, call.look(*this, now));
  if (call.ended) return;
  const bool pauses = !call.link && call.tries != 0 && now < call.waits_since;
  if (pauses) due = std::min(due, call.waits_since);
  if (!call.link && now < call.waits_until) due = std::min(due, call.waits_until);
  call.link || call.follows || pauses ? schedule_.dequeue(call) : schedule_.enqueue(call, now);
  schedule_.set_due(call, due);
}

// --- the end

// After a lack of memory or descriptors, nobody knows what was sent.
CONFMAN_DECL void client_core::recover() {
  const failure why(std::make_error_code(std::errc::not_enough_memory),
                    "the client ran out of memory or file descriptors; raise the limits of the process");
  // finish() must not post, send or touch, because without memory for that it would lose the call.
  turn_asked_ = true;
  for (const auto& [number, call] : calls_) {
    call->followers.clear();
    if (std::exchange(call->link, nullptr)) (void)call->record.lost();
  }
  while (!links_.empty()) drop(*link_pointer(links_.back()));
  while (!calls_.empty()) fail(*calls_.begin()->second, why);
  turn_asked_ = false;
  timer_due_.reset();
  closes_at_ ? shut_down() : ask_for_turn();
}

CONFMAN_DECL void client_core::close() {
  closes_at_ = loop_.now() + options_.close_timeout;
  wants_standby_ = false;
  for (const auto& [number, call] : std::map(calls_)) {
    // A session that is being opened has to be closed, too.
    const bool opens = call->link && std::holds_alternative<protocol::open_session>(call->request);
    const bool closes = std::holds_alternative<protocol::close_session>(call->request) ||
                        std::holds_alternative<protocol::close_lease>(call->request);
    if (call->ended || opens || closes) continue;
    call->client_ends();
    if (!call->ended) fail(*call, client_has_ended());
  }
  // The answer shows that the member has read what releases the locks.
  for (const link_pointer& link : links_)
    if (link->had_locks && link->member.state == known_member::link::connected)
      send_on(*link, protocol::ping{}, options_.close_timeout, {});
  for (auto& [key, slot] : sessions_)
    if (slot.open) close_session(slot);
  ask_for_turn();
}

CONFMAN_DECL void client_core::shut_down() {
  if (std::exchange(shut_, true)) return;
  const std::shared_ptr<client_core> self = shared_from_this();
  schedule_ = {};
  order_ = {};
  std::exchange(calls_, {}).clear();
  while (!links_.empty()) drop(*link_pointer(links_.back()));
  timer_.reset();
  on_new_timeline_ = nullptr;
  owner_.on_closed();
}

}  // namespace confman::detail
