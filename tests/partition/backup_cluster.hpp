// Hosts with routers and backup services, and the means to restore their backups, without I/O.
#pragma once

#include "confman/detail/partition/backup/backup_founder.hpp"
#include "confman/detail/partition/backup/backup_service.hpp"
#include "partition/host_callers.hpp"
#include "partition/route_world.hpp"

namespace backup_test {

using namespace confman;
using namespace confman::detail;
using confman_test::check_failure;
using route_test::asked;
using route_test::key_in;

class backup_driver final : public testing::host_driver, private host_listener {
 public:
  explicit backup_driver(testing::test_host& h)
      : host_driver(*h.process),
        clock(std::chrono::seconds(1),
              [&h] {
                return std::chrono::duration_cast<std::chrono::microseconds>(h.boot_time()) + h.cluster_time;
              }),
        routes({.seed = h.cluster.random.next()}, *h.process, clock),
        backups({.max_pinned = 3}, *h.process, clock) {
    routes.set_listener(this);
  }

  void tick(tick_count passed) override { routes.tick(passed); }
  bool pump() override {
    const bool more = routes.pump();
    return backups.pump() || more;
  }
  [[nodiscard]] tick_count quiet_ticks() const override {
    return std::min(routes.quiet_ticks(), backups.quiet_ticks());
  }
  void stop() override {
    routes.stop();
    backups.stop();
  }

  hybrid_clock clock;
  router routes;
  backup_service backups;

 private:
  void on_message(node_id from, std::uint8_t service, shared_bytes&& bytes) override {
    if (service == backup_service_number) backups.receive(from, std::move(bytes));
  }
};

// A download pulls chunks until the backup ends, or until it has `pause_at` bytes.
struct download {
  void pull() {
    service->pull(stream, [this](const result<backup_chunk>& chunk) {
      if (!chunk) return void(outcome = chunk.error());
      REQUIRE(chunk->offset == bytes.size());
      bytes += chunk->bytes;
      REQUIRE(chunk->estimate >= bytes.size());
      summary = chunk->summary;
      if (chunk->last) return void(outcome = failure());
      if (bytes.size() < pause_at) pull();
    });
  }
  void resume() {
    pause_at = ~std::size_t{0};
    pull();
  }

  backup_service* service = nullptr;
  std::uint64_t stream = 0;
  std::size_t pause_at = ~std::size_t{0};
  std::string bytes;
  partitioned_backup_result summary;
  std::optional<failure> outcome;
};

inline restore_plan plan_for(std::uint64_t self, std::uint64_t hosts, std::uint32_t partitions,
                             std::uint32_t replicas = 3) {
  restore_plan plan{cluster_id(8), node_id(self), {}, partitions, replicas};
  for (std::uint64_t id = 1; id <= hosts; ++id) plan.founders.incoming.push_back({node_id(id), {}});
  return plan;
}

using key_table = std::map<std::string, map_entry>;

inline key_table partitioned_keys_of(const result<restored_founder>& founder) {
  REQUIRE_MESSAGE(founder, founder.error().what);
  key_table keys;
  for (const restored_group& g : founder->groups)
    g.state->snapshot().for_each_prefix("", [&](const record& r) {
      if (g.group != meta_group) keys.emplace(r.key(), map_entry(r));
      return true;
    });
  return keys;
}
inline key_table keys_in_backup(const std::string& bytes) {
  return partitioned_keys_of(restore_partitioned(backup_in_memory(bytes), plan_for(0, 1, 3)));
}

struct backed_cluster {
  explicit backed_cluster(std::uint64_t founders = 4, std::uint32_t partitions = 4,
                          std::uint32_t replicas = 3, std::uint64_t seed = 1,
                          std::function<void(host_options&)> tune = {})
      : hosts({.hosts = founders,
               .partitions = partitions,
               .replicas = replicas,
               .seed = seed,
               .tune = std::move(tune),
               .make_driver = [](testing::test_host& h) { return std::make_unique<backup_driver>(h); }}) {}

  backup_driver& on(std::uint64_t id) {
    hosts.at(id);
    return static_cast<backup_driver&>(*hosts[id].driver);
  }
  asked& begin(std::uint64_t id, route_kind kind, std::string key, std::string value,
               std::uint64_t expected = 0) {
    asked& a = calls.emplace_back();
    a.fill(kind, std::move(key), std::move(value));
    a.request.expected = expected;
    a.deadline = hosts.at(id).now() + 500;
    on(id).routes.submit(a);
    return a;
  }
  route_answer wait(const asked& a) {
    REQUIRE(hosts.run_until([&] { return a.answer.has_value(); }));
    return a.answer.value();
  }
  route_answer put(std::uint64_t id, std::string key, std::string value) {
    route_answer answer = wait(begin(id, route_kind::put, std::move(key), std::move(value)));
    REQUIRE_MESSAGE(!answer.error, answer.error.what);
    return answer;
  }

  download& begin_backup(std::uint64_t id, std::size_t pause_at = ~std::size_t{0},
                         capture_timeout timeout = {}) {
    download& d = downloads.emplace_back();
    d.service = &on(id).backups;
    d.pause_at = pause_at;
    const result<std::uint64_t> stream = d.service->open(timeout);
    REQUIRE(stream);
    d.stream = *stream;
    d.pull();
    return d;
  }
  failure finish(download& d) {
    REQUIRE(hosts.run_until([&] { return d.outcome.has_value(); }));
    return d.outcome.value();
  }
  std::string backup(std::uint64_t id) {
    download& d = begin_backup(id);
    const failure error = finish(d);
    REQUIRE_MESSAGE(!error, error.what);
    return d.bytes;
  }
  [[nodiscard]] std::size_t pinned() {
    std::size_t count = 0;
    for (testing::test_host* const h : hosts.running())
      count += static_cast<backup_driver&>(*h->driver).backups.pinned();
    return count;
  }

  // Replaces the host's directory with a restored one.
  void install(std::uint64_t id, const result<restored_founder>& founder) {
    REQUIRE_MESSAGE(founder, founder.error().what);
    hosts.wipe(id);
    const failure error = write_founder(hosts[id].files, "data", disk_of(id), *founder);
    REQUIRE_MESSAGE(!error, error.what);
  }
  [[nodiscard]] host_disk_options disk_of(std::uint64_t id) {
    host_disk_options disk;
    disk.log.cluster = cluster_id(7);
    disk.log.node = node_id(id);
    disk.log.fresh_incarnation = incarnation_id(hosts.random.next() | 1);
    disk.log.segment_bytes = 64 << 10;
    return disk;
  }

  std::deque<asked> calls;
  std::deque<download> downloads;
  testing::calm_cluster hosts;
};

inline bool mentions(const failure& error, const std::string& part) {
  return testing::mentions(error.what, part);
}

}  // namespace backup_test
