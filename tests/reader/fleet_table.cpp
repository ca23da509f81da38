// The table of rows and its links, without a feed.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/core/random.hpp"
#include "confman/detail/fleet/link.hpp"

namespace fleet_table_test {
namespace {

using namespace confman;
using namespace confman::detail;
using namespace confman::detail::fleet;
using namespace std::chrono_literals;

const sender_rights of_reader{sender_rights::kind::reader, true}, of_relay{sender_rights::kind::relay, true};

// A receiver whose sender is the test.
struct feeder {
  feeder(table& into, sender_rights rights, instant now = 0s) : in(into, std::move(rights), now) {}

  void send(std::vector<reported_row> rows, instant now = 0s, bool more = false, subtree_summary below = {}) {
    ++number;
    in.take({number, batch{in.confirm().through, number, more, below, std::move(rows)}}, now);
  }

  receiver in;
  std::uint64_t number = 0;
};

reported_row about(process_id id, std::uint64_t sequence = 1, std::uint32_t attachment = 1) {
  return {.row = {.id = id, .sequence = sequence, .handled = 10 * sequence},
          .prefix = "/",
          .token = id,
          .attachment = attachment};
}

reported_row own_row(process_id id, std::uint64_t sequence = 1, std::uint32_t attachment = 1) {
  reported_row made = about(id, sequence, attachment);
  made.own = true;
  return made;
}

known_process in_table(const table& rows, process_id id) {
  const known_process* const found = rows.find(id);
  REQUIRE(found != nullptr);
  return *found;
}

void pass_time(table& rows, instant until) {
  while (rows.next_time() <= until) rows.on_time(rows.next_time());
}

TEST_CASE("table: a reader that moves is one process, with its newest row") {
  table rows(1);
  auto first = std::make_unique<feeder>(rows, of_relay);
  feeder second(rows, of_relay);
  first->send({about(7, 2)});
  second.send({about(7, 3, 2)});
  first->send({about(7, 1)});
  CHECK(rows.size() == 1);
  CHECK(in_table(rows, 7).row->handled == 30);

  first.reset();
  const std::uint64_t changes = rows.changes();
  for (instant now = 1s; now <= 20s; now += 1s) {
    second.in.hear(now);
    pass_time(rows, now);
  }
  CHECK(in_table(rows, 7).state == presence::live);
  CHECK(!in_table(rows, 7).silent);
  CHECK(rows.changes() == changes);
}

TEST_CASE(
    "table: a relay that dies is lost after 10 s, its readers are unknown, and all stay for 10 minutes") {
  table rows(1);
  feeder relay(rows, of_relay);
  reported_row gone = about(3);
  gone.row.left = true;
  relay.send({own_row(1), about(2), gone}, 1s);
  pass_time(rows, 3900ms);
  CHECK(!in_table(rows, 2).silent);
  pass_time(rows, 10'900ms);
  CHECK(in_table(rows, 1).state == presence::live);
  CHECK(in_table(rows, 2).silent);
  pass_time(rows, 11'100ms);
  CHECK(in_table(rows, 1).state == presence::lost);
  CHECK(in_table(rows, 1).status(12s).absent_ms == 11'000);
  CHECK(in_table(rows, 2).state == presence::unknown);
  CHECK(in_table(rows, 3).state == presence::left);
  pass_time(rows, 600s);
  CHECK(rows.size() == 3);
  pass_time(rows, 601s);
  CHECK(rows.size() == 0);
  CHECK(rows.next_time() == instant::max());
}

TEST_CASE("table: only the latest source of a process decides whether it is lost") {
  table rows(1);
  feeder earlier(rows, of_relay), later(rows, of_relay);
  reported_row lost = about(7), unknown = about(7);
  lost.state = presence::lost;
  unknown.state = presence::unknown;
  presence expected = presence::lost;
  SUBCASE("the process had moved on") {
    unknown.attachment = 2;
    expected = presence::unknown;
  }
  SUBCASE("its relay had moved on") {}
  earlier.send({lost});
  later.send({unknown}, 1s);
  CHECK(in_table(rows, 7).state == expected);
  later.send({about(7)}, 2s);
  CHECK(in_table(rows, 7).state == presence::live);
}

TEST_CASE("table: a process that has left does not return as lost when its rows expire") {
  table rows(1);
  feeder old_source(rows, of_reader), new_source(rows, of_reader);
  reported_row last = own_row(7, 2, 2);
  last.row.left = true;
  old_source.send({own_row(7)});
  new_source.send({last});
  old_source.in.hear(2s);
  pass_time(rows, 599s);
  CHECK(in_table(rows, 7).state == presence::left);
  pass_time(rows, 600s);
  CHECK(rows.size() == 0);
}

TEST_CASE("table: a member passes on that its former reader has left through another member") {
  table rows(1);
  const origin_id reader = rows.open(false, 0s), peer = rows.open(true, 0s);
  const known_process before{.row = std::make_shared<const process_row>(about(7).row)};
  process_row last = about(7, 2).row;
  last.left = true;
  known_process after{.row = std::make_shared<const process_row>(last), .attachment = 2};
  SUBCASE("the departure arrives last") {
    rows.take(reader, before, true);
    rows.disconnect(reader);
    rows.take(peer, after, false);
  }
  SUBCASE("the departure arrives first") {
    rows.take(peer, after, false);
    CHECK(!rows.next_change(0));
    rows.take(reader, before, true);
  }
  SUBCASE("the reader counts as lost already") {
    rows.take(reader, before, true);
    pass_time(rows, 11s);
    rows.take(rows.open(true, 11s), after, false);
  }
  SUBCASE("the departure does not bind") {
    after.binding = false;
    rows.take(reader, before, true);
    rows.take(peer, after, false);
  }
  pass_time(rows, 30s);
  const known_process passed_on = rows.next_change(0).value_or(std::pair(0, before)).second;
  CHECK(passed_on.state == (after.binding ? presence::left : presence::lost));
  CHECK(passed_on.row->left == after.binding);
  pass_time(rows, 601s);
  CHECK(rows.size() == 0);
}

TEST_CASE("table: a row binds only if the whole path may declare, and only for the keys that it reads") {
  table rows(1);
  reported_row wide = own_row(1), below = about(2), outside = about(3), unbound = about(4);
  wide.row.member = 2;
  wide.row.exceptions = {{"/b/x"}, {"/a/x"}};
  below.prefix = unbound.prefix = "/a/b/";
  unbound.binding = false;
  feeder relay(rows, {sender_rights::kind::relay, true, "/a/"});
  relay.send({wide, below, outside, unbound});
  CHECK(in_table(rows, 1).speaks_for("/a/x"));
  CHECK(!in_table(rows, 1).speaks_for("/b/x"));
  CHECK(in_table(rows, 1).row->exceptions == std::vector<setting_exception>{{"/a/x"}});
  CHECK(in_table(rows, 1).row->member == 0);
  CHECK(in_table(rows, 2).speaks_for("/a/b/x"));
  CHECK(!in_table(rows, 2).speaks_for("/a/x"));
  CHECK(!in_table(rows, 3).binding);
  CHECK(!in_table(rows, 4).binding);

  feeder untrusted(rows, {sender_rights::kind::relay, false});
  untrusted.send({about(5)}, 0s, true, {0, true, false});
  CHECK(!in_table(rows, 5).binding);
  CHECK(!rows.summary().partial);

  feeder plain(rows, of_reader);
  plain.send({own_row(6), own_row(7), about(8)}, 0s, false, {9, true, true});
  CHECK(rows.size() == 6);
  CHECK(rows.summary() == subtree_summary{1, false, false});  // Only the untrusted relay has no row.
}

TEST_CASE("table: no other sender overwrites a binding row") {
  table rows(1);
  feeder process(rows, of_reader);
  reported_row forged = own_row(7, 100, 5);
  sender_rights rights = of_reader;
  SUBCASE("a role that may declare, but does not know the token") {
    forged.token = 99;
  }
  SUBCASE("a former source that knows the token, but may not declare") {
    rights.declares = false;
  }
  feeder other(rows, rights);
  process.send({own_row(7)});
  other.send({forged});
  process.send({own_row(7, 2)});
  CHECK(in_table(rows, 7).row->sequence == 2);
  CHECK(in_table(rows, 7).binding);
  other.in.hear(9s);
  pass_time(rows, 11s);
  CHECK(in_table(rows, 7).state == (rights.declares ? presence::lost : presence::unknown));
}

TEST_CASE("table: a row that does not bind cannot reserve the id of one that does") {
  table rows(1);
  feeder squatter(rows, {sender_rights::kind::reader, false}), process(rows, of_reader);
  reported_row forged = own_row(7, 100);
  forged.token = 99;
  squatter.send({forged});
  process.send({own_row(7)});
  squatter.send({forged});
  CHECK(in_table(rows, 7).row->sequence == 1);
}

TEST_CASE("table: every field of a row is bounded, so that any row fits a report") {
  const std::string huge(5000, 'x');
  reported_row large = own_row(7);
  large.row.name = large.row.unhealthy = "two\nlines" + huge;
  large.row.labels.assign(20, {huge, huge});
  large.row.exceptions.assign(20, {"/" + std::string(511, 'k'), exception_kind::refused, 1, huge});
  large.row.exceptions.push_back({"/" + huge});
  large.row.candidates.assign(100, {.reason = huge});
  table rows(1);
  feeder(rows, of_reader).send({large});
  const process_row kept = *in_table(rows, 7).row;
  CHECK(kept.name.size() <= max_name_bytes);
  CHECK(kept.unhealthy.find('\n') == std::string::npos);
  CHECK(kept.labels.size() == max_labels);
  CHECK(kept.exceptions.size() == max_exceptions);
  CHECK(kept.more_exceptions == 12);
  CHECK(kept.candidates.size() == max_candidate_reports);
  CHECK(encoded_size(kept) < max_report_bytes / 2);
}

// Runs a link without loss until it is quiet, and returns the number of batches.
std::size_t drain(sender& out, receiver& in, instant now) {
  std::size_t batches = 0;
  for (out.take(in.confirm(), now); out.has_news(); out.take(in.confirm(), now), ++batches) {
    report next = out.next(now);
    CHECK(encoded_size(next) < max_report_bytes + 100);
    in.take(std::move(next), now);
  }
  return batches;
}

TEST_CASE("link: it sends 48 KiB at a time, then only what changes, and everything to a new receiver") {
  table below(1), above(2);
  feeder readers(below, of_relay);
  std::vector<reported_row> many;
  for (process_id id = 1; id <= 2000; ++id) many.push_back(about(id));
  readers.send(many, 0s, false, {4, false, false});
  sender out(below);
  receiver in(above, of_relay, 0s);
  in.take(out.next(0s), 0s);
  CHECK(above.summary().partial);
  CHECK(drain(out, in, 0s) == 3);
  CHECK(above.size() == 2000);
  CHECK(above.summary() == subtree_summary{6, false, false});  // Neither relay has a row.

  readers.send({about(5, 2), about(6)}, 0s, false, {4, false, false});
  const report changed = out.next(0s);
  CHECK(changed.news.value_or(batch{}).rows.size() == 1);

  table restarted(3);
  receiver again(restarted, of_relay, 0s);
  again.take(out.next(0s), 0s);
  (void)drain(out, again, 0s);
  CHECK(restarted.size() == 2000);
  CHECK(in_table(restarted, 5).row->sequence == 2);
}

TEST_CASE("link: a full table says so, keeps room for binding rows, and asks again later") {
  table below(1), above(2, 4);
  feeder guests(above, {sender_rights::kind::relay, false});
  guests.send({about(11), about(12), about(13)});
  CHECK(above.size() == 2);
  CHECK(above.summary() == subtree_summary{1, false, true});

  feeder readers(below, of_relay);
  readers.send({about(1), about(2), about(3)});
  sender out(below);
  receiver in(above, of_relay, 0s);
  (void)drain(out, in, 0s);
  CHECK(above.size() == 4);
  CHECK(above.summary().partial);
  for (instant now = 1s; now < 620s; now += 1s) {
    in.hear(now);
    above.on_time(now);
    (void)drain(out, in, now);
  }
  CHECK(above.size() == 3);
  CHECK(!above.summary().partial);
  CHECK(!above.summary().exceeded);
}

TEST_CASE("link: a catalog that is too large or changes on its way is dropped, and asked for again") {
  table rows(1);
  feeder process(rows, of_reader);
  reported_row row = own_row(7);
  row.row.catalog = 5;
  process.send({row});
  const auto lacks = [](catalog_hash, bool, std::string_view) { return true; };
  const auto offer = [&](catalog_piece piece) {
    ++process.number;
    process.in.take({process.number, batch{.through = process.number, .piece = std::move(piece)}}, 0s);
  };
  offer({7, 5, 2, 0, "ab"});  // Nobody has asked for it.
  rows.fetch_catalogs(lacks, 0s);
  CHECK(process.in.confirm().wishes == std::vector<catalog_wish>{{7, 0}});
  SUBCASE("too large") {
    offer({7, 5, fleet::max_catalog_bytes + 1, 0, "ab"});
  }
  SUBCASE("longer than it says") {
    offer({7, 5, 1, 0, "ab"});
  }
  SUBCASE("of another hash") {
    offer({7, 5, 4, 0, "ab"});
    offer({7, 6, 4, 2, "cd"});
  }
  rows.fetch_catalogs(lacks, 1s);
  CHECK(process.in.confirm().wishes.empty());
  CHECK(rows.take_catalogs().empty());
  rows.fetch_catalogs(lacks, 5s);
  offer({7, 5, 2, 0, "ab"});
  const std::vector<catalog_body> got = rows.take_catalogs();
  REQUIRE(got.size() == 1);
  CHECK(*got[0].bytes == "ab");
}

TEST_CASE("link: a wish follows a process that moves, and goes to another one if the process leaves") {
  table rows(1);
  const auto lacks = [](catalog_hash, bool, std::string_view) { return true; };
  const auto with_catalog = [](reported_row row) {
    row.row.catalog = 5;
    return row;
  };
  feeder relay(rows, of_relay);
  {
    feeder process(rows, of_reader);
    process.send({with_catalog(own_row(7))});
    rows.fetch_catalogs(lacks, 0s);
    CHECK(process.in.confirm().wishes == std::vector<catalog_wish>{{7, 0}});
  }
  relay.send({with_catalog(about(7, 1, 2)), with_catalog(about(8))});
  rows.fetch_catalogs(lacks, 1s);
  CHECK(relay.in.confirm().wishes == std::vector<catalog_wish>{{7, 0}});

  reported_row last = with_catalog(about(7, 2, 2));
  last.row.left = true;
  relay.send({last});
  rows.fetch_catalogs(lacks, 2s);
  const std::vector<catalog_wish> wishes = relay.in.confirm().wishes;
  CHECK(std::count(wishes.begin(), wishes.end(), catalog_wish{8, 0}) == 1);
}

// Three members on a network that loses, duplicates and reorders.
struct three_members {
  struct one {
    one(three_members& all, node_id id)
        : rows(all.dice.next()),
          links(
              rows, [&all, id](node_id to, const std::string& bytes) { all.send(id, to, bytes); },
              all.dice.next()),
          readers(rows, of_relay, all.now),
          process(all.dice.next() | 1) {
      std::vector<node_id> peers{node_id(1), node_id(2), node_id(3)};
      std::erase(peers, id);
      links.set_peers(peers, all.now);
      rows.set_own({.id = process, .sequence = 1, .member = id.value()}, nullptr, all.now);
    }
    table rows;
    peer_links links;
    feeder readers;
    process_id process;
  };

  explicit three_members(std::uint64_t seed) : dice(seed) {
    for (std::uint64_t id = 1; id <= 3; ++id) restart(id);
  }
  void restart(std::uint64_t id) { up[id] = std::make_unique<one>(*this, node_id(id)); }
  void send(node_id from, node_id to, const std::string& bytes) {
    ++messages;
    CHECK(bytes.size() <= max_peer_message_bytes);
    for (std::uint64_t copies = lossy ? dice.below(3) : 1; copies > 0; --copies)
      network.emplace(now + 1ms * static_cast<int>(lossy ? dice.below(500) : 1), std::tuple(from, to, bytes));
  }
  void run(duration time) {
    for (const instant end = now + time; now < end; now += 10ms) {
      while (!network.empty() && network.begin()->first <= now) {
        const auto [from, to, bytes] = network.extract(network.begin()).mapped();
        if (up.contains(to.value())) up[to.value()]->links.on_message(from, bytes, now);
      }
      for (const auto& [id, member] : up) {
        member->readers.in.hear(now);
        if (member->links.next_time() <= now) member->links.on_time(now);
      }
    }
  }

  random_source dice;
  instant now = 1s;
  bool lossy = false;
  std::size_t messages = 0;
  std::multimap<instant, std::tuple<node_id, node_id, std::string>> network;
  std::map<std::uint64_t, std::unique_ptr<one>> up;
};

TEST_CASE("peer links: a removed peer has left, unless it was silent before") {
  three_members all(1);
  all.up[2]->readers.send({about(7, 1)}, all.now);
  all.run(1s);
  const process_id running = all.up[2]->process, dead = all.up[3]->process;
  all.up.erase(3);
  all.run(4s);
  all.up[1]->links.set_peers({}, all.now);
  all.run(11s);
  const table& rows = all.up[1]->rows;
  CHECK(in_table(rows, running).state == presence::left);
  CHECK(in_table(rows, dead).state == presence::lost);
  CHECK(in_table(rows, 7).state == presence::unknown);
}

TEST_CASE("peer links: a removed peer is live again if it is added before it has stopped") {
  three_members all(1);
  all.run(1s);
  const table& rows = all.up[1]->rows;
  const process_id running = all.up[2]->process;
  for (const duration away : {1s, 20s}) {
    all.up[1]->links.set_peers({node_id(3)}, all.now);
    all.run(away);
    REQUIRE(in_table(rows, running).state == presence::left);
    all.up[1]->links.set_peers({node_id(2), node_id(3)}, all.now);
    all.run(3s);
    CHECK(in_table(rows, running).state == presence::live);
    CHECK_FALSE(in_table(rows, running).row->left);
  }
}

TEST_CASE("peer links: the restart of a peer silences its earlier process and that one's readers at once") {
  for (const bool loses_first_rows : {false, true}) {
    CAPTURE(loses_first_rows);
    three_members all(1);
    all.up[2]->readers.send({about(7), about(8)}, all.now);
    all.run(1s);
    const table& rows = all.up[1]->rows;
    const process_id earlier = all.up[2]->process;
    all.restart(2);
    all.run(10ms);
    if (loses_first_rows) all.network.clear();
    all.up[3]->readers.send({about(8, 1, 2)}, all.now);
    all.run(500ms);
    CHECK(in_table(rows, earlier).silent);
    CHECK(in_table(rows, 7).silent);
    CHECK_FALSE(in_table(rows, 8).silent);
    CHECK_FALSE(in_table(rows, all.up[2]->process).silent);
  }
}

TEST_CASE("peer links: all members agree after loss, duplicates, reordering and restarts") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    three_members all(seed);
    all.lossy = true;
    std::map<process_id, std::uint64_t> sequences;  // The process n is a reader of member n % 3 + 1.
    for (int step = 0; step < 40; ++step) {
      const std::uint64_t id = 1 + all.dice.below(3);
      const bool restarts = all.dice.below(10) == 0;
      if (restarts) all.restart(id);
      std::vector<reported_row> changed;
      for (process_id n = id + 2; n < 60; n += 3) {
        if (!restarts && all.dice.below(4) != 0) continue;
        changed.push_back(about(n, ++sequences[n]));
        changed.back().row.candidates.assign(n % 2 == 0 ? 32 : 0, {.reason = std::string(200, 'r')});
      }
      all.up[id]->readers.send(changed, all.now);
      all.run(200ms);
    }
    all.lossy = false;
    all.run(12s);
    for (const auto& [id, member] : all.up) {
      CHECK(member->links.complete(all.now));
      CHECK(member->links.flushed(all.now));
      std::size_t live = 0;
      member->rows.for_each(
          [&](const known_process& p) { return live += p.state == presence::live ? 1 : 0, true; });
      CHECK(live == sequences.size() + 3);
      for (const auto& [n, sequence] : sequences) CHECK(in_table(member->rows, n).row->sequence == sequence);
    }
  }
}

TEST_CASE("peer links: idle members send one message a second, and a dead one is lost") {
  three_members all(1);
  all.up[3]->readers.send({about(7)}, all.now);
  all.run(3s);
  CHECK(in_table(all.up[1]->rows, 7).state == presence::live);
  CHECK(!all.up[1]->links.complete(all.now));  // Readers may still be looking for a source.
  all.run(2s);
  CHECK(all.up[1]->links.complete(all.now));
  all.messages = 0;
  all.run(10s);
  CHECK(all.messages == 3 * 2 * 10);

  const process_id dead = all.up[3]->process;
  all.up.erase(3);
  all.run(4s);
  CHECK(in_table(all.up[1]->rows, dead).silent);
  all.restart(2);
  all.run(9s);
  CHECK(in_table(all.up[1]->rows, dead).state == presence::lost);
  CHECK(in_table(all.up[1]->rows, 7).state == presence::unknown);
  CHECK(all.up[1]->links.complete(all.now));
  CHECK(!all.up[2]->links.complete(all.now));  // It has never heard from the third member.
  all.run(2s);
  CHECK(all.up[2]->links.complete(all.now));
}

TEST_CASE("peer links: whatever byte of a message is wrong, the member carries on") {
  three_members all(1);
  all.up[1]->readers.send({about(7)}, all.now);
  all.up[1]->links.on_time(all.now);
  const std::string good = std::get<2>(all.network.begin()->second);
  for (std::size_t i = 0; i < good.size(); ++i) {
    all.restart(2);
    all.up[2]->links.on_message(node_id(1), good.substr(0, i), all.now);
    all.up[2]->links.on_message(node_id(9), good, all.now);
    CHECK(all.up[2]->rows.size() == 1);
    std::string bad = good;
    bad[i] = static_cast<char>(~bad[i]);
    all.up[2]->links.on_message(node_id(1), bad, all.now);
    all.up[2]->links.on_time(all.now + 11s);
    CHECK(all.up[2]->rows.size() <= 3);
  }
}

}  // namespace
}  // namespace fleet_table_test
