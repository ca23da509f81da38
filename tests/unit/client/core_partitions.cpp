// The client's core numbers, repeats and routes calls on partitioned keys.
#include <algorithm>
#include <deque>

#include "unit/client/script.hpp"

namespace confman::detail::scripted {
namespace {

struct hosts_fixture : fixture {
  hosts_fixture() { use_partitions(4); }

  [[nodiscard]] static std::string key_of(partition_id partition, std::string key = "/k") {
    while (partition_of(key, 4) != partition) key += 'k';
    return key;
  }
  const started_call& commit_across() {
    transaction t;
    return commit(t.put(key_of(1), "1").put(key_of(2), "1"));
  }
  void apply_in(const received& write, partition_id partition, std::uint64_t at) {
    protocol::placement placed{partition, {}, {}, timeline_id(1)};
    placed.versions.raise(partition, at);
    net.answer(write, protocol::write_answer{{{}, {term_t(1), log_index(at)}, at}, placed});
  }
};

TEST_CASE_FIXTURE(hosts_fixture,
                  "client core: each partition has a session, and writes of a key take turns") {
  put(key_of(1), "1");
  put(key_of(1), "2");
  put(key_of(2), "1");
  REQUIRE(a.asked.size() == 2);
  const received first = a.take(), other = a.take();
  CHECK(first.as<protocol::write>().partitioned);
  CHECK(first.as<protocol::write>().once.session.id != other.as<protocol::write>().once.session.id);
  apply_in(first, 1, 70);
  const protocol::write second = a.take().as<protocol::write>();
  CHECK((second.value == "2" && second.after == 0 && second.once.sequence == 2));
  CHECK(core().seen() == version());

  start(call_kind::local_read, protocol::get{key_of(1)});
  CHECK(a.take().as<protocol::get>().partitioned.value_or(version_vector()).changes_of(1) == 70);
}

TEST_CASE_FIXTURE(hosts_fixture,
                  "client core: a partitioned write keeps its number, except after lock_taken") {
  const started_call& write = put(key_of(1), "1");
  const protocol::once_token token = a.take().as<protocol::write>().once;
  interrupt(a, state::down);
  const received again = only_request();
  CHECK(
      (again.as<protocol::write>().once.sequence == token.sequence && again.as<protocol::write>().repeated));
  refuse(again, errc::lock_taken);
  const received renumbered = only_request();
  CHECK(renumbered.as<protocol::write>().once.session.id == token.session.id);
  CHECK(renumbered.as<protocol::write>().once.sequence == token.sequence + 1);
  refuse(renumbered, errc::state_full);
  CHECK(write.failed_with(errc::state_full));
}

TEST_CASE_FIXTURE(hosts_fixture, "client core: a commit across partitions is repeated only after a refusal") {
  const started_call& across = commit_across();
  refuse(a.take(), errc::no_leader);
  net.pass(1s);
  const received again = only_request();
  CHECK((again.as<protocol::commit>().once.session.id == 0 && net.sessions == 0));
  SUBCASE("the connection breaks") {
    net.cut(again.on);
  }
  SUBCASE("the host does not know the outcome") {
    refuse(again, errc::outcome_unknown);
  }
  net.pass(1s);
  CHECK(across.failed_with(errc::outcome_unknown));
  CHECK(a.asked.size() + b.asked.size() + c.asked.size() == 0);
}

TEST_CASE_FIXTURE(hosts_fixture, "client core: a timeout on partitioned keys blames a partition's majority") {
  const started_call& across = commit_across();
  net.pass(60s);
  const std::string what = across.result.value_or(protocol::answer()).error.what;
  CHECK_MESSAGE(what.find("each partition needs a majority of its replicas") != what.npos, what);
}

TEST_CASE_FIXTURE(hosts_fixture, "client core: each write that gets no session reports the cause") {
  for (auto& [name, m] : net.members) m.opens_sessions = false;
  // The request for the session runs out of time after the first write, and before the second.
  put(key_of(1), "1");
  put(key_of(1, "/other"), "2");
  net.pass(60s);
  for (const started_call& write : calls) {
    const failure why = write.result.value_or(protocol::answer()).error;
    CHECK_MESSAGE(why.code == errc::no_leader, why.what);
    CHECK_MESSAGE(why.what.find("each partition needs a majority") != why.what.npos, why.what);
    CHECK_MESSAGE(why.what.find("gave up") == why.what.rfind("gave up"), why.what);
  }
}

TEST_CASE_FIXTURE(hosts_fixture, "client core: only a new cluster is said to need all of its founders") {
  bool is_new = true;
  SUBCASE("the cluster has never had a leader") {}
  SUBCASE("its hosts have restarted, and find no leader") {
    is_new = false;
  }
  for (auto& [name, m] : net.members) {
    m.welcome.leader = {};
    m.welcome.ready = false;
    m.welcome.partitions = m.partitions = 0;
    if (!is_new) continue;
    for (auto& founder : m.welcome.members.incoming) founder.incarnation = {};
  }
  const started_call& write = put(key_of(1), "1");
  net.pass(60s);
  const std::string what = write.result.value_or(protocol::answer()).error.what;
  CHECK(write.failed_with(errc::no_leader));
  CHECK_MESSAGE((what.find("all of its founding members") != what.npos) == is_new, what);
}

TEST_CASE_FIXTURE(hosts_fixture, "client core: a partition without a leader opens no breaker") {
  o.breaker_failures = 1;
  get(key_of(1));
  for (int i = 0; i < 6; ++i) {
    refuse(only_request(), i % 2 == 0 ? errc::timed_out : errc::busy);
    net.pass(300ms);
  }
  CHECK(events.empty());
  (void)only_request();
  get(key_of(2));
  CHECK(only_request().as<protocol::get>().key == key_of(2));
}

TEST_CASE_FIXTURE(hosts_fixture, "client core: a partition that does not answer leaves room for the others") {
  a.welcome.max_requests = 8;
  for (int i = 0; i < 20; ++i) get(key_of(1));
  CHECK(a.asked.size() == 4);
  for (int i = 0; i < 20; ++i) get(key_of(2));
  CHECK(a.asked.size() == 6);
  const started_call& write = put(key_of(3), "1");
  REQUIRE(a.asked.size() == 7);
  apply_in(received(a.asked.back()), 3, 70);
  CHECK(write.succeeded());
  a.asked.pop_back();
  while (!a.asked.empty()) net.answer(a.take(), protocol::value_answer{});
  CHECK(std::all_of(calls.begin(), calls.end(), [](const started_call& each) { return each.succeeded(); }));
}

TEST_CASE_FIXTURE(hosts_fixture,
                  "client core: large reads of partitioned keys respect the limit on listings") {
  for (int i = 0; i < 10; ++i) start(call_kind::read, protocol::get_many{{"/a"}});
  for (int i = 0; i < 10; ++i) net.answer(a.take(), protocol::use_bulk{});
  CHECK(a.asked.size() == 8);
  net.answer(a.take(), protocol::many_values{});
  CHECK(a.asked.size() == 8);
}

TEST_CASE_FIXTURE(hosts_fixture,
                  "client core: a backup ends when a host has waited too long for a partition") {
  o.request_timeout = 2s;
  const started_call& backup = start(call_kind::snapshot, protocol::backup{});
  net.pass(3s);
  const received asked = only_request();
  const std::uint32_t wait_ms = asked.as<protocol::backup>().wait_ms.value_or(0);
  CHECK((wait_ms > 1000 && wait_ms <= 2000));
  refuse(asked, errc::no_leader);
  CHECK(backup.failed_with(errc::no_leader));
}

// A search through all queues for each call would take minutes here.
TEST_CASE("call schedule: a turn offers the first calls of many queues in their order") {
  constexpr partition_id queues = 20'000;
  call_schedule schedule;
  std::deque<single_call> all;
  for (partition_id i = 0; i < 2 * queues; ++i) {
    single_call& call = all.emplace_back(call_kind::read, protocol::get{}, nullptr);
    call.place = i + 1;
    call.partition = i % queues;
  }
  for (auto at = all.rbegin(); at != all.rend(); ++at) schedule.enqueue(*at, {});
  // Sends the calls of even partitions, and blocks the other queues.
  const auto take_turn = [&](std::uint64_t turn) {
    std::vector<std::uint64_t> offered;
    while (client_call* const call = schedule.first(turn)) {
      offered.push_back(call->place);
      call->place % 2 == 1 ? schedule.dequeue(*call) : void(call->queue->blocked_in = turn);
    }
    CHECK(std::is_sorted(offered.begin(), offered.end()));
    return offered.size();
  };
  CHECK(take_turn(1) == queues + queues / 2);
  schedule.enqueue(all.front(), {});
  CHECK(take_turn(1) == 1);
  CHECK(take_turn(2) == queues / 2);
}

TEST_CASE_FIXTURE(hosts_fixture, "client core: a partitioned watch resumes after its last whole batch") {
  const std::shared_ptr<kept_watch> kept = watch({.prefixes = {"/"}});
  const auto changes = [](std::uint64_t at, bool continues) {
    const version v{term_t(1), log_index(at)};
    protocol::partition_changes part{.partition = 1, .continues = continues, .timeline = timeline_id(1)};
    part.changes.push_back(
        {change_kind::put, v, map_entry::adopt(record::create("/k", "v", {at, v, 1, 0, node_id(1)}, 1))});
    if (!continues) part.moved = {{1, at}, {2, 0}};
    return part;
  };
  const received first = a.take();
  net.answer(first, protocol::partition_changes{.moved = {{1, 5}, {2, 9}}, .timeline = timeline_id(1)}, {},
             false);
  net.answer(first, changes(6, false), {}, false);
  net.answer(first, changes(7, true), {}, false);
  interrupt(a, state::down);
  const received second = only_request();
  const partitioned_watch_options& resumed = second.as<protocol::watch_partitions>().what;
  CHECK(to_text(resumed.after.value_or(version_vector())) == "{1: 6}");
  CHECK(resumed.timeline == timeline_id(1));
  net.answer(second, changes(7, false), {}, false);
  net.answer(second, protocol::partition_changes{.partition = 2, .anew = true}, {}, false);
  const std::vector<watch_batch> got = kept->take_all();
  REQUIRE(got.size() == 2);
  CHECK((got[0].changes.size() == 2 && got[0].through == 0));
  CHECK(got[1].error.code == errc::compacted);
}

TEST_CASE_FIXTURE(fixture,
                  "client core: only a client of the config space follows a change of the cluster's kind") {
  SUBCASE("the config space") {
    o.config_space = true;
  }
  SUBCASE("the default") {}
  get("/a");
  net.answer(a.take(), protocol::value_answer{});
  found("shop", 2, {"a", "b", "c"});
  use_partitions(4);
  cut_all();
  const started_call& read = get("/a");
  net.pass(3s);
  if (o.config_space)
    CHECK_FALSE(only_request().as<protocol::get>().partitioned);
  else
    CHECK(read.failed_with(errc::wrong_cluster));
}

}  // namespace
}  // namespace confman::detail::scripted
