#pragma once

#include <algorithm>
#include <utility>

#include "confman/detail/map/intents.hpp"
#include "confman/detail/map/transaction_items.hpp"
#include "confman/detail/partition/routing/route_writes.hpp"

namespace confman::detail {

// --- sessions ---

inline route_writes::partition_session& route_writes::session_of(partition_id partition) {
  if (sessions_.empty()) sessions_.resize(links_.partitions());
  return sessions_[partition];
}

// Preconditions: the session has room, and the command has its time.
inline void route_writes::number(call& c, command_view command) {
  partition_session& s = session_of(c.partition);
  command.session = c.session = s.id;
  command.sequence = c.sequence = s.next++;
  command.acknowledged = s.acknowledged;
  c.command = encode(command);
  c.now = stage::writing;
  c.in_doubt = false;
  send(c);
}

inline void route_writes::queue(call& c) {
  if (c.of_caller) {
    c.now = stage::writing;
    return send(c);
  }
  c.now = stage::unnumbered;
  calls_.rename(c);
  session_of(c.partition).unnumbered.push_back(c.id);
  drain(c.partition);
}

inline void route_writes::drain(partition_id partition) {
  partition_session& s = session_of(partition);
  while (!s.unnumbered.empty()) {
    call* const c = calls_.find(s.unnumbered.front());
    if (c && !s.has_room()) break;
    s.unnumbered.pop_front();
    if (!c) continue;
    command_view command = *decode(c->command);
    command.timestamp = links_.clock.now().micros();
    number(*c, command);
  }
  if (s.unnumbered.empty() || s.id != 0 || s.opening) return;
  s.opening = true;
  command_view open;
  open.kind = command_kind::session_open;
  open.time_to_live_ms = session_ttl_ms;
  open.author = links_.self;
  open.timestamp = links_.clock.now().micros();
  const tick_count deadline = calls_.find(s.unnumbered.front())->deadline;
  call& c = calls_.add();
  c.partition = partition;
  c.deadline = std::max(deadline, links_.below.now() + 2 * links_.options.resend_ticks);
  c.now = stage::opening;
  c.command = encode(open);
  c.done = [this, partition](const stamped_result& opened) {
    partition_session& fresh = sessions_[partition];
    fresh.opening = false;
    fresh.id = opened.code ? 0 : opened.revision;
    fresh.used_at = links_.clock.now().micros();
    fresh.next = fresh.acknowledged = 1;
    fresh.ended.reset();
    drain(partition);
  };
  send(c);
}

// The cluster may forget the answer. A try that is still on its way is refused from then on.
inline void route_writes::release(call& c) {
  partition_session& s = session_of(c.partition);
  if (c.large) drop_pieces(c);
  if (std::exchange(c.has_upload, false)) --s.uploads;
  const std::uint64_t sequence = std::exchange(c.sequence, 0);
  if (sequence == 0 || c.session != s.id) return;
  s.ended[sequence % max_kept_answers] = true;
  for (; s.ended[s.acknowledged % max_kept_answers]; ++s.acknowledged)
    s.ended[s.acknowledged % max_kept_answers] = false;
  if (!s.unnumbered.empty()) drain(c.partition);
}

// --- uploads ---

// A partition has room for max_uploads, and more would push each other out again and again. A write that has
// its number doesn't wait: those that upload may be waiting for room in the session.
inline bool route_writes::may_upload(call& c) {
  constexpr std::size_t most_of_one_host = 8;
  if (c.has_upload || c.sequence != 0) return true;
  partition_session& s = session_of(c.partition);
  const std::size_t hosts = links_.below.shards().hosts.size();
  if (s.uploads >= most_of_one_host || (s.uploads != 0 && (s.uploads + 1) * hosts > max_uploads))
    return false;
  ++s.uploads;
  return c.has_upload = true;
}

// The write itself follows the last piece at once.
inline void route_writes::send_pieces(call& c) {
  if (!may_upload(c)) return void(c.refusal = errc::busy);
  upload& u = *c.large;
  const node_id to = links_.choose(c, false);
  for (; u.progress.may_send(); u.progress.advance()) {
    if (u.progress.is_last(u.progress.next())) {
      u.progress.advance();
      if (c.sequence == 0) return queue(c);
      c.now = stage::writing;
      return send(c);
    }
    // Each upload may have one piece in flight even if the shared window is full. Otherwise an upload to a
    // partition without a leader could fill the window and block all other uploads.
    if ((!u.in_flight.empty() && !window_.has_room()) || !has_room(to)) return;
    command_view command = u.progress.next_piece(*decode(c.command), u.value.view());
    command.timestamp = links_.clock.now().micros();
    call& piece = calls_.add();
    piece.now = stage::piece;
    piece.whole = &c;
    piece.partition = c.partition;
    piece.deadline = c.deadline;
    piece.timeouts = c.timeouts;
    u.in_flight.push_back({&piece, u.progress.next(), window_.send(links_.below.now())});
    transmit(piece, to, encode(command));
  }
}

inline void route_writes::piece_applied(call& piece) {
  call& c = *piece.whole;
  upload& u = *c.large;
  const auto sent = std::find_if(u.in_flight.begin(), u.in_flight.end(),
                                 [&](const sent_piece& each) { return each.request == &piece; });
  if (u.progress.is_full_piece(sent->number))
    window_.acknowledged(sent->ticket, links_.below.now());
  else
    window_.release();
  u.progress.applied(sent->number);
  u.in_flight.erase(sent);
  calls_.remove(piece);
  if (c.now != stage::uploading) return;
  c.failures = 0;
  send(c);
}

// A piece changes no key, so its failure never puts the write in doubt.
inline void route_writes::piece_failed(call& piece, std::error_code why, bool timed_out) {
  call& c = *piece.whole;
  const node_id to = piece.to;
  drop_pieces(c);
  if (c.now != stage::uploading) return;  // The write's own result will show whether a piece is missing.
  c.to = to;
  c.large->progress.rewind(why == errc::upload_expired);
  if (why == errc::upload_expired) return send(c);
  why ? refused(c, why) : links_.pause(c, timed_out);
}

inline void route_writes::drop_pieces(call& c) {
  for (const sent_piece& sent : std::exchange(c.large->in_flight, {})) {
    returned(*sent.request);
    calls_.remove(*sent.request);
    window_.release();
  }
}

// --- tries ---

inline void route_writes::send(call& c) {
  c.due = links_.below.now();
  if (c.due >= c.deadline) return;  // the next tick ends it
  if (c.now == stage::uploading) return send_pieces(c);
  // The last entry of a large write must follow its pieces on their route.
  const node_id to = c.large ? links_.choose(c, false) : links_.choose_for_entry(c, c.command, calls_.size());
  if (has_room(to)) transmit(c, to, c.command);
}

inline bool route_writes::has_room(node_id to) {
  return to == links_.self || links_.bytes_away(to) < links_.options.max_bytes_away;
}

inline void route_writes::transmit(call& c, node_id to, shared_bytes command) {
  if (to != links_.self) links_.bytes_away(to) += c.bytes_away = command.size();
  calls_.rename(c);
  links_.send(to, routed_write{links_.begin(c, to), std::move(command)});
}

inline void route_writes::returned(call& c) {
  c.away = false;
  if (c.bytes_away != 0) links_.bytes_away(c.to) -= std::exchange(c.bytes_away, 0);
}

// No reply will come. If the call is a piece, this removes it.
inline void route_writes::lost(call& c, bool timed_out) {
  if (c.now == stage::piece) return piece_failed(c, {}, timed_out);
  returned(c);
  if (c.now == stage::writing) c.in_doubt = true;
  links_.pause(c, timed_out);
}

// --- answers ---

inline void route_writes::finish(call& c) {
  release(c);
  const handler done = std::move(c.done);
  stamped_result result = c.result;
  if (c.visible && links_.may_show(c.partition, result.revision)) {
    links_.floors().raise(c.partition, result.revision);
  } else if (c.visible && !result.code) {
    // The deadline has passed, and get(key) would miss this write if it were acknowledged.
    result = {};
    result.code = errc::outcome_unknown;
  }
  calls_.remove(c);
  done(result);
}

inline void route_writes::fail(call& c, errc why) {
  c.result = {};
  c.result.code = c.in_doubt ? errc::outcome_unknown : why;
  finish(c);
}

// Writes up to this entry needn't wait for the replica here.
inline log_index route_writes::shown(partition_id partition) const noexcept {
  const map_state* const here = links_.served_state(partition);
  return here ? here->applied().index : highest_index;
}

// This try has no entry.
inline void route_writes::refused(call& c, std::error_code why) {
  if (why == errc::state_full && !c.in_doubt) return fail(c, errc::state_full);
  if (why == errc::outcome_unknown) return lost(c, true);
  c.refusal = why == errc::busy ? errc::busy : errc::no_leader;
  links_.pause(c, false);
}

inline void route_writes::wait_for_locks(call& c, std::uint64_t refused_at) {
  c.now = stage::blocked;
  c.refusal = errc::lock_taken;
  calls_.rename(c);
  partition_query query;
  query.what = query_kind::unlocked;
  query.at_least = query.locks_until = refused_at;
  const command_view command = *decode(c.command);
  if (command.kind == command_kind::transaction) {
    transaction_item item;
    for (transaction_reader reader(c.large ? c.large->value.view() : command.value); reader.next(item);)
      append_item(query.text, {item.kind, item.key, {}, item.revision});
  } else {
    append_item(query.text, {item_kind::erase, command.key, {}, 0});
  }
  release(c);
  reads_.ask(c.partition, std::move(query), c.deadline, [this, id = c.id](query_reply&& reply) {
    if (call* const waiting = calls_.find(id); waiting && !reply.code)
      waiting->of_caller ? fail(*waiting, errc::lock_taken) : queue(*waiting);
  });
}

inline void route_writes::take_result(call& c, const stamped_result& result) {
  c.result = result;
  if (!c.visible || result.at.index <= shown(c.partition)) return finish(c);
  c.now = stage::unseen;
  session_of(c.partition).unseen.push_back(c.id);
  release(c);
}

inline void route_writes::applied(call& c, const stamped_result& result) {
  partition_session& s = session_of(c.partition);
  if (s.id == c.session) s.used_at = std::max(s.used_at, result.stamp);
  if (!result.code) return take_result(c, result);
  if (result.code == errc::session_expired) {
    if (s.id == c.session) s.id = 0;
    c.sequence = 0;
    return c.in_doubt || c.of_caller ? fail(c, errc::session_expired) : queue(c);
  }
  // The session keeps neither of these answers: the same number goes again.
  if (result.code == errc::busy) return refused(c, result.code);
  if (result.code == errc::upload_expired && c.large) {
    drop_pieces(c);
    c.large->progress.rewind(true);
    c.now = stage::uploading;
    return send(c);
  }
  c.in_doubt = false;
  if (result.code == errc::lock_taken) {
    ++links_.counters.blocked;
    if (c.waits_for_locks) return wait_for_locks(c, result.revision);
  }
  take_result(c, result);
}

// --- inputs ---

CONFMAN_DECL void route_writes::write(const partition_write& what, handler done) {
  call& c = calls_.add();
  c.partition = what.partition;
  c.deadline = what.deadline;
  c.waits_for_locks = what.waits_for_locks;
  c.visible = what.visible;
  c.done = std::move(done);
  command_view command;
  command.kind = what.kind;
  command.key = what.key;
  command.value = what.value;
  const bool opens = what.kind == command_kind::session_open;
  (opens ? command.time_to_live_ms : command.expected_revision) = what.expected;
  command.author = links_.self;
  command.guarded = !opens && what.kind != command_kind::session_close;
  c.of_caller = opens || what.session.id != 0;
  command.timestamp = links_.clock.now().micros();
  partition_session& s = session_of(c.partition);
  // If a try in a session that has run out got no answer, nobody could tell any more whether it was applied.
  if (command.timestamp - s.used_at > std::int64_t{session_ttl_ms} * 1000 / 2) s.id = 0;
  const bool large = what.value.size() > max_piece_bytes;
  if (!large && !c.of_caller && s.has_room() && s.unnumbered.empty()) return number(c, command);
  if (large) {
    c.large = std::make_unique<upload>(
        upload{shared_bytes::copy(std::exchange(command.value, {})), upload_progress(what.value.size()), {}});
    command.upload = links_.random.next() | 1;
    if (what.kind == command_kind::transaction)
      command.key = needs_no_room(what.value) ? roomless_upload_key : transaction_upload_key;
  }
  command.session = c.of_caller ? what.session.id : 1;  // until it is numbered
  command.sequence = c.of_caller ? what.session.sequence : 1;
  command.acknowledged = what.session.acknowledged;
  c.command = encode(command);
  if (!large) return queue(c);
  c.now = stage::uploading;
  send(c);
}

CONFMAN_DECL void route_writes::receive(node_id from, const write_reply& reply) {
  call* const c = calls_.find(reply.request);
  if (!c || !c->away || c->to != from) return;
  returned(*c);
  links_.heard(c->partition, reply.leader, reply.result.stamp);
  if (c->now == stage::piece) {
    const bool is_applied = reply.result.revision != 0 && !reply.result.code;
    return is_applied ? piece_applied(*c) : piece_failed(*c, reply.result.code, false);
  }
  if (reply.in_doubt && c->now == stage::writing) c->in_doubt = true;
  if (reply.result.revision == 0) return refused(*c, reply.result.code);
  c->failures = 0;
  applied(*c, reply.result);
}

CONFMAN_DECL void route_writes::changed(partition_id partition) {
  if (partition >= sessions_.size() || sessions_[partition].unseen.empty()) return;
  const log_index up_to = shown(partition);
  // Handlers begin writes, but only a reply adds to this list.
  std::erase_if(sessions_[partition].unseen, [&](std::uint64_t id) {
    call* const c = calls_.find(id);
    if (c && c->result.at.index > up_to) return false;
    if (c) finish(*c);
    return true;
  });
}

CONFMAN_DECL void route_writes::unreachable(node_id peer) {
  calls_.for_each([&](call& c) {
    if (c.away && c.to == peer) lost(c, false);
  });
}

CONFMAN_DECL void route_writes::tick() {
  const tick_count now = links_.below.now();
  calls_.trim();
  calls_.for_each([&](call& c) {
    const bool is_piece = c.now == stage::piece;
    if (c.away && now >= c.due) lost(c, true);
    if (is_piece) return;
    if (now >= c.deadline && c.now == stage::unseen) {
      std::erase(session_of(c.partition).unseen, c.id);
      return finish(c);
    }
    if (now >= c.deadline) return fail(c, c.refusal);
    const bool tries = c.now == stage::opening || c.now == stage::uploading || c.now == stage::writing;
    if (tries && !c.away && now >= c.due) send(c);
  });
}

}  // namespace confman::detail
