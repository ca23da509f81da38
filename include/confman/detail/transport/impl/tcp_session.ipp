#pragma once

#include <array>
#include <asio/buffer.hpp>
#include <asio/error.hpp>
#include <iterator>
#include <utility>
#include <variant>

#include "confman/detail/transport/tcp_session.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman::detail {

CONFMAN_DECL tcp_session::tcp_session(std::shared_ptr<tcp_context> context, std::unique_ptr<stream> wire)
    : context_(std::move(context)),
      wire_(std::move(wire)),
      timer_(context_->executor),
      reader_(max_greeting_bytes, max_greeting_bytes),
      from_(remote_address(wire_->socket())),
      where_(from_.to_string()) {}

CONFMAN_DECL void tcp_session::start() {
  tune_socket(wire_->socket(), context_->options.dead_peer_timeout);
  timer_.expires_after(context_->options.hello_timeout);
  timer_.async_wait([self = shared_from_this()](std::error_code error) {
    if (error || self->admitted_ || self->closed_) return;
    if (!self->refused_) self->context_->count_refusal(errc::timed_out);
    self->close();
  });
  read();
}

CONFMAN_DECL void tcp_session::close() {
  if (std::exchange(closed_, true)) return;
  if (admitted_) --context_->counters->members;
  wire_->close();
  timer_.cancel();
}

CONFMAN_DECL void tcp_session::read() {
  const auto spans = reader_.prepare();
  const std::array<asio::mutable_buffer, 2> buffers{asio::buffer(spans[0].data(), spans[0].size()),
                                                    asio::buffer(spans[1].data(), spans[1].size())};
  wire_->async_read_some(buffers, [self = shared_from_this()](std::error_code error, std::size_t size) {
    self->on_read(error, size);
  });
}

CONFMAN_DECL void tcp_session::on_read(std::error_code error, std::size_t size) {
  if (closed_) return;
  if (error && !wire_->writable()) return fail(wire_->explain(error));
  if (error) return close();     // the link to this peer notices and reports; here there is nothing to lose
  if (refused_) return close();  // nothing may follow a refused hello
  reader_.commit(size);
  frame f;
  while (!closed_ && !refused_ && reader_.next(f)) on_frame(f);
  if (!closed_ && !refused_ && reader_.error()) fail(reader_.error());
  if (admitted_) context_->end_batch();
  if (!closed_) read();
}

CONFMAN_DECL void tcp_session::on_frame(const frame& f) {
  if (!admitted_) return on_hello(f);
  if (f.kind == frame_kind::message) return on_message_frame(f);
  fail({errc::bad_frame, "it sent an unexpected frame of kind " + std::to_string(static_cast<int>(f.kind)) +
                             "; check that both members run the same version of confman"});
}

CONFMAN_DECL void tcp_session::on_hello(const frame& f) {
  if (f.kind != frame_kind::hello)
    return fail({errc::bad_frame,
                 "it did not begin with a hello (handshake); check that the other side is a confman member"});
  result<hello> theirs = decode_hello(f.body);
  if (!theirs) return refuse(theirs.error());
  if (failure other = check_certified(wire_->peer(), *theirs, where_)) return refuse(other);
  if (context_->options.claim) context_->options.claim->hear_caller(theirs->address);
  if (asks_for_cluster(*theirs)) return send_cluster(*theirs);
  hello_expectation ours;
  ours.cluster = context_->cluster;
  ours.self = context_->options.self;
  ours.peer_known = context_->known.count(theirs->from) != 0;
  ours.where = where_;
  ours.least = context_->least_format;
  if (failure wrong = context_->check(*theirs, ours)) {
    // A member that looks for another one also tries a guessed address, which can be this node's. Only the
    // dialling side knows whether it guessed, so that side reports a wrong address.
    if (wrong.code == errc::wrong_node && theirs->to != ours.self) {
      context_->count_refusal(wrong.code);
      return refuse_quietly(wrong);
    }
    return wrong.code == errc::unknown_peer && awaits_member_list() ? defer(*theirs) : refuse(wrong);
  }
  if (failure other = taken(*theirs)) return refuse(other);
  if (failure copy = context_->check_process ? context_->check_process(*theirs) : failure()) {
    if (copy.code == errc::busy) return refuse_quietly(copy);
    copy.what += ", so the second process, which connects from " + where_ + ", runs on a copy of its disk";
    return refuse(copy);
  }
  guest_ = !ours.peer_known;
  if (guest_ && context_->guests.count(theirs->from) == 0 && !room_for_guest())
    return refuse({errc::busy, "node " + std::to_string(theirs->from.value()) + " at " + where_ +
                                   " wants to join, but " + std::to_string(context_->options.max_guests) +
                                   " others are already joining, which is the limit: retry later"});
  admit(*std::move(theirs));
}

// The members connect to a newcomer as soon as they have added it, which is before it has their list.
CONFMAN_DECL bool tcp_session::awaits_member_list() const {
  const auto own = context_->bound.find(context_->options.self);
  return context_->joining() && (own == context_->bound.end() || own->second != context_->incarnation);
}

CONFMAN_DECL void tcp_session::defer(const hello& theirs) {
  refuse_quietly({errc::busy, "node " + std::to_string(context_->options.self.value()) +
                                  " is still joining, and does not know node " +
                                  std::to_string(theirs.from.value()) +
                                  " yet; the connection will be retried"});
}

// A newcomer that has no directory yet may not know what id the cluster has: it knows the cluster's name,
// which the cluster may have got later than its id, or no name at all.
CONFMAN_DECL bool tcp_session::asks_for_cluster(const hello& theirs) const {
  const bool understood =
      theirs.oldest_version <= newest_format && theirs.newest_version >= context_->least_format;
  return understood && theirs.guest && theirs.cluster != context_->cluster &&
         (!theirs.cluster || !context_->options.named || theirs.cluster == context_->options.named) &&
         theirs.to == context_->options.self && theirs.from && theirs.from != theirs.to;
}

CONFMAN_DECL void tcp_session::send_cluster(const hello& theirs) {
  const std::string& name = context_->options.cluster_name;
  if (!theirs.cluster && !name.empty())
    return refuse({errc::wrong_cluster,
                   "node " + std::to_string(theirs.from.value()) + " at " + where_ +
                       " wants to join without a cluster name, but this cluster is named '" + name +
                       worded("': set [[options.cluster]] to that name on the joining member")});
  refused_ = true;
  hello mine = context_->greeting(theirs.from);
  mine.guest = true;
  append_hello_frame(frame_kind::welcome, mine, answer_);
  answer(true);
}

CONFMAN_DECL bool tcp_session::room_for_guest() {
  auto& guests = context_->guests;
  for (auto it = guests.begin(); it != guests.end();) {
    const auto session = it->second.lock();
    it = session && !session->closed() ? std::next(it) : guests.erase(it);
  }
  return guests.size() < context_->options.max_guests;
}

CONFMAN_DECL void tcp_session::admit(hello theirs) {
  peer_ = std::move(theirs);
  admitted_ = true;
  ++context_->counters->members;
  timer_.cancel();
  const bool again = take_place(guest_ ? context_->guests : context_->incoming);
  if (guest_)
    expect_question();
  else
    reader_.resize(context_->options.max_frame_bytes, read_bytes);
  hello mine = context_->greeting(peer_.from);
  mine.guest = guest_;
  append_hello_frame(frame_kind::welcome, mine, answer_);
  answer(false);
  if (!guest_ && context_->on_peer) context_->on_peer(peer_, from_, again);
}

// Somebody has started another process under the id of a member that runs. If it took that member's place
// here and there, it would cut off a healthy one.
CONFMAN_DECL failure tcp_session::taken(const hello& theirs) const {
  const auto member = of(*context_, theirs.from);
  if (!member || !context_->stray(theirs) || context_->stray(member->peer_)) return {};
  return {errc::wrong_node, "node " + std::to_string(theirs.from.value()) + " is already running at " +
                                member->peer_.address + " (connected from " + member->where_ +
                                "), but a second process at " + theirs.address + " (connected from " +
                                where_ +
                                worded(") uses the same id: give the second process its own id "
                                       "([[options.self]]) and an empty directory")};
}

// A peer sends on one connection: an older one is left over from before it lost touch, or restarted. True:
// there was one.
CONFMAN_DECL bool tcp_session::take_place(std::map<node_id, std::weak_ptr<tcp_session>>& place) {
  std::weak_ptr<tcp_session>& current = place[peer_.from];
  bool again = false;
  if (const auto older = current.lock(); older && !older->closed()) {
    if (older->peer_.incarnation != peer_.incarnation)
      context_->report({errc::wrong_incarnation,
                        "two processes with different data directories claim to be node " +
                            std::to_string(peer_.from.value()) + ", at " + older->peer_.address + " and " +
                            peer_.address + ": stop one of them, or give it an id of its own"});
    again = older->peer_.incarnation == peer_.incarnation;
    older->close();
  }
  current = weak_from_this();
  return again;
}

// A guest that asks nothing for a while has to leave.
CONFMAN_DECL void tcp_session::expect_question() {
  timer_.expires_after(context_->options.guest_timeout);
  timer_.async_wait([self = shared_from_this(), turn = ++timer_turn_](std::error_code error) {
    if (!error && turn == self->timer_turn_) self->close();
  });
}

CONFMAN_DECL void tcp_session::refuse(const failure& why) {
  context_->count_refusal(why.code);
  context_->report({why.code, "refused a connection: " + why.what});
  refuse_quietly(why);
}

CONFMAN_DECL void tcp_session::refuse_quietly(const failure& why) {
  refused_ = true;
  append_refusal_frame(why, answer_);
  answer(true);
}

// then_close: closes once the answer is out, so that the other side gets to read it.
CONFMAN_DECL void tcp_session::answer(bool then_close) {
  answering_ = true;
  answer_bytes_ = answer_.str();
  answer_.clear();
  wire_->async_write(
      asio::buffer(answer_bytes_), [self = shared_from_this(), then_close](std::error_code error) {
        self->answering_ = false;
        if (error) return self->close();
        if (!then_close || self->closed_) return;
        std::error_code ignored;
        self->wire_->socket().shutdown(tcp_socket::shutdown_send, ignored);  // hello_timeout ends the rest
      });
}

CONFMAN_DECL void tcp_session::send_answer(const message& m) {
  if (closed_ || answering_) return;  // the guest repeats its question
  append_message_frame(m, answer_, agreed_format(peer_));
  answer(false);
}

CONFMAN_DECL void tcp_session::on_message_frame(const frame& f) {
  const format_number format = agreed_format(peer_);
  result<message> m = f.block.empty() ? decode_message(f.body, format) : decode_message(f.block, format);
  if (!m) return fail(m.error());
  if (m->from != peer_.from || m->to != context_->options.self || m->cluster != context_->cluster ||
      m->incarnation != peer_.incarnation) {
    context_->report(
        {errc::unknown_peer,
         "node " + std::to_string(peer_.from.value()) + " at " + where_ +
             " sent a message with a wrong sender, recipient or cluster (from node " +
             std::to_string(m->from.value()) + " to node " + std::to_string(m->to.value()) +
             "): the message was dropped; check that the sender is a confman member of this cluster"});
    return;
  }
  if (guest_) {
    if (!std::holds_alternative<join_request>(m->body))
      return fail({errc::unknown_peer,
                   "that node is not in this member's member list, so it may send only join requests, but it "
                   "sent another message; add it as a member, or stop its process"});
    expect_question();
  }
  m->reads = peer_.newest_version;
  context_->deliver(*std::move(m));
}

CONFMAN_DECL void tcp_session::fail(const failure& why) {
  const std::string who =
      admitted_ ? "the connection from node " + std::to_string(peer_.from.value()) + " at " + where_
                : "a connection from " + where_;
  if (!admitted_ && !refused_) context_->count_refusal(why.code);
  context_->report({why.code, who + " was closed: " + why.what});
  close();
}

}  // namespace confman::detail
