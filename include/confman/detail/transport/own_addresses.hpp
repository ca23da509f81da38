// These blocking functions tell a process, before it listens, which addresses lead to its machine.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/udp.hpp>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <system_error>

#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/socket_kinds.hpp"
#include "confman/transport/tcp_transport.hpp"

namespace confman::detail {

// With ip_nonlocal_bind any address can be bound, but only an own one can be the source of a route (ip(7)).
// Connecting a datagram socket sends nothing.
[[nodiscard]] inline bool is_own_address(const asio::ip::address& ip) {
  constexpr std::uint16_t discard_port = 9;
  asio::io_context io;
  asio::ip::udp::socket probe(io);
  const asio::ip::udp::endpoint own(ip, 0);
  std::error_code error = open_socket(probe, own.protocol());
  if (!error) probe.bind(own, error);
  if (!error) probe.connect({ip, discard_port}, error);
  return !error;
}

// Returns the error that a member would get at this listen address.
[[nodiscard]] inline std::error_code try_to_listen(const std::string& listen) {
  asio::io_context io;
  return tcp_transport(io.get_executor(), {.self = node_id(1), .listen = listen}).listen().code;
}

// Looks up all names at once, and omits those that have no answer within `limit`.
[[nodiscard]] inline std::map<std::string, host_addresses> look_up_hosts(const std::set<std::string>& names,
                                                                         std::chrono::milliseconds limit) {
  using clock = std::chrono::steady_clock;
  const clock::time_point deadline = clock::now() + limit;
  std::map<std::string, host_addresses> found;
  if (names.empty()) return found;
  asio::io_context unused;
  const std::shared_ptr<name_lookup> lookup = std::make_shared<name_lookup>(unused.get_executor(), nullptr);
  const std::unique_ptr<name_lookup, void (*)(name_lookup*)> stops(lookup.get(), [](auto* l) { l->stop(); });
  for (const std::string& name : names) (void)lookup->ask_briefly(name, {});
  for (const std::string& name : names) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - clock::now());
    if (const auto answer = lookup->ask_briefly(name, left); answer && *answer) found[name] = **answer;
  }
  return found;
}

}  // namespace confman::detail
