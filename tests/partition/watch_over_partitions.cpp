// The legs and feeds of watches over partitions, on three hosts without I/O.
#include <doctest/doctest.h>

#include <atomic>
#include <deque>
#include <set>
#include <thread>

#include "confman/detail/map/map_state.hpp"
#include "confman/detail/partition/watch/watch_merger.hpp"
#include "confman/detail/partition/watch/watch_server.hpp"

using namespace confman;
using namespace confman::detail;
using namespace std::chrono_literals;

namespace {

// One partition, with replicas on hosts 2 and 3; the watch is on host 1.
class watched_hosts {
 public:
  explicit watched_hosts(std::size_t history_of_2 = 100, std::size_t history_of_3 = 100) {
    shard_map map;
    map.shards.push_back({{{node_id(2)}, {node_id(3)}}, node_id(2)});
    for (std::uint64_t id = 1; id <= 3; ++id) {
      tables_[id].set_shards(map);
      watch_server::hooks to{
          [this, id](node_id host, watch_answer&& answer) { send(id, host.value(), std::move(answer)); },
          [this, id](watch_server::name which) {
            later_.emplace_back([=, this] { feeds(id).look(which, now_); });
          }};
      feeds_.try_emplace(id, node_id(id), tables_[id], watch_limits{}, std::move(to));
    }
    for (const auto& [id, changes] : {std::pair(2u, history_of_2), std::pair(3u, history_of_3)})
      tables_[id].serve(0, states_[id] = std::make_shared<map_state>(history_limits{changes}));
  }

  void watch(std::optional<std::uint64_t> after, bool every_change = false) {
    partitioned_watch_options what{{}, {"/"}, {}, every_change};
    if (after) what.after.emplace().raise(0, *after);
    merger_.add(1, what, {}, now_);
    run();
  }
  void resume(std::uint64_t id, std::uint64_t after, timeline_id timeline) {
    partitioned_watch_options what{{}, {"/"}, version_vector(), false, timeline};
    what.after->raise(0, after);
    merger_.add(id, what, {}, now_);
    run();
  }
  void show_shards(const shard_map& map) {
    tables_[1].set_shards(map);
    merger_.look_again(now_);
    run();
  }
  void put(const std::string& key, const std::string& value = "") {
    command_view command;
    command.key = key;
    command.value = value;
    const entry e{term_t(1), log_index(++revision_), entry_type::command, encode(command), {}};
    log_.push_back(e);
    for (auto& [id, state] : states_) {
      if (stale.contains(id)) continue;
      state->apply(e);
      state->publish();
    }
  }
  void put_and_run(const std::string& key, std::chrono::milliseconds time = 0ms) {
    put(key);
    run(time);
  }
  void move_away(std::uint64_t id) {
    tables_[id].serve(0, nullptr);
    states_.erase(id);
    feeds(id).look_at_all(now_);
  }
  void move_to_watcher() {
    tables_[1].serve(0, states_.at(3));
    tables_[3].serve(0, nullptr);
  }
  // The watcher's host gets a replica as well. Precondition: nothing was written yet.
  void add_own_replica() {
    tables_[1].serve(0, states_[1] = std::make_shared<map_state>(history_limits{100}));
  }
  // The watcher's host gets a replica that has all entries so far, and every host has the partition.
  void join_fully() {
    shard_map map = *tables_[1].shards();
    map.shards[0].replicas.push_back({node_id(1)});
    map.hosts.resize(map.replicas = 3);
    tables_[1].set_shards(map);
    add_own_replica();
    catch_up(1);
    merger_.look_again(now_);
  }
  void catch_up(std::uint64_t id) {
    stale.erase(id);
    map_state& state = *states_.at(id);
    for (std::uint64_t i = state.revision(); i < log_.size(); ++i) state.apply(log_[i]);
    state.publish();
  }
  watch_hub& hub(std::uint64_t id) { return states_.at(id)->watches(); }
  replica_table& own_table() { return tables_[1]; }
  void run(std::chrono::milliseconds time = 0ms) {
    for (const auto end = now_ + time;; now_ += watch_merger::pause) {
      if (merger_.wants_ticks()) merger_.tick(now_);
      if (now_ >= next_check_) {
        next_check_ = now_ + watch_answer_interval;
        merger_.check(now_);
      }
      for (auto& [id, each] : feeds_) each.tick(now_);
      for (; !later_.empty(); later_.pop_front()) later_.front()();
      if (now_ >= end) return;
    }
  }
  void take() { merger_.taken(1, 0, now_); }
  void end_watch() { merger_.remove(1); }
  watch_server& feeds(std::uint64_t id) { return feeds_.at(id); }

  std::string keys;  // as they were told
  std::vector<partitioned_batch> batches;
  std::set<std::uint64_t> cut_off;
  std::set<std::uint64_t> stale;  // these replicas get no entries, but their hosts answer
  std::vector<failure> warnings;
  std::vector<partition_id> unheard;
  std::size_t remote_messages = 0;
  bool takes = true, begun = false;
  std::size_t largest_message = 0;
  bool ends_stream_after_page =
      false;  // The next host that sends a part of a batch then forgets its streams.
  // The next question that opens a stream arrives twice, and this function runs in between.
  std::function<void()> before_duplicate;
  bool omits_receipts = false;  // The watcher's host asks as release 0.2.0 does.

 private:
  void send(std::uint64_t from, std::uint64_t to, const watch_message& m) {
    if (from != to) ++remote_messages;
    if (cut_off.contains(from) || cut_off.contains(to)) return;
    later_.emplace_back([=, this, bytes = encode_watch_message(m)] {
      largest_message = std::max(largest_message, bytes.size());
      watch_message got = *decode_watch_message(bytes.view());
      if (got.index() == 0) return ask(node_id(from), feeds(to), std::get<0>(got));
      if (std::get<1>(got).fate == stream_fate::in_part && std::exchange(ends_stream_after_page, false))
        feeds(from).clear();
      merger_.answered(node_id(from), std::get<1>(std::move(got)), now_);
    });
  }
  void ask(node_id from, watch_server& server, watch_question question) {
    if (omits_receipts && question.turn != 0) question.what.after.reset();
    server.ask(from, question, now_);
    if (!before_duplicate || question.turn != 0 || server.size() == 0) return;
    std::exchange(before_duplicate, nullptr)();
    server.ask(from, question, now_);
  }
  void deliver(partitioned_batch&& batch) {
    for (const change& c : batch.changes) keys += c.key();
    batches.push_back(std::move(batch));
    if (takes) later_.emplace_back([this] { take(); });
  }

  std::chrono::milliseconds now_{0}, next_check_{0};
  std::uint64_t revision_ = 0;
  std::vector<entry> log_;
  std::deque<std::function<void()>> later_;
  std::map<std::uint64_t, replica_table> tables_;
  std::map<std::uint64_t, std::shared_ptr<map_state>> states_;
  std::map<std::uint64_t, watch_server> feeds_;
  watch_merger merger_{
      node_id(1),
      tables_[1],
      0,
      500ms,
      {[this](node_id to, watch_question&& q) { send(1, to.value(), std::move(q)); },
       [this](std::uint64_t, partitioned_batch&& batch) { deliver(std::move(batch)); },
       [this](std::uint64_t) { begun = true; }, [this](const failure& what) { warnings.push_back(what); },
       [this](std::uint64_t, std::vector<partition_id> left) { unheard = std::move(left); }}};
};

}  // namespace

TEST_CASE("a watch goes on at another replica, without gap or duplicate") {
  watched_hosts hosts;
  hosts.put("/before");
  hosts.watch(std::nullopt);
  CHECK(hosts.begun);
  hosts.put("/a");
  hosts.put_and_run("/\xff/lock");
  hosts.put("/b");
  SUBCASE("its replica moves away") {
    hosts.move_away(2);
    hosts.put_and_run("/c");
  }
  SUBCASE("a replica comes to the watcher's host") {
    hosts.move_to_watcher();
    hosts.run();
    CHECK(hosts.feeds(2).size() == 0);
    hosts.put_and_run("/c");
  }
  SUBCASE("its host falls silent") {
    hosts.cut_off = {2};
    hosts.put_and_run("/c", 2s);
  }
  SUBCASE("no host answers for a minute") {
    hosts.cut_off = {1};
    hosts.put_and_run("/c", 60s);
    CHECK(hosts.feeds(2).size() == 0);
    hosts.cut_off = {};
    hosts.run(2s);
  }
  CHECK(hosts.keys == "/a/b/c");
  CHECK(hosts.batches.back().through.changes_of(0) == 5);
}

TEST_CASE("a watch from now on hasn't begun until a replica has heard of it") {
  watched_hosts hosts;
  hosts.cut_off = {2};
  hosts.watch(std::nullopt);
  CHECK_FALSE(hosts.begun);
  CHECK(hosts.unheard == std::vector<partition_id>{0});
  hosts.run(1s);
  CHECK(hosts.begun);
}

TEST_CASE("a watch begins anew only if no replica knows the single changes") {
  watched_hosts one_knows(1, 100), none_knows(1, 1), strict(1, 1);
  for (watched_hosts* hosts : {&one_knows, &none_knows, &strict})
    for (const char* key : {"/z", "/c", "/b", "/a"}) hosts->put(key);
  one_knows.watch(1);
  CHECK(one_knows.keys == "/c/b/a");
  none_knows.watch(1);
  CHECK(none_knows.keys == "/a/b/c/z");
  CHECK(none_knows.batches.at(0).anew);
  strict.watch(1, true);
  REQUIRE(strict.batches.size() == 1);
  CHECK(strict.batches[0].error.code == errc::compacted);
  CHECK(strict.batches[0].through.changes_of(0) == 1);
}

TEST_CASE("a watch waits for a revision that no replica has reached") {
  watched_hosts hosts;
  hosts.watch(1);
  hosts.put("/a");
  hosts.put_and_run("/b", 1s);
  CHECK(hosts.keys == "/b");
}

TEST_CASE("watches that resume before the shard map is known are checked against its timeline") {
  watched_hosts hosts;
  shard_map map = *hosts.own_table().shards();
  map.founders = {{node_id(2), incarnation_id(20)}, {node_id(3), incarnation_id(30)}, {node_id(4), {}}};
  hosts.put("/a");
  hosts.put("/b");
  hosts.takes = false;  // take() serves only watch 1.
  hosts.show_shards({});
  hosts.resume(1, 1, founding_timeline(map));
  hosts.resume(2, 1, timeline_id(49));
  hosts.resume(3, 9, timeline_id(49));  // No replica has reached this revision.
  hosts.resume(4, 1, {});
  CHECK(hosts.batches.empty());
  hosts.show_shards(map);
  REQUIRE(hosts.batches.size() == 4);
  CHECK(hosts.keys == "/b/b");
  for (const std::size_t refused : {0u, 1u}) {
    // A consumer that stores the last batch's position must be refused again.
    CHECK(hosts.batches[refused].error.code == errc::compacted);
    CHECK(hosts.batches[refused].timeline == timeline_id(49));
    CHECK(hosts.batches[refused].through.changes_of(0) == (refused == 0 ? 1 : 9));
  }
  for (const std::size_t served : {2u, 3u}) CHECK(hosts.batches[served].timeline == founding_timeline(map));
}

TEST_CASE("a slow watcher holds one batch, an idle one keeps its feed, and one that ends frees it") {
  watched_hosts hosts;
  hosts.takes = false;
  hosts.watch(std::nullopt);
  hosts.run(60s);
  CHECK(hosts.feeds(2).size() == 1);
  CHECK(hosts.feeds(3).size() == 0);
  for (const char* key : {"/a", "/b", "/c"}) hosts.put_and_run(key);
  CHECK(hosts.keys == "/a");
  hosts.take();
  hosts.run();
  CHECK(hosts.keys == "/a/b/c");
  hosts.end_watch();
  hosts.run();
  CHECK(hosts.feeds(2).size() == 0);
}

TEST_CASE("a large batch travels in pages, and is delivered whole") {
  watched_hosts hosts;
  for (int i = 0; i < 10; ++i) hosts.put("/a", std::string(100 << 10, static_cast<char>('0' + i)));
  hosts.watch(0);
  REQUIRE(hosts.batches.size() == 1);
  CHECK(hosts.batches[0].changes.size() == 10);
  CHECK(hosts.batches[0].changes[9].entry.value().front() == '9');
  CHECK(hosts.largest_message < 512 << 10);
}

TEST_CASE("a batch whose stream ends between its pages is delivered once") {
  watched_hosts hosts;
  for (const char* key : {"/a", "/b", "/c", "/d", "/e"}) hosts.put(key, std::string(100 << 10, 'v'));
  hosts.ends_stream_after_page = true;
  hosts.watch(0);
  CHECK_FALSE(hosts.ends_stream_after_page);
  CHECK(hosts.keys == "/a/b/c/d/e");
}

TEST_CASE("a watch misses nothing if a duplicated question opens its stream again") {
  for (const bool from_now : {false, true}) {
    for (const bool restarts : {false, true}) {
      CAPTURE(from_now);
      CAPTURE(restarts);
      watched_hosts hosts;
      hosts.put("/a");
      hosts.before_duplicate = [&] {
        if (restarts) hosts.feeds(2).clear();
        hosts.put("/b");
      };
      hosts.watch(from_now ? std::nullopt : std::optional<std::uint64_t>(0));
      hosts.put_and_run("/c");
      CHECK(hosts.keys == std::string(from_now ? "/b/c" : "/a/b/c"));
    }
  }
}

TEST_CASE("a resync of several batches is complete if a duplicated question opens its stream again") {
  watched_hosts hosts(1, 1);
  for (int i = 0; i < 1500; ++i) hosts.put("/b" + std::to_string(i));
  hosts.before_duplicate = [&] { hosts.put("/a"); };
  hosts.watch(1);
  REQUIRE(hosts.batches.size() > 1);
  CHECK(hosts.batches.back().through.changes_of(0) == 1501);
  std::set<std::string> known;
  for (const partitioned_batch& batch : hosts.batches) {
    if (batch.anew) known.clear();
    for (const change& c : batch.changes) known.emplace(c.key());
  }
  CHECK(known.size() == 1501);
}

TEST_CASE("a stream continues after right receipts, and for a host that sends none") {
  for (const bool omits : {false, true}) {
    watched_hosts hosts;
    hosts.omits_receipts = omits;
    for (const char* key : {"/a", "/b", "/c", "/d"}) hosts.put(key, std::string(100 << 10, 'v'));
    hosts.watch(0);
    hosts.put_and_run("/e");
    CHECK(hosts.keys == "/a/b/c/d/e");
    // There are two pages and a further batch, each after its question, and one question is open.
    CHECK(hosts.remote_messages == 7);
  }
}

TEST_CASE("a message about a watch that is cut short, or of another version, is refused") {
  watch_answer answer{1, 2};
  const map_entry erased = map_entry::adopt(record::create("/a", "value", {}, 1));
  answer.batch.changes.push_back({change_kind::erase, {}, erased});
  answer.batch.before.push_back(erased);
  std::string bytes(encode_watch_message(answer).view());
  CHECK(std::get<watch_answer>(*decode_watch_message(bytes)).batch.before.at(0).value() == "value");
  for (std::size_t size = 0; size < bytes.size(); ++size)
    CHECK(decode_watch_message(std::string_view(bytes).substr(0, size)).error().code == errc::bad_frame);
  ++bytes[0];
  CHECK_FALSE(decode_watch_message(bytes));
}

TEST_CASE("a watch leaves a replica that answers but gets no entries") {
  for (const std::uint64_t feeding : {1u, 2u}) {
    CAPTURE(feeding);
    watched_hosts hosts(3, 3);
    if (feeding == 1) hosts.add_own_replica();
    hosts.watch(std::nullopt, true);
    hosts.put_and_run("/a");
    // The watch doesn't report these, and they push its last change out of the other replicas' history.
    for (int i = 0; i < 10; ++i) hosts.put("/\xff/lock");
    hosts.run(5s);
    hosts.stale = {feeding};
    hosts.put_and_run("/b", 3s);
    CHECK(hosts.keys == "/a/b");
    hosts.put_and_run("/c");
    CHECK(hosts.keys == "/a/b/c");
    hosts.run(30s);
    CHECK(hosts.warnings.empty());
    CHECK(hosts.feeds(1).size() + hosts.feeds(2).size() + hosts.feeds(3).size() == 1);
  }
}

TEST_CASE("a watch doesn't return to a stale replica when the others have forgotten the changes") {
  for (const bool every_change : {false, true}) {
    watched_hosts hosts(100, 1);
    hosts.watch(std::nullopt, every_change);
    hosts.put_and_run("/a");
    hosts.stale = {2};
    for (const char* key : {"/d", "/c", "/b"}) hosts.put(key);
    hosts.run(5s);
    CHECK(hosts.keys == (every_change ? "/a" : "/a/a/b/c/d"));
    CHECK((hosts.batches.back().error.code == errc::compacted) == every_change);
  }
}

TEST_CASE("a watch warns once while it reaches no majority of the replicas, and then continues") {
  watched_hosts hosts;
  hosts.watch(std::nullopt);
  SUBCASE("a stale replica answers") {
    hosts.stale = {2};
    hosts.cut_off = {3};
  }
  SUBCASE("no replica answers") {
    hosts.cut_off = {1};
  }
  hosts.put_and_run("/a", 60s);
  REQUIRE(hosts.warnings.size() == 1);
  CHECK(hosts.warnings[0].what.find("partition 0") != std::string::npos);
  hosts.cut_off = {};
  hosts.run(5s);
  CHECK(hosts.keys == "/a");
}

TEST_CASE("a watch of a resting replica on its own host sends no messages") {
  watched_hosts hosts;
  hosts.add_own_replica();
  hosts.own_table().set_quiesced(0, true);
  hosts.watch(std::nullopt);
  hosts.run(30s);
  CHECK(hosts.remote_messages == 0);
}

TEST_CASE("a watch from now on begins after what its host has seen, and later reads see what it reports") {
  watched_hosts hosts;
  hosts.put("/first");
  hosts.stale = {2};
  hosts.put("/seen");
  hosts.own_table().floors().raise(0, 2);
  hosts.watch(std::nullopt);
  hosts.put_and_run("/a");
  CHECK(hosts.keys == "/a");
  CHECK(hosts.own_table().floors().revision(0) == 3);
}

TEST_CASE("a watch that began before its host had a replica reports only what get(key) finds") {
  watched_hosts hosts;
  hosts.put("/first");
  hosts.watch(std::nullopt);
  hosts.join_fully();
  hosts.stale = {1};
  std::optional<map_entry> found;
  SUBCASE("reads go elsewhere before the host is ready, and readiness waits") {
    hosts.put_and_run("/a");
    CHECK(hosts.keys == "/a");
    CHECK_FALSE(hosts.own_table().get("/a", found));
    CHECK_FALSE(hosts.own_table().keep_reads_local());
    hosts.catch_up(1);
    CHECK(hosts.own_table().keep_reads_local());
  }
  SUBCASE("the batch waits for the replica of a ready host") {
    REQUIRE(hosts.own_table().keep_reads_local());
    hosts.put_and_run("/a", 300ms);
    CHECK(hosts.keys == "");
    hosts.catch_up(1);
    hosts.run(watch_merger::pause);
    CHECK(hosts.keys == "/a");
    CHECK(hosts.feeds(2).size() == 0);
  }
  SUBCASE("the watch continues when that replica is cut off") {
    REQUIRE(hosts.own_table().keep_reads_local());
    hosts.put_and_run("/a", 1s);
    hosts.put_and_run("/b");
    CHECK(hosts.keys == "/a/b");
  }
  CHECK(hosts.own_table().get("/a", found));
}

TEST_CASE("the checks of a stalled watch start no watch on other replicas") {
  watched_hosts hosts;
  hosts.add_own_replica();
  hosts.watch(std::nullopt);
  hosts.run(5s);
  REQUIRE(hosts.remote_messages != 0);
  CHECK_FALSE(hosts.hub(2).wants_replaced());
  CHECK_FALSE(hosts.hub(3).wants_replaced());
}

TEST_CASE("a replica that is current answers get(key) while writes raise the floor") {
  watched_hosts hosts;
  hosts.add_own_replica();
  replica_table& table = hosts.own_table();
  std::atomic<bool> done{false};
  std::atomic<std::size_t> refused{0};
  // With more readers than cores, some are preempted in the middle of a read.
  std::vector<std::thread> readers;
  readers.reserve(4);
  for (int i = 0; i < 4; ++i)
    readers.emplace_back([&] {
      for (std::optional<map_entry> found; !done;)
        if (!table.get("/a", found)) ++refused;
    });
  for (std::uint64_t revision = 1; revision <= 10'000; ++revision) {
    hosts.put("/a");
    table.floors().raise(0, revision);
  }
  done = true;
  for (std::thread& reader : readers) reader.join();
  CHECK(refused == 0);
}

TEST_CASE("a watch takes no changes from a host that a recovery has replaced") {
  watched_hosts hosts;
  hosts.put("/before");
  hosts.watch(std::nullopt);
  shard_map recovered;
  recovered.shards.push_back({{{node_id(3)}}, node_id(3)});
  hosts.show_shards(recovered);
  hosts.stale = {3};
  hosts.put_and_run("/forked", 3s);
  CHECK(hosts.keys.empty());
  CHECK(hosts.feeds(2).size() == 0);
  CHECK(hosts.feeds(3).size() == 1);
}
