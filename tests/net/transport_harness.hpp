// Nodes with a tcp_transport each, on one io_context.
#pragma once

#include <asio/io_context.hpp>
#include <asio/strand.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "confman/transport/tcp_transport.hpp"
#include "net_harness.hpp"

namespace confman_test {

using namespace confman;
using namespace confman::detail;
using confman::testing::free_address;
using confman::testing::free_ports;
using confman::testing::run_a_while;
using confman::testing::run_until;

inline const cluster_id the_cluster{7};

inline tcp_options at_reserved_port() {
  tcp_options options;
  options.listen = free_address();
  return options;
}

// A transport and all that it reported. Everything happens on one thread, that of run_until().
struct tcp_node {
  tcp_node(asio::io_context& io, std::uint64_t id, tcp_options options = {})
      : tcp_node(asio::make_strand(io), id, std::move(options)) {}
  tcp_node(const asio::any_io_executor& executor, std::uint64_t id, tcp_options options)
      : self(id), transport(executor, prepare(std::move(options), id)) {}

  static tcp_options prepare(tcp_options options, std::uint64_t id) {
    options.self = node_id(id);
    if (options.listen.empty()) options.listen = "127.0.0.1:0";
    options.seed = id;
    return options;
  }

  void start(cluster_id cluster = the_cluster, std::uint64_t incarnation = 1) {
    incarnation_of = incarnation_id(incarnation);
    cluster_of = cluster;
    transport_handlers handlers;
    handlers.on_message = [this](message&& m) {
      received.push_back(std::move(m));
      if (on_message) on_message();
    };
    handlers.on_unreachable = [this](node_id peer) { unreachable.push_back(peer); };
    handlers.on_batch_end = [this] { ++batches; };
    handlers.on_event = [this](const failure& f) { events.push_back(f); };
    handlers.on_address = [this](node_id peer, const std::string& where) { found[peer.value()] = where; };
    transport.start(cluster, incarnation_of, std::move(handlers));
  }

  void send(std::uint64_t to, std::uint64_t request, std::size_t payload = 0) {
    message m;
    m.cluster = cluster_of;
    m.from = node_id(self);
    m.to = node_id(to);
    m.incarnation = incarnation_of;
    m.term = term_t(1);
    m.body = forward_request{request, shared_bytes::copy(std::string(payload, static_cast<char>(request)))};
    transport.send(std::move(m));
  }

  void send_body(std::uint64_t to, message_body body) {
    transport.send(
        {cluster_of, group_id(1), node_id(self), node_id(to), incarnation_of, term_t(1), std::move(body)});
  }

  [[nodiscard]] std::string address() const { return "127.0.0.1:" + std::to_string(transport.port()); }
  [[nodiscard]] std::uint64_t request(std::size_t i) const {
    return std::get<forward_request>(received[i].body).request;
  }
  [[nodiscard]] bool reported(errc code) const {
    for (const failure& f : events)
      if (f.code == code) return true;
    return false;
  }
  [[nodiscard]] std::string text_of(errc code) const {
    for (const failure& f : events)
      if (f.code == code) return f.what;
    return {};
  }

  std::uint64_t self;
  cluster_id cluster_of;
  incarnation_id incarnation_of;
  std::vector<message> received;
  std::vector<node_id> unreachable;
  std::vector<failure> events;
  std::map<std::uint64_t, std::string> found;  // peers at other addresses than were given
  std::size_t batches = 0;
  std::function<void()> on_message;
  tcp_transport transport;
};

struct listening : tcp_node {
  listening(asio::io_context& io, std::uint64_t id, tcp_options options = {})
      : tcp_node(io, id, std::move(options)) {
    REQUIRE_FALSE(transport.listen());
  }
};

inline void connect(tcp_node& a, tcp_node& b) {
  (void)a.transport.add_peer(node_id(b.self), b.address());
  (void)b.transport.add_peer(node_id(a.self), a.address());
}

inline void connect_and_start(tcp_node& a, tcp_node& b) {
  connect(a, b);
  a.start();
  b.start();
}

// Runs handlers until each node is connected to the other.
inline bool connected_both_ways(asio::io_context& io, tcp_node& a, tcp_node& b) {
  return run_until(
      io, [&] { return a.transport.connected(node_id(b.self)) && b.transport.connected(node_id(a.self)); });
}

// Connects `a` to `b`, whose context `frozen` runs only until then.
inline void connect_and_freeze(asio::io_context& io, tcp_node& a, asio::io_context& frozen, tcp_node& b) {
  connect_and_start(a, b);
  REQUIRE(run_until(io, [&] {
    frozen.restart();
    frozen.poll();
    return a.transport.connected(node_id(b.self));
  }));
  a.unreachable.clear();
}

}  // namespace confman_test
