#pragma once

#include <array>
#include <utility>

#include "confman/detail/node/reader/relay_port.hpp"
#include "confman/detail/platform/remedies.hpp"
#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/stream.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/detail/transport/tcp_listener.hpp"
#include "confman/transport/address.hpp"

namespace confman::detail {

struct relay_port::handshake {
  explicit handshake(const asio::io_context::executor_type& on) : socket(on), deadline(on) {}
  void drop() {
    std::error_code ignored;
    socket.close(ignored);
  }

  loose_socket socket;
  asio::steady_timer deadline;
  service::connection_ticket ticket;
  std::array<char, client_preamble.size()> first{};
  std::size_t size = 0;  // the number of bytes received in `first`
};

CONFMAN_DECL relay_port::relay_port(const asio::io_context::executor_type& on, service::served_source& served,
                                    std::shared_ptr<service::feed_server> feeds, const options& o)
    : limiter_(o.clients.max_connections, counters_),
      loop_(on),
      server_(loop_, served, std::move(feeds), o, *counters_),
      acceptor_(on),
      pause_(on) {}

CONFMAN_DECL failure relay_port::listen(const std::string& address) {
  const std::string where = worded("[[reader_options.listen]] ") + shown_address(address) + ": ";
  const host_port wanted = *parse_address(address);
  const result<host_addresses> found = look_up_host(wanted.host);
  if (!found) return {errc::bad_address, where + found.error().what};
  std::error_code error;
  for (const asio::ip::address& each : *found) {
    error = open_at({each, wanted.port});
    if (!error) {
      if (const auto warning = plain_text_warning({each, port_}, server_.settings.tls.get()))
        server_.report(warning->severity, warning->kind, warning->code, warning->what);
      return await(), failure();
    }
    if (error == asio::error::address_in_use) return {errc::address_in_use, where + port_is_taken()};
  }
  if (error == asio::error::access_denied)
    return {errc::bad_address, where + "permission denied; choose a port from 1024 up"};
  if (foreign_address(error))
    return {errc::bad_address,
            where + worded("no interface of this machine has that address; listen on 0.0.0.0 with the same "
                           "port, and put the original address in [[reader_options.advertise]]")};
  if (error == asio::error::no_descriptors || error == std::errc::too_many_files_open_in_system)
    return {error, where + socket_error_text(error) + "; check the limits of the process (" +
                       remedy.files_tool + ")"};
  return {error, where + socket_error_text(error) + "; check that this machine can listen on that address"};
}

CONFMAN_DECL std::error_code relay_port::open_at(const asio::ip::tcp::endpoint& where) {
  std::error_code error;
  acceptor_.close(error);
  protocol_ = where.protocol();
  error = listen_at(acceptor_, where);
  if (!error) port_ = acceptor_.local_endpoint(error).port();
  return error;
}

CONFMAN_DECL void relay_port::await() {
  acceptor_.async_wait(asio::socket_base::wait_read, [this](std::error_code) { accept(); });
}

// Asio's own accept would leak the descriptor to programs that the application starts.
CONFMAN_DECL void relay_port::accept() {
  if (!acceptor_.is_open()) return;
  const auto who = std::make_shared<handshake>(loop_.executor());
  std::error_code error = accept_into(who->socket, acceptor_, protocol_);
  if (error == asio::error::would_block) return await();
  if (error) {
    server_.report(severity::warning, event_kind::bound, error,
                   "this relay can't accept a connection: " + socket_error_text(error) +
                       ". The relay keeps retrying; check the limits of the process (" + remedy.files_tool +
                       ")");
    pause_.expires_after(std::chrono::milliseconds(100));  // The pause prevents a busy loop.
    return pause_.async_wait([this](std::error_code) { accept(); });
  }
  await();
  who->socket.non_blocking(true, error);
  who->ticket = limiter_.enter(who->socket.native_handle());
  if (who->ticket.place && !error) expect_preamble(who);
}

CONFMAN_DECL void relay_port::expect_preamble(const std::shared_ptr<handshake>& who) {
  const auto place = handshakes_.insert(handshakes_.end(), who);
  who->deadline.expires_after(server_.settings.clients.hello_timeout);
  who->deadline.async_wait([weak = std::weak_ptr(who)](std::error_code) {
    if (const auto silent = weak.lock()) silent->drop();
  });
  read_preamble(place);
}

CONFMAN_DECL void relay_port::read_preamble(std::list<std::shared_ptr<handshake>>::iterator place) {
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): the copy outlives the erase() below
  const std::shared_ptr<handshake> who = *place;
  std::error_code error;  // A read also fails after drop().
  while (!error && who->size < who->first.size())
    who->size += who->socket.read_some(asio::buffer(who->first) + who->size, error);
  if (error == asio::error::would_block)
    return who->socket.async_wait(asio::socket_base::wait_read, [this, place](std::error_code ended) {
      if (ended) (*place)->drop();
      read_preamble(place);
    });
  handshakes_.erase(place);
  if (error || std::string_view(who->first.data(), who->first.size()) != client_preamble) return;
  const native_socket descriptor = who->socket.release(error);
  if (!error) server_.accept(loop_.adopt(descriptor, server_.dead_after()), std::move(who->ticket));
}

CONFMAN_DECL void relay_port::close() {
  std::error_code ignored;
  if (acceptor_.is_open()) end_for_children(acceptor_.native_handle());
  acceptor_.close(ignored);
  pause_.cancel();
  for (const std::shared_ptr<handshake>& each : handshakes_) each->drop();
  server_.finish();
}

}  // namespace confman::detail
