// The router's writes and reads of single partitions.
#include "partition/route_world.hpp"

namespace route_test {

TEST_CASE("router: every host writes and reads every key, with or without a replica") {
  world w;
  for (std::size_t host = 1; host <= world::hosts; ++host) {
    const std::string key = w.key(0, static_cast<int>(host));
    const route_answer& put = *w.run(host, w.put(key, "a")).answer;
    REQUIRE(!put.error);
    CHECK(put.partition == 0);
    CHECK(put.applied.revision == w.entry_of(key)->modify_revision());
    CHECK(put.time.micros() == w.entry_of(key)->timestamp());
    if (const map_state* const here = w.at(host).state(group_of(0u))) CHECK(here->get(key));

    const route_answer& got = *w.run(5, w.read(route_kind::get, key)).answer;
    REQUIRE(got.entries.size() == 1);
    CHECK(got.entries[0]->content_hash() == w.entry_of(key)->operator*().content_hash());

    asked& stale = w.make(route_kind::compare_exchange, key, "b");
    CHECK(w.run(host, stale).code() == errc::compare_failed);
    CHECK(stale.answer->applied.previous_revision == put.applied.revision);
    asked& erase = w.make(route_kind::compare_erase, key);
    erase.request.expected = put.applied.revision;
    CHECK(w.run(host, erase).answer->applied.existed);
    CHECK(!w.run(host, w.make(route_kind::erase, key)).answer->applied.existed);
    CHECK(w.run(host, w.read(route_kind::get, key, route_freshness::stale)).answer->entries.empty());
  }
}

TEST_CASE("router: a plain write is one entry, many share a message, and an idle router does nothing") {
  world w;
  for (partition_id p = 0; p < world::partitions; ++p) w.run(5, w.put(w.key(p), "opens the session"));
  w.settle();
  const std::size_t entries = w.entries(), messages = w.messages;
  for (int i = 0; i < 100; ++i) w.begin(5, w.put("/many/" + std::to_string(i), "v"));
  w.at(5).routes->pump();
  CHECK(w.messages == messages + world::partitions);
  w.settle();
  CHECK(w.entries() == entries + 100);
  CHECK(w.at(5).routes->waiting_writes() == 0);

  const std::size_t before = w.messages + w.submitted;
  CHECK(w.run(1, w.read(route_kind::get, w.key(0), route_freshness::stale)).succeeded());
  w.pass(2000);
  CHECK(w.messages + w.submitted == before);
  CHECK(w.at(1).routes->quiet_ticks() == w.at(1).quiet_ticks());
}

TEST_CASE("router: more writes than a session keeps answers all go through, in their order") {
  world w;
  std::vector<asked*> all;
  for (int i = 0; i < 1300; ++i) all.push_back(&w.begin(5, w.put("/one", std::to_string(i))));
  w.settle();
  CHECK(std::all_of(all.begin(), all.end(), [](const asked* a) { return a->succeeded(); }));
  CHECK(w.value("/one") == "1299");
  CHECK(w.entries() == 1301);
}

TEST_CASE("router: a move, or the leader's death, after any step fails no write and doubles none") {
  for (const bool moves : {true, false})
    for (int steps = 0; steps < 14; ++steps)
      for (const std::size_t host : {1u, 2u, 5u}) {
        if (host == 1 && !moves) continue;
        CAPTURE(steps);
        world w;
        asked& write = w.begin(host, w.put(w.key(0), "v"));
        for (int i = 0; i < steps; ++i) w.step();
        moves ? w.move(0, 1, 3) : w.kill(1);
        CHECK(w.wait(write).succeeded());
        w.settle();
        CHECK(w.entry_of(w.key(0))->key_version() == 1);
        CHECK(write.answer->applied.revision == w.entry_of(w.key(0))->modify_revision());
        CHECK(write.answer->time.micros() >= w.entry_of(w.key(0))->timestamp());
      }
}

TEST_CASE("router: a replica that has a write's answer but not its entry doesn't guess its time") {
  world w;
  std::error_code code;
  SUBCASE("applied") {}
  SUBCASE("refused") {
    code = errc::compare_failed;
  }
  w.run(5, w.put(w.key(0), "opens the session"));
  w.pass(100);
  w.at(1).lagging = {0};
  asked& write = w.begin(5, w.put(w.key(0), "v"));
  w.until([&] { return w.value(w.key(0)) == "v"; });
  apply_result forwarded;
  forwarded.at = w.entry_of(w.key(0))->at();
  forwarded.revision = forwarded.at.index.value();
  std::exchange(w.at(1).operations, {}).begin()->second.write->complete(code, forwarded);
  CHECK(w.wait(write).answer->time.micros() >= w.entry_of(w.key(0))->timestamp());
  CHECK(w.entry_of(w.key(0))->key_version() == 2);
}

TEST_CASE("router: errors tell what is certainly not applied from what is unknown") {
  world w;
  w.timeout = 300;
  w.run(5, w.put(w.key(0), "old"));
  const auto end_session = [&w] {
    command_view close;
    close.kind = command_kind::session_close;
    close.session = 1;
    w.append(0, encode(close));
  };
  SUBCASE("no leader") {
    w.leaderless = {0};
    for (const std::size_t host : {5u, 1u}) {
      const asked& write = w.run(host, w.put(w.key(0), "new"));
      CHECK(write.code() == errc::no_leader);
      CHECK(write.answer->error.what.find("partition 0") != std::string::npos);
    }
    CHECK(w.run(5, w.read(route_kind::get, w.key(0))).code() == errc::timed_out);
    w.leaderless = {};
    w.settle();
    CHECK(w.value(w.key(0)) == "old");
  }
  SUBCASE("the answers are lost") {
    w.copies = [](node_id, node_id to) { return to == node_id(5) ? 0 : 1; };
    CHECK(w.run(5, w.put(w.key(0), "new")).code() == errc::outcome_unknown);
    CHECK(w.entry_of(w.key(0))->key_version() == 2);
  }
  SUBCASE("an answer is lost, and later writes overtake it") {
    w.copies = [](node_id, node_id to) { return to == node_id(5) ? 0 : 1; };
    asked& first = w.begin(5, w.put(w.key(0), "first"));
    w.pass(2);
    w.copies = [](node_id, node_id) { return 1; };
    for (const char* const value : {"second", "third"}) w.run(5, w.put(w.key(0), value));
    CHECK(w.wait(first).succeeded());
    CHECK(w.value(w.key(0)) == "third");
  }
  SUBCASE("the session has ended") {
    end_session();
    CHECK(w.run(5, w.put(w.key(0), "new")).succeeded());
  }
  SUBCASE("the session ends while an answer is lost") {
    w.copies = [](node_id, node_id to) { return to == node_id(5) ? 0 : 1; };
    asked& write = w.begin(5, w.put(w.key(0), "new"));
    w.pass(2);
    end_session();
    w.copies = [](node_id, node_id) { return 1; };
    CHECK(w.wait(write).code() == errc::outcome_unknown);
    CHECK(w.entry_of(w.key(0))->key_version() == 2);
  }
  SUBCASE("a request that comes twice is served once") {
    w.copies = [](node_id, node_id) { return 2; };
    const std::size_t entries = w.entries();
    w.run(5, w.put(w.key(0), "new"));
    w.settle();
    CHECK(w.entries() == entries + 1);
  }
}

TEST_CASE("router: after an hour in which only others wrote, a leader's death fails no write") {
  for (int steps = 0; steps < 6; ++steps) {
    CAPTURE(steps);
    world w;
    w.run(5, w.put(w.key(0), "old"));
    // A write moves the log's time by ten seconds at most.
    for (int i = 0; i < 370; ++i, w.now += 1000) w.run(2, w.put(w.key(0, 1), "v"));
    w.settle();
    asked& write = w.begin(5, w.put(w.key(0), "new"));
    for (int i = 0; i < steps; ++i) w.step();
    w.kill(1);
    CHECK(w.wait(write).succeeded());
    w.settle();
    CHECK(w.entry_of(w.key(0))->key_version() == 2);
  }
}

TEST_CASE("router: a session that is used lasts") {
  world w;
  for (int i = 0; i < 10; ++i, w.now += 20 * 60 * 100) w.run(5, w.put(w.key(0), "v"));
  CHECK(w.entries() == 11);
}

TEST_CASE("router: a write completes when the replica here shows it") {
  world w;
  w.at(2).lagging = {0};
  asked& write = w.begin(2, w.put(w.key(0), "v"));
  w.pass(50);
  CHECK(w.value(w.key(0)) == "v");
  CHECK(!write.answer);
  w.at(2).lagging = {};
  w.catch_up(w.at(2), 0, w.logs[0].size());
  w.step();
  CHECK(write.succeeded());
}

TEST_CASE("router: reads wait for a version, and never go behind an answer") {
  world w;
  w.at(2).lagging = {0};
  const route_answer& put = *w.run(5, w.put(w.key(0), "v")).answer;
  CHECK(w.run(2, w.read(route_kind::get, w.key(0), route_freshness::stale)).answer->entries.empty());
  asked& get = w.read(route_kind::get, w.key(0), route_freshness::at_least);
  asked& barrier = w.read(route_kind::barrier, {}, route_freshness::at_least);
  for (asked* const a : {&get, &barrier}) {
    a->request.versions.raise(put.partition, put.applied.revision);
    w.begin(2, *a);
  }
  w.shards.shards[0].leader = node_id(2);
  w.kill(1);
  asked& own = w.begin(5, w.read(route_kind::get, w.key(0), route_freshness::stale));
  w.pass(50);
  CHECK((!get.answer && !barrier.answer && !own.answer));
  w.at(2).lagging = {};
  w.catch_up(w.at(2), 0, w.logs[0].size());
  CHECK(w.wait(get).answer->entries.size() == 1);
  CHECK(w.wait(own).answer->entries.size() == 1);
  CHECK(w.wait(barrier).answer->versions.includes(get.request.versions));
}

TEST_CASE("router: a barrier waits for the replica here, though another is fresh") {
  world w;
  w.at(2).lagging = {0};
  w.run(5, w.put(w.key(0), "v"));
  w.timeout = 500;
  CHECK(w.run(2, w.read(route_kind::get, w.key(0))).succeeded());
  CHECK(w.run(2, w.read(route_kind::barrier, {})).code() == errc::timed_out);
}

TEST_CASE("router: a write that begins after another's time was seen has a later one, whatever the clocks") {
  world w;
  w.at(1).skew = 60'000'000;
  const hybrid_time first = w.run(1, w.put(w.key(0), "v")).answer->time;
  const hybrid_time second = w.run(5, w.put(w.key(0), "v")).answer->time;
  CHECK(second > first);
  CHECK(w.run(5, w.put(w.key(1), "v")).answer->time > second);
  w.run(4, w.read(route_kind::get, w.key(1)));
  CHECK(w.run(4, w.put(w.key(2), "v")).answer->time.micros() > w.entry_of(w.key(1))->timestamp());
}

TEST_CASE("router: a list merges the partitions, in pages") {
  world w;
  std::vector<std::string> keys;
  for (int i = 10; i < 50; ++i) keys.push_back("/l/" + std::to_string(i));
  // Each partition has more than a page of these.
  for (const std::string& key : keys) w.begin(1, w.put(key, std::string(200'000, 'x')));
  w.begin(1, w.put("/m/{t}/1", "v"));
  w.settle();
  const route_answer& all = *w.run(5, w.read(route_kind::list, "/l/")).answer;
  CHECK(std::equal(keys.begin(), keys.end(), all.entries.begin(), all.entries.end(),
                   [](const std::string& key, const map_entry& e) { return key == e.key(); }));
  CHECK(all.versions.entries().size() == world::partitions);
  CHECK(!all.more);

  asked& some = w.read(route_kind::list, "/l/");
  some.request.start_after = "/l/14";
  some.request.limit = 7;
  REQUIRE(w.run(2, some).answer->entries.size() == 7);
  CHECK(some.answer->entries.back().key() == "/l/21");
  CHECK(some.answer->more);

  w.leaderless = {(partition_of("/{t}", world::partitions) + 1) % world::partitions};
  CHECK(w.run(5, w.read(route_kind::list, "/m/{t}/")).answer->entries.size() == 1);
  CHECK(w.run(5, w.read(route_kind::list, "/m/")).code() == errc::timed_out);
}

TEST_CASE("router: a large value goes in pieces, also across a move") {
  world w;
  const std::string large(2 * max_piece_bytes + 5, 'x');
  asked& write = w.begin(5, w.put(w.key(0), large));
  w.until([&] { return w.entries() == 2; });
  w.move(0, 1, 3);
  CHECK(w.wait(write).succeeded());
  CHECK((w.run(5, w.read(route_kind::get, w.key(0))).answer->entries.at(0).value() == large));
  for (const entry& e : w.logs[0]) CHECK(e.payload.size() < max_piece_bytes + 1024);
}

TEST_CASE("router: more large values at once than a partition has room for uploads all go through") {
  world w;
  const std::string large(max_piece_bytes + 1, 'x');
  std::vector<asked*> all;
  for (std::size_t i = 0; i < max_uploads + 6; ++i) all.push_back(&w.begin(1, w.put(w.key(0), large)));
  const auto answered = [](const asked* a) { return a->answer.has_value(); };
  const std::size_t needed = 1 + 3 * all.size();  // the session; two pieces and a put for each
  w.until([&] { return std::all_of(all.begin(), all.end(), answered) || w.entries() > 3 * needed; });
  CHECK(std::all_of(all.begin(), all.end(), [](const asked* a) { return a->succeeded(); }));
  CHECK(w.entries() == needed);
}

TEST_CASE("router: refusals, bounds and ends") {
  world w(0, {.max_waiting = 3});
  CHECK(w.begin(5, w.put("no path", "v")).code() == errc::key_not_a_path);
  CHECK(w.begin(5, w.put("/\xffk/a", "v")).code() == errc::key_not_a_path);
  CHECK(w.begin(5, w.read(route_kind::get, "/\xffk/a")).code() == errc::key_not_a_path);
  CHECK(w.begin(5, w.put("/a", std::string(max_partitioned_value_bytes + 1, 'x'))).code() ==
        errc::value_too_large);
  CHECK(w.begin(5, w.make(route_kind::commit, {}, "no items")).code() == errc::bad_command);
  CHECK(w.begin(5, w.commit({})).code() == errc::bad_option);
  CHECK(w.begin(5, w.make(route_kind::close_session, {})).code() == errc::bad_option);
  for (const std::uint64_t time_to_live : {std::uint64_t{0}, max_session_ttl_ms + 1}) {
    asked& open = w.make(route_kind::open_session, {});
    open.request.expected = time_to_live;
    CHECK(w.begin(5, open).code() == errc::bad_option);
  }

  asked& cancelled = w.begin(5, w.put("/a", "v"));
  asked& read = w.begin(5, w.read(route_kind::get, "/a"));
  CHECK(w.begin(5, w.put("/b", "v")).code() == errc::busy);
  w.at(5).routes->cancel(cancelled.id, std::make_error_code(std::errc::operation_canceled));
  CHECK(cancelled.code() == std::errc::operation_canceled);
  CHECK(w.wait(read).succeeded());
  w.settle();

  asked& write = w.begin(5, w.put("/a", "v"));
  w.at(5).routes->stop();
  CHECK(write.code() == errc::outcome_unknown);
  CHECK(w.begin(5, w.put("/a", "v")).code() == errc::stopped);
  asked& left = w.begin(4, w.put("/a", "v"));
  w.kill(4);
  CHECK(left.abandoned);
}

TEST_CASE("router: operations wait for the shard map") {
  world w;
  const std::vector<shard> shards = std::exchange(w.shards.shards, {});
  asked& patient = w.begin(5, w.put("/a", "v"));
  w.timeout = 10;
  CHECK(w.run(5, w.put("/b", "v")).code() == errc::no_leader);
  w.shards.shards = shards;
  CHECK(w.wait(patient).succeeded());
}

TEST_CASE("router: damaged batches are dropped") {
  world w(7);
  std::vector<std::string> samples;
  w.copies = [&](node_id, node_id) { return samples.emplace_back(w.last_message.view()), 1; };
  transaction t;
  t.note("me", "why").expect(w.key(0), 0).put(w.key(0), "a").put(w.key(1), "b");
  w.run(5, w.commit(t));
  w.run(5, w.read(route_kind::list, "/"));
  w.copies = [](node_id, node_id) { return 0; };
  for (std::uint32_t round = 0; round < 2000; ++round) {
    std::string bytes = samples[w.random.below(samples.size())];
    bytes[5] = static_cast<char>(round), bytes[6] = static_cast<char>(round >> 8);  // not seen before
    bytes[w.random.below(bytes.size())] = static_cast<char>(w.random.next());
    if (round % 4 == 0) bytes.resize(w.random.below(bytes.size()));
    w.at(1).listener->on_message(node_id(5), 1, shared_bytes::copy(bytes));
    w.step();
  }
  CHECK(w.sum(&router_counters::bad_messages) > 400);
  CHECK(w.run(1, w.put(w.key(0, 1), "v")).succeeded());
}

TEST_CASE("router: each cancel ends its own call, whenever that was made") {
  world w;
  const std::error_code cancelled = std::make_error_code(std::errc::operation_canceled);
  const auto begin = [&] { return &w.begin(5, w.put("/a", "v")); };
  const auto cancel = [&](const asked* a) { w.at(5).routes->cancel(a->id, cancelled); };
  const asked *const first = begin(), *const second = begin(), *const stays = begin();
  cancel(first);
  const asked* const later = begin();  // in the place of the first
  cancel(first);
  CHECK(!later->answer);
  cancel(later);
  CHECK(later->answer);
  w.at(5).routes->tick();
  const asked* const last = begin();
  cancel(last);
  cancel(second);
  for (const asked* a : {first, second, later, last}) CHECK(a->code() == cancelled);
  w.settle();
  CHECK(stays->succeeded());
  cancel(stays);
}

}  // namespace route_test
