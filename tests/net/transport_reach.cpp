// Peers that are hard to find, newcomers that ask for their cluster, and places to listen at.
#include <doctest/doctest.h>

#if defined(__linux__)
#include <linux/filter.h>
#include <netinet/in.h>
#include <sys/socket.h>
#endif

#include <algorithm>
#include <asio/error.hpp>
#include <asio/ip/tcp.hpp>
#include <atomic>
#include <chrono>
#include <future>
#include <iterator>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "confman/detail/transport/name_lookup.hpp"
#include "confman/detail/transport/tcp_context.hpp"
#include "confman/detail/transport/tcp_dial.hpp"
#include "transport_harness.hpp"

using namespace confman_test;

namespace {

[[maybe_unused]] asio::ip::tcp::endpoint loopback(int host, std::uint16_t port) {
  return {asio::ip::make_address("127.0.0." + std::to_string(host)), port};
}

// Whether a connection to that place is accepted.
[[maybe_unused]] bool open_at(asio::io_context& io, const asio::ip::tcp::endpoint& place) {
  asio::ip::tcp::socket socket(io);
  std::error_code error;
  socket.connect(place, error);
  return !error;
}

}  // namespace

#if !defined(__APPLE__)  // macOS has no loopback address but 127.0.0.1
TEST_CASE("a peer is reached at its third address, where the others accept connections and say nothing") {
  asio::io_context io;
  tcp_options options;
  options.next_address = std::chrono::milliseconds(20);
  options.connect_timeout = std::chrono::milliseconds(400);
  options.look_up = [](const std::string&) -> result<host_addresses> {
    return host_addresses{loopback(2, 0).address(), loopback(3, 0).address(), loopback(1, 0).address()};
  };
  listening a(io, 1, options), b(io, 2, at_reserved_port());
  const std::uint16_t port = b.transport.port();
  const asio::ip::tcp::acceptor first(io, loopback(2, port)), second(io, loopback(3, port));
  (void)a.transport.add_peer(node_id(2), "b.example:" + std::to_string(port));
  (void)b.transport.add_peer(node_id(1), "127.0.0.1:1");  // it can't call
  a.start();
  b.start();
  CHECK(run_until(
      io, [&] { return a.transport.connected(node_id(2)); }, std::chrono::seconds(5)));
}
#endif

#if defined(__linux__)
namespace {

// What a firewall does that has forgotten a connection: whatever comes to sockets of this process from a
// loopback port vanishes without an answer. Connections made later work. Returns how many there were.
int forget_connections() {
  sock_filter drop{BPF_RET | BPF_K, 0, 0, 0};
  const sock_fprog program{1, &drop};
  int forgotten = 0;
  for (int f = 3; f < 1024; ++f) {
    sockaddr_in peer{};
    socklen_t size = sizeof peer;
    if (::getpeername(f, reinterpret_cast<sockaddr*>(&peer), &size) != 0 || peer.sin_family != AF_INET)
      continue;
    if (::setsockopt(f, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0) ++forgotten;
  }
  return forgotten;
}

}  // namespace

TEST_CASE("an idle connection that a firewall has forgotten is replaced long before it counts as dead") {
  asio::io_context io;
  listening a(io, 1), b(io, 2);
  connect_and_start(a, b);
  REQUIRE(connected_both_ways(io, a, b));
  run_a_while(io, std::chrono::milliseconds(1200));  // idle
  REQUIRE(forget_connections() == 4);
  const auto begin = std::chrono::steady_clock::now();
  auto next = begin;
  CHECK(run_until(io, [&] {
    if (std::chrono::steady_clock::now() >= next) {
      a.send(2, 1);
      next += std::chrono::milliseconds(20);
    }
    return !b.received.empty();
  }));
  CHECK(std::chrono::steady_clock::now() - begin < tcp_options().dead_peer_timeout / 2);
}

namespace {

// Linux gives listeners one half of these ports, the odd ones by default, and connections the other: one
// of some 14,000 refused dials comes upon the port that it calls. True: that has happened, and the peer can
// listen at its port afterwards.
bool port_is_free_after_a_dial_met_itself() {
  asio::io_context io;
  const std::uint16_t for_listener =
      asio::ip::tcp::socket(io, {asio::ip::tcp::v4(), 0}).local_endpoint().port();
  const auto port = static_cast<std::uint16_t>(for_listener ^ 1U);
  const tcp_options options{.self = node_id(1)};
  const auto context = std::make_shared<detail::tcp_context>(io.get_executor(), options);
  const detail::dial_plan plan{node_id(2), {{"127.0.0.1", port}}, {}, false, {}, false};
  int dials = 0, refused = 0, met_itself = 0;
  while (dials < 100'000 && met_itself == 0) {
    detail::tcp_dial::listener to;
    to.failed = [&](const std::vector<failure>& why) {
      for (const failure& f : why) {
        if (f.code == asio::error::connection_refused) ++refused;
        if (f.what.find("nobody listens") != std::string::npos) ++met_itself;
      }
    };
    const auto dial = std::make_shared<detail::tcp_dial>(context, plan, std::move(to));
    dial->start();
    ++dials;
    io.restart();
    io.run();
  }
  const bool listens = !tcp_node(io, 2, {.listen = "127.0.0.1:" + std::to_string(port)}).transport.listen();
  context->stop();
  return refused == dials && met_itself == 1 && listens;
}

}  // namespace

// A connection of another process may use the port, and leave it in TIME_WAIT for a minute. That befalls a
// few ports, whereas a fault of the dial befalls each one.
TEST_CASE("a dial never takes itself for the peer that is down") {
  bool good = false;
  for (int port = 0; port < 8 && !good; ++port) good = port_is_free_after_a_dial_met_itself();
  CHECK(good);
}
#endif

TEST_CASE("a look-up that finds nothing, or throws, is told with the name") {
  asio::io_context io;
  tcp_options options;
  options.look_up = [](const std::string& host) -> result<host_addresses> {
    if (host == "odd.example") throw 1;
    if (host == "mute.example") return failure();
    return host_addresses{};
  };
  listening a(io, 1, options);
  const std::string hosts[] = {"empty.example", "mute.example", "odd.example"};
  std::uint64_t id = 2;
  for (const std::string& host : hosts) (void)a.transport.add_peer(node_id(id++), host + ":1");
  a.start();
  run_until(
      io, [&] { return a.events.size() >= std::size(hosts); }, std::chrono::seconds(3));
  for (const std::string& host : hosts) {
    CAPTURE(host);
    CHECK(std::any_of(a.events.begin(), a.events.end(), [&](const failure& f) {
      return f.code == errc::bad_address && f.what.find('\'' + host + '\'') != std::string::npos;
    }));
  }
}

TEST_CASE("a look-up that hangs keeps nothing of those who asked and have gone") {
  asio::io_context io;
  std::promise<void> end;
  const auto names = std::make_shared<detail::name_lookup>(
      io.get_executor(), [ended = end.get_future().share()](const std::string&) -> result<host_addresses> {
        ended.wait();
        return host_addresses{loopback(1, 0).address()};
      });
  const auto kept = std::make_shared<int>();
  for (int i = 0; i < 100; ++i)
    names->ask("slow.example", std::make_shared<int>(), [kept](const result<host_addresses>&) {});
  CHECK(kept.use_count() == 2);
  names->stop();
  end.set_value();
}

TEST_CASE("where IPv6 is listened at, IPv4 peers are called by their own address") {
  asio::io_context io;
  tcp_node a(io, 1, {.listen = "[::]:0"}), b(io, 2);
  if (a.transport.listen()) return;  // a machine without IPv6
  REQUIRE_FALSE(b.transport.listen());
  (void)b.transport.add_peer(node_id(1), a.address());
  a.start();
  b.start(cluster_id(99));
  REQUIRE(run_until(io, [&] { return a.reported(errc::wrong_cluster); }));
  CHECK(a.text_of(errc::wrong_cluster).find("node 2 at 127.0.0.1 ") != std::string::npos);
}

#if !defined(__APPLE__)  // macOS has no loopback address but 127.0.0.1
TEST_CASE("where another process listens at a name's first address, the next one is no way out") {
  asio::io_context io;
  const asio::ip::tcp::acceptor taken(io, loopback(2, free_ports(1)[0]));
  tcp_options options;
  options.listen = "a.example:" + std::to_string(taken.local_endpoint().port());
  options.look_up = [](const std::string&) -> result<host_addresses> {
    return host_addresses{loopback(2, 0).address(), loopback(1, 0).address()};
  };
  tcp_node a(io, 1, options);
  CHECK(a.transport.listen().code == errc::address_in_use);
}
#endif

#if !defined(__APPLE__)  // macOS has no loopback address but 127.0.0.1
TEST_CASE("a node that listens on loopback on purpose is open nowhere else, though nobody reaches it") {
  asio::io_context io;
  const std::string port = std::to_string(free_ports(1)[0]), other = std::to_string(free_ports(1)[0]);
  tcp_options tunnel;  // whose other end isn't there yet
  tunnel.listen = "tunnel.example:" + port;
  tunnel.advertise = "127.0.0.9:" + port;
  tunnel.look_up = [](const std::string&) -> result<host_addresses> {
    return host_addresses{loopback(2, 0).address()};
  };
  tcp_options direct = tunnel;
  direct.listen = direct.advertise = "localhost:" + other;
  listening a(io, 1, tunnel), b(io, 2), c(io, 3, direct);
  for (tcp_node* n : {&a, &c}) (void)n->transport.add_peer(node_id(2), b.address());
  (void)b.transport.add_peer(node_id(1), tunnel.advertise);
  (void)b.transport.add_peer(node_id(3), direct.advertise);
  for (tcp_node* n : {&a, &b, &c}) n->start();
  REQUIRE(
      run_until(io, [&] { return a.transport.connected(node_id(2)) && c.transport.connected(node_id(2)); }));
  run_a_while(io, std::chrono::milliseconds(3500));
  for (const tcp_node* n : {&a, &c}) {
    CHECK(open_at(io, loopback(2, n->transport.port())));
    CHECK_FALSE(open_at(io, loopback(1, n->transport.port())));
  }
}
#endif

TEST_CASE("a newcomer asks for its cluster with pauses, also where its connections are refused at once") {
  asio::io_context io;
  const auto asked = std::make_shared<std::atomic<int>>(0);
  tcp_options options;
  options.peers[node_id(1)] = "a.example:1";
  options.named = cluster_id(5);  // so it takes a second
  options.look_up = [asked](const std::string&) -> result<host_addresses> {
    ++*asked;
    return host_addresses{loopback(1, 0).address()};
  };
  const tcp_node newcomer(io, 4, options);
  const std::atomic<bool> cancelled{false};
  const auto answer = newcomer.transport.ask_cluster(incarnation_id(9), cancelled);
  REQUIRE(answer);
  CHECK(*answer == cluster_id(5));
  CHECK(asked->load() > 3);
  CHECK(asked->load() < 50);
}

TEST_CASE("a newcomer doesn't wait for its own answer when all others have refused") {
  asio::io_context io, elsewhere;
  listening member(io, 1, {.cluster_name = "billing", .named = cluster_id(11)});
  member.start();
  tcp_options options;
  options.peers[node_id(1)] = member.address();
  options.peers[node_id(4)] = "127.0.0.1:1";
  const tcp_node newcomer(elsewhere, 4, options);
  std::thread running([&] { io.run_for(std::chrono::seconds(15)); });
  const std::atomic<bool> cancelled{false};
  const auto before = std::chrono::steady_clock::now();
  const auto answer = newcomer.transport.ask_cluster(incarnation_id(9), cancelled);
  const auto took = std::chrono::steady_clock::now() - before;
  io.stop();
  running.join();
  REQUIRE_FALSE(answer);
  CHECK(answer.error().code == errc::wrong_cluster);
  CHECK(took < std::chrono::seconds(5));
}
