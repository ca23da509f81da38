// The transport must behave alike where the systems' sockets differ.
#include <doctest/doctest.h>

#include <algorithm>
#include <asio/read.hpp>
#include <asio/write.hpp>
#include <future>

#include "confman/detail/platform/remedies.hpp"
#include "confman/detail/service/scheduler.hpp"
#include "confman/detail/transport/sign_of_life.hpp"
#include "confman/detail/transport/stream.hpp"
#include "transport_harness.hpp"

using namespace confman_test;

namespace {

asio::ip::tcp::socket call(asio::io_context& io, std::uint16_t port) {
  asio::ip::tcp::socket caller(io);
  caller.connect({asio::ip::address_v4::loopback(), port});
  caller.set_option(asio::ip::tcp::no_delay(true));
  return caller;
}

// How many handlers run in that time.
std::size_t handlers_within(asio::io_context& io, std::chrono::milliseconds time) {
  io.restart();
  return io.run_for(time);
}

}  // namespace

TEST_CASE("sockets: a second listener is refused, and the next one is not kept out by old connections") {
  asio::io_context io;
  listening first(io, 1, at_reserved_port()), peer(io, 2);
  connect(first, peer);
  const asio::ip::tcp::socket never_closes = call(io, first.transport.port());
  first.start();
  peer.start();
  REQUIRE(run_until(io, [&] { return peer.transport.connected(node_id(1)); }));
  tcp_options same;
  same.listen = first.address();
  const failure refused = tcp_node(io, 1, same).transport.listen();
  CHECK(refused.code == errc::address_in_use);
  CHECK_MESSAGE(refused.what.find(detail::remedy.port_tool) != std::string::npos, refused.what);
  first.transport.stop();
  const failure next = tcp_node(io, 1, same).transport.listen();
  CHECK_MESSAGE(!next, next.what);
}

TEST_CASE("sockets: a port waits without spinning, and gives a client's socket to any io_context") {
  asio::io_context io;
  std::promise<native_socket> handed;
  tcp_options options;
  options.hello_timeout = std::chrono::seconds(60);
  tcp_node plain(io, 1, options);  // its entrance runs on `io`, where handlers can be counted
  options.on_client = [&](native_socket descriptor) { handed.set_value(descriptor); };
  tcp_node serving(io, 2, options);
  for (tcp_node* n : {&plain, &serving}) {
    REQUIRE_FALSE(n->transport.listen());
    n->start();
  }
  asio::ip::tcp::socket silent = call(io, plain.transport.port()),
                        client = call(io, serving.transport.port());
  for (const char byte : std::string_view("CFM")) {
    for (auto* caller : {&silent, &client}) asio::write(*caller, asio::buffer(&byte, 1));
    CHECK(handlers_within(io, std::chrono::milliseconds(30)) < 20);
  }
  asio::write(client, asio::buffer(std::string_view("C!")));
  std::future<native_socket> descriptor = handed.get_future();
  REQUIRE(descriptor.wait_for(std::chrono::seconds(10)) == std::future_status::ready);
  asio::io_context own;
  asio::ip::tcp::socket taken(own, asio::ip::tcp::v4(), descriptor.get());
  std::string rest(2, ' ');
  asio::async_read(taken, asio::buffer(rest), [](std::error_code, std::size_t) {});
  asio::write(client, asio::buffer(std::string_view("?")));
  own.run_for(std::chrono::seconds(10));
  CHECK(rest == "!?");
}

TEST_CASE("sockets: an IPv6 socket calls an IPv4 address, and a refusal has the words of the guides") {
  asio::io_context io;
  listening a(io, 1), b(io, 2);
  asio::ip::tcp::socket probe(io);
  const bool has_v6 = !detail::open_socket(probe, asio::ip::tcp::v6());
  const std::string port = std::to_string(b.transport.port());
  REQUIRE_FALSE(a.transport.add_peer(node_id(2), (has_v6 ? "[::ffff:127.0.0.1]:" : "127.0.0.1:") + port));
  REQUIRE_FALSE(b.transport.add_peer(node_id(1), a.address()));
  a.start();
  b.start();
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  a.transport.stop();
  CHECK(run_until(io, [&] {
    return std::any_of(b.events.begin(), b.events.end(), [](const failure& f) {
      return f.code == asio::error::connection_refused && f.what.ends_with(": Connection refused");
    });
  }));
}

TEST_CASE("sockets: where the kernel only counts, bytes that it sends again put a connection in doubt") {
  using detail::send_counts, detail::sign_of_life;
  constexpr std::chrono::milliseconds soon{50}, late{2000};
  CHECK(judge(send_counts{0, 4}, soon, 3) == sign_of_life::given);
  CHECK(judge(send_counts{10, 3}, soon, 3) == sign_of_life::awaited);
  CHECK(judge(send_counts{10, 4}, soon, 3) == sign_of_life::missing);
  CHECK(judge(send_counts{10, 3}, late, 3) == sign_of_life::given);
}

TEST_CASE("sockets: processor time that is counted in steps holds up no service within its share") {
  constexpr std::chrono::microseconds step{15625};
  service::time_share share(step);
  const auto pause_after = [&share](std::chrono::nanoseconds passed, std::chrono::nanoseconds used) {
    share.spend(service::work_class::ordinary, used);
    share.earn(passed, 10);
    return share.pause(service::work_class::ordinary, 10).count();
  };
  for (int i = 0; i < 10; ++i) {
    CHECK(pause_after(std::chrono::seconds(1), {}) == 0);
    CHECK(pause_after(std::chrono::milliseconds(1), step) == 0);
  }
  CHECK(pause_after(2 * step, 2 * step) > 0);
}
