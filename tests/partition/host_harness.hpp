// Several hosts in one thread: the real host and host_disk on files in memory, and a network that does as the
// test says. Time passes only in step().
#pragma once

#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "confman/detail/partition/host/host.hpp"
#include "confman/detail/partition/log/host_disk.hpp"
#include "confman/detail/partition/placement/shard_survey.hpp"
#include "confman/detail/partition/routing/replica_table.hpp"
#include "confman/detail/partition/shared_round.hpp"
#include "confman/storage/memory_file_system.hpp"

namespace confman::testing {

using namespace confman::detail;

// The driver of a host: by default nothing but the host itself. A router, say, takes its place.
class host_driver {
 public:
  explicit host_driver(host& driven) : host_(driven) {}
  virtual ~host_driver() = default;
  virtual void tick(tick_count passed) { host_.tick(passed); }
  virtual bool pump() { return host_.pump(); }
  [[nodiscard]] virtual tick_count quiet_ticks() const { return host_.quiet_ticks(); }
  virtual void stop() { host_.stop(); }

 private:
  host& host_;
};

class host_cluster;

// One machine: its directory outlives its process.
class test_host final : public host_owner {
 public:
  test_host(host_cluster& of, node_id self) : id(self), cluster(of) {}

  [[nodiscard]] bool up() const noexcept { return process.has_value(); }
  host* operator->() { return &*process; }

  void send(message&& m) override;
  void run(disk_job&& job) override {
    if (auto* const steps = std::get_if<host_write>(&job); steps && !stores_bases)
      for (replica_write& step : *steps) step.released.reset();
    disk_jobs.push_back(std::move(job));
  }
  void run(snapshot_job&& job) override { snapshot_jobs.push_back(std::move(job)); }
  void destroy(loaded_map&&) override {}
  [[nodiscard]] detail::boot_time boot_time() const override;
  [[nodiscard]] std::int64_t wall_time() const override;
  [[nodiscard]] bool pump_within(std::chrono::microseconds) override { return gathers; }
  void on_time(std::chrono::microseconds correction) override { cluster_time = correction; }
  void on_installed(replica_id, const snapshot_meta&) override { ++installed; }
  void on_refused(node_id by) override { refused_by = by; }
  void on_event(const failure& what) override { events.push_back(what); }
  void on_failed(const failure& why) override { failed = why; }
  void on_serving(partition_id partition, const std::shared_ptr<map_state>& state) override {
    serving[partition] = state;
    table->serve(partition, state);
  }
  void on_shard_map(const shard_map& map) override { table->set_shards(map); }
  void on_quiesced(partition_id partition, bool quiesced) override {
    table->set_quiesced(partition, quiesced);
  }

  const node_id id;
  host_cluster& cluster;
  bool joins = false;
  bool disk_stalls = false;
  bool snapshots_fail = false;  // The host cannot write a snapshot of its own.
  bool outdated = false;        // Like release 0.2.0, the host beats in format 2 and answers no survey.
  bool stores_bases = true;     // Release 0.3.0 stored no hash when it released entries.
  bool has_clock = true;
  bool gathers = false;          // A write may wait for the appends of other hosts, until the next step.
  std::int64_t clock_ahead = 0;  // microseconds
  std::shared_ptr<memory_file_system> files = std::make_shared<memory_file_system>();

  std::unique_ptr<host_disk<memory_file_system>> disk;
  std::deque<disk_job> disk_jobs;
  std::deque<snapshot_job> snapshot_jobs;
  std::optional<host> process;
  std::unique_ptr<host_driver> driver;
  tick_count ticked_at = 0;  // by the cluster's clock

  std::map<partition_id, std::shared_ptr<map_state>> serving;
  std::unique_ptr<detail::replica_table> table;  // of the present process
  std::chrono::microseconds cluster_time{0};     // less boot_time()
  std::vector<failure> events;
  failure failed;
  node_id refused_by;
  std::size_t installed = 0;  // snapshots
  std::size_t timer_wakes = 0;
};

struct cluster_plan {
  std::uint64_t hosts = 3;  // the founders: 1, 2, ...
  std::uint32_t partitions = 8;
  std::uint32_t replicas = 3;
  std::uint64_t seed = 1;
  std::function<void(host_options&)> tune{};
  // Called at each start of a host.
  std::function<std::unique_ptr<host_driver>(test_host&)> make_driver{};
};

// A tick is 10 ms. Messages and disks take no time, unless `delay` says so. Operations that are submitted
// must outlive the cluster, or have completed.
class host_cluster {
 public:
  explicit host_cluster(cluster_plan plan = {}) : random(plan.seed), plan_(std::move(plan)) {
    for (std::uint64_t id = 1; id <= plan_.hosts; ++id) start(id);
  }
  ~host_cluster() {
    for (auto& [id, h] : hosts_) crash(id);
  }
  host_cluster(const host_cluster&) = delete;
  host_cluster& operator=(const host_cluster&) = delete;

  test_host& operator[](std::uint64_t id) { return hosts_.try_emplace(id, *this, node_id(id)).first->second; }
  test_host& operator[](node_id id) { return (*this)[id.value()]; }
  // Those that run.
  [[nodiscard]] std::vector<test_host*> running() {
    std::vector<test_host*> all;
    for (auto& [id, h] : hosts_)
      if (h.up()) all.push_back(&h);
    return all;
  }
  [[nodiscard]] tick_count now() const noexcept { return now_; }

  // A host that is no founder joins.
  void start(std::uint64_t id) {
    test_host& h = (*this)[id];
    h.joins = h.joins || id > plan_.hosts;
    host_disk_options disk;
    disk.log.cluster = cluster_id(7);
    disk.log.node = h.id;
    disk.log.fresh_incarnation = incarnation_id(random.next() | 1);
    disk.log.segment_bytes = 64 << 10;
    recovered_host found;
    auto opened = host_disk<memory_file_system>::open(h.files, "data", disk, cancelled_, found);
    REQUIRE_MESSAGE(opened, opened.error().what);
    h.disk = *std::move(opened);
    h.ticked_at = now_;
    h.table = std::make_unique<detail::replica_table>();
    h.process.emplace(options_of(h, found), std::move(found.replicas), h);
    h.driver = plan_.make_driver ? plan_.make_driver(h) : std::make_unique<host_driver>(*h.process);
  }
  // Its operations end as at a stop, and its unfinished writes are lost.
  void crash(std::uint64_t id) {
    test_host& h = (*this)[id];
    if (!h.up()) return;
    h.driver->stop();
    h.driver.reset();
    h.process.reset();
    h.disk_jobs.clear();
    h.snapshot_jobs.clear();
    h.disk.reset();
    h.serving.clear();
    h.cluster_time = {};
  }
  void start(std::initializer_list<std::uint64_t> ids) {
    for (const std::uint64_t id : ids) start(id);
  }
  void crash(std::initializer_list<std::uint64_t> ids) {
    for (const std::uint64_t id : ids) crash(id);
  }
  void restart(std::uint64_t id) {
    crash(id);
    start(id);
  }
  void wipe(std::uint64_t id) {
    crash(id);
    (*this)[id].files = std::make_shared<memory_file_system>();
  }
  // In both directions.
  void cut(std::uint64_t a, std::uint64_t b) { cuts.insert({{a, b}, {b, a}}); }
  void isolate(std::uint64_t id) {
    for (const auto& other : hosts_) cut(id, other.first);
  }
  void heal() { cuts.clear(); }

  // Tells a host the time, as before any input. Call it before you submit something.
  host& at(std::uint64_t id) {
    test_host& h = (*this)[id];
    if (const tick_count passed = now_ - std::exchange(h.ticked_at, now_)) h.driver->tick(passed);
    return *h.process;
  }
  host& at(node_id id) { return at(id.value()); }

  // Pumps, and lets the network and the disks work, until nothing is left to do at this moment.
  void settle() {
    for (int rounds = 0; round(); ++rounds) REQUIRE(rounds < 10000);
  }
  // Does one round of settle(), so that a test can crash a host between any two. Returns false if nothing was
  // left to do.
  bool one_round() { return round(); }
  // A host hears of time only when it has asked for it, or gets an input.
  void step(tick_count ticks = 1) {
    for (; ticks > 0; --ticks) {
      settle();
      ++now_;
      for (test_host* h : running()) {
        if (now_ - h->ticked_at < h->driver->quiet_ticks()) continue;
        ++h->timer_wakes;
        at(h->id);
      }
    }
    settle();
  }
  // False: it hasn't come true in so many ticks.
  [[nodiscard]] bool run_until(const std::function<bool()>& done, tick_count most = 3000) {
    for (settle(); !done(); step())
      if (most-- == 0) return false;
    return true;
  }

  // The running host that leads the group in the highest term; 0: none.
  [[nodiscard]] node_id leader(group_id which) {
    std::pair<term_t, node_id> best;
    for (test_host* h : running())
      if (const group* g = (*h)->find(which); g && g->core().role() == role::leader)
        best = std::max(best, {g->core().term(), h->id});
    return best.second;
  }
  // All that run are ready and have one shard map, in which nothing moves; and those lead who should and run.
  [[nodiscard]] bool steady() {
    const std::vector<test_host*> all = running();
    const shard_map& map = (*all.front())->shards();
    for (test_host* h : all)
      if (!(*h)->ready() || (*h)->shards() != map) return false;
    for (partition_id p = 0; p < map.shards.size(); ++p) {
      const shard& s = map.shards[p];
      const node_id leads = leader(group_of(p));
      if (s.moving || !leads || (leads != s.leader && (*this)[s.leader].up())) return false;
    }
    return true;
  }
  [[nodiscard]] bool all_rest() {
    for (test_host* h : running())
      if ((*h)->figures().awake != 0) return false;
    return true;
  }

  random_source random;
  std::set<std::pair<std::uint64_t, std::uint64_t>> cuts;  // from, to
  std::function<bool(const message&)> loses;
  std::function<tick_count(const message&)> delay;
  std::uint64_t messages = 0;  // that were sent
  std::uint64_t shared_rounds = 0;

 private:
  friend test_host;

  [[nodiscard]] host_options options_of(const test_host& h, const recovered_host& found) {
    host_options o;
    raft_options& raft = o.group.raft;
    raft.cluster = found.cluster;
    raft.self = h.id;
    raft.incarnation = found.incarnation;
    raft.boot = found.boot;
    raft.seed = random.next();
    o.partitions = plan_.partitions;
    o.replicas = plan_.replicas;
    for (std::uint64_t id = 1; id <= plan_.hosts; ++id) {
      if (!h.joins)
        o.founders.incoming.push_back({node_id(id), {}});
      else if (node_id(id) != h.id)
        o.group.join.contacts.push_back(node_id(id));
    }
    if (plan_.tune) plan_.tune(o);
    return o;
  }

  bool round() {
    bool more = false;
    for (auto& [id, h] : hosts_)
      if (h.up()) more = h.driver->pump() || more;
    while (!wire_.empty() && wire_.begin()->first <= now_) {
      message m = std::move(wire_.extract(wire_.begin()).mapped());
      if ((*this)[m.to].up() && cuts.count({m.from.value(), m.to.value()}) == 0)
        (void)at(m.to).receive(std::move(m));
      more = true;
    }
    for (auto& [id, h] : hosts_) {
      if (h.disk_stalls) continue;
      for (const disk_job& job : std::exchange(h.disk_jobs, {})) at(id).done(h.disk->run(job)), more = true;
      for (snapshot_job& job : std::exchange(h.snapshot_jobs, {})) {
        if (h.snapshots_fail && std::holds_alternative<snapshot_job::take>(job.what))
          at(id).done(snapshot_answer{
              job.replica, snapshot_answer::taken{failure(errc::storage_failed, "the disk is full")}});
        else
          at(id).done(h.disk->run(std::move(job)));
        more = true;
      }
    }
    return more;
  }

  cluster_plan plan_;
  std::atomic<bool> cancelled_{false};
  tick_count now_ = 0;
  std::multimap<tick_count, message> wire_;  // by the time of arrival
  std::map<std::uint64_t, test_host> hosts_;
};

inline void test_host::send(message&& m) {
  ++cluster.messages;
  if (process) m.reads = std::min(m.reads, process->options().format);  // as the handshake would tell
  if (const auto* const own = std::get_if<host_message>(&m.body); own && outdated) {
    if (own->service == survey_service_number) return;
    m.reads = 2;
  }
  const auto transmit = [this](message one) {
    if (cluster.loses && cluster.loses(one)) return;
    const tick_count arrives = cluster.now_ + (cluster.delay ? cluster.delay(one) : 0);
    cluster.wire_.emplace(arrives, std::move(one));
  };
  const auto* const shared = std::get_if<host_message>(&m.body);
  if (!shared || shared->service != round_service_number) return transmit(std::move(m));
  ++cluster.shared_rounds;
  if (!cluster.loses && !cluster.delay) return transmit(std::move(m));
  // The filters see each partition's messages separately.
  round_reader round(shared->bytes.view());
  for (message one = m; round.next_route() && round.read(one, nullptr);) transmit(one);
  CHECK(round.complete());
}

inline detail::boot_time test_host::boot_time() const {
  return std::chrono::milliseconds(10 * (cluster.now() + 1));
}

inline std::int64_t test_host::wall_time() const {
  if (!has_clock) return 0;
  return 1'700'000'000'000'000 + 10'000 * static_cast<std::int64_t>(cluster.now()) + clock_ahead;
}

}  // namespace confman::testing
