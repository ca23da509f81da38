#pragma once

#include <algorithm>
#include <array>
#include <asio/ip/udp.hpp>
#include <asio/post.hpp>
#include <string>
#include <utility>
#include <variant>

#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/sign_of_life.hpp"
#include "confman/detail/transport/tcp_link.hpp"
#include "confman/detail/transport/tcp_session.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman::detail {

// How long after its last join request a node comes as a guest where it isn't known.
inline constexpr std::chrono::seconds joining_lasts{10};
// A connection without a write for so long is idle. Whether what is written then was acknowledged is asked so
// often; that the kernel has sent it again says that the answer is overdue, however long the way is.
inline constexpr std::chrono::milliseconds idle_after{1000};
inline constexpr std::chrono::milliseconds watch_pause{50};

CONFMAN_DECL tcp_link::tcp_link(std::shared_ptr<tcp_context> context, node_id peer, peer_addresses addresses)
    : context_(std::move(context)),
      peer_(peer),
      metrics_(context_->counters->add_peer(peer)),
      addresses_(std::move(addresses)),
      timer_(context_->executor),
      watch_timer_(context_->executor),
      queue_(context_->options),
      backoff_(context_->options.backoff_min),
      random_(context_->options.seed ^ (peer.value() * 0x9E3779B97F4A7C15u) ^
              context_->options.self.value()) {}

CONFMAN_DECL void tcp_link::start() {
  connect();
}

CONFMAN_DECL void tcp_link::stop() {
  if (stopped_) return;
  flush();
  stopped_ = true;
  ++timer_turn_;
  timer_.cancel();
  if (dial_) dial_->stop();
  dial_.reset();
  drop_connection();
}

CONFMAN_DECL void tcp_link::send(const message& m) {
  if (stopped_) return;
  const tcp_options& options = context_->options;
  if (format_of(m) > speaks_) return;  // the peer doesn't know such messages
  const std::size_t size = encoded_message_size(m, speaks_);
  if (size > options.max_frame_bytes) {
    context_->report(
        {errc::value_too_large, "a message of " + std::to_string(size) + " bytes to " + name() +
                                    " was dropped because it is too large: tcp_options.max_frame_bytes is " +
                                    std::to_string(options.max_frame_bytes) + "; raise it on all members"});
    return context_->unreachable(peer_);
  }
  const bool joining = std::holds_alternative<join_request>(m.body);
  if (joining) context_->joining_until = std::chrono::steady_clock::now() + joining_lasts;
  const bool open = connection_ || (dial_ && !names_late_);
  if (!open || (up() && guest_ && !joining)) return context_->unreachable(peer_);  // invariant 3
  if (!up() && !joining)
    queued_as_member_ = true;  // Only the welcome tells whether the peer knows this node.
  if (queue_.push(m, size, speaks_) != outbox::pushed::full) return;
  const lane l = lane_of(m.body);
  if (l == lane::bulk) return;  // its sender notices by the missing answers
  context_->report(
      {errc::busy,
       "the queue to " + name() + " is full with " + std::to_string(queue_.messages(l)) + " messages and " +
           std::to_string(queue_.bytes(l)) +
           " bytes: messages are dropped until the queue drains; check the peer and the network"});
  context_->unreachable(peer_);
}

CONFMAN_DECL void tcp_link::flush() {
  if (up() && !connection_->writing && !queue_.empty()) write_next();
}

CONFMAN_DECL void tcp_link::check_format() {
  if (!up()) return;
  const std::string where = to_string(connection_->address);
  hello_expectation ours{context_->cluster, context_->options.self, peer_, true, where};
  ours.least = context_->least_format;
  if (failure older = context_->check(connection_->welcome, ours)) fail(std::move(older));
}

// --- where the peer is ---

CONFMAN_DECL void tcp_link::told(const host_port& address) {
  const std::vector<host_port> before = addresses_.all();
  if (!addresses_.told(address)) return;
  if (up() && connection_->address == address) return;
  if (addresses_.all() == before) {
    if (up()) report_address(*connection_, false);  // it was reached before anybody knew the list
    return;
  }
  if (answered_ != address) answered_.reset();
  context_->unreachable(peer_);  // what was queued for the old address is lost
  if (dial_) dial_->stop();
  dial_.reset();
  flush();
  drop_connection();
  backoff_ = context_->options.backoff_min;
  connect();
}

CONFMAN_DECL void tcp_link::heard(const host_port& advertised, const asio::ip::address& from, bool doubtful,
                                  bool again, bool bound) {
  source_is_doubtful_ = doubtful;
  (void)addresses_.heard(advertised, from);
  if (stopped_) return;
  if (bound && up() && context_->stray(connection_->welcome)) {
    drop_connection();
    context_->unreachable(peer_);
  }
  // It had to connect anew, so the way between the two may have forgotten this connection, too.
  if (up() && again && idle()) return doubt();
  if (up()) return;
  if (!dial_) return connect();  // it lives: no need to wait any longer
  for (const host_port& address : candidates()) dial_->also(address);
}

// Returns whether the two hellos come from different processes with the same data directory, or a copy of it.
[[nodiscard]] inline bool share_directory(const hello& one, const hello& other) noexcept {
  return one.token != 0 && other.token != 0 && one.token != other.token &&
         one.incarnation == other.incarnation;
}

CONFMAN_DECL failure tcp_link::check_process(const hello& theirs) {
  if (theirs.token != 0 && theirs.token == copy_)
    return {errc::already_a_member, name() + " is already running"};
  if (!up() || !share_directory(theirs, connection_->welcome)) return {};

  if (!dial_) {
    challenger_ = theirs.token;
    challenged_ = connection_->welcome.token;
    dial();
  }
  return {errc::busy,
          "it is checking whether " + name() + " has been restarted; the connection will be retried"};
}

CONFMAN_DECL asio::ip::address tcp_link::local_address() const {
  std::error_code ignored;
  return connection_->wire.socket().local_endpoint(ignored).address();
}

CONFMAN_DECL std::optional<asio::ip::address> tcp_link::way_out(const asio::ip::tcp::endpoint& here) const {
  for (const host_port& place : addresses_.all()) {
    const auto numeric = numeric_address(place.host);
    const host_addresses known = numeric ? host_addresses{*numeric} : context_->names->last_good(place.host);
    for (const asio::ip::address& ip : known) {
      if (ip == here.address()) continue;
      // Connecting a datagram socket only looks the way up (udp(7)).
      asio::ip::udp::socket way(context_->executor);
      const asio::ip::udp::endpoint there(ip, place.port);
      std::error_code error = open_socket(way, there.protocol());
      if (!error) way.connect(there, error);
      if (error) continue;
      const asio::ip::udp::endpoint local = way.local_endpoint(error);
      // A peer on this machine needs its own place.
      if (!error && (local.address() != ip || place.port != here.port())) return local.address();
    }
  }
  return std::nullopt;
}

// --- dialling ---

CONFMAN_DECL void tcp_link::connect() {
  if (stopped_) return;
  ++timer_turn_;
  timer_.cancel();
  names_late_ = false;
  queued_as_member_ = false;
  challenger_ = 0;
  dial();
}

// A machine that merely has the peer's host name connects too, but never answers at the peer's address.
CONFMAN_DECL std::vector<host_port> tcp_link::candidates() const {
  const std::optional<host_port>& advertised = addresses_.advertised();
  // Of two processes, the one at the peer's address is the original.
  const bool guesses = challenger_ == 0 && (!source_is_doubtful_ || !advertised ||
                                            context_->names->leads_nowhere(advertised->host));
  const machine_claim* const claim = context_->options.claim.get();
  std::vector<host_port> all = addresses_.all();
  std::erase_if(all, [&](const host_port& address) {
    if (address == addresses_.guess()) return !guesses;
    return claim && addresses_.is_hearsay(address) && claim->avoids(to_string(address));
  });
  return all;
}

CONFMAN_DECL void tcp_link::dial() {
  dial_plan plan{peer_, candidates(), {}, false, addresses_.guess(), false};
  if (plan.addresses.empty()) return on_failed({});
  const auto last =
      answered_ ? std::find(plan.addresses.begin(), plan.addresses.end(), *answered_) : plan.addresses.end();
  if (last != plan.addresses.end()) {
    std::rotate(plan.addresses.begin(), last, last + 1);
    plan.answered = answered_there_;
  }
  const std::weak_ptr<tcp_link> weak = weak_from_this();
  tcp_dial::listener to;
  to.up = [weak](const connection_ptr& c) {
    if (const auto self = weak.lock()) self->on_up(c);
  };
  to.failed = [weak](std::vector<failure> why) {
    if (const auto self = weak.lock()) self->on_failed(std::move(why));
  };
  to.waits = [weak](failure why) {
    if (const auto self = weak.lock()) self->on_names_late(std::move(why));
  };
  dial_ = std::make_shared<tcp_dial>(context_, std::move(plan), std::move(to));
  dial_->start();
}

CONFMAN_DECL void tcp_link::on_up(const connection_ptr& c) {
  const auto dial = std::exchange(dial_, nullptr);
  const std::uint64_t challenger = std::exchange(challenger_, 0);
  // If the other process of the two connects again, it has run beside the one at the peer's address. The peer
  // closes the earlier connection when it accepts this one, so that one may have ended already.
  if (challenger != 0 && (c->welcome.token == challenged_ || c->welcome.token == challenger))
    copy_ = c->welcome.token == challenged_ ? challenger : challenged_;
  // A copy is refused only when it connects, so it must not keep a connection that it made earlier.
  if (const auto session = tcp_session::of(*context_, peer_))
    if (share_directory(session->peer(), c->welcome)) session->close();
  if (connection_) {  // the one in doubt
    drop_connection();
    context_->unreachable(peer_);
  }
  if (const format_number agreed = agreed_format(c->welcome); std::exchange(speaks_, agreed) != agreed) {
    queue_.clear();  // encoded for another format, before anybody knew
    context_->unreachable(peer_);
  }
  connection_ = c;
  probes_left_ = 0;
  guest_ = c->welcome.guest;
  if (std::exchange(queued_as_member_, false) && guest_) {  // invariant 3
    queue_.clear();
    context_->unreachable(peer_);
  }
  ++context_->counters->members;
  metrics_->connected = !guest_;
  answered_ = c->address;
  answered_there_ = c->endpoint;
  last_write_ = c->up_since;
  const std::optional<host_port>& listed = addresses_.in_list();
  report_address(*c, listed && dial->silent(*listed));
  take_frames(c);
  if (c != connection_) return;
  read(c);
  flush();
}

CONFMAN_DECL void tcp_link::report_address(const tcp_connection& c, bool list_silent) {
  if (guest_ || context_->stray(c.welcome)) return;
  // Only the group can tell an operator's change from a mistyped address of a member that was added again.
  // A later connection at the listed address withdraws such a report.
  const bool stays = addresses_.may_await_move(c.address) && addresses_.advertised() == c.address;
  if ((std::exchange(has_reported_stay_, stays) && addresses_.in_list() == c.address) || stays)
    context_->found_at(peer_, to_string(c.address));
  const machine_claim* const claim = context_->options.claim.get();
  const bool is_avoided = claim && addresses_.in_list() && claim->avoids(to_string(*addresses_.in_list()));
  if (!addresses_.is_news(c.address, list_silent || is_avoided)) return;
  context_->found_at(peer_, to_string(c.address));
  context_->report({errc::bad_address,
                    "node " + std::to_string(peer_.value()) + " answers at " + to_string(c.address) +
                        ", not at " + to_string(*addresses_.in_list()) +
                        worded(" (its address in the cluster's member list). The leader will correct the "
                               "list; if [[options.members]] has the old address, update that option too")});
}

CONFMAN_DECL void tcp_link::on_failed(std::vector<failure> why) {
  dial_.reset();
  challenger_ = 0;
  if (connection_) return;  // the one in doubt stays
  queue_.clear();
  // The kernel may close the listener last, and a proxy accepts a connection before it finds its target gone.
  const auto is_refusal = [](const failure& one) {
    return one.code == asio::error::connection_refused || one.code == asio::error::connection_reset ||
           one.code == asio::error::eof;
  };
  if (probes_left_ != 0) {
    --probes_left_;
    // A process that has ended has closed its own connection to this node too.
    if (!tcp_session::of(*context_, peer_) && std::any_of(why.begin(), why.end(), is_refusal))
      context_->down(peer_);
  }
  for (failure& one : why) context_->report(std::move(one));
  context_->unreachable(peer_);
  retry();
}

CONFMAN_DECL void tcp_link::on_names_late(failure why) {
  if (connection_) return;
  names_late_ = true;
  queue_.clear();
  context_->report(std::move(why));
  context_->unreachable(peer_);
}

// --- reading: a member says nothing but answers to guests ---

CONFMAN_DECL void tcp_link::read(const connection_ptr& c) {
  const auto spans = c->reader.prepare();
  const std::array<asio::mutable_buffer, 2> buffers{asio::buffer(spans[0].data(), spans[0].size()),
                                                    asio::buffer(spans[1].data(), spans[1].size())};
  c->wire.async_read_some(buffers, [self = shared_from_this(), c](std::error_code error, std::size_t size) {
    self->on_read(c, error, size);
  });
}

CONFMAN_DECL void tcp_link::on_read(const connection_ptr& c, std::error_code error, std::size_t size) {
  if (c != connection_) return;
  if (error && guest_) return fail({});  // A member closes a guest's connection when it adds the guest.
  if (error) return fail({error, "the connection to " + name() + " ended: " + c->wire.explain(error).what});
  c->reader.commit(size);
  take_frames(c);
  if (c == connection_) read(c);
}

CONFMAN_DECL void tcp_link::take_frames(const connection_ptr& c) {
  frame f;
  while (c->reader.next(f)) {
    if (f.kind != frame_kind::message || !guest_)
      return fail({errc::bad_frame, name() + " sent an unexpected frame of kind " +
                                        std::to_string(static_cast<int>(f.kind)) +
                                        ": check that both members run the same version of confman"});
    on_answer(c, f);
    if (c != connection_) return;
  }
  if (c->reader.error()) fail({errc::bad_frame, name() + ": " + c->reader.error().what});
}

// What a member says to a guest comes back on the guest's own connection: it knows no address of it that it
// should trust.
CONFMAN_DECL void tcp_link::on_answer(const connection_ptr& c, const frame& f) {
  result<message> m = decode_message(f.body, speaks_);
  if (!m) return fail({m.error().code, name() + ": " + m.error().what});
  if (!std::holds_alternative<join_response>(m->body) || m->from != peer_ ||
      m->to != context_->options.self || m->cluster != context_->cluster ||
      m->incarnation != c->welcome.incarnation)
    return fail({errc::bad_frame, name() + " sent an unexpected message in reply to a join request: check "
                                           "that both members run the same version of confman"});
  m->reads = c->welcome.newest_version;
  context_->deliver(*std::move(m));
  context_->end_batch();
}

// --- writing ---

CONFMAN_DECL void tcp_link::write_next() {
  const connection_ptr c = connection_;
  if (idle()) watch(watch_pause, resent_segments(c->wire.socket()));
  last_write_ = std::chrono::steady_clock::now();
  c->in_flight = queue_.take();
  c->writing = true;
  c->buffers.clear();
  for (const auto& batch : c->in_flight)
    if (batch)
      batch->bytes.for_each_piece(
          {}, [&](std::string_view piece) { c->buffers.emplace_back(piece.data(), piece.size()); });
  if (queue_.empty()) {  // mostly the socket takes all at once, and no handler has to run
    const std::error_code error = c->wire.write_now(c->buffers);
    if (!error) return on_written(c, {});
    // Posted, since callers of flush() don't expect the connection to end within it.
    if (error != asio::error::would_block)
      return asio::post(context_->executor,
                        [self = shared_from_this(), c, error] { self->on_written(c, error); });
  }
  c->wire.async_write(c->buffers,
                      [self = shared_from_this(), c](std::error_code error) { self->on_written(c, error); });
}

CONFMAN_DECL void tcp_link::on_written(const connection_ptr& c, std::error_code error) {
  if (c != connection_) return;  // drop_connection() has already counted its portion out
  if (error) return fail({error, "can't send to " + name() + ": " + c->wire.explain(error).what});
  c->writing = false;
  for (const auto& batch : c->in_flight)
    if (batch) metrics_->sent_bytes.fetch_add(batch->bytes.size(), std::memory_order_relaxed);
  queue_.give_back(std::move(c->in_flight));
  flush();
}

// --- connections that died while they were idle ---

CONFMAN_DECL bool tcp_link::idle() const {
  return std::chrono::steady_clock::now() - last_write_ > idle_after;
}

CONFMAN_DECL void tcp_link::watch(std::chrono::milliseconds since, std::uint32_t resent) {
  watch_timer_.expires_after(watch_pause);
  watch_timer_.async_wait([self = shared_from_this(), c = connection_, since, resent](std::error_code error) {
    if (error || c != self->connection_) return;
    const sign_of_life sign = acknowledged(c->wire.socket(), since, resent);
    if (sign == sign_of_life::missing) self->doubt();
    if (sign == sign_of_life::awaited) self->watch(since + watch_pause, resent);
  });
}

CONFMAN_DECL void tcp_link::doubt() {
  if (!dial_ && !stopped_) dial();
}

// --- ending ---

CONFMAN_DECL void tcp_link::drop_connection() {
  watch_timer_.cancel();
  // The portion in flight stays with the connection until its handler has run.
  if (const connection_ptr c = std::exchange(connection_, nullptr)) {
    c->close();
    --context_->counters->members;
    metrics_->connected = false;
  }
  queue_.clear();
}

// The connection is lost, with all that was queued. After a life of some length the next try comes soon.
CONFMAN_DECL void tcp_link::fail(failure why) {
  const auto now = std::chrono::steady_clock::now();
  if (up() && now - connection_->up_since > std::chrono::seconds(1)) backoff_ = context_->options.backoff_min;
  const bool probes = member() && why.code.category() != confman_category() && now >= probes_from_;
  drop_connection();
  if (why) context_->report(std::move(why));
  context_->unreachable(peer_);
  if (probes) {
    probes_from_ = now + std::chrono::seconds(1);
    probes_left_ = 3;  // The peer's own connection may end later.
  }
  if (!dial_) probes ? arm({}, [this] { connect(); }) : retry();
}

CONFMAN_DECL void tcp_link::retry() {
  if (stopped_) return;
  random_ += 0x9E3779B97F4A7C15u;  // splitmix64 (Steele, Lea, Flood 2014)
  std::uint64_t z = random_;
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9u;
  z = (z ^ (z >> 27)) * 0x94D049BB133111EBu;
  z ^= z >> 31;
  const auto half = static_cast<std::uint64_t>(std::max<std::int64_t>(backoff_.count() / 2, 1));
  const std::chrono::milliseconds wait(static_cast<std::int64_t>(half + z % (half + 1)));
  backoff_ = std::min(backoff_ * 2, context_->options.backoff_max);
  arm(wait, [this] { connect(); });
}

// Runs `f` after a while, unless armed again or cancelled before, whatever Asio had already queued.
template <class F>
void tcp_link::arm(std::chrono::milliseconds after, F f) {
  const std::uint64_t turn = ++timer_turn_;
  timer_.expires_after(after);
  timer_.async_wait([self = shared_from_this(), turn, f = std::move(f)](std::error_code error) {
    if (!error && turn == self->timer_turn_) f();
  });
}

CONFMAN_DECL std::string tcp_link::name() const {
  const std::vector<host_port> places = addresses_.all();
  return "node " + std::to_string(peer_.value()) + " at " +
         to_string(connection_ ? connection_->address : places.front());
}

}  // namespace confman::detail
