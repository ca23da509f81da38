// A local_map and a local_cluster offer every feature without any set-up.
#include "confman/client.hpp"
#include "confman/local_cluster.hpp"
#include "confman/lock.hpp"
#include "confman/reader.hpp"
#include "harness.hpp"

namespace confman::testing {
namespace {

TEST_CASE("local map: it is ready at once, with settings, catalogs, locks and clients") {
  settings own;
  const setting<int> workers{own, "/billing/workers", 4, {.min = 1}};
  local_map map(own);
  const local_map other;
  CHECK(map.ready());
  CHECK(map.address() != other.address());
  map.put("/billing/workers", "8");
  CHECK(eventually([&] { return *workers == 8; }));
  CHECK(map.lock("/locks/a").fence() != 0);
  CHECK(!other.get("/billing/workers"));
  client remote({.addresses = {map.address()}});
  failure refused;
  remote.put("/billing/workers", "0", refused);
  CHECK(refused.code == errc::bad_value);
}

TEST_CASE("local map: it writes backups to the real disk, and leaves no directory") {
  const temporary_directory place;
  std::string directory;
  std::mutex mutex;
  {
    local_map map({.on_log = [&](const event& e) {
      const std::lock_guard lock(mutex);
      if (const std::size_t at = e.what.find("directory '"); at != std::string::npos && directory.empty())
        directory = e.what.substr(at + 11, e.what.find('\'', at + 11) - at - 11);
    }});
    map.put("/a", "1");
    CHECK(!map.backup(place / "own"));
    CHECK(std::filesystem::file_size(*to_path(place / "own")) > 0);
    REQUIRE(eventually([&] {
      const std::lock_guard lock(mutex);
      return !directory.empty();
    }));
    CHECK(!std::filesystem::exists(*to_path(directory)));
    CHECK(!client({.addresses = {map.address()}}).backup(place / "remote"));
  }
  CHECK(!restore(place / "remote", quick_options(1, {{1, "127.0.0.1:1"}}, place / "restored")));
  CHECK(eventually([&] { return !std::filesystem::exists(*to_path(directory)); }));
}

TEST_CASE("local cluster: it survives the loss of its leader, which catches up after its restart") {
  local_cluster cluster;
  REQUIRE(cluster.size() == 3);
  reader follower({.addresses = cluster.addresses()});
  REQUIRE(!follower.start());
  const std::uint64_t first = cluster.leader();
  put_surely(cluster[first], "/a", "1");
  cluster.stop(first);
  CHECK(thrown_by([&] { (void)cluster[first]; }).code == errc::stopped);
  CHECK(cluster.leader() != first);
  put_surely(cluster[cluster.leader()], "/a", "2");
  CHECK(receives(follower.as_map(), "/a", "2"));
  cluster.start(first);
  CHECK(cluster[first].get("/a")->value() == "2");
}

TEST_CASE("local cluster: the members keep their snapshots, logs and timeline through a restart of all") {
  local_cluster cluster(3, {.snapshot_log_entries = 10, .log_tail_entries = 2});
  cluster.stop(3);
  for (int i = 0; i < 45; ++i) put_surely(cluster[1], "/k/" + std::to_string(i), "v");
  CHECK(eventually([&] { return cluster[1].status().snapshot != log_index(); }));
  const timeline_id before = cluster[1].timeline();
  cluster.stop(1);
  CHECK(thrown_by([&] { (void)cluster.leader(); }).code == errc::no_leader);
  cluster.stop(2);
  for (const std::uint64_t id : {3, 2, 1}) cluster.start(id);
  for (const std::uint64_t id : {1, 2, 3}) {
    CHECK(cluster[id].list("/k/").size() == 45);
    CHECK(cluster[id].timeline() == before);
  }
}

TEST_CASE("local cluster: it refuses what it cannot do") {
  CHECK(thrown_by([] { const local_cluster none(0); }).code == errc::bad_option);
  CHECK(thrown_by([] { const local_cluster fixed(3, {.listen = "127.0.0.1:1"}); }).code == errc::bad_option);
  CHECK(thrown_by([] { const local_map small({.history_bytes = 1}); }).code == errc::bad_option);
  CHECK(thrown_by([] { local_cluster(1).stop(2); }).code == errc::not_a_member);
}

#if defined(__linux__)
TEST_CASE("local cluster: the port of a stopped member stays reserved") {
  local_cluster cluster(1);
  cluster.stop(1);
  asio::io_context io;
  asio::ip::tcp::acceptor intruder(io, asio::ip::tcp::v4());
  std::error_code error;
  intruder.bind({asio::ip::address_v4::loopback(), parse_address(cluster.addresses()[0])->port}, error);
  CHECK(error == asio::error::address_in_use);
  cluster.start(1);
  CHECK(cluster.leader() == 1);
}
#endif

}  // namespace
}  // namespace confman::testing
