// The metrics and the log of real members.
#include <doctest/doctest.h>

#include "net/net_harness.hpp"

#include <asio/use_future.hpp>
#include <future>

#include "confman/prometheus.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// What on_log and on_event of one member have got.
class log_book {
 public:
  void listen_to(options& o) {
    o.on_log = logged_.sink();
    o.on_event = failures_.sink();
  }
  [[nodiscard]] std::size_t count(severity how, event_kind kind, const std::string& part = {}) const {
    return logged_.count([&](const event& e) {
      return e.severity == how && e.kind == kind && e.what.find(part) != std::string::npos;
    });
  }
  [[nodiscard]] bool gets(severity how, event_kind kind, const std::string& part = {}) const {
    return eventually([&] { return count(how, kind, part) != 0; }, 40s);
  }
  // Each failure is in the log, too, and none is of the news that only the log gets.
  void check_failures(std::size_t at_least) const {
    const std::vector<failure> failed = failures_.all();
    const std::vector<event> logged = logged_.all();
    CHECK(failed.size() >= at_least);
    for (const failure& f : failed) {
      const auto same =
          std::ranges::find_if(logged, [&](const event& e) { return e.what == f.what && e.code == f.code; });
      REQUIRE_MESSAGE(same != logged.end(), f.what);
      CHECK(same->severity != severity::info);
      CHECK(same->kind != event_kind::lag);
    }
  }
  [[nodiscard]] std::size_t failures() const { return failures_.size(); }

 private:
  collected<event> logged_;
  collected<failure> failures_;
};

template <class Answer>
std::error_code code_of(std::future<Answer> answer) {
  try {
    (void)answer.get();
    return {};
  } catch (const std::system_error& error) {
    return error.code();
  }
}

// A log whose syncs take as long as the test says.
std::atomic<int> sync_milliseconds{0};
std::atomic<bool> sync_blocked{false};
struct slow_storage : memory_storage_for<slow_storage> {
  [[nodiscard]] failure sync() {
    std::this_thread::sleep_for(std::chrono::milliseconds(sync_milliseconds.load()));
    sync_blocked.wait(true);
    return {};
  }
};

}  // namespace

TEST_CASE("each write is counted once, by its outcome, before its caller hears of it") {
  temporary_directory directory;
  options o = lone_options(directory / "data", 5ms);
  o.max_state_bytes = 2 << 20;
  config_map map(o);
  std::array<std::uint64_t, write_outcome_count> expected{};
  const auto ended_as = [&](write_outcome outcome) {
    ++expected[static_cast<std::size_t>(outcome)];
    return map.metrics().writes == expected;
  };
  std::error_code error;
  map.put("/early", "1", error);
  CHECK(ended_as(write_outcome::stopped));
  REQUIRE_FALSE(start_until_ready(map, 30s));

  map.put("/a", "1");
  CHECK(ended_as(write_outcome::ok));
  map.async_put("/b", "2", asio::use_future).get();
  CHECK(ended_as(write_outcome::ok));
  map.put("/large", std::string(1 << 20, 'x'));  // in five pieces
  CHECK(ended_as(write_outcome::ok));
  transaction good, late, bad;
  map.commit(good.put("/c", "3").put("/d", "4"));
  CHECK(ended_as(write_outcome::ok));
  const live_session live = map.open_live(10s, error);
  CHECK(ended_as(write_outcome::ok));
  map.compare_exchange("/a", 0, "again", error);
  CHECK(ended_as(write_outcome::compare_failed));
  CHECK(code_of(map.async_commit(late.expect("/a", 0).put("/a", "5"), asio::use_future)));
  CHECK(ended_as(write_outcome::compare_failed));
  map.put("no path", "1", error);
  CHECK(ended_as(write_outcome::invalid));
  map.commit(bad.put("no path", "1"), error);
  CHECK(ended_as(write_outcome::invalid));
  CHECK(code_of(map.async_put("", "1", asio::use_future)) == errc::key_empty);
  CHECK(ended_as(write_outcome::invalid));
  CHECK(code_of(map.async_keep_session(4711, asio::use_future)) == errc::session_expired);
  CHECK(ended_as(write_outcome::rejected));
  map.put("/too much", std::string(2 << 20, 'x'), error);
  CHECK(ended_as(write_outcome::full));

  (void)map.get("/a", linearizable, error);
  map.async_read_barrier(linearizable, asio::use_future).get();
  map.read_barrier(at_least(version{term_t(1), log_index(1)}), error);
  const metrics m = map.metrics();
  CHECK(m.write_duration.count() == 7);
  CHECK(m.write_duration.sum_seconds > 0);
  CHECK(m.linearizable_read_duration.count() == 2);
  CHECK(m.disk_sync_duration.count() >= 7);
  CHECK(m.keys == 5);
  CHECK(m.live_sessions == 1);
  CHECK(m.map_bytes > 1 << 20);
  CHECK(m.log_bytes > 1 << 20);
  CHECK(m.log_cache_bytes > 1 << 20);
  CHECK(m.queue(queue_kind::state) == queue_use{m.map_bytes, 2 << 20});
}

TEST_CASE("there are metrics before the start, after the end, after a restart and in a child process") {
  temporary_directory directory;
  log_book book;
  options o = lone_options(directory / "data", 5ms);
  book.listen_to(o);
  auto map = std::make_unique<config_map>(o);
  CHECK(map->metrics().id == node_id(1));
  CHECK_FALSE(map->metrics().running);
  CHECK(map->metrics().queue(queue_kind::writes) == queue_use{0, o.max_pending_requests});
  REQUIRE_FALSE(start_until_ready(*map, 30s));
  map->put("/a", "1");
  const result<version> snapshot = map->take_snapshot();
  REQUIRE(snapshot);
  const metrics before = map->metrics();
  CHECK(before.is_leader());
  CHECK(before.snapshot_index == snapshot->index);
  CHECK(before.snapshot_bytes > 0);
  CHECK(std::chrono::abs(std::chrono::system_clock::now().time_since_epoch() - before.snapshot_time) < 5min);
  CHECK(book.gets(severity::info, event_kind::snapshot));
#if !CONFMAN_THREAD_SANITIZER && !defined(_WIN32)
  const int status = in_child([&] {
    ::alarm(30);
    const metrics m = map->metrics();
    return !m.running && m.id == node_id(1) && m.keys == 1 ? 0 : 1;
  });
  CHECK(status == 0);
#endif
  map->stop();
  REQUIRE_FALSE(map->wait());
  CHECK_FALSE(map->metrics().running);
  CHECK_FALSE(map->metrics().has_leader());
  CHECK(map->metrics().count(write_outcome::ok) == 1);
  CHECK(map->metrics().count(severity::info, event_kind::life) == 2);
  map.reset();
  CHECK(book.count(severity::info, event_kind::life, "node 1 has stopped") == 1);

  map = std::make_unique<config_map>(o);
  REQUIRE_FALSE(map->start());
  CHECK(map->metrics().log_bytes > 0);
  CHECK(map->metrics().snapshot_bytes == before.snapshot_bytes);
  CHECK(std::chrono::abs(map->metrics().snapshot_time - before.snapshot_time) < 1min);
  map.reset();  // without stop()
  CHECK(book.count(severity::info, event_kind::life, "node 1 has started") == 2);
  CHECK(book.count(severity::info, event_kind::life, "node 1 has stopped") == 2);
  CHECK(book.count(severity::info, event_kind::snapshot) == 1);
  CHECK(book.failures() == 0);
}

TEST_CASE("a start that fails is an error in the log, and on_log may destroy the map") {
  std::promise<event> told;
  std::promise<void> may_destroy;
  std::unique_ptr<config_map> map;
  options o;
  o.self = 7;
  o.on_log = [&told, &map, go = may_destroy.get_future().share()](const event& e) {
    go.wait();
    map.reset();
    told.set_value(e);
  };
  map = std::make_unique<config_map>(o);
  CHECK(map->start().code == errc::bad_option);
  CHECK(map->metrics().id == node_id(7));
  CHECK(map->metrics().count(severity::error, event_kind::life) == 1);
  may_destroy.set_value();
  const event e = told.get_future().get();
  CHECK(e.severity == severity::error);
  CHECK(e.code == errc::bad_option);
}

TEST_CASE("watches are counted, and those that fell behind") {
  temporary_directory directory;
  options o = lone_options(directory / "data", 5ms);
  o.watch_buffer_changes = 2;
  asio::io_context nobody_runs;
  config_map map(nobody_runs, o);
  REQUIRE_FALSE(start_until_ready(map, 30s));
  const auto nothing = [](const change_batch&) {};
  const watch_handle one = map.watch("/a/", nothing), two = map.watch("/a/", nothing);
  watch_handle quiet = map.watch("/b/", nothing);
  CHECK(map.metrics().watches == 3);
  for (int i = 0; i < 5; ++i) map.put("/a/key", "1");
  CHECK(map.metrics().watches_lagged == 2);
  CHECK(map.metrics().watch_history_bytes > 0);
  quiet.cancel();
  CHECK(map.metrics().watches == 2);
}

TEST_CASE("a slow disk and a full queue are told once, and when they are over") {
  temporary_directory directory;
  log_book book;
  options o = lone_options(directory / "data", 5ms);
  o.max_pending_requests = 4;
  book.listen_to(o);
  basic_config_map<tcp_transport, slow_storage> map(o);
  REQUIRE_FALSE(start_until_ready(map, 30s));
  sync_milliseconds = 400;
  sync_blocked = true;  // a busy machine makes the member drop ticks, so 400 ms can seem short to it
  std::vector<std::future<write_result>> answers;
  for (int i = 0; i < 50; ++i) answers.push_back(map.async_put("/a", "1", asio::use_future));
  CHECK(eventually([&] { return map.metrics().disk_is_slow; }));
  sync_blocked = false;
  sync_blocked.notify_all();
  std::uint64_t busy = 0;
  for (auto& answer : answers) busy += code_of(std::move(answer)) == errc::busy ? 1 : 0;
  sync_milliseconds = 0;
  const metrics m = map.metrics();
  CHECK(busy > 0);
  CHECK(m.count(write_outcome::busy) == busy);
  CHECK(m.count(write_outcome::ok) == 50 - busy);
  CHECK(m.disk_sync_duration.quantile(1) >= 500ms);
  CHECK(m.write_duration.quantile(0.5) >= 500ms);
  CHECK(book.gets(severity::info, event_kind::disk, "fast again"));
  CHECK(eventually([&] { return !map.metrics().disk_is_slow; }));
  CHECK(book.gets(severity::info, event_kind::bound, "queue of pending writes has room again"));
  CHECK(book.count(severity::warning, event_kind::disk, "the disk is slow") == 1);
  CHECK(book.count(severity::warning, event_kind::bound, "queue of pending writes is full") == 1);
  CHECK(book.failures() == 0);
}

TEST_CASE("a leader sees a follower go, lag and catch up, while another thread reads the metrics") {
  log_book books[4];
  started_cluster cluster(3, [&](options& o) { books[o.self].listen_to(o); });
  const std::uint64_t leads = cluster.leader(), gone = cluster.follower(), other = 6 - leads - gone;
  config_map& leader = cluster[leads];
  const auto follower = [&] { return *leader.metrics().peer(node_id(gone)); };
  const log_index first = leader.put("/a", "1").at.index;
  REQUIRE(eventually([&] { return follower().match >= first; }));  // a lag that has just begun is 0 ms, too
  REQUIRE(eventually([&] { return leader.metrics().failure_tolerance == 1 && follower().lag == 0ms; }));
  CHECK(eventually([&] { return follower().round_trip.count() > 0; }));
  CHECK(follower().connected);
  CHECK(follower().sent_bytes > 0);
  CHECK(eventually([&] { return leader.metrics().member_connections == 4; }));

  REQUIRE_FALSE(cluster.stop(gone));
  auto writer = std::async(std::launch::async, [&] {
    // The writes share their syncs, so that a slow disk finishes them before the leader's one warning.
    std::vector<std::future<write_result>> puts;
    puts.reserve(20);
    for (int i = 0; i < 20; ++i) puts.push_back(cluster[other].async_put("/b", "2", asio::use_future));
    for (std::future<write_result>& put : puts) put.get();
  });
  while (writer.wait_for(1ms) != std::future_status::ready)
    REQUIRE(cluster[other].metrics().count(write_outcome::ok) <= 20);
  writer.get();
  CHECK(cluster[other].metrics().count(write_outcome::ok) == 20);  // where they were asked for
  CHECK(leader.metrics().count(write_outcome::ok) == 1);
  REQUIRE(books[leads].gets(severity::warning, event_kind::lag, "20 entries behind"));
  CHECK(eventually([&] { return follower().lag > 10 * cluster.options_of(1).election_timeout; }));
  CHECK(follower().lag_entries == 20);
  CHECK_FALSE(follower().connected);
  CHECK(leader.metrics().failure_tolerance == 0);
  CHECK(books[leads].gets(severity::warning, event_kind::peer));

  REQUIRE_FALSE(cluster.start(gone));
  CHECK(books[leads].gets(severity::info, event_kind::lag, "has caught up"));
  CHECK(eventually([&] { return leader.metrics().failure_tolerance == 1 && follower().lag_entries == 0; }));
  CHECK(books[leads].count(severity::warning, event_kind::lag) == 1);

  REQUIRE_FALSE(leader.change_members({{member_change::action::add_learner, {node_id(gone), {}}}}));
  CHECK(books[other].gets(severity::info, event_kind::members, "; learners: node " + std::to_string(gone)));
  CHECK(eventually([&] { return leader.metrics().learners == 1 && !follower().voter; }));
  REQUIRE_FALSE(leader.transfer_leadership(other));
  CHECK(books[gone].gets(severity::info, event_kind::leader,
                         "previous leader was node " + std::to_string(leads)));
  CHECK(eventually([&] { return cluster[other].metrics().elections_won >= 1; }));
  cluster.stop_all();
  books[leads].check_failures(1);
}

// tests/net/metrics_test.sh gives the files to promtool.
TEST_CASE("the texts of a leader and of a follower") {
  started_cluster cluster;
  config_map& leader = cluster[cluster.leader()];
  leader.put("/a", "1");
  REQUIRE(leader.take_snapshot());
  REQUIRE(eventually([&] { return leader.metrics().disk_free_bytes.has_value(); }));
  metrics m = leader.metrics();
  m.certificate_expiry = m.authority_expiry = 2'000'000'000s;  // as with TLS
  m.certificate_issued = m.authority_issued = 1'900'000'000s;
  const std::string text = to_prometheus(m, {{"k8s.pod", "a \"b\"\n\\\xff"}, {"peer", "x"}});
  // A host has further families, some of them only while another host is silent or behind.
  metrics of_host = m;
  of_host.is_reader = true;  // The families of readers come last.
  of_host.reader_age = 1s;
  of_host.membership = member_state::voting;
  cluster_summary& summary = of_host.cluster.emplace();
  summary.known = true;
  summary.hosts.push_back({.id = node_id(3), .liveness = host_liveness::silent, .replicas_behind = 1});
  summary.usage.partition_limit_bytes = 1;
  const std::vector<metric_family> families = metric_families(m), host_families = metric_families(of_host);
  bool only_on_hosts = false;
  for (std::size_t i = 0; i < families.size(); ++i) {
    only_on_hosts = only_on_hosts || families[i].name == "confman_health_known";
    CHECK_MESSAGE(families[i].series.empty() == only_on_hosts, families[i].name);
    if (only_on_hosts) CHECK_MESSAGE(!host_families[i].series.empty(), families[i].name);
  }
  if (const char* const directory = std::getenv("CONFMAN_METRICS_TEXTS")) {
    std::ofstream(std::string(directory) + "/leader.txt") << text;
    std::ofstream(std::string(directory) + "/host.txt") << to_prometheus(of_host);
    std::ofstream(std::string(directory) + "/follower.txt")
        << to_prometheus(cluster[cluster.follower()].metrics());
  }
}
