// Tests how a client finds members: by its file, behind a name, and before they have started.
#include "net/client/harness.hpp"

#include <asio/use_future.hpp>
#include <filesystem>
#include <fstream>

#include "confman/transport/host_addresses.hpp"

namespace confman::testing {
namespace {

TEST_CASE("client: after a restart it finds its cluster by its members_file") {
  served_cluster cluster;
  temporary_directory files;
  client_options o = patient({cluster.address(1)});
  o.members_file = files / "members";
  client(o).put("/k", "1");
  CHECK(std::distance(std::filesystem::directory_iterator(files.path()), {}) == 1);
  cluster.destroy(1);
  CHECK(value_of(client(o).get("/k")) == "1");
}

TEST_CASE("client: it reports a members_file that it cannot use, and works without it") {
  served_cluster cluster(1);
  temporary_directory files;
  client_options o = patient({cluster.address(1)});
  o.members_file = files / "members";
  client(o).put("/k", "1");
  const std::string good = image_of(files.path())["members"];
  std::string expected = good, text;
  const auto overwrite = [&](const std::string& bytes) {
    std::ofstream(o.members_file, std::ios::binary) << bytes;
  };
  SUBCASE("it is damaged") {
    overwrite(good.substr(0, good.size() - 1) + "?");
    text = "it is damaged";
  }
  SUBCASE("it is cut short") {
    overwrite(good.substr(0, 10));
    text = "it is damaged";
  }
  SUBCASE("it belongs to another program") {
    overwrite(expected = "precious");
    text = "not a file that a confman client has written";
  }
  SUBCASE("it is a directory") {
    o.members_file = files.path();
    text = "not a regular file";
  }
  SUBCASE("its directory is missing") {
    o.members_file = files / "missing/members";
    text = "was not written";
  }
  collected<std::string> told;
  o.on_log = [&](const event& e) { told.add(e.what); };
  {
    client c(o);
    CHECK(value_of(c.get("/k")) == "1");
    REQUIRE(told.reaches(1));
  }
  CHECK_HAS(told.all()[0], text);
  CHECK((image_of(files.path())["members"] == expected));
}

TEST_CASE("client: with wait_for_cluster its calls and watches wait for a cluster that starts later") {
  served_cluster cluster(1);
  faulty_relay proxy(cluster.address(1), fault::hang_up);
  client_options o = behind(proxy);
  o.wait_for_cluster = true;
  o.breaker_failures = 1;
  client c(o);
  const client_watch watch = c.watch("/k", [](const change_batch&) {});
  auto written = c.async_put("/k", "1", asio::use_future);
  REQUIRE(eventually([&] { return proxy.connections() >= 3; }));
  proxy.cut();
  CHECK(written.get().revision > *watch.wait_until_begun());
}

TEST_CASE_FIXTURE(
    relayed_member,
    "client: it reconnects while the name server is away, but not to a name that was withdrawn") {
  o.addresses = {"member.test:" + std::to_string(parse_address(relay.address())->port)};
  enum class server : std::uint8_t { answers, refuses, hangs, denies };
  const auto state = std::make_shared<std::atomic<server>>(server::answers);  // Lookups outlive the client.
  o.look_up = [state](const std::string&) -> result<host_addresses> {
    while (*state == server::hangs) std::this_thread::sleep_for(5ms);
    if (*state == server::refuses)
      return failure(std::make_error_code(std::errc::resource_unavailable_try_again), "no name server");
    if (*state == server::denies) return failure(errc::bad_address, "no such name");
    return host_addresses{asio::ip::address_v4::loopback()};
  };
  client c(o);
  c.put("/k", "1");
  const auto read_after = [&](server next) {
    *state = next;
    relay.cut();
    failure why;
    (void)c.get("/k", why);
    return why;
  };
  CHECK_ENDS(read_after(server::refuses), std::error_code());
  CHECK_ENDS(read_after(server::hangs), std::error_code());
  *state = server::denies;
  CHECK(eventually([&] { return read_after(server::denies).code == errc::unreachable; }));
}

#if !defined(__APPLE__)  // macOS has no loopback address but 127.0.0.1
TEST_CASE("client: an address of a name that hangs does not hide the others") {
  served_cluster cluster(1);
  const std::uint16_t port = parse_address(cluster.address(1))->port;
  const asio::ip::address hung = asio::ip::make_address("127.0.0.2");
  asio::io_context io;
  const asio::ip::tcp::acceptor never_answers(io, {hung, port});
  const std::string name = "all.test:" + std::to_string(port);
  client_options o = patient({name});
  o.connect_timeout = 1h;
  o.look_up = [hung](const std::string&) -> result<host_addresses> {
    return host_addresses{hung, asio::ip::address_v4::loopback()};
  };
  CHECK(client(o).status(name)->node.id == node_id(1));
  CHECK(client(o).put("/large", std::string(100'000, 'v')).revision != 0);
}
#endif

TEST_CASE("client: behind a load balancer it leaves a member that has no leader") {
  served_cluster cluster;
  const std::uint64_t removed = cluster.follower();
  const std::uint64_t other = removed % 3 + 1;
  faulty_relay balancer(cluster.address(removed));
  client_options o = behind(balancer);
  o.silence_timeout = 2s;
  collected<std::string> values;
  client c(o);
  const client_watch watch = c.watch("/k", values_into(values));
  REQUIRE(watch.wait_until_begun());
  balancer.lead_to(cluster.address(other));
  client admin(patient({cluster.address(other)}));
  REQUIRE(eventually([&] {
    (void)admin.change_members({{member_change::action::remove, {node_id(removed), {}, {}, 1}}});
    return !cluster[other].members().contains(node_id(removed));
  }));
  REQUIRE(eventually([&] { return !cluster[removed].status().leader; }));
  admin.put("/k", "1");
  CHECK(values.reaches(1));
}

}  // namespace
}  // namespace confman::testing
