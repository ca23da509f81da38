// Streams and transports on sockets: TLS, the stages, the hand-over of clients, and crowds at the port.
#include "certificates.hpp"

#if !defined(_WIN32)
#include <fcntl.h>
#endif

#include <asio/read.hpp>
#include <asio/write.hpp>
#include <optional>

#include "confman/detail/transport/connection_counters.hpp"
#include "confman/detail/transport/framing.hpp"
#include "confman/detail/transport/stream.hpp"
#include "net/transport_harness.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;
using confman::detail::stream;
using confman_test::tcp_node;

namespace {

using tcp = asio::ip::tcp;

// Two streams that have tried to open.
struct stream_pair {
  stream_pair(const std::shared_ptr<security>& dials, const std::shared_ptr<security>& accepts) {
    tcp::acceptor place(io, {asio::ip::address_v4::loopback(), 0});
    caller.socket().connect(place.local_endpoint());
    REQUIRE_FALSE(called.adopt(accept_untied(place)));
    std::optional<failure> opened, accepted;
    caller.async_open(dials, dials ? "" : "plain", [&](const failure& f) { opened = f; });
    called.async_accept(accepts, [&](const failure& f) { accepted = f; });
    REQUIRE(run_until(io, [&] { return opened && accepted; }));
    REQUIRE_FALSE(*opened);
    refusal = *accepted;
  }
  // Until `most` bytes have come, or the stream ends.
  std::string read(stream& from, std::size_t most, std::size_t piece = 1000) {
    std::string all, room(piece, '\0');
    ended.clear();
    while (all.size() < most && !ended) {
      bool done = false;
      from.async_read_some({asio::buffer(room.data(), piece / 3), asio::buffer(room) + piece / 3},
                           [&](std::error_code error, std::size_t size) {
                             all.append(room, 0, size);
                             ended = error;
                             done = true;
                           });
      if (!run_until(io, [&] { return done; })) FAIL("nothing came");
    }
    return all;
  }
  std::error_code write(stream& to, const std::string& bytes) {
    std::optional<std::error_code> outcome;
    to.async_write(asio::buffer(bytes), [&](std::error_code error) { outcome = error; });
    REQUIRE(run_until(io, [&] { return outcome.has_value(); }));
    return *outcome;
  }

  asio::io_context io;
  stream caller{io.get_executor()}, called{io.get_executor()};
  failure refusal;
  std::error_code ended;
};

tcp_options with_tls(std::shared_ptr<security> tls) {
  tcp_options o;
  o.tls = std::move(tls);
  o.counters = std::make_shared<connection_counters>();
  o.connect_timeout = o.hello_timeout = 10s;
  return o;
}

std::uint64_t refusals(const tcp_options& o, refusal_reason why) {
  return o.counters->refused[static_cast<std::size_t>(why)];
}

// Nodes 1 and 2, which know each other.
struct two_nodes {
  two_nodes(const tcp_options& first, const tcp_options& second) : a(io, 1, first), b(io, 2, second) {
    confman_test::connect(a, b);
  }
  void start() {
    a.start();
    b.start();
  }
  bool meet() { return confman_test::connected_both_ways(io, a, b); }
  bool says(const tcp_node& n, errc code, const std::string& part) {
    return run_until(io, [&] {
      return std::ranges::any_of(n.events, [&](const failure& f) {
        return f.code == code && f.what.find(part) != std::string::npos;
      });
    });
  }
  tcp::socket call_a(std::string_view bytes, const char* from = "127.0.0.1") {
    tcp::socket socket(callers, tcp::endpoint(asio::ip::make_address(from), 0));
    socket.set_option(asio::socket_base::linger(true, 0));  // leaves no port waiting
    socket.connect({asio::ip::address_v4::loopback(), a.transport.port()});
    asio::write(socket, asio::buffer(bytes));
    return socket;
  }

  asio::io_context io, callers;
  confman_test::listening a, b;
};

// Shows peers the certificate of one security, and says of itself what it likes.
struct posing : security {
  posing(std::shared_ptr<security> shown, std::uint64_t as) : real(std::move(shown)), id(as) {}
  std::unique_ptr<secure_channel> make_channel(side which) override {
    if (which == side::accepts) ++accepted;
    return real->make_channel(which);
  }
  [[nodiscard]] tls_identity self() const override { return {"test", id, "", ""}; }
  [[nodiscard]] tls_stage stage() const noexcept override { return real->stage(); }
  [[nodiscard]] expiry_times expiry() const override { return real->expiry(); }
  failure reload() override { return {}; }
  std::shared_ptr<void> observe(std::function<void(const event&)>) override { return {}; }

  std::shared_ptr<security> real;
  node_id id;
  std::atomic<std::size_t> accepted{0};
};

}  // namespace

TEST_CASE("a stream carries pieces of all sizes, whatever the reader's buffers") {
  const authority ca("1 2");
  std::string bytes(3 << 20, '\0');
  for (std::size_t i = 0; i < bytes.size(); ++i) bytes[i] = static_cast<char>(i * 2654435761u >> 13);
  for (const bool secure : {true, false})
    for (const std::size_t room : {1000, 16384, 300'000}) {
      stream_pair ends(secure ? ca.member(1) : nullptr, secure ? ca.member(2) : nullptr);
      REQUIRE_FALSE(ends.refusal);
      CHECK((ends.called.peer() != nullptr) == secure);
      if (!secure) CHECK(ends.read(ends.called, 5) == "plain");
      std::vector<asio::const_buffer> pieces;
      asio::const_buffer rest = asio::buffer(bytes);
      for (const std::size_t size : {0, 1, 9, 16384, 0, 16383, 2, 70'000, 5, 2'000'000, 16385, 4 << 20, 0}) {
        pieces.push_back(asio::buffer(rest, size));
        rest += size;
      }
      ends.caller.socket().set_option(asio::socket_base::send_buffer_size(128 << 10));
      REQUIRE(ends.caller.write_now(pieces) == asio::error::would_block);
      ends.caller.async_write(pieces, [&](std::error_code error) {
        CHECK_FALSE(error);
        ends.caller.close();
      });
      CHECK((ends.read(ends.called, bytes.size() + 1, room) == bytes));
      CHECK(ends.ended == asio::error::eof);
    }
}

TEST_CASE("a stream that was cut has not ended") {
  const authority ca("1 2");
  stream_pair ends(ca.member(1), ca.member(2));
  REQUIRE_FALSE(ends.write(ends.caller, "half"));
  ends.caller.socket().shutdown(tcp::socket::shutdown_send);
  CHECK(ends.read(ends.called, 100) == "half");
  CHECK(ends.ended == asio::error::connection_reset);
}

TEST_CASE("a caller whose handshake seemed to succeed learns why it was refused, from a write too") {
  const authority ca("2"), other("1");
  other.run("cat '" + ca.beside("ca.crt") + "' >>ca.crt");
  for (const bool by_write : {false, true}) {
    stream_pair ends(other.member(1), ca.member(2));
    CHECK(ends.refusal.code == errc::bad_certificate);
    CHECK(ends.called.peer() == nullptr);
    ends.called.close();
    if (by_write)
      REQUIRE(eventually([&] { return bool(ends.ended = ends.write(ends.caller, "hello")); }));
    else
      CHECK(ends.read(ends.caller, 1).empty());
    CHECK(ends.ended == errc::bad_certificate);
    CHECK_HAS(ends.caller.explain(ends.ended).what, "whose CA it doesn't trust");
  }
}

TEST_CASE("last words arrive although the other side is still sending") {
  const authority ca("2");
  stream_pair ends(nullptr, ca.member(2));
  CHECK(ends.refusal.code == errc::tls_mismatch);
  REQUIRE_FALSE(ends.write(ends.called, "no"));
  bool finished = false;
  ends.called.async_finish([&](std::error_code error) { finished = !error; });
  for (int i = 0; i < 8; ++i) CHECK_FALSE(ends.write(ends.caller, std::string(100'000, 'x')));
  CHECK(ends.read(ends.caller, 100) == "no");
  CHECK(ends.ended == asio::error::eof);
  ends.caller.close();
  CHECK(run_until(ends.io, [&] { return finished; }));
}

TEST_CASE("members exchange messages over TLS, and count their connections") {
  const authority ca("1 2");
  const tcp_options first = with_tls(ca.member(1));
  two_nodes nodes(first, with_tls(ca.member(2)));
  nodes.start();
  REQUIRE(nodes.meet());
  for (std::uint64_t i = 0; i < 300; ++i) nodes.a.send(2, i, i % 100 == 7 ? 3'000'000 : i * 31);
  REQUIRE(run_until(nodes.io, [&] { return nodes.b.received.size() == 300; }));
  for (std::size_t i = 0; i < 300; ++i) REQUIRE(nodes.b.request(i) == i);
  CHECK(nodes.a.events.empty());
  CHECK(first.counters->members == 2);
  CHECK(first.counters->certificate_expiry == first.tls->expiry().certificate);
  REQUIRE(first.counters->peers().size() == 1);
  CHECK(first.counters->peers()[0].connected);
  CHECK(run_until(nodes.io, [&] { return first.counters->peers()[0].sent_bytes > 10'000'000; }));
  nodes.b.transport.stop();
  CHECK(run_until(nodes.io, [&] { return first.counters->members == 0; }));
  CHECK_FALSE(first.counters->peers()[0].connected);
  nodes.a.transport.remove_peer(node_id(2));
  CHECK(first.counters->peers().empty());
}

TEST_CASE("neighbouring stages talk to each other, and others tell both sides why not") {
  const authority ca("1 2");
  const auto at = [&](std::uint64_t id, int step) {
    return with_tls(step == 0 ? nullptr : ca.member(id, static_cast<tls_stage>(step - 1)));
  };
  for (int low = 0; low < 4; ++low)
    for (int high = low; high < 4; ++high) {
      CAPTURE(low);
      CAPTURE(high);
      const tcp_options lower = at(1, low), higher = at(2, high);
      two_nodes nodes(lower, higher);
      nodes.start();
      if (high - low < 2) {
        CHECK(nodes.meet());
        continue;
      }
      if (low == 0) {
        CHECK(nodes.says(nodes.a, errc::tls_mismatch, "speaks TLS, but the member has no certificate"));
        CHECK(nodes.says(nodes.b, errc::tls_mismatch, "the peer answers the TLS handshake in plain text"));
        // It has tried again, and not in plain text, which would have got in.
        CHECK(run_until(nodes.io, [&] { return refusals(lower, refusal_reason::tls_mismatch) >= 3; }));
        CHECK_FALSE(nodes.b.transport.connected(node_id(1)));
      }
      if (high == 3) {
        CHECK(nodes.says(nodes.a, errc::tls_mismatch,
                         "refused this connection: the connecting side speaks plain text"));
        CHECK(nodes.says(nodes.b, errc::tls_mismatch, "node 2 refused a connection from 127.0.0.1"));
        CHECK_FALSE(nodes.a.transport.connected(node_id(2)));
      }
    }
}

TEST_CASE("nobody speaks as a member with another member's certificate, or with a client's") {
  const authority ca("1 3 admin");
  for (const std::string stem : {"member-3", "client-admin"}) {
    const tcp_options honest = with_tls(ca.member(1));
    two_nodes nodes(honest, with_tls(std::make_shared<posing>(ca.of(stem), 2)));
    nodes.start();
    nodes.b.send(1, 5);
    const std::string why = "claims to be node 2, but has the certificate of " +
                            std::string(stem == "member-3" ? "node 3" : "a client with role 'admin'");
    CHECK(nodes.says(nodes.a, errc::bad_certificate, "refused a connection: a process at 127.0.0.1 " + why));
    CHECK(
        nodes.says(nodes.b, errc::bad_certificate, "refused this connection: a process at 127.0.0.1 " + why));
    // Nor is it believed when it answers.
    CHECK(nodes.says(nodes.a, errc::bad_certificate,
                     stem == "member-3" ? nodes.b.address() + " " + why : "can't establish TLS with node 2"));
    CHECK_FALSE(nodes.a.transport.connected(node_id(2)));
    CHECK_FALSE(nodes.b.transport.connected(node_id(1)));
    CHECK(nodes.a.received.empty());
    CHECK(refusals(honest, refusal_reason::certificate) > 0);
  }
}

TEST_CASE("a guest learns the cluster's id only under the id of its certificate") {
  const authority ca("1 5 admin");
  running_context loop;
  asio::io_context unused;
  confman_test::listening member(loop.io(), 1, with_tls(ca.member(1)));
  asio::post(loop.io(), [&] { member.start(); });
  const auto ask = [&](const std::string& stem, std::uint64_t as) {
    tcp_options o = with_tls(ca.of(stem));
    o.peers[node_id(1)] = member.address();
    const std::atomic<bool> never{false};
    return tcp_node(unused, as, o).transport.ask_cluster(incarnation_id(9), never);
  };
  CHECK(*ask("member-5", 5) == confman_test::the_cluster);
  CHECK(ask("member-5", 6).error().code == errc::bad_certificate);
  CHECK(ask("client-admin", 5).error().code == errc::bad_certificate);
  asio::post(loop.io(), [&] { member.transport.stop(); });
  loop.join();
}

TEST_CASE("members of different authorities both say so") {
  const authority ca("1"), other("2");
  two_nodes nodes(with_tls(ca.member(1)), with_tls(other.member(2)));
  nodes.start();
  for (const tcp_node* n : {&nodes.a, &nodes.b}) {
    CHECK(nodes.says(*n, errc::bad_certificate, "which is not trusted here"));
    CHECK(nodes.says(*n, errc::bad_certificate, "whose CA it doesn't trust"));
  }
}

TEST_CASE("TLS: a member that is refused after its side of the handshake reports the peer's reason") {
  const authority ca("2"), other("1");
  other.run("cat '" + ca.beside("ca.crt") + "' >>ca.crt");
  two_nodes nodes(with_tls(other.member(1)), with_tls(ca.member(2)));
  nodes.start();
  CHECK(
      nodes.says(nodes.a, errc::bad_certificate,
                 "TLS with node 2 at " + nodes.b.address() + ": the peer refuses the certificate of node 1"));
}

TEST_CASE("TLS: a peer that closes the handshake in good order is not accepted") {
  const auto channel = authority("1").member(1)->make_channel(security::side::dials);
  std::string_view close_notify("\x15\x03\x03\x00\x02\x01\x00", 7);
  std::string sent;
  const failure ended = channel->handshake(close_notify, sent).error();
  CHECK(ended.code == errc::bad_certificate);
  CHECK_HAS(ended.what, "the peer ended the TLS handshake without a certificate");
}

TEST_CASE("a client is handed over behind its preamble, or told that none is served") {
  constexpr auto none = static_cast<native_socket>(-1);
  std::atomic<native_socket> handed{none};
  tcp_options serving = with_tls(nullptr);
  serving.on_client = [&](native_socket descriptor) { handed = descriptor; };
  two_nodes nodes(serving, {});
  nodes.start();
  tcp::socket client = nodes.call_a("CF");
  std::this_thread::sleep_for(20ms);
  asio::write(client, asio::buffer(std::string("MCrest")));
  REQUIRE(eventually([&] { return handed != none; }));  // while the transport's executor stands still
#if defined(_WIN32)
  DWORD flags = HANDLE_FLAG_INHERIT;
  ::GetHandleInformation(reinterpret_cast<HANDLE>(handed.load()), &flags);
  CHECK((flags & HANDLE_FLAG_INHERIT) == 0);
#else
  CHECK(::fcntl(handed, F_GETFD) == FD_CLOEXEC);
#endif
  std::string rest(4, '\0');
  tcp::socket served(nodes.callers, tcp::v4(), handed.load());
  asio::read(served, asio::buffer(rest));
  CHECK(rest == "rest");

  tcp::socket unwanted(nodes.io);
  unwanted.connect({asio::ip::address_v4::loopback(), nodes.b.transport.port()});
  asio::write(unwanted, asio::buffer(confman::detail::client_preamble));
  REQUIRE(nodes.says(nodes.b, errc::not_allowed, "the member serves no clients"));
  frame_reader reader(max_greeting_bytes, max_greeting_bytes);
  frame f;
  while (!reader.next(f)) reader.commit(unwanted.read_some(asio::buffer(reader.prepare()[0].data(), 1024)));
  CHECK(decode_refusal(f.body)->code == errc::not_allowed);
}

TEST_CASE("10,000 clients, and a crowd that is silent or talks nonsense, are no work for the executor") {
  std::atomic<int> clients{0};
  tcp_options serving = with_tls(nullptr);
  serving.max_silent = 150;
  serving.on_client = [&](native_socket descriptor) {
    confman::detail::close_descriptor(descriptor);
    ++clients;
  };
  two_nodes nodes(serving, {});
  nodes.a.start();
  std::vector<tcp::socket> silent;
  for (int i = 0; i < 300; ++i) silent.push_back(nodes.call_a(i % 2 ? "" : "CF"));
  for (int round = 1; round <= 100; ++round) {
    std::vector<tcp::socket> crowd;
    for (int i = 0; i < 105; ++i) crowd.push_back(nodes.call_a(i < 5 ? "GET / HTTP/1.1\r\n" : "CFMC"));
    REQUIRE(eventually([&] { return clients == round * 100; }));
  }
  CHECK(nodes.io.poll() < 100);
  CHECK(refusals(serving, refusal_reason::busy) >= 150);
  CHECK(refusals(serving, refusal_reason::protocol) == 500);
  nodes.b.start();
  CHECK(nodes.meet());
}

TEST_CASE("a storm of connections is slowed down, but not while a member is missing") {
  std::atomic<int> clients{0};
  tcp_options serving = with_tls(nullptr);
  serving.accepts_at_once = 10;
  serving.accepts_per_second = 1;  // so each connection is followed by the least pause, 10 ms
  serving.on_client = [&](native_socket descriptor) {
    confman::detail::close_descriptor(descriptor);
    ++clients;
  };
  two_nodes nodes(serving, {});
  nodes.a.start();
  const auto storm = [&](int count) {
    const int wanted = clients + count;
    const auto begin = std::chrono::steady_clock::now();
    std::vector<tcp::socket> crowd;
    for (int i = 0; i < count; ++i) crowd.push_back(nodes.call_a("CFMC"));
    REQUIRE(eventually([&] { return clients == wanted; }));
    return std::chrono::steady_clock::now() - begin;
  };
  std::chrono::steady_clock::duration unhindered{};
  for (int i = 0; i < 30; ++i) unhindered += storm(100);
  CHECK(unhindered < 29s);  // with pauses it would be 30 s at least
  nodes.b.start();
  REQUIRE(nodes.meet());
  CHECK(storm(50) >= 400ms);
}

TEST_CASE("a peer that begins handshakes without end gets its share of them, and a member gets in") {
  const authority ca("1 2");
  const auto counted = std::make_shared<posing>(ca.member(1), 1);
  tcp_options limited = with_tls(counted);
  limited.max_handshakes = 4;
  limited.handshakes_per_second = 20;
  limited.hello_timeout = 2s;
  two_nodes nodes(limited, with_tls(ca.member(2)));
  std::string beginning;
  std::string_view nothing;
  REQUIRE(ca.member(2)->make_channel(security::side::dials)->handshake(nothing, beginning));
  const auto begin = std::chrono::steady_clock::now();
  nodes.a.start();
  std::atomic<bool> enough{false};
  std::thread broken([&] {
    std::vector<std::optional<tcp::socket>> open(200);
    for (std::size_t i = 0; !enough; ++i) {
      open[i % open.size()] = nodes.call_a(beginning, "127.0.0.2");
      std::this_thread::sleep_for(1ms);
    }
  });
  CHECK(eventually([&] { return refusals(limited, refusal_reason::busy) > 300; }));
  nodes.b.start();
  CHECK(nodes.meet());
  enough = true;
  broken.join();
  const std::size_t begun = counted->accepted;
  CHECK(begun <= 5 + static_cast<std::size_t>((std::chrono::steady_clock::now() - begin) / 50ms));
}
