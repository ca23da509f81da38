#pragma once

#include <algorithm>
#include <array>
#include <asio/error.hpp>
#include <asio/ip/address.hpp>
#include <asio/post.hpp>
#include <utility>

#include "confman/detail/platform/remedies.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/tcp_dial.hpp"
#include "confman/wire/gather_buffer.hpp"

namespace confman::detail {

CONFMAN_DECL tcp_dial::tcp_dial(std::shared_ptr<tcp_context> context, dial_plan plan, listener to)
    : context_(std::move(context)), plan_(std::move(plan)), to_(std::move(to)), timer_(context_->executor) {}

CONFMAN_DECL void tcp_dial::start() {
  if (plan_.answered) add(*plan_.answered, plan_.addresses.front());
  for (const host_port& address : plan_.addresses) begin(address);
  advance();
}

CONFMAN_DECL void tcp_dial::also(const host_port& address) {
  if (ended_ || std::find(plan_.addresses.begin(), plan_.addresses.end(), address) != plan_.addresses.end())
    return;
  plan_.addresses.push_back(address);
  begin(address);
  advance();
}

CONFMAN_DECL void tcp_dial::begin(const host_port& address) {
  if (const auto ip = numeric_address(address.host))
    add({*ip, address.port}, address);
  else
    look_up(address);
}

CONFMAN_DECL void tcp_dial::stop() {
  ended_ = true;
  timer_.cancel();
  places_.clear();
  connected_.clear();
  greeting_.reset();
  for (const connection_ptr& c : std::exchange(under_way_, {})) c->close();
}

CONFMAN_DECL bool tcp_dial::silent(const host_port& address) const {
  return std::any_of(tried_.begin(), tried_.end(), [&](const place& p) { return p.address == address; });
}

// --- names ---

CONFMAN_DECL void tcp_dial::look_up(const host_port& address) {
  ++looking_up_;
  context_->names->ask(address.host, weak_from_this(),
                       [this, address](const result<host_addresses>& found) { on_found(address, found); });
  add(context_->names->last_good(address.host), address);  // ask() may have inherited these addresses.
}

CONFMAN_DECL void tcp_dial::on_found(const host_port& address, const result<host_addresses>& found) {
  if (ended_) return;
  --looking_up_;
  if (found)
    add(*found, address);
  else
    failures_.push_back({found.error().code, name(address) + ": " + found.error().what});
  advance();
}

// The two families take turns (RFC 8305, 4): a network where one leads nowhere costs one address' time.
CONFMAN_DECL void tcp_dial::add(const host_addresses& found, const host_port& address) {
  host_addresses first, others;
  for (const asio::ip::address& ip : found)
    (ip.is_v6() == found.front().is_v6() ? first : others).push_back(ip);
  for (std::size_t i = 0; i < std::max(first.size(), others.size()); ++i) {
    if (i < first.size()) add({first[i], address.port}, address);
    if (i < others.size()) add({others[i], address.port}, address);
  }
}

CONFMAN_DECL void tcp_dial::add(const asio::ip::tcp::endpoint& endpoint, const host_port& address) {
  const auto same = [&](const place& p) { return p.endpoint == endpoint; };
  if (std::any_of(places_.begin(), places_.end(), same) || std::any_of(tried_.begin(), tried_.end(), same))
    return;
  places_.push_back({endpoint, address});
}

// --- connecting ---

// The kernel may take the very port that is called as the calling one, if it is one of those that it hands
// out (ip_local_port_range, from 32768 on). TCP then connects the socket to itself, and keeps the port from
// the peer that should listen there.
inline bool met_itself(const tcp_socket& socket) {
  std::error_code ignored;
  return socket.local_endpoint(ignored) == socket.remote_endpoint(ignored) && !ignored;
}

// Called whenever something has changed: tries what there is to try, or ends.
CONFMAN_DECL void tcp_dial::advance() {
  if (ended_) return;
  if (!places_.empty() && (under_way_.empty() || !timer_armed_)) {
    if (under_way_.empty()) return try_next();
    timer_armed_ = true;
    timer_.expires_after(context_->options.next_address);
    timer_.async_wait([self = shared_from_this()](std::error_code error) {
      if (error || self->ended_) return;
      self->timer_armed_ = false;
      self->try_next();
    });
    return;
  }
  if (!places_.empty() || !under_way_.empty()) return;
  if (looking_up_ != 0 && tried_.empty()) return wait_for_names();
  stop();
  to_.failed(std::move(failures_));
}

CONFMAN_DECL void tcp_dial::wait_for_names() {
  if (std::exchange(timer_armed_, true)) return;
  timer_.expires_after(context_->options.connect_timeout);
  timer_.async_wait([self = shared_from_this()](std::error_code error) {
    if (error || self->ended_ || !self->under_way_.empty()) return;
    self->to_.waits({errc::timed_out,
                     self->name(self->plan_.addresses.front()) +
                         ": the lookup of its host name is slow; check that the name server answers (see " +
                         remedy.name_servers + "), or use an IP address, which needs no lookup"});
  });
}

CONFMAN_DECL void tcp_dial::try_next() {
  if (places_.empty()) return;
  const auto c = std::make_shared<tcp_connection>(context_->executor);
  c->endpoint = places_.front().endpoint;
  c->address = places_.front().address;
  tried_.push_back(std::move(places_.front()));
  places_.pop_front();
  under_way_.push_back(c);
  limit(c, context_->options.connect_timeout);
  auto connected = [self = shared_from_this(), c](std::error_code error) { self->on_connect(c, error); };
  if (const std::error_code error = open_socket(c->wire.socket(), c->endpoint.protocol())) {
    asio::post(context_->executor, [connected, error] { connected(error); });
  } else {
    prepare_call(c->wire.socket(), c->endpoint);
    c->wire.socket().async_connect(c->endpoint, std::move(connected));
  }
  timer_armed_ = false;
  timer_.cancel();
  advance();
}

CONFMAN_DECL void tcp_dial::limit(const connection_ptr& c, std::chrono::milliseconds time) {
  c->limit.expires_after(time);
  c->limit.async_wait([self = shared_from_this(), c, time](std::error_code error) {
    // The limit may have been changed when this was under way already.
    if (error || c->limit.expiry() > std::chrono::steady_clock::now()) return;
    self->fail(c, {errc::timed_out, self->name(c->address) + " did not answer within " +
                                        std::to_string(time.count()) +
                                        " ms: is it running, and is the address right?"});
  });
}

CONFMAN_DECL bool tcp_dial::has(const connection_ptr& c) const {
  return std::find(under_way_.begin(), under_way_.end(), c) != under_way_.end();
}

CONFMAN_DECL void tcp_dial::on_connect(const connection_ptr& c, std::error_code error) {
  if (!has(c)) return;
  if (error) return fail(c, {error, "can't connect to " + name(c->address) + ": " + with_advice(error)});
  if (met_itself(c->wire.socket()))
    return fail(c, {asio::error::connection_refused,
                    "can't connect to " + name(c->address) + ": nobody listens there"});
  tune_socket(c->wire.socket(), context_->options.dead_peer_timeout);
  if (!greeting_) return greet(c);
  connected_.push_back(c);
  c->limit.expires_at(std::chrono::steady_clock::time_point::max());  // until it is its turn
  if (connected_.size() == 1) limit(greeting_, hello_time());
}

// An address that accepts the connection and says nothing gets less time if others wait for their turn.
CONFMAN_DECL std::chrono::milliseconds tcp_dial::hello_time() const {
  return context_->options.connect_timeout / (connected_.empty() ? 1 : 4);
}

CONFMAN_DECL void tcp_dial::fail(const connection_ptr& c, failure why) {
  if (!has(c)) return;
  under_way_.erase(std::find(under_way_.begin(), under_way_.end(), c));
  c->close();
  if (plan_.guess != c->address) failures_.push_back(std::move(why));
  connected_.erase(std::remove(connected_.begin(), connected_.end(), c), connected_.end());
  if (greeting_ == c) {
    greeting_.reset();
    if (!connected_.empty()) {
      const connection_ptr next = connected_.front();
      connected_.pop_front();
      greet(next);
    }
  }
  // Somewhere nobody is: the next address needn't wait.
  if (!places_.empty() && !greeting_) return try_next();
  advance();
}

// --- the hello ---

CONFMAN_DECL void tcp_dial::greet(const connection_ptr& c) {
  greeting_ = c;
  limit(c, hello_time());
  const std::shared_ptr<security>& tls = context_->options.tls;
  if (!tls || tls->stage() == tls_stage::accept) return say_hello(c);
  c->wire.async_open(tls, {}, [self = shared_from_this(), c](const failure& why) {
    if (why)
      return self->fail(c,
                        {why.code, "can't establish TLS with " + self->name(c->address) + ": " + why.what});
    if (self->has(c)) self->say_hello(c);
  });
}

CONFMAN_DECL void tcp_dial::say_hello(const connection_ptr& c) {
  hello mine = context_->greeting(plan_.peer);
  plan_.guest = plan_.guest || context_->joining();
  mine.guest = plan_.guest;
  if (const result<host_port> own = parse_address(mine.address); own && mine.token != 0) {
    std::error_code unknown;
    const asio::ip::address source = unmapped(c->wire.socket().local_endpoint(unknown).address());
    const auto numeric = numeric_address(own->host);
    const host_addresses named = numeric ? host_addresses{*numeric} : context_->names->last_good(own->host);
    mine.source_is_doubtful = std::find(named.begin(), named.end(), source) == named.end();
  }
  gather_buffer bytes;
  append_hello_frame(frame_kind::hello, mine, bytes);
  c->greeting = bytes.str();
  // If this fails, so does the read, after it has got the peer's reason.
  c->wire.async_write(asio::buffer(c->greeting), [c](std::error_code) {});
  read(c);
}

CONFMAN_DECL void tcp_dial::read(const connection_ptr& c) {
  const auto spans = c->reader.prepare();
  const std::array<asio::mutable_buffer, 2> buffers{asio::buffer(spans[0].data(), spans[0].size()),
                                                    asio::buffer(spans[1].data(), spans[1].size())};
  c->wire.async_read_some(buffers, [self = shared_from_this(), c](std::error_code error, std::size_t size) {
    self->on_read(c, error, size);
  });
}

CONFMAN_DECL void tcp_dial::on_read(const connection_ptr& c, std::error_code error, std::size_t size) {
  if (!has(c)) return;
  if (error && !c->wire.writable())
    return fail(c,
                {error, "can't establish TLS with " + name(c->address) + ": " + c->wire.explain(error).what});
  if (error)
    return fail(c, {error, "the connection to " + name(c->address) +
                               " ended before the handshake completed: " + socket_error_text(error)});
  c->reader.commit(size);
  frame f;
  if (c->reader.next(f)) return on_frame(c, f);
  if (c->reader.error()) return fail(c, {errc::bad_frame, name(c->address) + ": " + c->reader.error().what});
  read(c);
}

CONFMAN_DECL void tcp_dial::on_frame(const connection_ptr& c, const frame& f) {
  if (f.kind == frame_kind::refusal) {
    const result<refusal> why = decode_refusal(f.body);
    if (!why) return fail(c, {why.error().code, name(c->address) + ": " + why.error().what});
    context_->refused_by(plan_.peer, why->code);
    return fail(c, {why->code, name(c->address) + " refused this connection: " + why->text});
  }
  if (f.kind != frame_kind::welcome)
    return fail(c, {errc::bad_frame, name(c->address) + " sent an unexpected frame of kind " +
                                         std::to_string(static_cast<int>(f.kind)) +
                                         ": do both processes run the same confman version?"});
  result<hello> theirs = decode_hello(f.body);
  if (!theirs) return fail(c, {theirs.error().code, name(c->address) + ": " + theirs.error().what});
  on_welcome(c, *std::move(theirs));
}

CONFMAN_DECL void tcp_dial::on_welcome(const connection_ptr& c, hello theirs) {
  const std::string where = to_string(c->address);
  const cluster_id cluster = plan_.asks ? theirs.cluster : context_->cluster;
  hello_expectation ours{cluster, context_->options.self, plan_.peer, true, where};
  ours.least = context_->least_format;
  hello at_dialed_address = theirs;  // A certificate must name the host that was dialed.
  at_dialed_address.address = where;
  if (failure other = check_certified(c->wire.peer(), at_dialed_address, where))
    return fail(c, std::move(other));
  if (failure wrong = context_->check(theirs, ours)) return fail(c, std::move(wrong));
  if (theirs.guest && !plan_.guest)
    return fail(c, {errc::bad_frame, name(c->address) +
                                         " answered as if this process had asked to join, which it had "
                                         "not: compare the member lists of the two processes"});
  c->welcome = std::move(theirs);
  c->up_since = std::chrono::steady_clock::now();
  c->limit.cancel();
  under_way_.erase(std::find(under_way_.begin(), under_way_.end(), c));
  stop();
  to_.up(c);
}

CONFMAN_DECL std::string tcp_dial::name(const host_port& address) const {
  return "node " + std::to_string(plan_.peer.value()) + " at " + to_string(address);
}

}  // namespace confman::detail
