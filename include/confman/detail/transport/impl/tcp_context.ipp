#pragma once

#include <asio/post.hpp>
#include <utility>
#include <vector>

#include "confman/detail/platform/remedies.hpp"
#include "confman/detail/transport/certified_member.hpp"
#include "confman/detail/transport/cluster_kind.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/tcp_context.hpp"

namespace confman::detail {

CONFMAN_DECL tcp_context::tcp_context(asio::any_io_executor executor_in, tcp_options options_in)
    : executor(std::move(executor_in)),
      options(std::move(options_in)),
      names(std::make_shared<name_lookup>(executor, options.look_up)),
      counters(options.counters ? options.counters : std::make_shared<connection_counters>()) {}

CONFMAN_DECL void tcp_context::start(transport_handlers handlers) {
  handlers_ = std::make_shared<const transport_handlers>(std::move(handlers));
}

CONFMAN_DECL void tcp_context::stop() {
  names->stop();
  on_peer = {};
  check_process = {};
  unreachable_.clear();
  events_.clear();
  found_at_.clear();
  // One of the handlers may be running right now: they are destroyed after it.
  if (handlers_) asio::post(executor, [held = std::move(handlers_)] {});
  handlers_.reset();
}

CONFMAN_DECL void tcp_context::deliver(message&& m) {
  if (handlers_ && handlers_->on_message) handlers_->on_message(std::move(m));
}

CONFMAN_DECL void tcp_context::end_batch() {
  if (handlers_ && handlers_->on_batch_end) handlers_->on_batch_end();
}

CONFMAN_DECL bool tcp_context::stray(const hello& theirs) const {
  const auto owner = bound.find(theirs.from);
  return owner != bound.end() && owner->second && owner->second != theirs.incarnation;
}

CONFMAN_DECL void tcp_context::refused_by(node_id peer, std::error_code why) {
  if (options.claim && why == errc::already_a_member) options.claim->has_original = true;
  if (!running() || (why != errc::unknown_peer && why != errc::wrong_cluster)) return;
  refusals_.insert_or_assign(peer, why);
  schedule_notices();
}

CONFMAN_DECL void tcp_context::unreachable(node_id peer) {
  if (!running()) return;
  unreachable_.insert(peer);
  schedule_notices();
}

CONFMAN_DECL void tcp_context::down(node_id peer) {
  if (!running()) return;
  down_.insert(peer);
  schedule_notices();
}

CONFMAN_DECL void tcp_context::found_at(node_id peer, std::string address) {
  if (!running()) return;
  found_at_.insert_or_assign(peer, std::move(address));
  schedule_notices();
}

CONFMAN_DECL void tcp_context::report(failure event) {
  if (!running() || !reported_.passes(event.what)) return;
  events_.push_back(std::move(event));
  schedule_notices();
}

CONFMAN_DECL void tcp_context::schedule_notices() {
  if (notices_scheduled_) return;
  notices_scheduled_ = true;
  asio::post(executor, [self = shared_from_this()] { self->deliver_notices(); });
}

CONFMAN_DECL void tcp_context::deliver_notices() {
  notices_scheduled_ = false;
  if (!running()) return;
  std::vector<failure> events;
  std::set<node_id> peers;
  std::map<node_id, std::error_code> refusals;
  std::map<node_id, std::string> addresses;
  addresses.swap(found_at_);
  events.swap(events_);
  peers.swap(unreachable_);
  refusals.swap(refusals_);
  for (const failure& event : events)
    if (handlers_ && handlers_->on_event) handlers_->on_event(event);
  // Refusals come first: a founder must not take a peer that refuses it for one that is down.
  for (const auto& [peer, why] : refusals) {
    if (!handlers_) break;
    const auto& handler =
        why == errc::unknown_peer ? handlers_->on_unknown_here : handlers_->on_other_cluster;
    if (handler) handler(peer);
  }
  for (const node_id peer : peers)
    if (handlers_ && handlers_->on_unreachable) handlers_->on_unreachable(peer);
  for (const node_id peer : std::exchange(down_, {}))
    if (handlers_ && handlers_->on_down) handlers_->on_down(peer);
  for (const auto& [peer, address] : addresses)
    if (handlers_ && handlers_->on_address) handlers_->on_address(peer, address);
  if (!peers.empty()) end_batch();
}

CONFMAN_DECL void tcp_context::tell(const event& news) {
  if (handlers_ && handlers_->on_news) handlers_->on_news(news);
}

CONFMAN_DECL hello tcp_context::greeting(node_id to) const {
  hello h;
  h.oldest_version = least_format;
  h.cluster = cluster;
  h.from = options.self;
  h.to = to;
  h.incarnation = incarnation;
  h.address = advertised;
  if (options.claim) h.token = options.claim->token;
  return h;
}

CONFMAN_DECL failure tcp_context::check(const hello& theirs, const hello_expectation& ours) const {
  failure wrong = check_hello(theirs, ours);
  if (wrong.code != errc::wrong_cluster) return wrong;
  if (theirs.cluster == of_other_kind(ours.cluster)) {
    wrong.what = "node " + std::to_string(theirs.from.value()) + " at " + std::string(ours.where) +
                 " and node " + std::to_string(options.self.value()) +
                 " can't be in one cluster, because one is a config_map and the other a partitioned_map: "
                 "correct the address, or use the same kind of map on both";
    return wrong;
  }
  const std::string mine = options.cluster_name.empty()
                               ? "which is in an unnamed cluster"
                               : "which is in cluster '" + options.cluster_name + "'";
  wrong.what = "node " + std::to_string(theirs.from.value()) + " at " + std::string(ours.where) +
               " is not in the same cluster as node " + std::to_string(options.self.value()) + ", " + mine +
               worded(
                   ": correct the address or [[options.cluster]]. To add a new member, start it with "
                   "[[options.join]] and an empty directory");
  return wrong;
}

CONFMAN_DECL std::string with_advice(std::error_code error) {
  return socket_error_text(error) + (out_of_sockets(error) ? std::string("; ") + remedy.more_files : "");
}

CONFMAN_DECL std::string port_is_taken() {
  return std::string("another process listens there; stop it (find it with ") + remedy.port_tool +
         "), or choose another port" + remedy.port_aside;
}

CONFMAN_DECL failure check_certified(const tls_identity* certified, const hello& theirs,
                                     const std::string& where) {
  // A hello of a version that this build can't read names nobody, and is refused for that.
  if (!certified ||
      (theirs.from ? serves_member(*certified, theirs.from, theirs.address) : certified->may_be_member()))
    return {};
  return {errc::bad_certificate, "a process at " + where + " claims to be node " +
                                     std::to_string(theirs.from.value()) + ", but has the certificate of " +
                                     to_string(*certified) + ": give each member its own certificate"};
}

// Where [::] is listened at, IPv4 peers come as ::ffff:10.0.0.1, which nobody else calls them.
CONFMAN_DECL asio::ip::address unmapped(const asio::ip::address& address) {
  if (!address.is_v6() || !address.to_v6().is_v4_mapped()) return address;
  return asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
}

CONFMAN_DECL std::string endpoint_text(const asio::ip::tcp::endpoint& endpoint) {
  const std::string host = endpoint.address().to_string();
  return (endpoint.address().is_v6() ? "[" + host + "]" : host) + ":" + std::to_string(endpoint.port());
}

}  // namespace confman::detail
