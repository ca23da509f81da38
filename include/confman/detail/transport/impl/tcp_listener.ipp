#pragma once

#include <algorithm>
#include <asio/error.hpp>
#include <asio/ip/address.hpp>
#include <asio/post.hpp>
#include <chrono>
#include <new>
#include <optional>
#include <thread>
#include <utility>

#include "confman/detail/platform/remedies.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/quiet_thread.hpp"
#include "confman/detail/transport/socket_kinds.hpp"
#include "confman/detail/transport/tcp_listener.hpp"

namespace confman::detail {

CONFMAN_DECL std::optional<event> plain_text_warning(const asio::ip::tcp::endpoint& port,
                                                     const security* tls) {
  if (unmapped(port.address()).is_loopback() || (tls && tls->stage() == tls_stage::only)) return std::nullopt;
  return event{severity::warning,
               event_kind::security,
               {},
               "the port " + endpoint_text(port) +
                   " accepts connections from other machines without TLS: values travel unencrypted, and "
                   "peers are not authenticated. " +
                   (tls ? "Set the TLS stage to 'only'" : "Set up TLS") + ", or listen at 127.0.0.1"};
}

CONFMAN_DECL tcp_listener::tcp_listener(std::shared_ptr<tcp_context> context)
    : context_(std::move(context)), timer_(context_->executor) {}

// Whether peers are told to come to the very name that is listened at.
CONFMAN_DECL bool tcp_listener::own_name() const {
  return context_->options.listen == context_->options.advertise;
}

CONFMAN_DECL failure tcp_listener::listen() {
  failure error = port_acceptor_ ? failure() : make_tcp_acceptor();
  if (!error) error = begin();
  listening_ = !error;
  return error;
}

// The thread of the port, until `io` is stopped.
inline void run_tcp_acceptor(asio::io_context& io, tcp_acceptor& port_acceptor) {
  name_this_thread("confman port");
  for (bool interrupted = false; !io.stopped(); interrupted = true) {
    try {
      if (interrupted) port_acceptor.resume();
      io.run();
    } catch (const std::bad_alloc&) {
      std::this_thread::sleep_for(pause_without_memory);
    }
  }
}

CONFMAN_DECL failure tcp_listener::make_tcp_acceptor() try {
  if (!context_->options.tls && !context_->options.on_client) {
    port_acceptor_ = std::make_shared<tcp_acceptor>(context_->executor, context_);
    return {};
  }
  auto loop = std::make_unique<own_loop>();
  auto port_acceptor = std::make_shared<tcp_acceptor>(loop->io.get_executor(), context_);
  loop->thread = start_quiet_thread([&io = loop->io, &its = *port_acceptor] { run_tcp_acceptor(io, its); });
  loop_ = std::move(loop);
  port_acceptor_ = std::move(port_acceptor);
  return {};
} catch (const std::system_error& error) {
  return {error.code(), "can't start the thread that accepts connections: " + with_advice(error.code())};
}

// Returns false only if it is certain that no interface of this machine has the address.
CONFMAN_DECL bool tcp_listener::is_local(const asio::ip::address& ip) const {
  const asio::ip::tcp::endpoint any_port(ip, 0);
  tcp_socket probe(context_->executor);
  std::error_code error = open_socket(probe, any_port.protocol());
  if (!error) probe.bind(any_port, error);
  return !foreign_address(error);
}

CONFMAN_DECL failure tcp_listener::begin() {
  const tcp_options& options = context_->options;
  const result<host_port> address = parse_address(options.listen);
  if (!address) return address.error();
  wanted_ = *address;
  context_->advertised = options.advertise.empty() ? options.listen : options.advertise;
  if (const auto ip = numeric_address(wanted_.host)) return open_at({*ip, wanted_.port});
  const std::optional<result<host_addresses>> found =
      context_->names->ask_briefly(wanted_.host, own_name_timeout);
  if (found && *found) {
    // After a move, the name server may still have this machine's previous address.
    const auto local = [this](const asio::ip::address& ip) { return ip.is_loopback() || is_local(ip); };
    return own_name() && std::none_of((*found)->begin(), (*found)->end(), local) ? failure()
                                                                                 : open_any(**found);
  }
  // An own name may become known yet, as a container's does; another one is a slip.
  if (!found || own_name()) return {};
  return {errc::bad_address,
          "listen address '" + options.listen + "': " + found->error().what +
              ". Alternatively, write an IP address of this machine (0.0.0.0 means all interfaces)"};
}

// A peer may reach only one of a name's addresses, so this listens at all that are this machine's. A loopback
// address is the last resort. If another process has the first one, some peers would talk to that process.
CONFMAN_DECL failure tcp_listener::open_any(const host_addresses& found) {
  host_addresses sorted = found;
  std::stable_partition(sorted.begin(), sorted.end(),
                        [](const asio::ip::address& ip) { return !ip.is_loopback(); });
  failure first;
  bool is_open = false;
  absent_.clear();
  for (const asio::ip::address& ip : sorted) {
    if (is_open && ip.is_loopback()) break;
    const asio::ip::tcp::endpoint place(ip, wanted_.port);
    const bool has_it = std::find(places_.begin(), places_.end(), place) != places_.end() && is_local(ip);
    failure error = has_it ? failure() : open_at(place, !is_open);
    if (error && !is_local(ip)) absent_.push_back(ip);
    is_open = is_open || !error;
    if (!is_open && error.code == errc::address_in_use) return error;
    if (!first) first = std::move(error);
  }
  return is_open ? failure() : first;
}

CONFMAN_DECL failure tcp_listener::open_at(const asio::ip::tcp::endpoint& endpoint, bool is_first) {
  const std::string where = "listen address " + endpoint_text(endpoint) + ": ";
  listening_socket place(port_acceptor_->executor());
  std::error_code error = listen_at(place, endpoint);
  if (!error) {
    const auto bound = place.local_endpoint(error);
    wanted_.port = bound.port();
    if (is_first && context_->options.advertise.empty()) context_->advertised = endpoint_text(bound);
    places_.push_back(bound);
    unopened_.emplace_back(std::move(place), endpoint.protocol());
    if (started_) open_tcp_acceptor();
    return {};
  }
  if (error == asio::error::address_in_use) return {errc::address_in_use, where + port_is_taken()};
  if (foreign_address(error))
    return {errc::bad_address, where + worded("no interface of this machine has that address; behind NAT or "
                                              "in a container, set [[options.listen]] to 0.0.0.0:PORT")};
  if (error == asio::error::access_denied)
    return {errc::bad_address, where + "permission denied; choose a port from 1024 up"};
  return {error, where + with_advice(error)};
}

CONFMAN_DECL void tcp_listener::start(tcp_acceptor::member_handler accepted) {
  started_ = true;
  port_acceptor_->hand_members_to(std::move(accepted));
  if (loop_) expecting_ = asio::prefer(context_->executor, asio::execution::outstanding_work.tracked);
  open_tcp_acceptor();
  if (!numeric_address(wanted_.host)) follow_name();
}

// It looks at the bound addresses, since a name may stand for loopback, or be resolved after the start.
CONFMAN_DECL void tcp_listener::note_plain_text() {
  for (const asio::ip::tcp::endpoint& place : places_) {
    std::optional<event> warning = plain_text_warning(place, context_->options.tls.get());
    if (!warning || context_->counters->plain_beyond_loopback.exchange(true)) continue;
    if (context_->options.warn_without_tls)
      asio::post(context_->executor,
                 [context = context_, news = *std::move(warning)] { context->tell(news); });
  }
}

CONFMAN_DECL void tcp_listener::open_tcp_acceptor() {
  note_plain_text();
  auto open = [to = port_acceptor_, ready = std::exchange(unopened_, {})]() mutable {
    to->accept_at(std::move(ready));
  };
  if (loop_)
    asio::post(loop_->io, std::move(open));
  else
    open();
}

CONFMAN_DECL void tcp_listener::stop() {
  stopped_ = true;
  timer_.cancel();
  unopened_.clear();
  if (loop_) {  // posts nothing, which could fail for lack of memory
    loop_->io.stop();
    loop_->thread.join();
  }
  if (port_acceptor_) port_acceptor_->stop();
  port_acceptor_.reset();
  loop_.reset();
  expecting_.reset();
}

CONFMAN_DECL std::size_t tcp_listener::count_local_places() const {
  return static_cast<std::size_t>(std::count_if(
      places_.begin(), places_.end(), [this](const auto& place) { return is_local(place.address()); }));
}

// The machine may lose or gain an address while the member runs, for example with a DHCP lease.
CONFMAN_DECL void tcp_listener::follow_name() {
  if (!places_.empty() && places_.front().address().is_loopback()) return;
  const std::size_t local = count_local_places();
  most_local_ = std::max(most_local_, local);
  const bool has_gained =
      std::any_of(absent_.begin(), absent_.end(), [this](const auto& ip) { return is_local(ip); });
  local < most_local_ || has_gained ? look_up() : follow_name_after(std::chrono::seconds(2));
}

CONFMAN_DECL void tcp_listener::follow_name_after(std::chrono::milliseconds pause) {
  timer_.expires_after(pause);
  timer_.async_wait([self = shared_from_this()](std::error_code error) {
    if (!error && !self->stopped_) self->follow_name();
  });
}

CONFMAN_DECL void tcp_listener::look_up() {
  context_->names->ask(wanted_.host, weak_from_this(), [this](const result<host_addresses>& found) {
    if (stopped_) return;
    const failure error = found ? open_any(*found) : found.error();
    if (error && count_local_places() == 0) return look_up_later(error);
    follow_name_after(std::chrono::seconds(2));
  });
}

CONFMAN_DECL void tcp_listener::look_up_later(const failure& why) {
  context_->report({why.code, "node " + std::to_string(context_->options.self.value()) +
                                  " can't accept connections at '" + context_->options.listen +
                                  "' yet, so no peer can reach it: " + why.what +
                                  worded(". The member keeps retrying; to avoid the name lookup, set "
                                         "[[options.listen]] to 0.0.0.0:PORT")});
  follow_name_after(std::chrono::milliseconds(500));
}

CONFMAN_DECL std::optional<asio::ip::address> tcp_listener::only_loopback() const {
  // An operator who writes localhost, or tells peers another address, wants no port open to other machines:
  // there may be a tunnel before it.
  if (numeric_address(wanted_.host) || !own_name() || wanted_.host == "localhost" || places_.size() != 1)
    return std::nullopt;
  const asio::ip::address here = places_.front().address();
  return here.is_loopback() ? std::optional(here) : std::nullopt;
}

CONFMAN_DECL failure tcp_listener::unreached(const asio::ip::address& local, bool for_long) {
  const std::string who = "node " + std::to_string(context_->options.self.value());
  if (const auto here = only_loopback(); here && here != local) {
    const bool also = !open_at({local, wanted_.port});
    return {
        errc::bad_address,
        "no member has reached " + who + " yet: its own host name '" + wanted_.host + "' resolves to " +
            here->to_string() + " on this machine, and other machines can't reach that address. " +
            (also ? "This member now also listens at " + endpoint_text({local, wanted_.port}) + ". " : "") +
            "Correct the entry for the host name in " + remedy.hosts_file +
            worded(", or set [[options.listen]] to 0.0.0.0:") + std::to_string(wanted_.port)};
  }
  if (!for_long || places_.empty()) return {};
  return {errc::bad_address,
          who + " can connect to other members, but none has connected to it: it listens at " +
              endpoint_text(places_.front()) + " and advertises the address " + context_->advertised +
              ". Check that the other members can reach that address, and that no firewall blocks the port"};
}

}  // namespace confman::detail
