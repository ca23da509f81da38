#pragma once

#include <algorithm>
#include <asio/post.hpp>
#include <chrono>
#include <utility>
#include <variant>

#include "confman/detail/transport/certified_member.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/tcp_engine.hpp"
#include "confman/wire/message_codec.hpp"

namespace confman::detail {

inline constexpr std::size_t smallest_bulk_lane = max_snapshot_piece_bytes + 1024;

CONFMAN_DECL tcp_engine::tcp_engine(asio::any_io_executor executor, tcp_options options)
    : context_(std::make_shared<tcp_context>(std::move(executor), std::move(options))),
      listener_(std::make_shared<tcp_listener>(context_)),
      company_timer_(context_->executor) {}

CONFMAN_DECL failure tcp_engine::listen() {
  const tcp_options& options = context_->options;
  if (stopped_)
    return {errc::stopped, "this transport was stopped, and can't listen any more: create a new one"};
  if (listener_->listening())
    return {errc::bad_option, "this transport is already listening: call listen() only once"};
  if (!options.self) return {errc::bad_option, "tcp_options.self is 0: give each member an id from 1 up"};
  if (options.max_frame_bytes < max_greeting_bytes || options.max_frame_bytes > std::size_t{1} << 31)
    return {errc::bad_option, "tcp_options.max_frame_bytes is " + std::to_string(options.max_frame_bytes) +
                                  ": it must be from 4096 to 2^31"};
  if (options.max_bulk_bytes < smallest_bulk_lane)
    return {errc::bad_option, "tcp_options.max_bulk_bytes is " + std::to_string(options.max_bulk_bytes) +
                                  ": it must be at least " + std::to_string(smallest_bulk_lane) +
                                  ", so that one piece of a snapshot fits"};
  for (const std::size_t bound : {options.max_handshakes, options.handshakes_per_second,
                                  options.accepts_at_once, options.accepts_per_second})
    if (bound == 0 || bound > 100'000'000)
      return {errc::bad_option,
              "tcp_options.max_handshakes, handshakes_per_second, accepts_at_once and "
              "accepts_per_second must be from 1 to 100,000,000"};
  if (failure wrong = check_own_certificate()) return wrong;
  for (const auto& [peer, text] : options.peers) {
    if (peer == options.self) continue;
    result<host_port> address = parse_address(text);
    if (!address)
      return {address.error().code, "node " + std::to_string(peer.value()) + ": " + address.error().what};
    addresses_.emplace(peer, *std::move(address));
  }
  // The first hello should already know where this member's own name leads.
  if (const result<host_port> own = parse_address(options.advertise);
      options.claim && own && !numeric_address(own->host))
    (void)context_->names->ask_briefly(own->host, own_name_timeout);
  return listener_->listen();
}

CONFMAN_DECL failure tcp_engine::check_own_certificate() const {
  const tcp_options& options = context_->options;
  if (!options.tls) return {};
  const tls_identity named = options.tls->self();
  tls_identity wanted;
  wanted.member = options.self;
  wanted.cluster = options.cluster_name.empty() ? named.cluster : options.cluster_name;
  if (named.suits(options.cluster_name) && serves_member(named, options.self, options.advertise)) return {};
  return {
      errc::bad_certificate,
      worded("[[options.tls]] has the certificate of ") + to_string(named) +
          ", but this process is configured as " + to_string(wanted) +
          worded(
              ": install this member's own certificate, or correct [[options.self]] or [[options.cluster]]")};
}

CONFMAN_DECL void tcp_engine::observe_certificate() {
  security* const tls = context_->options.tls.get();
  if (!tls) return;
  const auto note_expiry = [tls, counters = context_->counters] {
    const security::expiry_times ends = tls->expiry();
    counters->certificate_expiry = ends.certificate;
    counters->authority_expiry = ends.authority;
    counters->certificate_issued = tls->valid_from();
    counters->authority_issued = tls->authority_valid_from();
  };
  const auto pass_on = [executor = context_->executor, weak = std::weak_ptr(context_)](const event& news) {
    asio::post(executor, [weak, news] {
      if (const auto context = weak.lock())
        news.code ? context->report({news.code, news.what}) : context->tell(news);
    });
  };
  note_expiry();
  observing_ = tls->observe([note_expiry, pass_on](const event& news) {
    note_expiry();
    pass_on(news);
  });
  if (tls->stage() != tls_stage::only)
    pass_on({severity::warning,
             event_kind::security,
             {},
             "this member still accepts plain text, so anyone can impersonate a member: once all members "
             "connect with TLS, set the TLS stage to 'only'"});
}

CONFMAN_DECL void tcp_engine::start(cluster_id cluster, incarnation_id incarnation,
                                    transport_handlers handlers) {
  if (stopped_) return;
  CONFMAN_ASSERT(listener_->listening() && !context_->running(), "start() is called once, after listen()");
  context_->cluster = cluster;
  context_->incarnation = incarnation;
  context_->start(std::move(handlers));
  const std::weak_ptr<tcp_engine> weak = weak_from_this();
  context_->on_peer = [weak](const hello& theirs, const asio::ip::address& from, bool again) {
    if (const auto self = weak.lock()) self->on_peer(theirs, from, again);
  };
  context_->check_process = [weak](const hello& theirs) {
    const auto self = weak.lock();
    return self && self->links_.contains(theirs.from) ? self->links_.at(theirs.from)->check_process(theirs)
                                                      : failure();
  };
  for (const auto& [peer, addresses] : addresses_) begin_link(peer, addresses);
  observe_certificate();
  listener_->start([weak](std::unique_ptr<stream> wire) {
    if (const auto self = weak.lock()) self->on_accepted(std::move(wire));
  });
}

CONFMAN_DECL void tcp_engine::begin_link(node_id peer, peer_addresses addresses) {
  context_->known.insert(peer);
  context_->peer_count = context_->known.size();
  const auto link = links_[peer] = std::make_shared<tcp_link>(context_, peer, std::move(addresses));
  link->start();
  if (!reached_ && !std::exchange(looks_for_company_, true)) look_for_company();
}

CONFMAN_DECL void tcp_engine::stop() {
  if (std::exchange(stopped_, true)) return;
  observing_.reset();
  listener_->stop();
  company_timer_.cancel();
  for (const auto& [peer, link] : links_) link->stop();
  links_.clear();
  for (const auto& weak : sessions_)
    if (const auto session = weak.lock()) session->close();
  sessions_.clear();
  context_->incoming.clear();
  context_->guests.clear();
  context_->stop();
}

CONFMAN_DECL void tcp_engine::send(message&& m) {
  if (stopped_ || !context_->running()) return;
  const auto it = links_.find(m.to);
  if (it == links_.end()) {
    if (const auto guest = context_->guests.find(m.to);
        guest != context_->guests.end() && std::holds_alternative<join_response>(m.body)) {
      if (const auto session = guest->second.lock()) session->send_answer(m);
      return;
    }
    context_->report({errc::unknown_peer,
                      "a message to node " + std::to_string(m.to.value()) +
                          " was dropped: this member has no address for that node. If you create the "
                          "transport yourself, list the node in tcp_options.peers or call add_peer()"});
    return context_->unreachable(m.to);
  }
  it->second->send(m);
  if (std::exchange(flush_scheduled_, true)) return;
  asio::post(context_->executor, [self = shared_from_this()] {
    self->flush_scheduled_ = false;
    self->flush();
  });
}

CONFMAN_DECL void tcp_engine::flush() {
  for (const auto& [peer, link] : links_) link->flush();
}

CONFMAN_DECL failure tcp_engine::add_peer(node_id peer, const std::string& address) {
  result<host_port> parsed = parse_address(address);
  if (!parsed)
    return {parsed.error().code, "node " + std::to_string(peer.value()) + ": " + parsed.error().what};
  if (stopped_ || peer == context_->options.self) return {};
  if (!context_->running()) {
    addresses_[peer].told(*std::move(parsed));
    return {};
  }
  if (const auto link = links_.find(peer); link != links_.end()) {
    link->second->told(*parsed);
    return {};
  }
  close_session(context_->guests, peer);  // it comes back as a member
  peer_addresses addresses;
  if (const auto configured = context_->options.peers.find(peer); configured != context_->options.peers.end())
    if (const result<host_port> there = parse_address(configured->second)) addresses = peer_addresses(*there);
  addresses.told(*std::move(parsed));
  begin_link(peer, std::move(addresses));
  return {};
}

CONFMAN_DECL void tcp_engine::bind_peer(node_id peer, incarnation_id directory) {
  context_->bound.insert_or_assign(peer, directory);
}

CONFMAN_DECL void tcp_engine::remove_peer(node_id peer) {
  addresses_.erase(peer);
  context_->bound.erase(peer);
  context_->known.erase(peer);
  context_->peer_count = context_->known.size();
  if (const auto it = links_.find(peer); it != links_.end()) {
    it->second->stop();
    links_.erase(it);
    context_->counters->remove_peer(peer);
  }
  close_session(context_->incoming, peer);
  close_session(context_->guests, peer);
}

CONFMAN_DECL void tcp_engine::require_format(format_number format) {
  if (format <= context_->least_format) return;
  context_->least_format = format;
  for (const auto& [peer, link] : links_) link->check_format();
  for (const auto& weak : sessions_)
    if (const auto session = weak.lock(); session && session->reads() < format) session->close();
}

CONFMAN_DECL void tcp_engine::close_session(std::map<node_id, std::weak_ptr<tcp_session>>& place,
                                            node_id peer) {
  const auto it = place.find(peer);
  if (it == place.end()) return;
  if (const auto session = it->second.lock()) session->close();
  place.erase(it);
}

CONFMAN_DECL std::size_t tcp_engine::bulk_room(node_id peer) const noexcept {
  const auto it = links_.find(peer);
  return it != links_.end() ? it->second->bulk_room() : 0;
}

CONFMAN_DECL bool tcp_engine::connected(node_id peer) const noexcept {
  const auto it = links_.find(peer);
  return it != links_.end() && it->second->member();
}

CONFMAN_DECL void tcp_engine::on_accepted(std::unique_ptr<stream> wire) {
  if (stopped_) return;
  if (!make_room()) return;
  const auto session = std::make_shared<tcp_session>(context_, std::move(wire));
  sessions_.push_back(session);
  session->start();
}

// Accepted connections are bounded. Those that haven't said who they are make room for the next one, so that
// they can't keep members out.
CONFMAN_DECL bool tcp_engine::make_room() {
  std::erase_if(sessions_, [](const std::weak_ptr<tcp_session>& weak) {
    const auto session = weak.lock();
    return !session || session->closed();
  });
  if (sessions_.size() < context_->options.max_incoming) return true;
  context_->count_refusal(errc::busy);
  context_->report(
      {errc::busy, "rejected a new connection: " + std::to_string(sessions_.size()) +
                       " connections are already open, which is the limit (tcp_options.max_incoming); is "
                       "something other than a member connecting?"});
  for (const auto& weak : sessions_) {
    const auto session = weak.lock();
    if (session->admitted()) continue;
    session->close();
    return true;
  }
  return false;
}

CONFMAN_DECL void tcp_engine::on_peer(const hello& theirs, const asio::ip::address& from, bool again) {
  reached_ = true;
  const auto link = links_.find(theirs.from);
  const result<host_port> advertised = parse_address(theirs.address);
  if (stopped_ || link == links_.end() || !advertised) return;
  // Another directory than the one that this node knows for the id may be the new one, which it has yet to
  // learn of: it gets its answers as long as the old one isn't there.
  const bool stray = context_->stray(theirs);
  if (stray && link->second->member()) return;
  link->second->heard(*advertised, from, theirs.source_is_doubtful, again, !stray);
}

// Peers dial this node as soon as they have heard from it. If none gets here, a person has to know why the
// cluster doesn't form: this node itself sees nothing wrong.
CONFMAN_DECL void tcp_engine::look_for_company() {
  constexpr int timeout = 3;
  constexpr int long_timeout = 11;
  constexpr int again_after = 30;
  company_timer_.expires_after(std::chrono::seconds(1));
  company_timer_.async_wait([self = shared_from_this()](std::error_code error) {
    if (error || self->stopped_ || self->reached_) return;
    const auto up = std::find_if(self->links_.begin(), self->links_.end(),
                                 [](const auto& link) { return link.second->member(); });
    if (up == self->links_.end()) {
      self->seconds_together_ = 0;
      if (++self->seconds_alone_ % again_after == timeout) self->open_way_in();
      return self->look_for_company();
    }
    const int together = ++self->seconds_together_;
    if (together == timeout || together == long_timeout)
      self->explain_unreached(up->second->local_address(), together == long_timeout);
    if (together != long_timeout) self->look_for_company();
  });
}

CONFMAN_DECL void tcp_engine::explain_unreached(const asio::ip::address& local, bool for_long) {
  if (failure why = listener_->unreached(local, for_long)) context_->report(std::move(why));
}

// Debian's installer lets the name of each machine stand for 127.0.1.1 there. Where all members have that,
// each listens where no other gets to, and nobody hears from anybody.
CONFMAN_DECL void tcp_engine::open_way_in() {
  const auto here = listener_->only_loopback();
  if (!here) return;
  for (const auto& [peer, link] : links_)
    if (const auto local = link->way_out({*here, port()})) return explain_unreached(*local, false);
}

}  // namespace confman::detail
