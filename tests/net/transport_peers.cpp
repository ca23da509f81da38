// Peers that come and go, and guests that want to become peers.
#include <doctest/doctest.h>

#include <array>
#include <asio/ip/tcp.hpp>
#include <asio/write.hpp>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "confman/detail/transport/framing.hpp"
#include "transport_harness.hpp"

using namespace confman_test;

namespace {

join_request ask(const tcp_node& n) {
  return {n.address(), false, 1};
}

// Sends join requests from `guest` to `member` until one arrives.
bool knock(asio::io_context& io, tcp_node& guest, tcp_node& member) {
  const std::size_t before = member.received.size();
  auto next = std::chrono::steady_clock::now();
  return run_until(io, [&] {
    if (std::chrono::steady_clock::now() >= next) {
      guest.send_body(member.self, ask(guest));
      next = std::chrono::steady_clock::now() + std::chrono::milliseconds(20);
    }
    return member.received.size() > before;
  });
}

std::string greeting_bytes(frame_kind kind, bool guest, std::uint64_t from = 2, std::uint64_t to = 1,
                           std::uint64_t token = 0) {
  hello h;
  h.token = token;
  h.cluster = the_cluster;
  h.from = node_id(from);
  h.to = node_id(to);
  h.incarnation = incarnation_id(5);
  h.address = "127.0.0.1:9";
  h.guest = guest;
  gather_buffer out;
  append_hello_frame(kind, h, out);
  return out.str();
}

std::string message_bytes(message_body body, std::uint64_t from = 2, std::uint64_t to = 1) {
  gather_buffer out;
  append_message_frame(
      {the_cluster, group_id(1), node_id(from), node_id(to), incarnation_id(5), term_t(1), std::move(body)},
      out);
  return out.str();
}

// A connection made by hand that says hello as a guest.
struct raw_guest {
  raw_guest(asio::io_context& io, std::uint64_t id, const tcp_node& member) : socket(io) {
    socket.connect({asio::ip::make_address("127.0.0.1"), member.transport.port()});
    asio::write(socket, asio::buffer(greeting_bytes(frame_kind::hello, true, id, member.self)));
    read();
  }
  void read() {
    socket.async_read_some(asio::buffer(buffer), [this](std::error_code error, std::size_t size) {
      closed = closed || error;
      got.append(buffer, size);
      if (!error) read();
    });
  }
  void send(const tcp_node& member, message_body body, std::uint64_t id) {
    asio::write(socket, asio::buffer(message_bytes(std::move(body), id, member.self)));
  }
  [[nodiscard]] bool kind_is(frame_kind kind) const {
    return got.size() > 4 && got[4] == static_cast<char>(kind);
  }
  asio::ip::tcp::socket socket;
  char buffer[4096];
  std::string got;
  bool closed = false;
};

}  // namespace

TEST_CASE(
    "a known peer's address may change while messages are queued: the new place gets only what follows") {
  asio::io_context io;
  listening a(io, 1), old_b(io, 2), new_b(io, 2);
  connect(a, old_b);
  (void)new_b.transport.add_peer(node_id(1), a.address());
  a.start();
  old_b.start();
  new_b.start();
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  a.unreachable.clear();
  for (std::uint64_t i = 0; i < 100; ++i) a.send(2, i, 100000);
  CHECK_FALSE(a.transport.add_peer(node_id(2), new_b.address()));
  CHECK_FALSE(a.transport.connected(node_id(2)));
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  CHECK(a.unreachable == std::vector<node_id>{node_id(2)});  // what was queued may be lost
  a.send(2, 1000);
  REQUIRE(run_until(io, [&] { return !new_b.received.empty(); }));
  CHECK(new_b.request(0) == 1000);
  for (const message& m : old_b.received) CHECK(std::get<forward_request>(m.body).request < 100);
  CHECK_FALSE(a.transport.add_peer(node_id(2), new_b.address()));  // the same again changes nothing
  CHECK(a.transport.connected(node_id(2)));
}

TEST_CASE("a peer removed with messages queued gets none of them later, and may be added again") {
  asio::io_context io;
  listening a(io, 1), b(io, 2);
  connect_and_start(a, b);
  REQUIRE(connected_both_ways(io, a, b));
  for (int round = 0; round < 3; ++round) {
    b.received.clear();
    for (std::uint64_t i = 0; i < 200; ++i) a.send(2, i, 100000);
    a.transport.remove_peer(node_id(2));
    a.transport.remove_peer(node_id(2));
    REQUIRE(run_until(io, [&] { return !b.transport.connected(node_id(1)); }));
    a.unreachable.clear();
    a.send(2, 500);
    REQUIRE(run_until(io, [&] { return !a.unreachable.empty(); }));
    CHECK_FALSE(a.transport.add_peer(node_id(2), b.address()));
    REQUIRE(connected_both_ways(io, a, b));
    a.send(2, 1000);
    REQUIRE(run_until(io, [&] {
      return !b.received.empty() && std::get<forward_request>(b.received.back().body).request == 1000;
    }));
    // Before it may only be what the kernel had taken when the peer was removed.
    CHECK(b.received.size() < 150);
    for (std::size_t i = 0; i + 1 < b.received.size(); ++i) CHECK(b.request(i) == i);
  }
}

TEST_CASE("another process under the id of a member that runs is told so, and keeps nobody away") {
  asio::io_context io;
  listening a(io, 1), b(io, 2), stray(io, 2);
  connect(a, b);
  (void)stray.transport.add_peer(node_id(1), a.address());
  a.transport.bind_peer(node_id(2), incarnation_id(1));
  a.start();
  b.start(the_cluster, 1);
  REQUIRE(connected_both_ways(io, a, b));
  stray.start(the_cluster, 9);
  REQUIRE(run_until(io, [&] { return stray.reported(errc::wrong_node); }));
  CHECK(stray.text_of(errc::wrong_node).find("node 2 is already running at " + b.address()) !=
        std::string::npos);
  CHECK(stray.text_of(errc::wrong_node).find("a second process at " + stray.address()) != std::string::npos);
  CHECK(b.transport.connected(node_id(1)));
  b.send(1, 7);
  REQUIRE(run_until(io, [&] { return a.received.size() == 1; }));
  CHECK(a.request(0) == 7);
  a.send(2, 8);
  REQUIRE(run_until(io, [&] { return b.received.size() == 1; }));
  // Whoever comes while the member is away makes room for it.
  b.transport.stop();
  REQUIRE(run_until(io, [&] { return stray.transport.connected(node_id(1)); }));
  // It may be the id's new directory, of which this node has yet to learn: it is answered.
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  CHECK(a.found.empty());
  listening again(io, 2);
  (void)again.transport.add_peer(node_id(1), a.address());
  again.start(the_cluster, 1);
  CHECK(run_until(io, [&] { return again.transport.connected(node_id(1)); }));
  CHECK(run_until(io, [&] { return !stray.transport.connected(node_id(1)); }));
  CHECK(run_until(io, [&] {
    a.send(2, 9);
    return !again.received.empty();
  }));
}

TEST_CASE("peers added before start, while connecting and while in back-off are reached") {
  asio::io_context io;
  listening a(io, 1), b(io, 2), c(io, 3);
  (void)a.transport.add_peer(node_id(2), "127.0.0.1:1");
  a.transport.remove_peer(node_id(2));
  (void)a.transport.add_peer(node_id(2), b.address());
  for (tcp_node* n : {&b, &c}) (void)n->transport.add_peer(node_id(1), a.address());
  for (tcp_node* n : std::vector<tcp_node*>{&a, &b, &c}) n->start();
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  (void)a.transport.add_peer(node_id(3), "127.0.0.1:1");  // nobody there
  (void)a.transport.add_peer(node_id(3), c.address());    // at once another address
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(3)); }));
  // Another node, since node 3 may have told its address by now, and would be found there.
  listening d(io, 4);
  a.events.clear();
  (void)a.transport.add_peer(node_id(4), "127.0.0.1:1");
  REQUIRE(run_until(io, [&] { return !a.events.empty(); }));  // connection refused
  (void)d.transport.add_peer(node_id(1), "127.0.0.1:1");      // it can't call
  d.start();
  (void)a.transport.add_peer(node_id(4), d.address());
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(4)); }));
}

TEST_CASE("a handler may remove the peer whose message it handles") {
  asio::io_context io;
  listening a(io, 1), b(io, 2);
  connect(a, b);
  b.on_message = [&] { b.transport.remove_peer(node_id(1)); };
  a.start();
  b.start();
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  for (std::uint64_t i = 0; i < 10; ++i) a.send(2, i);
  REQUIRE(run_until(io, [&] { return !a.transport.connected(node_id(2)); }));
  CHECK(b.received.size() == 1);
}

TEST_CASE("a node that isn't known asks to join, is answered, and becomes a member on the way") {
  asio::io_context io;
  listening member(io, 1), joiner(io, 2);
  (void)joiner.transport.add_peer(node_id(1), member.address());
  member.start();
  joiner.start();
  REQUIRE(knock(io, joiner, member));
  const auto* request = std::get_if<join_request>(&member.received[0].body);
  REQUIRE(request);
  CHECK(request->address == joiner.address());
  CHECK(member.received[0].from == node_id(2));
  CHECK(member.batches > 0);                            // the runtime is told to act
  CHECK_FALSE(joiner.transport.connected(node_id(1)));  // as a guest: nothing else could leave
  joiner.batches = 0;
  member.send_body(2, join_response{join_status::not_leader, 0, node_id(3), "10.0.0.3:1"});
  REQUIRE(run_until(io, [&] { return !joiner.received.empty(); }));
  const auto* response = std::get_if<join_response>(&joiner.received[0].body);
  REQUIRE(response);
  CHECK(response->leader_address == "10.0.0.3:1");
  CHECK(run_until(io, [&] { return joiner.batches > 0; }));

  REQUIRE(knock(io, joiner, member));  // a second question on the same connection
  CHECK_FALSE(member.transport.add_peer(node_id(2), joiner.address()));
  REQUIRE(connected_both_ways(io, joiner, member));
  member.received.clear();
  joiner.send(1, 42);
  REQUIRE(run_until(io, [&] { return !member.received.empty(); }));
  CHECK(member.request(0) == 42);
  joiner.send_body(1, ask(joiner));  // a member may ask again
  REQUIRE(run_until(io, [&] { return member.received.size() == 2; }));
  member.transport.remove_peer(node_id(2));
  REQUIRE(run_until(io, [&] { return !joiner.transport.connected(node_id(1)); }));
}

TEST_CASE("what else a guest's node would send is dropped at home, and said to be") {
  asio::io_context io;
  listening member(io, 1), joiner(io, 2);
  (void)joiner.transport.add_peer(node_id(1), member.address());
  member.start();
  joiner.start();
  REQUIRE(knock(io, joiner, member));
  run_a_while(io, std::chrono::milliseconds(20));
  joiner.unreachable.clear();
  const std::size_t before = member.received.size();
  joiner.send(1, 1);
  REQUIRE(run_until(io, [&] { return !joiner.unreachable.empty(); }));
  REQUIRE(knock(io, joiner, member));
  for (std::size_t i = before; i < member.received.size(); ++i)
    CHECK(std::holds_alternative<join_request>(member.received[i].body));
}

TEST_CASE("a guest that sends anything but a join request, or a large frame, is thrown out") {
  asio::io_context io;
  listening member(io, 1);
  member.start();
  const std::vector<message_body> wrong{
      heartbeat{log_index(1), 1}, vote_request{}, forward_request{1, shared_bytes::copy("x")},
      snapshot_piece{{}, 1, 1 << 20, 0, shared_bytes::copy(std::string(100000, 'x'))},
      join_request{std::string(5000, 'a'), false, 1}};
  for (const message_body& body : wrong) {
    raw_guest guest(io, 9, member);
    REQUIRE(run_until(io, [&] { return guest.kind_is(frame_kind::welcome); }));
    guest.send(member, body, 9);
    REQUIRE(run_until(io, [&] { return guest.closed; }));
  }
  raw_guest liar(io, 9, member);
  liar.send(member, join_request{"a:1", false, 1}, 8);  // in the name of another
  liar.send(member, join_request{"b:1", false, 1}, 9);
  REQUIRE(run_until(io, [&] { return !member.received.empty(); }));
  CHECK(member.received.size() == 1);
  CHECK(std::get<join_request>(member.received[0].body).address == "b:1");
}

TEST_CASE("guests of the wrong cluster, or without an id, are refused") {
  asio::io_context io;
  listening member(io, 1), joiner(io, 2);
  member.start();
  (void)joiner.transport.add_peer(node_id(1), member.address());
  joiner.start(cluster_id(99));
  joiner.send_body(1, ask(joiner));
  REQUIRE(run_until(io, [&] { return joiner.reported(errc::wrong_cluster); }));
  raw_guest nobody(io, 0, member);
  REQUIRE(run_until(io, [&] { return nobody.closed; }));
  CHECK(nobody.kind_is(frame_kind::refusal));
  CHECK(member.received.empty());
}

TEST_CASE("guests are bounded in number and leave when they ask nothing") {
  asio::io_context io;
  tcp_options options;
  options.max_guests = 3;
  options.guest_timeout = std::chrono::milliseconds(1200);  // The first guest must outlast five hellos.
  listening member(io, 1, options);
  member.start();
  std::vector<std::unique_ptr<raw_guest>> guests;
  for (std::uint64_t id = 11; id < 14; ++id) {
    guests.push_back(std::make_unique<raw_guest>(io, id, member));
    REQUIRE(run_until(io, [&] { return guests.back()->kind_is(frame_kind::welcome); }));
  }
  raw_guest again(io, 12, member);  // takes the place of its older connection
  REQUIRE(run_until(io, [&] { return again.kind_is(frame_kind::welcome) && guests[1]->closed; }));
  raw_guest fourth(io, 14, member);
  REQUIRE(run_until(io, [&] { return fourth.kind_is(frame_kind::refusal) && member.reported(errc::busy); }));
  CHECK(member.text_of(errc::busy).find("wants to join, but 3 others are already joining") !=
        std::string::npos);
  REQUIRE(run_until(io, [&] { return guests[0]->closed && guests[2]->closed && again.closed; }));
  raw_guest later(io, 14, member);
  REQUIRE(run_until(io, [&] { return later.kind_is(frame_kind::welcome); }));
}

TEST_CASE("an answer to a guest that has left, and other messages to guests, go nowhere") {
  asio::io_context io;
  listening member(io, 1);
  member.start();
  {
    raw_guest guest(io, 9, member);
    REQUIRE(run_until(io, [&] { return guest.kind_is(frame_kind::welcome); }));
    const std::size_t before = guest.got.size();
    member.send(9, 1);  // not for a guest
    REQUIRE(run_until(io, [&] { return member.unreachable.size() == 1; }));
    CHECK(guest.got.size() == before);
    guest.socket.close();
    run_a_while(io, std::chrono::milliseconds(20));
  }
  member.send_body(9, join_response{join_status::accepted, 0, {}, ""});
  member.transport.stop();
}

TEST_CASE("tcp_transport: a peer's answer that breaks the protocol is reported with the cause") {
  const std::string beat = message_bytes(heartbeat{log_index(1), 1});
  const std::string as_guest = greeting_bytes(frame_kind::welcome, true);
  const std::pair<std::string, std::string> answers[] = {
      {"HTTP/1.1 400 Bad Request\r\n", ": received a frame of unknown kind 47"},
      {greeting_bytes(frame_kind::hello, false), " sent an unexpected frame of kind 1: do both processes"},
      {as_guest, " answered as if this process had asked to join"},
      {greeting_bytes(frame_kind::welcome, false) + beat, " sent an unexpected frame of kind 4: check that"},
      {as_guest + beat, " sent an unexpected message in reply to a join request"}};
  for (const auto& [bytes, cause] : answers) {
    asio::io_context io;
    asio::ip::tcp::acceptor place(io, {asio::ip::address_v4::loopback(), 0});
    const std::string address = "127.0.0.1:" + std::to_string(place.local_endpoint().port());
    asio::ip::tcp::socket peer(io);
    place.async_accept(peer, [](std::error_code) {});
    listening a(io, 1);
    REQUIRE_FALSE(a.transport.add_peer(node_id(2), address));
    a.start();
    if (cause.ends_with("join request")) a.send_body(2, ask(a));
    REQUIRE(run_until(io, [&] { return peer.is_open() && peer.available() != 0; }));
    asio::write(peer, asio::buffer(bytes, 3));  // An incomplete header is no error.
    io.poll();
    asio::write(peer, asio::buffer(bytes) + 3);
    CHECK(run_until(io, [&] { return a.reported(errc::bad_frame); }));
    CHECK_HAS(a.text_of(errc::bad_frame), address + cause);
  }
}

namespace {

// A member whose peer 2 is played by hand. The process at the peer's address has the token 11, unless the
// test says otherwise, and its copy has 22.
struct member_with_cloned_peer {
  using socket = asio::ip::tcp::socket;

  member_with_cloned_peer() {
    const std::string address = "127.0.0.1:" + std::to_string(original.local_endpoint().port());
    REQUIRE_FALSE(a.transport.add_peer(node_id(2), address));
    a.start();
  }
  [[nodiscard]] bool is_connected() const { return a.transport.connected(node_id(2)); }
  void accept(socket& into) {
    original.async_accept(into, [](std::error_code) {});
    REQUIRE(run_until(io, [&] { return into.is_open() && into.available() != 0; }));
  }
  void welcome(socket& to, std::uint64_t token = 11) {
    asio::write(to, asio::buffer(greeting_bytes(frame_kind::welcome, false, 2, 1, token)));
    REQUIRE(run_until(io, [this] { return is_connected(); }));
  }
  socket call(std::uint64_t token = 22) {
    socket caller(io);
    caller.connect({asio::ip::address_v4::loopback(), a.transport.port()});
    asio::write(caller, asio::buffer(greeting_bytes(frame_kind::hello, false, 2, 1, token)));
    REQUIRE(run_until(io, [&] { return caller.available() != 0; }));
    return caller;
  }

  asio::io_context io;
  asio::ip::tcp::acceptor original{io, {asio::ip::address_v4::loopback(), 0}};
  listening a{io, 1};
  socket first{io}, second{io};
};

}  // namespace

TEST_CASE_FIXTURE(
    member_with_cloned_peer,
    "tcp_transport: a copy is refused although the original closes the earlier connection first") {
  accept(first);
  welcome(first);

  call();
  accept(second);
  first.close();
  REQUIRE(run_until(io, [&] { return !is_connected(); }));
  welcome(second);
  CHECK_FALSE(a.reported(errc::already_a_member));
  call();
  CHECK(run_until(io, [&] { return a.reported(errc::already_a_member); }));
}

TEST_CASE_FIXTURE(member_with_cloned_peer,
                  "tcp_transport: a copy that came first loses its connection when the original answers") {
  accept(first);
  welcome(first, 22);
  socket of_copy = call();
  of_copy.non_blocking(true);
  const auto is_closed = [&of_copy] {
    std::array<char, 256> ignored{};
    std::error_code error;
    of_copy.read_some(asio::buffer(ignored), error);
    return error && error != asio::error::would_block;
  };

  call(11);  // The original may stop before it tries again, because its log is behind the copy's.
  accept(second);
  REQUIRE_FALSE(is_closed());
  welcome(second);
  CHECK(run_until(io, is_closed));
  call();
  CHECK(run_until(io, [&] { return a.reported(errc::already_a_member); }));
}

TEST_CASE("tcp_transport: a caller that does not begin with a hello is reported") {
  asio::io_context io;
  listening a(io, 1);
  a.start();
  asio::ip::tcp::socket caller(io);
  caller.connect({asio::ip::address_v4::loopback(), a.transport.port()});
  asio::write(caller, asio::buffer(greeting_bytes(frame_kind::welcome, false)));
  CHECK(run_until(io, [&] { return a.reported(errc::bad_frame); }));
  CHECK_HAS(a.text_of(errc::bad_frame), "it did not begin with a hello (handshake); check that");
}
