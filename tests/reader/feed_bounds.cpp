// The bounds of a source, and bytes that no confman writes: in messages, pages and files.
#include "confman/storage/memory_file_system.hpp"
#include "reader/feed_world.hpp"
#include "reader/state_bytes.hpp"

namespace feed_test {
namespace {

struct recorder final : member_owner {
  void answer(link_id reader, feed_answer&& what) override { ++answers, last[reader] = std::move(what); }
  void hang_up(link_id reader) override { dropped.push_back(reader); }
  void prove() override {}
  std::size_t answers = 0;
  std::map<link_id, feed_answer> last;
  std::vector<link_id> dropped;
};

feed_request asking(std::uint64_t revision, std::uint32_t page = 0) {
  feed_request request;
  request.revision = revision;
  request.page = page;
  request.wait_ms = 200;
  return request;
}

void write_key(map_state& map, const std::string& key, const std::string& value) {
  map_test::put(map, key, value);
  map.publish();
}

std::vector<gossip::source> nobody(std::string_view) {
  return {};
}

feed_page page_of(const map_state& map, std::uint64_t after, delivery_kind kind, page_writer pages) {
  feed_page page{kind, after, map.snapshot().at(), map.snapshot().state_hash(), 0, true, {}, {}};
  REQUIRE(pages.write(page.items, max_page_bytes));
  return page;
}

TEST_CASE("a reader that doesn't ask gets nothing, and is forgotten") {
  map_state map;
  write_key(map, "/a", "1");
  recorder owner;
  feed_source source(map, "/", {}, owner, nobody, 1);
  source.on_request(1, asking(0), 0s);
  for (int i = 1; i < 100; ++i) {
    write_key(map, "/a", "2");
    source.on_change(i * 100ms);
  }
  CHECK(owner.answers == 1);
  source.on_time(source.next_time());
  CHECK(owner.dropped == std::vector<link_id>{1});
  CHECK(source.readers() == 0);
}

TEST_CASE("slow readers keep only so many revisions in memory, and the next one waits its turn") {
  map_state map;
  write_key(map, "/a", "1");
  recorder owner;
  source_options options;
  options.page_bytes = 2048;
  options.max_kept_revisions = 2;
  feed_source source(map, "/", options, owner, nobody, 1);
  source.on_request(9, asking(1), 0s);
  for (link_id reader = 1; reader <= 3; ++reader) {
    write_key(map, "/large", std::string(5000, 'x'));
    source.on_request(reader, asking(0), 0s);
  }
  CHECK(owner.last[2].page.kind == delivery_kind::everything);
  CHECK(owner.last[3].said == verdict::full);
  source.on_request(9, asking(1), 0s);
  source.on_time(200ms);
  CHECK(owner.last[9].page.kind == delivery_kind::none);
  CHECK(owner.last[9].crowded);
  source.on_gone(1);
  source.on_request(9, asking(1), 210ms);
  CHECK(owner.last[9].page.kind == delivery_kind::changes);
}

TEST_CASE("a source refuses a reader that can't use it, and says why") {
  map_state map;
  write_key(map, "/a/1", "1");
  recorder owner;
  feed_source source(map, "/a/", {}, owner, nobody, 1);
  source.standing().cluster = {"test", cluster_id(5)};
  source.standing().path = {7, 8};
  feed_request request = asking(1);
  request.prefix = "/a/1";
  verdict expected = verdict::feeding;
  SUBCASE("named later") {
    request.cluster = {"", cluster_id(5)};
  }
  SUBCASE("another id") {
    request.cluster = {"test", cluster_id(6)}, expected = verdict::other_cluster;
  }
  SUBCASE("a wider prefix") {
    request.prefix = "/a", expected = verdict::too_narrow;
  }
  SUBCASE("an ancestor") {
    request.relay = 7, expected = verdict::descendant;
  }
  SUBCASE("ahead") {
    request.revision = 2, expected = verdict::behind;
  }
  source.on_request(1, request, 0s);
  CHECK(owner.last[1].said == expected);
  CHECK(source.readers() == (expected == verdict::feeding ? 1 : 0));
}

TEST_CASE("a member is rung once in a round, however many changes and readers there are") {
  map_state map;
  write_key(map, "/a", "1");
  recorder owner;
  int rung = 0;
  member_feed feed(
      map, {}, {}, owner, [&] { ++rung; }, 1, 0s);
  for (link_id reader = 1; reader <= 10; ++reader) feed.on_request(reader, asking(1), 0s);
  feed.on_proof(true, 1ms);
  CHECK(map.watches().size() == 1);
  for (link_id reader = 1; reader <= 10; ++reader) feed.on_request(reader, asking(1), 2ms);
  for (int i = 0; i < 10; ++i) {
    const int before = rung;
    write_key(map, "/a", "2");
    if (rung != before) feed.on_change(3ms);
  }
  CHECK(rung == 1);
  REQUIRE(feed.next_time() <= 10ms);
  feed.on_time(feed.next_time());
  CHECK(owner.last[10].page.through.index.value() == 11);
  write_key(map, "/a", "3");
  CHECK(rung == 2);
  for (link_id reader = 1; reader <= 10; ++reader) feed.on_gone(reader);
  CHECK(map.watches().size() == 0);
}

TEST_CASE("the feed's messages have their documented bytes, and damaged ones are refused") {
  feed_request request = asking(5);
  request.number = 7;
  request.prefix = "/a";
  const std::string zeros(8, '\0');
  const std::string bytes = encode(request);
  CHECK(bytes == "\1\7" + zeros.substr(1) + zeros.substr(4) + zeros + "\2" + zeros.substr(5) + "/a\5" +
                     zeros.substr(1) + zeros.substr(4) + "\xc8" + zeros.substr(5) + zeros.substr(6) + zeros +
                     '\0');
  CHECK(decode_request(bytes + "later fields")->revision == 5);
  CHECK(decode_request("\2" + bytes.substr(1)).error().code == errc::protocol_mismatch);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    CHECK(decode_request(bytes.substr(0, size)).error().code == errc::bad_frame);
  request.prefix = "a";
  CHECK(!decode_request(encode(request)));
  request.prefix = "/a";
  request.cluster.name.assign(max_cluster_name + 1, 'n');
  const failure long_name = decode_request(encode(request)).error();
  CHECK((long_name.code == errc::bad_frame && long_name.what.find("name is too long") != std::string::npos));

  feed_answer answer;
  answer.others = {{"relay:1", "/", 1, 2}};
  CHECK(decode_answer(encode(answer))->others == answer.others);
  answer.path.resize(max_depth + 1);
  CHECK(!decode_answer(encode(answer)));
  answer.path.clear();
  answer.others[0].address = "";
  CHECK(!decode_answer(encode(answer)));
}

TEST_CASE("whatever byte of a page is wrong, a mirror has the right state or the one before") {
  map_state map;
  for (const char* key : {"/a", "/b", "/c"}) write_key(map, key, "1");
  const map_snapshot before = map.snapshot();
  const feed_page first = page_of(map, 0, delivery_kind::everything, page_writer(std::nullopt, before, "/"));
  transaction t;
  map_test::apply(map, command_kind::transaction, {},
                  t.note("me", "so").put("/b", "2").erase("/a").encoded());
  write_key(map, "/d", "1");
  std::vector<change> changes;
  REQUIRE(!map.watches().recall("/", 3, 5, changes));
  for (const feed_page& good :
       {page_of(map, 3, delivery_kind::changes, page_writer(changes)),
        page_of(map, 3, delivery_kind::difference, page_writer(before, map.snapshot(), "/")),
        page_of(map, 3, delivery_kind::everything, page_writer(std::nullopt, map.snapshot(), "/"))}) {
    std::size_t refused = 0;
    for (std::size_t i = 0; i < 2 * good.items.size(); ++i) {
      mirror copy("/", {}, 1 << 20);
      feed_page page = good;
      if (i % 2 == 0)
        page.items[i / 2] = static_cast<char>(page.items[i / 2] ^ 1 << i / 2 % 8);
      else
        page.items.resize(i / 2);
      const bool failed = copy.take(first) || copy.take(page);
      refused += failed ? 1 : 0;
      if (copy.map().snapshot().state_hash() != (failed ? before : map.snapshot()).state_hash())
        FAIL("byte ", i / 2);
      if (failed && copy.take(good)) FAIL("the good page after byte ", i / 2);
    }
    CHECK(refused > good.items.size());
  }
}

TEST_CASE("a key of a live session keeps its owner in a mirror, and goes like any other") {
  record::origin origin;
  origin.create_revision = 1;
  origin.at = {term_t(1), log_index(1)};
  origin.owner = 42;
  const map_entry owned = map_entry::adopt(record::create("/lock", "me", origin, 1));
  const version later{term_t(1), log_index(2)};
  mirror copy("/", {}, 1 << 20);
  const auto take = [&](const change& c, std::uint64_t hash) {
    feed_page page{delivery_kind::changes, c.revision() - 1, c.at, hash, 0, true, {}, {}};
    page_writer(std::vector<change>{c}).write(page.items, max_page_bytes);
    return copy.take(page);
  };
  REQUIRE(!take({change_kind::put, origin.at, owned}, owned->content_hash()));
  CHECK(copy.map().get("/lock")->owner() == 42);
  REQUIRE(!take({change_kind::erase, later, owned}, 0));
  CHECK(!copy.map().get("/lock"));
}

TEST_CASE("a mirror refuses pages that are out of place") {
  map_state map;
  write_key(map, "/a", "1");
  write_key(map, "/b", "1");
  feed_page page = page_of(map, 0, delivery_kind::everything, page_writer(std::nullopt, map.snapshot(), "/"));
  std::string prefix = "/", reason;
  SUBCASE("a key outside the prefix") {
    prefix = "/a";
  }
  SUBCASE("after another revision") {
    page.after = 1;
  }
  SUBCASE("without the page before") {
    page.number = 1;
  }
  SUBCASE("with keys of its future") {
    page.through.index = log_index(1);
  }
  SUBCASE("with a key twice") {
    page.items += page.items, page.hash *= 2;
  }
  SUBCASE("with an older change after a newer one") {
    page.kind = delivery_kind::changes, page.items += page.items, reason = "the changes are out of order";
  }
  SUBCASE("with a long actor") {
    bounded_writer out(page.items);
    out(change_kind::erase, std::string("/c"), page.through, std::int64_t{0}, node_id(),
        std::string(max_actor_bytes + 1, 'a'), std::string());
    reason = "an actor or comment is too long";
  }
  mirror copy(prefix, {}, 1 << 20);
  const failure refused = copy.take(page);
  CHECK(refused.code == errc::bad_frame);
  CHECK_MESSAGE(refused.what.find(reason) != std::string::npos, refused.what);
  CHECK(copy.revision() == 0);
}

TEST_CASE("a mirror with an index follows random writes, and frees what they replace") {
  world w;
  process& m = w.add_member("m", {}, {.max_changes = 16});
  random_source random(3);
  const auto any_key = [&] { return "/k/" + std::to_string(random.below(400)); };
  w.put("/k/0", "");
  core_options options = from({"m"});
  options.history.max_changes = 16;
  process& r = w.add_reader("r", options);
  for (int round = 0; round < 100; ++round) {
    for (std::uint64_t i = random.below(round % 10 == 0 ? 60 : 16); i != 0; --i)
      random.below(4) == 0 ? w.erase(any_key()) : w.put(any_key(), std::string(random.below(300), 'v'));
    w.run(20ms);
    for (int i = 0; i < 10; ++i)
      if (const std::string key = any_key(); r.value(key) != m.value(key)) FAIL(key, " in round ", round);
  }
  w.run(3s);
  const map_state::memory_figures memory = static_cast<map_state&>(r.map()).memory();
  CHECK(memory.live_records == m.map().snapshot().size());
  CHECK(memory.live_records > 128);
  CHECK(r.told(reader_event::source_lost) == 0);
}

TEST_CASE("the saved state is read back whole or by a narrower prefix, and any damage is noticed") {
  map_state map;
  write_key(map, "/a/1", "1");
  write_key(map, "/a/2", "2");
  memory_file_system fs;
  CHECK(!*load_state(fs, "/d", "/a/", 1 << 20));
  const state_to_save what{{"test", cluster_id(4)}, "/a/", map.snapshot()};
  REQUIRE(!save_state(fs, "/d", what));
  CHECK(fs.list_directory("/d")->size() == 1);
  const auto whole = load_state(fs, "/d", "/a/", 1 << 20);
  CHECK((*whole)->cluster == what.cluster);
  CHECK((*whole)->state.at() == map.snapshot().at());
  CHECK((*whole)->state.size() == 2);
  CHECK((*load_state(fs, "/d", "/a/2", 1 << 20))->state.size() == 1);
  CHECK(load_state(fs, "/d", "/", 1 << 20).error().code == errc::bad_option);
  CHECK(load_state(fs, "/d", "/a/", 100).error().code == errc::state_full);

  const std::string good = bytes_of_state(what);
  for (std::size_t i = 0; i < 2 * good.size(); ++i) {
    std::string bytes = good;
    i % 2 == 0 ? void(bytes[i / 2] ^= 1) : bytes.resize(i / 2);
    const std::error_code code = state_of_bytes(bytes, "/a/").error().code;
    if (code != errc::snapshot_damaged && code != errc::format_unsupported) FAIL("byte ", i / 2);
  }
}

TEST_CASE("a save that fails leaves the file before it") {
  struct failing : memory_file_system {
    failure sync(file&) { return full ? failure(errc::storage_failed, "no space") : failure(); }
    bool full = false;
  } fs;
  map_state map;
  write_key(map, "/large", std::string(200'000, 'x'));
  write_key(map, "/larger", std::string(250'000, 'y'));
  REQUIRE(!save_state(fs, "/d", {{}, "/", map.snapshot()}));
  write_key(map, "/a", "1");
  fs.full = true;
  CHECK(save_state(fs, "/d", {{}, "/", map.snapshot()}).code == errc::storage_failed);
  CHECK(fs.list_directory("/d")->size() == 1);
  CHECK((*load_state(fs, "/d", "/", 1 << 20))->state.size() == 2);
  for (const int failing_write : {1, 2, 3}) {
    int writes = 0;
    const auto sink = [&](std::string_view) {
      return ++writes == failing_write ? failure(errc::storage_failed) : failure();
    };
    CHECK(write_state({{}, "/", map.snapshot()}, sink).code == errc::storage_failed);
    CHECK(writes == failing_write);
  }
}

}  // namespace
}  // namespace feed_test
