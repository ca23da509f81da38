// Rows go up the tree of readers, and system keys come down.
#include "reader/feed_world.hpp"
#include "reader/state_bytes.hpp"

namespace feed_test {
namespace {

void publish_row(world& w, process& p, fleet::process_id id, std::uint64_t handled = 0,
                 const std::string& catalog = "") {
  w.act(p, [&] {
    p.core->set_row({.id = id, .sequence = handled + 1, .catalog = catalog.size(), .handled = handled},
                    std::make_shared<const std::string>(catalog), p.now());
  });
}

std::string presence_at(const process& member, fleet::process_id id) {
  static const char* const words[] = {"live", "left", "lost", "unknown"};
  const fleet::known_process* const known = member.rows.find(id);
  return known == nullptr ? "absent" : known->silent ? "silent" : words[static_cast<int>(known->state)];
}

std::string upgrade_warning(const process& reader) {
  for (const auto& [what, why] : reader.events)
    if (what == reader_event::not_upgraded) return why.what;
  return {};
}

// A member, two relays in a row, and a reader that can reach only the lower one.
struct chain_of_three {
  chain_of_three() {
    command_view raise;
    raise.kind = command_kind::raise_format;
    raise.format = system_keys_format;
    w.write(raise);
    transaction t;
    put_system(t, "Da/rate", declared_plain);
    put_system(t, "Db/rate", declared_plain);
    w.commit(t.put("/a/rate", "1").put("/b/rate", "1"));
    lower.cannot_reach = leaf.cannot_reach = "m:1";
    w.run(2s);
    REQUIRE(leaf.core->status().depth == 3);
  }
  static core_options saving(core_options options) {
    options.save_every = 100ms;
    return options;
  }

  world w;
  process& member = w.add_member("m:1");
  process& upper = w.add_relay("upper:1", from({"m:1"}));
  process& lower = w.add_relay("lower:1", from({"upper:1"}));
  process& leaf = w.add_reader("leaf:1", saving(from({"lower:1"}, "/a/")));
};

// Lists the system keys, each as its tag and its plain key.
std::string fed_keys(const map_view& state) {
  std::string all;
  scan_system(state, "", [&](const record& r) {
    all.append(r.key().substr(0, 1)).append(plain_key(r.key())).append(" ");
    return true;
  });
  return all;
}
std::string fed_keys(process& p) {
  return fed_keys(p.map().snapshot());
}

void offer_candidates(world& w, const std::string& value = "2") {
  transaction t;
  put_system(t, "Sa/rate", value);
  w.commit(put_system(t, "Sb/rate", value));
}

TEST_CASE("rows: relays that have not opted in pass rows up, and an idle tree sends none") {
  chain_of_three c;
  CHECK(c.member.rows.summary().unreported == 3);
  publish_row(c.w, c.leaf, 7);
  c.w.run(650ms);
  CHECK(presence_at(c.member, 7) == "live");
  CHECK(c.member.rows.summary().unreported == 2);
  CHECK(c.member.rows.find(7)->speaks_for("/a/rate"));
  CHECK(!c.member.rows.find(7)->speaks_for("/b/rate"));

  c.w.run(1s);
  c.upper.requests = c.upper.reports = c.leaf.reports = 0;
  c.w.run(10s);
  CHECK(c.upper.reports + c.leaf.reports == 0);
  CHECK(c.upper.requests <= 51);
}

TEST_CASE("rows: the row that reports a change does not wait for heartbeats") {
  chain_of_three c;
  publish_row(c.w, c.leaf, 7);
  for (std::uint64_t round = 1; round <= 5; ++round) {
    c.w.run(1234ms);
    c.w.put("/a/rate", std::to_string(round + 1));
    c.w.run(20ms);
    publish_row(c.w, c.leaf, 7, round);
    CHECK(c.w.within(150ms, [&] { return c.member.rows.find(7)->row->handled == round; }));
  }
}

TEST_CASE("rows: a relay whose role may not declare makes the rows below it not bind") {
  world w;
  w.put("/a", "1");
  process& member = w.add_member("m:1");
  w.add_relay("relay:1", from({"m:1"})).declares = false;
  process& leaf = w.add_reader("leaf:1", from({"relay:1"}));
  leaf.cannot_reach = "m:1";
  publish_row(w, leaf, 7);
  w.run(2s);
  REQUIRE(presence_at(member, 7) == "live");
  CHECK(!member.rows.find(7)->binding);
}

TEST_CASE("rows: a reader that dies is silent at once, and lost after 10 s") {
  chain_of_three c;
  publish_row(c.w, c.leaf, 7);
  c.w.run(1s);
  c.w.kill(c.leaf);
  c.w.run(500ms);
  CHECK(presence_at(c.member, 7) == "silent");
  c.w.run(9s);
  CHECK(presence_at(c.member, 7) == "silent");
  c.w.run(1200ms);
  CHECK(presence_at(c.member, 7) == "lost");
}

TEST_CASE("rows: the readers of a relay that ends are never lost, and return elsewhere") {
  chain_of_three c;
  publish_row(c.w, c.upper, 5);
  publish_row(c.w, c.lower, 6);
  publish_row(c.w, c.leaf, 7);
  c.w.run(1s);
  std::string expected = "lost";
  SUBCASE("it dies") {}
  SUBCASE("it stops") {
    c.w.act(c.upper, [&] { (void)c.upper.core->leave(c.upper.now()); });
    CHECK(c.w.within(250ms, [&] { return !c.upper.core->says_goodbye(); }));
    expected = "left";
  }
  c.w.kill(c.upper);
  c.w.run(11s);
  CHECK(presence_at(c.member, 5) == expected);
  CHECK(presence_at(c.member, 6) == "unknown");
  CHECK(presence_at(c.member, 7) == "unknown");
  c.lower.cannot_reach.clear();
  CHECK(c.w.within(10s, [&] { return presence_at(c.member, 6) + presence_at(c.member, 7) == "livelive"; }));
  CHECK(c.member.rows.size() == 3);
}

TEST_CASE("rows: a goodbye goes to a member if the source is gone, and ends after 1 s if all are") {
  chain_of_three c;
  publish_row(c.w, c.leaf, 7);
  c.w.run(1s);
  c.leaf.cannot_reach.clear();
  REQUIRE(!c.leaf.core->members().empty());
  std::string expected = "left";
  SUBCASE("the source has died") {
    c.w.kill(c.lower);
  }
  SUBCASE("the source hangs") {
    c.lower.silent = true;
  }
  SUBCASE("nobody answers") {
    c.lower.silent = c.member.silent = true;
    expected = "live";
  }
  c.w.act(c.leaf, [&] { (void)c.leaf.core->leave(c.leaf.now()); });
  CHECK(c.leaf.core->says_goodbye());
  c.w.run(1s);
  CHECK(!c.leaf.core->says_goodbye());
  CHECK(c.leaf.core->next_time() == instant::max());
  CHECK(presence_at(c.member, 7) == expected);
}

TEST_CASE("rows: a goodbye goes to another member if the source is ending too") {
  chain_of_three c;
  world& w = c.w;
  process& ending = c.member;
  process& staying = w.add_member("m:2");
  w.introduce({&staying, &ending});
  process& reader = w.add_reader("r:1", from({"m:1"}));
  reader.cannot_reach = "m:2";
  publish_row(w, reader, 7);
  w.run(2s);
  REQUIRE(presence_at(ending, 7) == "live");
  reader.cannot_reach.clear();
  SUBCASE("it has no row") {
    ending.rows.close();
  }
  SUBCASE("its own row has left") {
    ending.rows.set_own({.id = 1, .sequence = 1, .left = true}, nullptr, ending.now());
  }
  for (const std::uint64_t handled : {1U, 2U}) {
    publish_row(w, reader, 7, handled);
    CHECK(w.within(2s, [&] { return ending.rows.find(7)->row->handled == handled; }));
  }
  w.act(reader, [&] { (void)reader.core->leave(reader.now()); });
  w.run(1s);
  CHECK(!reader.core->says_goodbye());
  CHECK(presence_at(staying, 7) == "left");
}

TEST_CASE("rows: readers and relays without rows stop at once") {
  chain_of_three c;
  for (process* p : {&c.leaf, &c.lower}) {
    (void)p->core->leave(p->now());
    CHECK(!p->core->says_goodbye());
  }
}

TEST_CASE("rows: a catalog goes up once, and only if the member lacks it") {
  chain_of_three c;
  const std::string body(fleet::max_catalog_bytes, 'c');
  std::vector<process*> all;
  for (fleet::process_id id = 1; id <= 10; ++id) {
    all.push_back(&c.w.add_reader("r" + std::to_string(id) + ":1", from({"lower:1"})));
    all.back()->cannot_reach = "m:1";
    publish_row(c.w, *all.back(), id, 0, body);
  }
  std::vector<fleet::catalog_body> got;
  bool wanted = false;
  const auto fetch = [&] {
    c.member.rows.fetch_catalogs([&](auto, bool, auto) { return wanted && got.empty(); }, c.member.now());
    for (fleet::catalog_body& one : c.member.rows.take_catalogs()) got.push_back(std::move(one));
    return !got.empty();
  };
  CHECK(!c.w.within(2s, fetch));
  CHECK(c.upper.catalog_bytes == 0);
  wanted = true;
  REQUIRE(c.w.within(2s, fetch));
  c.w.run(5s);
  CHECK((*got[0].bytes == body));
  CHECK(got[0].hash == body.size());
  std::size_t sent = 0;
  for (const process* p : all) sent += p->catalog_bytes;
  CHECK(sent == body.size());
  CHECK(c.upper.catalog_bytes == body.size());
}

TEST_CASE("rows: a reader that has one warns once if its cluster is not upgraded") {
  world w;
  w.put("/a", "1");
  w.add_member("m:1");
  process& relay = w.add_relay("relay:1", from({"m:1"}));
  process& leaf = w.add_reader("leaf:1", from({"relay:1"}));
  leaf.cannot_reach = "m:1";
  publish_row(w, leaf, 7);
  w.run(15s);
  REQUIRE(leaf.told(reader_event::not_upgraded) == 1);
  CHECK(upgrade_warning(leaf).find("Run `confman upgrade`") != std::string::npos);
  CHECK(relay.told(reader_event::not_upgraded) == 0);

  command_view raise;
  raise.kind = command_kind::raise_format;
  raise.format = system_keys_format;
  w.write(raise);
  w.run(1s);
  publish_row(w, relay, 6);
  w.run(1s);
  CHECK(relay.told(reader_event::not_upgraded) == 0);
}

TEST_CASE("rows: a reader that has one warns once if it finds only sources of 0.2.0") {
  chain_of_three c;
  publish_row(c.w, c.leaf, 7);
  c.upper.old_release = true;
  c.w.run(9s);
  CHECK(c.leaf.told(reader_event::not_upgraded) == 0);
  c.w.run(20s);
  REQUIRE(c.leaf.told(reader_event::not_upgraded) == 1);
  CHECK(upgrade_warning(c.leaf).find("runs release 0.2.0") != std::string::npos);
  CHECK(c.lower.told(reader_event::not_upgraded) == 0);
}

TEST_CASE("system keys: a reader gets those of its prefix, together with the plain keys") {
  chain_of_three c;
  offer_candidates(c.w);
  c.w.run(30ms);
  CHECK(fed_keys(c.leaf) == "S/a/rate ");
  CHECK(fed_keys(c.lower) == "S/a/rate S/b/rate ");
  CHECK(c.leaf.map().snapshot().size() == 1);
  CHECK(c.leaf.map().snapshot().state_hash() == hash_below(c.member.map().snapshot(), "/a/"));

  transaction promotion;
  c.w.commit(erase_system(promotion, "Sa/rate").put("/a/rate", "2"));
  for (int i = 0; i < 30; ++i) {
    CHECK(fed_keys(c.leaf) == (c.leaf.value("/a/rate") == "2" ? "P/a/rate " : "S/a/rate "));
    c.w.run(1ms);
  }
  REQUIRE(last_good(c.leaf.map().snapshot(), "/a/rate").size() == 1);
  CHECK(last_good(c.leaf.map().snapshot(), "/a/rate")[0].entry.value() == "1");
}

TEST_CASE("system keys: they span pages, and do not count against max_state_bytes") {
  chain_of_three c;
  offer_candidates(c.w, std::string(200'000, 'x'));
  c.w.put("/a/rate", "3");
  core_options small = from({"small:1"});
  small.max_state_bytes = 10'000;
  c.w.add_member("small:1", {.page_bytes = 2048});
  process& reader = c.w.add_reader("reader:1", small);
  REQUIRE(c.w.within(3s, [&] { return reader.core->revision() != 0; }));
  CHECK(fed_hash(reader.map().snapshot()) == fed_hash(c.member.map().snapshot()));
  CHECK(fed_keys(reader) == "P/a/rate S/a/rate S/b/rate ");
}

TEST_CASE("system keys: the file has the last known good values, and never a candidate") {
  chain_of_three c;
  c.w.put("/a/rate", "2");
  offer_candidates(c.w);
  c.w.run(100ms);
  const std::optional<state_to_save> last = c.leaf.core->stop();
  REQUIRE(last);
  c.w.kill(c.leaf);
  state_to_save saved = last.value_or(c.leaf.saves.back());
  CHECK(fed_keys(saved.state) == "P/a/rate S/a/rate ");
  c.lower.silent = c.upper.silent = c.member.silent = true;
  process& again = c.w.add_reader("again:1", from({"m:1"}, "/a/"), through_a_file(saved));
  c.w.run(1s);
  CHECK(again.core->status().from_disk);
  CHECK(fed_keys(again) == "P/a/rate ");
  // The revision stays the same, so only the hash shows that a key is missing.
  c.w.add_member("m:1");
  CHECK(c.w.within(10s, [&] { return fed_keys(again) == "P/a/rate S/a/rate "; }));

  std::string bytes = bytes_of_state(saved);
  bytes.pop_back();
  CHECK(state_of_bytes(bytes, "/a/").error().code == errc::snapshot_damaged);
}

TEST_CASE("system keys: below a relay of 0.2.0 a reader has none, and one with a row moves away") {
  chain_of_three c;
  c.w.put("/a/rate", "2");
  offer_candidates(c.w);
  c.w.run(100ms);
  REQUIRE(fed_keys(c.leaf) == "P/a/rate S/a/rate ");
  c.upper.old_release = true;
  c.w.run(700ms);
  CHECK(fed_keys(c.leaf) == "");
  CHECK(c.leaf.value("/a/rate") == "2");

  c.leaf.cannot_reach.clear();
  c.leaf.dials = 0;
  c.w.run(20s);
  CHECK(c.leaf.dials == 0);
  publish_row(c.w, c.leaf, 7);
  CHECK(c.w.within(20s, [&] { return presence_at(c.member, 7) == "live"; }));
  CHECK(c.leaf.source() == "m:1");
  CHECK(fed_keys(c.leaf) == "P/a/rate S/a/rate ");
}

TEST_CASE("system keys: a reader of 0.2.0 gets the same bytes with and without them") {
  struct row_recorder final : source_owner {
    void answer(link_id, feed_answer&& what) override { bytes = encode(what); }
    void hang_up(link_id) override {}
    std::string bytes;
  };
  chain_of_three c;
  c.w.put("/a/rate", "2");
  offer_candidates(c.w);
  c.upper.old_release = true;
  c.w.run(1s);
  REQUIRE(fed_keys(c.upper) == "");
  const auto first_answer = [](process& of, bool is_new) {
    row_recorder out;
    fleet::table rows(1);
    feed_source source(
        of.map(), "/", {}, out, [](std::string_view) { return std::vector<gossip::source>(); }, 1);
    source.standing().has_system_keys = is_new;
    if (is_new) source.collect_rows(rows);
    source.on_request(1, {}, 0s);
    return out.bytes;
  };
  CHECK((first_answer(c.member, true) == first_answer(c.upper, false)));
}

TEST_CASE("system keys: a mirror refuses those that are not its own, and keeps its state") {
  chain_of_three c;
  offer_candidates(c.w);
  const map_snapshot state = c.member.map().snapshot();
  feed_page page{delivery_kind::everything, 0, state.at(), hash_below(state, "/a/"), 0, true, {}, {}};
  page_writer(std::nullopt, state, "/a/").write(page.items, max_page_bytes);
  std::vector<change> keys;
  system_difference(nullptr, state, key_tag::candidate, "/a/", keys);
  std::uint64_t error = 0;
  bool valid = false;
  SUBCASE("nothing is wrong") {
    valid = true;
  }
  SUBCASE("outside the prefix") {
    system_difference(nullptr, state, key_tag::candidate, "/b/", keys);
  }
  SUBCASE("another tag") {
    keys.clear();
    system_difference(nullptr, state, key_tag::declared, "/a/", keys);
  }
  SUBCASE("twice") {
    keys.push_back(keys[0]);
  }
  SUBCASE("a plain key") {
    keys = {{change_kind::put, state.at(), map_entry(*state.find("/a/rate"))}};
  }
  SUBCASE("from the future") {
    page.through.index = log_index(state.revision() - 1);
  }
  SUBCASE("another hash") {
    error = 1;
  }
  system_page& system = page.system.emplace(system_page{error, true});
  for (const change& one : keys) system.hash += one.entry->content_hash();
  page_writer(keys).write(system.items, max_page_bytes);
  mirror copy("/a/", {}, 1 << 20);
  CHECK(copy.take(page).code == (valid ? std::error_code() : make_error_code(errc::bad_frame)));
  CHECK(copy.revision() == (valid ? state.revision() : 0));
}

}  // namespace
}  // namespace feed_test
