// Peers named by host names, with name servers that are slow, silent or wrong, and peers that have moved.
#include <doctest/doctest.h>

#include <asio/ip/tcp.hpp>
#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "confman/detail/platform/remedies.hpp"
#include "confman/transport/host_addresses.hpp"
#include "transport_harness.hpp"

using namespace confman_test;

namespace {

asio::ip::address ip(const char* text) {
  return asio::ip::make_address(text);
}

// A name server whose answers the test decides about. Look-ups outlive transports, so they share it.
struct name_server {
  result<host_addresses> answer(const std::string& host) {
    std::unique_lock lock(mutex);
    ++asked[host];
    changed.wait(lock, [&] { return silent.count(host) == 0; });
    const auto known = table.find(host);
    if (known == table.end()) return failure(errc::bad_address, "nobody knows " + host);
    return known->second;
  }
  void set(const std::string& host, host_addresses addresses) {
    const std::lock_guard lock(mutex);
    table[host] = std::move(addresses);
  }
  void remove(const std::string& host) {
    const std::lock_guard lock(mutex);
    table.erase(host);
  }
  void hang(const std::string& host, bool hangs) {
    const std::lock_guard lock(mutex);
    if (hangs)
      silent.insert(host);
    else
      silent.erase(host);
    changed.notify_all();
  }
  int times(const std::string& host) {
    const std::lock_guard lock(mutex);
    return asked[host];
  }

  std::mutex mutex;
  std::condition_variable changed;
  std::map<std::string, host_addresses> table;
  std::map<std::string, int> asked;
  std::set<std::string> silent;
};

struct named_node : listening {
  named_node(asio::io_context& io, std::uint64_t id, std::shared_ptr<name_server> names,
             tcp_options options = {})
      : listening(io, id, with(std::move(names), std::move(options))) {}
  static tcp_options with(std::shared_ptr<name_server> names, tcp_options options) {
    options.look_up = [names](const std::string& host) { return names->answer(host); };
    return options;
  }
};

struct with_name_server {
  asio::io_context io;
  std::shared_ptr<name_server> names = std::make_shared<name_server>();
};

std::string at(const char* host, const tcp_node& n) {
  return std::string(host) + ":" + std::to_string(n.transport.port());
}

}  // namespace

#if !defined(__APPLE__)  // macOS has no loopback address but 127.0.0.1
TEST_CASE_FIXTURE(with_name_server,
                  "of a name's addresses one is silent and one refuses: the peer is reached at the third") {
  named_node a(io, 1, names), b(io, 2, names, at_reserved_port());
  asio::ip::tcp::acceptor silent(io, {ip("127.0.0.2"), b.transport.port()});  // connects, and says nothing
  names->set("b.example", {ip("127.0.0.2"), ip("127.0.0.3"), ip("127.0.0.1")});
  (void)a.transport.add_peer(node_id(2), at("b.example", b));
  (void)b.transport.add_peer(node_id(1), a.address());
  a.start();
  b.start();
  CHECK(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  a.send(2, 1);
  CHECK(run_until(io, [&] { return b.received.size() == 1; }));
}
#endif

TEST_CASE("a look-up that hangs holds up neither other peers, nor the host's loop, nor the end") {
  const auto names = std::make_shared<name_server>();
  names->hang("slow.example", true);
  {
    asio::io_context io;
    named_node a(io, 1, names, {.connect_timeout = std::chrono::milliseconds(300)}), b(io, 2, names);
    names->set("b.example", {ip("127.0.0.1")});
    (void)a.transport.add_peer(node_id(3), "slow.example:1");
    (void)a.transport.add_peer(node_id(2), at("b.example", b));
    (void)b.transport.add_peer(node_id(1), a.address());
    a.start();
    b.start();
    CHECK(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
    CHECK(run_until(io, [&] { return a.reported(errc::timed_out); }));
    CHECK(a.text_of(errc::timed_out).find("slow.example") != std::string::npos);
    a.unreachable.clear();
    a.send(3, 1);
    CHECK(run_until(io, [&] { return !a.unreachable.empty(); }));
    CHECK(names->times("slow.example") == 1);  // one thread hangs, not one for each try
    a.transport.stop();
    b.transport.stop();
    io.restart();
    CHECK(io.run_for(std::chrono::seconds(10)) < 1000);
    CHECK(io.stopped());  // out of work, though the look-up hangs
  }
  names->hang("slow.example", false);  // it ends when all that asked for it has gone
}

TEST_CASE_FIXTURE(with_name_server, "where a name stood is remembered while the name server is away") {
  names->set("b.example", {ip("127.0.0.1")});
  named_node a(io, 1, names);
  auto b = std::make_unique<named_node>(io, 2, names, at_reserved_port());
  const std::string address = b->address();
  (void)a.transport.add_peer(node_id(2), at("b.example", *b));
  a.start();
  b->start();
  (void)b->transport.add_peer(node_id(1), a.address());
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  names->hang("b.example", true);
  b->transport.stop();
  b.reset();
  REQUIRE(run_until(io, [&] { return !a.transport.connected(node_id(2)); }));
  named_node again(io, 2, names, {.listen = address});
  (void)again.transport.add_peer(node_id(1), "127.0.0.1:1");  // it can't call
  again.start();
  CHECK(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  names->hang("b.example", false);
}

TEST_CASE_FIXTURE(with_name_server, "an own name that isn't known yet is listened at when it is") {
  SUBCASE("it has no address") {}
  SUBCASE("it still has the machine's previous address") {
    names->set("me.example", {ip("192.0.2.1")});
  }
  named_node b(io, 2, names);
  tcp_options options;
  options.listen = options.advertise = free_address("me.example");
  named_node a(io, 1, names, options);
  (void)b.transport.add_peer(node_id(1), at("127.0.0.1", a));
  (void)a.transport.add_peer(node_id(2), b.address());
  a.start();
  b.start();
  CHECK(run_until(io, [&] { return a.reported(errc::bad_address); }));
  CHECK(a.text_of(errc::bad_address).find("me.example") != std::string::npos);
  CHECK_FALSE(b.transport.connected(node_id(1)));
  names->set("me.example", {ip("127.0.0.1")});
  CHECK(run_until(io, [&] { return b.transport.connected(node_id(1)); }));
}

#if !defined(__APPLE__)  // macOS has no loopback address but 127.0.0.1
TEST_CASE("an own name that stands for loopback, as Debian writes it, doesn't keep others away") {
  asio::io_context io;
  const auto here = std::make_shared<name_server>(), there = std::make_shared<name_server>();
  here->set("a.example", {ip("127.0.1.1")});
  there->set("a.example", {ip("127.0.0.9")});  // where this machine is for others
  named_node b(io, 2, there);
  tcp_options options;
  options.listen = options.advertise = free_address("a.example");
  named_node a(io, 1, here, options);
  (void)b.transport.add_peer(node_id(1), options.listen);
  (void)a.transport.add_peer(node_id(2), b.address());
  a.start();
  b.start();
  CHECK(run_until(
      io, [&] { return b.transport.connected(node_id(1)); }, std::chrono::seconds(20)));
  const std::string told = a.text_of(errc::bad_address);
  CHECK(told.find("127.0.1.1") != std::string::npos);
  CHECK(told.find(detail::remedy.hosts_file) != std::string::npos);
  CHECK(b.found.empty());  // that it was found somewhere is no address for the members' list
}

TEST_CASE("members whose own names all stand for loopback find each other") {
  asio::io_context io;
  const char* const hosts[] = {"a.example", "b.example"};
  std::shared_ptr<name_server> names[2];
  tcp_options options[2];
  for (int i = 0; i < 2; ++i) {
    names[i] = std::make_shared<name_server>();
    names[i]->set(hosts[i], {ip(i == 0 ? "127.0.1.1" : "127.0.2.1")});
    names[i]->set(hosts[1 - i], {ip("127.0.0.1")});
    options[i].listen = options[i].advertise = free_address(hosts[i]);
  }
  named_node a(io, 1, names[0], options[0]), b(io, 2, names[1], options[1]);
  (void)a.transport.add_peer(node_id(2), options[1].listen);
  (void)b.transport.add_peer(node_id(1), options[0].listen);
  a.start();
  b.start();
  CHECK(run_until(
      io, [&] { return a.transport.connected(node_id(2)) && b.transport.connected(node_id(1)); },
      std::chrono::seconds(20)));
  CHECK(a.text_of(errc::bad_address).find(detail::remedy.hosts_file) != std::string::npos);
}

TEST_CASE_FIXTURE(with_name_server,
                  "a member that comes back elsewhere is found by what it says, and its address is told") {
  named_node a(io, 1, names);
  auto b = std::make_unique<named_node>(io, 2, names);
  connect_and_start(a, *b);
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  b->transport.stop();
  b.reset();
  REQUIRE(run_until(io, [&] { return !a.transport.connected(node_id(2)); }));
  CHECK(a.found.empty());
  named_node again(io, 2, names, {.listen = "127.0.0.2:0"});
  (void)again.transport.add_peer(node_id(1), a.address());
  again.start();
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)) && !a.found.empty(); }));
  CHECK(a.found[2] == at("127.0.0.2", again));
  // The members' list is corrected: that changes nothing here.
  a.unreachable.clear();
  CHECK_FALSE(a.transport.add_peer(node_id(2), a.found[2]));
  CHECK(a.transport.connected(node_id(2)));
  a.send(2, 1);
  CHECK(run_until(io, [&] { return again.received.size() == 1; }));
  CHECK(a.unreachable.empty());
}
#endif

TEST_CASE_FIXTURE(with_name_server, "the options say where a peer is when the members' list is out of date") {
  named_node b(io, 2, names);
  named_node a(io, 1, names, {.peers = {{node_id(2), b.address()}}});
  (void)b.transport.add_peer(node_id(1), "127.0.0.1:1");
  a.start();
  b.start();
  (void)a.transport.add_peer(node_id(2), "127.0.0.1:1");  // the list
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)) && !a.found.empty(); }));
  CHECK(a.found[2] == b.address());
}

TEST_CASE_FIXTURE(
    with_name_server,
    "a peer that is reached elsewhere before anybody knows the members' list is reported once they do") {
  const std::string outdated = "127.0.0.1:1";
  named_node a(io, 1, names, {.peers = {{node_id(2), outdated}}});
  named_node b(io, 2, names);
  a.start();
  b.start();
  REQUIRE_FALSE(b.transport.add_peer(node_id(1), a.address()));
  REQUIRE(run_until(io, [&] { return a.transport.connected(node_id(2)); }));
  CHECK(a.found.empty());
  REQUIRE_FALSE(a.transport.add_peer(node_id(2), outdated));
  REQUIRE(run_until(io, [&] { return !a.found.empty(); }));
  CHECK(a.found[2] == b.address());
}

namespace {

// Asks on a thread of its own, as a newcomer does, while the members run.
result<cluster_id> ask(asio::io_context& io, const tcp_node& newcomer) {
  result<cluster_id> answer{failure(errc::stopped)};
  std::atomic<bool> cancelled{false}, done{false};
  std::thread asking([&] {
    answer = newcomer.transport.ask_cluster(incarnation_id(9), cancelled);
    done = true;
  });
  run_until(
      io, [&] { return done.load(); }, std::chrono::seconds(15));
  cancelled = true;
  asking.join();
  return answer;
}

}  // namespace

TEST_CASE_FIXTURE(with_name_server, "a newcomer is told the cluster's id by its name, or where it has none") {
  const cluster_id billing{11}, orders{12};
  for (const bool named : {true, false}) {
    tcp_options mine;
    if (named) {
      mine.cluster_name = "billing";
      mine.named = billing;
    }
    named_node member(io, 1, names, mine);
    member.start(the_cluster);  // an id older than the name
    const auto newcomer = [&](cluster_id knows) {
      return named_node(io, 4, names, {.peers = {{node_id(1), member.address()}}, .named = knows});
    };
    const auto by_name = ask(io, newcomer(billing));
    REQUIRE(by_name);
    CHECK(*by_name == the_cluster);
    const auto nameless = ask(io, newcomer({}));
    if (named) {
      REQUIRE_FALSE(nameless);
      CHECK(nameless.error().code == errc::wrong_cluster);
      CHECK(nameless.error().what.find("'billing'") != std::string::npos);
      const auto other = ask(io, newcomer(orders));
      REQUIRE(other);
      CHECK(*other == orders);  // as if nobody had answered: it will be refused, and told so
    } else {
      REQUIRE(nameless);
      CHECK(*nameless == the_cluster);
    }
    CHECK(member.received.empty());
  }
}

TEST_CASE_FIXTURE(with_name_server, "a newcomer's question ends soon when it is cancelled") {
  named_node newcomer(io, 4, names, {.peers = {{node_id(1), "127.0.0.1:1"}}});
  const std::atomic<bool> cancelled{true};
  const auto answer = newcomer.transport.ask_cluster(incarnation_id(9), cancelled);
  REQUIRE_FALSE(answer);
  CHECK(answer.error().code == errc::stopped);
}
