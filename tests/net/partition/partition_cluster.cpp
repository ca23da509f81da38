// Partitioned clusters as an operator meets them: founding, restarts, lost and new hosts, moves.
#include <future>

#include "hosts.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// A thread for each partition counts one key up. A write that is lost or applied twice breaks the chain.
class counting_writers {
 public:
  explicit counting_writers(partitioned_map& map) {
    for (partition_id p = 0; p < socket_hosts::partitions; ++p)
      threads_.emplace_back([this, &map, p] { count(map, p); });
  }
  ~counting_writers() { end(); }

  // Waits until each has written again.
  void go_on() {
    for (const auto& each : written_) {
      const std::size_t before = each;
      REQUIRE(eventually([&] { return each > before + 1 || failed_ != 0; }, 60s));
    }
  }
  // Ends the writers; `seen` must have each of their values once, in order.
  void check(const told& seen) {
    end();
    CHECK(first_error_.message() == std::error_code().message());
    std::size_t all = 0;
    std::map<std::string, std::vector<std::string>> expected;
    for (partition_id p = 0; p < socket_hosts::partitions; ++p)
      for (std::size_t i = 0; i < written_[p]; ++i, ++all)
        expected[key_in(p, "/count/")].push_back(std::to_string(i));
    CHECK(seen.reaches(all));
    CHECK(seen.values() == expected);
  }

 private:
  void count(partitioned_map& map, partition_id p) {
    const std::string key = key_in(p, "/count/");
    for (std::uint64_t revision = 0; !ending_; ++written_[p]) {
      std::error_code error;
      revision = map.compare_exchange(key, revision, std::to_string(written_[p]), error).revision;
      if (error && failed_++ == 0) first_error_ = error;
      if (error) return;
      std::this_thread::sleep_for(5ms);
    }
  }
  void end() {
    ending_ = true;
    for (std::thread& thread : std::exchange(threads_, {})) thread.join();
  }

  std::atomic<std::size_t> written_[socket_hosts::partitions] = {};
  std::atomic<int> failed_{0};
  std::error_code first_error_;
  std::atomic<bool> ending_{false};
  std::vector<std::thread> threads_;
};

void put_into_each_partition(partitioned_map& map, const std::string& value) {
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) CHECK(map.put(key_in(p), value).partition == p);
}

void check_each_partition(const partitioned_map& map, const std::string& value) {
  const partitioned_list all = map.list("/k/", linearizable);
  CHECK(all.entries.size() == socket_hosts::partitions);
  for (const map_entry& entry : all.entries) CHECK(entry.value() == value);
}

}  // namespace

TEST_CASE("three hosts found a cluster, share the leaders, rest, and have all after a restart") {
  founded_hosts hosts;
  put_into_each_partition(hosts[1], "first");
  for (std::uint64_t id = 1; id <= 3; ++id) {
    check_each_partition(hosts[id], "first");
    CHECK(hosts.served_by(id) == socket_hosts::partitions);
    CHECK(eventually([&] { return hosts.led_by(id) == 2 || hosts.led_by(id) == 3; }, 60s));
    CHECK(eventually([&] { return hosts[id].status().awake == 0; }, 60s));
  }
  CHECK(hosts[2].status().hosts.ids().size() == 3);
  const std::uint64_t other = hosts[1].status().shards.shards[0].leader.value() % 3 + 1;
  REQUIRE(text_of(hosts[2].prefer_leader(0, other)) == "");
  CHECK(eventually([&] { return hosts[1].status().partitions[0].leader == node_id(other); }, 60s));
  for (std::uint64_t id = 1; id <= 3; ++id) hosts.destroy(id);

  hosts.how.partitions = 5;  // the shard map says
  hosts.start_founders();
  for (partition_id p = 0; p < socket_hosts::partitions; ++p) {
    CHECK(hosts[3].partition_of(key_in(p)) == p);
    REQUIRE(hosts[3].is_local(key_in(p)));
    CHECK(hosts[3].get(key_in(p)).value().value() == "first");
  }
  put_into_each_partition(hosts[2], "second");
  check_each_partition(hosts[1], "second");
}

TEST_CASE("no write fails while a host is lost, and it catches up by snapshots") {
  founded_hosts hosts(3, 3, [](options& o) {
    o.snapshot_log_entries = 8;
    o.log_tail_entries = 0;
  });
  const told seen;
  const partitioned_watch watch = hosts[1].watch("/count/", seen.function());
  counting_writers writers(hosts[1]);
  writers.go_on();
  hosts.destroy(3);
  for (int i = 0; i < 6; ++i) writers.go_on();
  put_into_each_partition(hosts[2], "while it was away");
  hosts.start_ready(3);
  for (partition_id p = 0; p < socket_hosts::partitions; ++p)
    CHECK(hosts[3].get(key_in(p)).value().value() == "while it was away");
  writers.go_on();
  writers.check(seen);
}

TEST_CASE("a fourth host joins and gets its share, one is drained and removed, under writes and a watch") {
  founded_hosts hosts;
  put_into_each_partition(hosts[1], "old");
  const told seen;
  const partitioned_watch watch = hosts[1].watch("/count/", seen.function());
  counting_writers writers(hosts[1]);

  hosts.start_ready(4);
  check_each_partition(hosts[4], "old");
  for (std::uint64_t id = 1; id <= 4; ++id) CHECK(eventually([&] { return hosts.served_by(id) == 6; }, 60s));
  CHECK(hosts.logs("host 4 has joined"));
  CHECK_FALSE(hosts.has_logged("a message to node 4 was dropped"));
  CHECK(text_of(hosts[4].rebalance()) == "");

  REQUIRE(text_of(hosts[2].drain(1)) == "");
  CHECK(eventually([&] { return hosts.served_by(1) == 0; }));
  writers.go_on();
  CHECK_FALSE(hosts[1].is_local(key_in(0)));
  CHECK(hosts[1].get(key_in(0)).value().value() == "old");

  REQUIRE(text_of(hosts[1].resume(1)) == "");
  hosts.destroy(3);
  REQUIRE(text_of(hosts[1].remove_host(3)) == "");
  CHECK(eventually([&] { return hosts.served_by(1) == socket_hosts::partitions; }));
  CHECK(hosts.logs("host 3 was removed"));
  writers.go_on();
  writers.check(seen);
}

TEST_CASE("the only replica of a partition moves to and fro, and no write or local read fails") {
  founded_hosts hosts(2, 1);
  put_into_each_partition(hosts[1], "stays");
  const told seen;
  const partitioned_watch watch = hosts[2].watch("/count/", seen.function());
  counting_writers writers(hosts[2]);
  std::atomic<bool> moving{true};
  auto reads = std::async(std::launch::async, [&, key = key_in(0)] {
    std::size_t wrong = 0;
    for (; moving; std::this_thread::sleep_for(100us))
      if (const auto entry = hosts[2].get(key); !entry || entry->value() != "stays") ++wrong;
    return wrong;
  });
  for (int round = 0; round < 3; ++round) {
    const std::uint64_t from = hosts[1].status().shards.shards[0].replicas.front().host.value();
    CHECK(text_of(hosts[1].move(0, from, 3 - from)) == "");
    CHECK(
        eventually([&] { return hosts[3 - from].is_local(key_in(0)) && !hosts[from].is_local(key_in(0)); }));
  }
  moving = false;
  CHECK(reads.get() == 0);
  writers.go_on();
  writers.check(seen);

  CHECK(hosts[1].move(0, 1, 9).code);
  CHECK(hosts[1].move(socket_hosts::partitions, 1, 2).code == errc::bad_change);
  CHECK(hosts[1].drain(9).code == errc::not_a_member);
}
