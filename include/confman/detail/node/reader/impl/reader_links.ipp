#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <new>
#include <utility>
#include <variant>

#include "confman/detail/node/reader/reader_links.hpp"
#include "confman/detail/transport/security_view.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

// Gossip beyond these limits is dropped, which the protocol tolerates like any message loss.
inline constexpr std::size_t max_gossip_links = 32;
inline constexpr std::size_t max_gossip_unanswered = 8;
// A relay draws its peers at random, so it rarely needs a connection again.
inline constexpr std::chrono::seconds gossip_link_lasts{2};

// Wraps the reader's certificate so that an outgoing connection also accepts a relay as its peer.
class security_of_reader final : public security_view {
 public:
  using security_view::security_view;

  std::unique_ptr<secure_channel> make_channel(side which) override {
    return security_view::make_channel(which == side::dials ? side::dials_source : which);
  }
};

[[nodiscard]] inline result<readers::feed_answer> decode_feed(std::string_view bytes) try {
  return readers::decode_answer(bytes);
} catch (const std::bad_alloc&) {
  return no_memory_for_message(bytes.size());
}

CONFMAN_DECL reader_links::reader_links(event_loop& on, const reader_options& o, receiver& to)
    : loop_(on),
      roles_(o.clients.roles),
      tls_(o.tls ? std::make_shared<security_of_reader>(o.tls) : nullptr),
      to_(&to) {}

CONFMAN_DECL reader_links::peer* reader_links::open(const std::string& address, readers::link_id source,
                                                    const std::string& cluster) {
  if (!parse_address(address)) return nullptr;
  // The peer joins the list only with its link, in case an allocation fails.
  peer_list made;
  peer& there =
      made.emplace_back(peer{.whom = {address, known_member::origin::learned, circuit_breaker(1), 0},
                             .source = source,
                             .heard_at = loop_.now()});
  there.whom.met = true;  // A source that closes silently is stopping, not an old release.
  there.link = std::make_shared<member_link>(loop_, shared_from_this(), there.whom);
  there.link->takes_relays = true;
  peers_.splice(peers_.end(), made);
  there.link->dial(tls_, {.cluster = cluster, .follows = true}, dials_++);
  return &there;
}

CONFMAN_DECL reader_links::peer_list::iterator reader_links::find(readers::link_id source) {
  return std::find_if(peers_.begin(), peers_.end(), [=](const peer& each) { return each.source == source; });
}

CONFMAN_DECL reader_links::peer_list::iterator reader_links::find(const member_link& link) {
  return std::find_if(peers_.begin(), peers_.end(),
                      [&](const peer& each) { return each.link.get() == &link; });
}

CONFMAN_DECL reader_links::peer_list::iterator reader_links::drop(peer_list::iterator which) {
  which->link->close();
  return peers_.erase(which);
}

CONFMAN_DECL void reader_links::dial(readers::link_id source, const std::string& address,
                                     const std::string& cluster) {
  if (open(address, source, cluster)) return;
  loop_.post([self = shared_from_this(), source, why = parse_address(address).error()] {
    if (self->to_) self->to_->on_lost(source, why);
  });
}

CONFMAN_DECL void reader_links::ask(readers::link_id source, const readers::feed_request& what) {
  const auto found = find(source);
  if (found == peers_.end()) return;
  member_link& link = *found->link;
  if (!what.amends)
    (void)link.ask(protocol::feed{encode(what)}, {});
  else if (!link.unanswered().empty())
    link.tell(link.unanswered().begin()->first, protocol::feed{encode(what)});
  link.flush();
}

CONFMAN_DECL void reader_links::close(readers::link_id source) {
  if (const auto found = find(source); found != peers_.end()) drop(found);
}

CONFMAN_DECL void reader_links::send_gossip(const gossip::envelope& what, const std::string& cluster) {
  peer* to = nullptr;
  for (peer& each : peers_)
    if (each.source == 0 && each.whom.address == what.to) to = &each;
  if (!to && peers_.size() < max_gossip_links) to = open(what.to, 0, cluster);
  if (!to || to->link->requests() >= max_gossip_unanswered) return;
  if (to->link->requests() == 0) to->heard_at = loop_.now();
  (void)to->link->ask(protocol::gossip{encode(what.body)}, {});
  to->link->flush();
}

// The TLS handshake has checked that a client's certificate is valid for a server. Some CAs grant that to
// every certificate, so a reader that knows the roles checks the role too. If no listed role is a relay, the
// list only describes this relay's own readers, and an unlisted role is accepted.
CONFMAN_DECL failure reader_links::check_role(const tls_identity* source) const {
  if (!source || source->may_be_member()) return {};
  const auto is_relay = [](const auto& role) { return role.second.relay; };
  const auto listed = roles_.find(source->role);
  if (listed != roles_.end() ? is_relay(*listed) : std::none_of(roles_.begin(), roles_.end(), is_relay))
    return {};
  return {errc::bad_certificate,
          "its certificate belongs to " + to_string(*source) +
              ", and that role is not a relay, so this reader won't accept data from it: correct the "
              "address, or set `relay` for the role in reader_options.clients"};
}

CONFMAN_DECL void reader_links::on_answer(member_link& from, protocol::answer&& answer) {
  peer& there = *find(from);
  there.heard_at = loop_.now();
  if (std::holds_alternative<protocol::welcome>(answer.body)) {
    if (failure refused = check_role(from.peer())) on_lost(from, std::move(refused));
    return;
  }
  const auto* const carried = std::get_if<protocol::carried_answer>(&answer.body);
  if (answer.error) return on_lost(from, std::move(answer.error));
  if (!carried || !from.find(answer.id))
    return on_lost(
        from, {errc::bad_frame,
               "it sent a response that matches no request: check which program listens at that address"});
  from.forget(answer.id);
  if (there.source != 0) {
    const result<readers::feed_answer> fed = decode_feed(carried->bytes);
    return fed ? to_->on_feed(there.source, *fed) : on_lost(from, fed.error());
  }
  if (carried->bytes.empty()) return to_->on_gossip_answer(nullptr);
  const result<gossip::message> heard = gossip::decode(carried->bytes);
  heard ? to_->on_gossip_answer(&*heard) : on_lost(from, heard.error());
}

CONFMAN_DECL void reader_links::on_lost(member_link& which, failure why) {
  const auto found = find(which);
  const readers::link_id source = found->source;
  drop(found);
  source != 0 ? to_->on_lost(source, why) : to_->on_gossip_answer(nullptr);
}

CONFMAN_DECL void reader_links::close_idle() {
  const loop_time old = loop_.now() - gossip_link_lasts;
  for (auto each = peers_.begin(); each != peers_.end();)
    each = each->source == 0 && each->heard_at < old ? drop(each) : std::next(each);
}

CONFMAN_DECL bool reader_links::gossip_pending() const noexcept {
  return std::any_of(peers_.begin(), peers_.end(),
                     [](const peer& each) { return each.source == 0 && each.link->requests() != 0; });
}

CONFMAN_DECL void reader_links::stop() {
  to_ = nullptr;
  while (!peers_.empty()) drop(peers_.begin());
}

}  // namespace confman::detail
