// Members agree on their timeline, remember each other's formats, and refuse members of other histories.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "confman/detail/node/metadata_file.hpp"
#include "confman/detail/wire/archive.hpp"
#include "confman/detail/wire/crc32c.hpp"
#include "confman/transaction.hpp"
#include "unit/group/mixed_cluster.hpp"
#include "unit/group/snapshots.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

// Gives a new data directory an incarnation that depends on `salt`.
auto with_directories(std::uint64_t salt) {
  return [salt](group_options& o) {
    manual(o);
    o.raft.incarnation = o.raft.incarnation + 1000 * salt;
  };
}

bool has_reported(const driven& d, errc code, const std::string& text) {
  return std::any_of(d.observer.events.begin(), d.observer.events.end(), [&](const failure& event) {
    return event.code == code && event.what.find(text) != std::string::npos;
  });
}

// Restarts a node as restore() would leave it, with a snapshot of an empty map at `at`.
void restore_at(driven& d, version at, const std::string& replaces = {}) {
  map_state state;
  (void)state.apply({at.term, at.index, entry_type::noop, {}, {}});
  state.publish();
  REQUIRE(d.storage.snapshots->take(state.capture(), {at, chain_hash(5), d.bootstrap, {}}));
  write_batch reset;
  reset.reset = log_place{at, chain_hash(5)};
  REQUIRE_FALSE(d.storage.log.append(reset));
  d.storage.metadata = {};
  d.storage.metadata.replaces = replaces;
  d.restart();
}

std::error_code first_transaction(mixed_cluster& c, std::uint64_t at) {
  transaction t;
  const std::string items = t.put("/a", "1").encoded();
  return c.write(at, transaction_command(items));
}

// Node 1 has a cluster of its own. Nodes 2 and 3 have bootstrapped another one, which lists node 1.
struct twin_clusters {
  twin_clusters() : twin(3, by_majority, false) {
    twin.isolate(1);
    twin.elect(2);
    put(twin, 2, 0, 30);
    (void)snapshot_of(twin[2]);
    put(original, 1, 0, 1, "original");
  }
  static void by_majority(group_options& o) {
    manual(o);
    o.raft.first_election_by_majority = true;
  }
  struct lone_cluster : driven_cluster {
    lone_cluster() : driven_cluster(1, with_directories(1), false) { elect(1); }
  };
  // Connects the original node 1 to the others. Notices take `delay` ticks longer than other messages.
  void meet(int delay) {
    std::vector<message> held;
    twin.lost = [&](const message& m) {
      if (m.to != node_id(1) || std::holds_alternative<metadata_notice>(m.body)) {
        if (m.to == node_id(1)) held.push_back(m);
        return touches(m, 1);
      }
      (void)original[1]->receive(message(m));
      return true;
    };
    for (int t = 0; t < 100; ++t) {
      twin.tick();
      if (t >= delay)
        for (message& m : std::exchange(held, {})) (void)original[1]->receive(std::move(m));
      original[1].tick();
      original[1].settle();
      for (message& m : std::exchange(original[1].transport.sent, {}))
        (void)twin[m.to.value()]->receive(std::move(m));
    }
    twin.lost = nullptr;
  }

  lone_cluster original;
  driven_cluster twin;
};

}  // namespace

TEST_CASE("timeline: the founders agree on one, keep it, and get another one after a wipe") {
  driven_cluster c(3, with_directories(0), false), wiped(3, with_directories(1), false);
  CHECK_FALSE(c[2]->knows_timeline());
  c.elect(1);
  wiped.elect(1);
  const timeline_id line = c[1]->metadata().timeline;
  CHECK(line);
  CHECK(wiped[1]->metadata().timeline);
  CHECK(wiped[1]->metadata().timeline != line);
  put(c, 1, 0, 20);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    CHECK(c[id]->metadata().timeline == line);
    (void)snapshot_of(c[id]);
    c[id].restart();
    CHECK(c[id]->knows_timeline());
    CHECK(c[id]->metadata().timeline == line);
  }
}

TEST_CASE("timeline: a founder that crashed before it stored the timeline finds it in its log") {
  driven_cluster c(1, {}, false);
  c[1].settle();
  const cluster_metadata before_election = c[1].storage.metadata;
  c.elect(1);
  const timeline_id line = c[1]->metadata().timeline;
  c[1].storage.metadata = before_election;
  c[1].restart();
  c.elect(1);
  CHECK(line);
  CHECK(c[1]->metadata().timeline == line);
}

TEST_CASE("timeline: a member that joins by a snapshot has timeline and predecessor before its first read") {
  driven_cluster c(3, manual, false);
  for (std::uint64_t id = 1; id <= 3; ++id)
    restore_at(c[id], {term_t(3), log_index(100)}, id == 3 ? "" : "billing");
  c.elect(1);
  put(c, 1, 0, 20);
  (void)snapshot_of(c[1]);
  const timeline_id line = c[1]->metadata().timeline;
  REQUIRE(line);
  driven& newcomer = c.add(0, [](group_options& o) { o.join.contacts = {node_id(1)}; });
  for (int i = 0; i < 100 && !newcomer->knows_timeline(); ++i) c.tick();
  test_read read;
  newcomer->submit(read);
  for (int i = 0; i < 100 && read.waits(); ++i) c.tick();
  REQUIRE(read.ended_with({}));
  CHECK(newcomer.observer.installed.size() == 1);
  c.tick(3);
  for (std::uint64_t id = 1; id <= 4; ++id) {
    CHECK(c[id].storage.metadata.timeline == line);
    CHECK(c[id].storage.metadata.replaces == "billing");
  }
}

TEST_CASE("timeline: a leader that has lost its metadata learns it from its followers") {
  driven_cluster c(3, {}, false);
  c.elect(1);
  const timeline_id line = c[1]->metadata().timeline;
  c[2].storage.metadata = {};
  c[2].restart();
  c.isolate(1);
  c.elect(2);
  REQUIRE(c[2]->core().role() == role::leader);
  CHECK(c[2]->metadata().timeline == line);
}

TEST_CASE("timeline: a cluster that 0.2.0 has bootstrapped has none, and its members know that") {
  for (const auto link : {mixed_cluster::link::tcp, mixed_cluster::link::custom}) {
    mixed_cluster c(3, 0, 2, link, false);
    CHECK_FALSE(c.put(c.leader()));
    c.tick(10);
    for (std::uint64_t upgraded = 1; upgraded <= 3; ++upgraded) {
      c.upgrade(upgraded, 3);
      c.tick(60);
      for (std::uint64_t id = 1; id <= 3; ++id) {
        CHECK(c[id]->knows_timeline());
        CHECK_FALSE(c[id]->metadata().timeline);
      }
    }
    CHECK(c.rejected == 0);
  }
}

TEST_CASE("timeline: twins refuse each other and keep their data, even if the notices come late") {
  for (const int delay : {0, 50}) {
    CAPTURE(delay);
    twin_clusters c;
    driven& own = c.original[1];
    const term_t term = own->core().term();
    c.meet(delay);
    CHECK_FALSE(own->failed());
    CHECK(own->core().role() == role::leader);
    CHECK(own->core().term() == term);
    CHECK(own.value("/k/0") == "original");
    CHECK(own.observer.installed.empty());
    CHECK(own.observer.events.size() == 1);
    CHECK(has_reported(own, errc::wrong_cluster, "node 2 belongs to another cluster with the same name"));
    CHECK(has_reported(c.twin[2], errc::wrong_cluster, "node 1 belongs to another cluster"));
    CHECK(c.twin[2]->core().role() == role::leader);
  }
}

TEST_CASE(
    "timeline: an unknown leader is followed if it shows the same timeline, or is too old to show one") {
  for (const format_number reads : {format_number{2}, format_number{3}}) {
    driven_cluster c(1, {}, false);
    c.elect(1);
    const auto from_stranger = [&](message_body body, format_number shown) {
      return c[1]->receive({cluster_id(7), group_id(1), node_id(9), node_id(1), incarnation_id(901),
                            term_t(5), std::move(body), shown});
    };
    // Over a custom transport only a heartbeat shows the sender's format.
    CHECK(from_stranger(snapshot_piece{{term_t(5), log_index(50)}, 1, 1, 0, shared_bytes::copy("x")}, 0) ==
          errc::busy);
    CHECK(c[1].storage.pieces.empty());
    CHECK(c[1].take<metadata_notice>(9).size() == 1);
    if (reads == 3) {
      CHECK(from_stranger(heartbeat{}, reads) == errc::busy);
      metadata_notice same;
      same.timeline = c[1]->metadata().timeline;
      CHECK_FALSE(from_stranger(same, 0));
    }
    CHECK_FALSE(from_stranger(heartbeat{}, reads));
    CHECK_FALSE(from_stranger(commit_notice{}, 0));
    CHECK(c[1]->core().leader() == node_id(9));
  }
}

TEST_CASE("timeline: members that were restored to different positions refuse to bootstrap, and say why") {
  const version usual{term_t(3), log_index(100)};
  for (const version odd : {version{term_t(3), log_index(1u << 28)}, version{term_t(4), log_index(200)},
                            version{term_t(4), log_index(50)}, version{term_t(2), log_index(50)}})
    for (const std::uint64_t first : {1u, 3u}) {
      CAPTURE(odd.index.value());
      CAPTURE(first);
      driven_cluster c(3, {}, false);
      for (std::uint64_t id = 1; id <= 3; ++id) restore_at(c[id], id == 3 ? odd : usual);
      for (int i = 0; i < 40; ++i, c.settle()) c[first].tick();
      c.tick(120);
      bool explained = false;
      for (std::uint64_t id = 1; id <= 3; ++id) {
        CHECK(c[id]->core().log().last() == (id == 3 ? odd : usual));
        explained = explained || has_reported(c[id], errc::no_leader, "Restore all members again");
      }
      CHECK(explained);

      c[3].g.reset();
      std::destroy_at(&c[3].storage);
      std::construct_at(&c[3].storage);
      restore_at(c[3], usual);
      c.tick(100);
      CHECK(c[3]->metadata().timeline);
    }
}

TEST_CASE("a message of another cluster changes neither the cluster's time nor a member's format") {
  driven_cluster c(3);
  c[2].observer.wall = 1'000'000;
  c.elect(1);
  c.tick(5);
  const auto correction = c[2].observer.correction;
  CHECK(c[2]->receive({cluster_id(8), group_id(1), node_id(1), node_id(2), incarnation_id(101),
                       c[2]->core().term(), heartbeat{{}, 0, 9'000'000'000}, 2}) == errc::wrong_cluster);
  c[2].settle();
  CHECK(c[2].observer.correction == correction);
  CHECK(c[2]->offers_leases());
}

TEST_CASE(
    "member formats: the first transaction works while a member is down, also after all have restarted") {
  for (const auto link : {mixed_cluster::link::tcp, mixed_cluster::link::custom})
    for (const bool restart : {false, true}) {
      mixed_cluster c(3, 0, 3, link);
      for (std::uint64_t id = 1; id <= 3; ++id) c.upgrade(id, 3);
      const std::uint64_t leader = c.leader(), down = leader % 3 + 1, other = down % 3 + 1;
      c.tick(20);
      c.stop(restart ? down : leader);
      if (restart)
        for (const std::uint64_t id : {leader, other}) c.upgrade(id, 3);
      c.tick(100);
      CHECK_FALSE(first_transaction(c, other));
      CHECK(c[other].map.format() == 2);
      CHECK(c[other].storage.metadata.formats.size() == 3);
    }
}

TEST_CASE(
    "member formats: a member that was last heard as 0.1.0, or never, still blocks the first transaction") {
  mixed_cluster old(3, 0, 3), never(3, 0, 3);
  const std::uint64_t downgraded = old.leader() % 3 + 1;
  old.tick(20);
  old.start(downgraded, 1);
  old.tick(30);
  old.stop(downgraded);
  old.tick(100);
  CHECK(first_transaction(old, old.leader()) == errc::format_unsupported);
  CHECK(old.why.find("upgrade member " + std::to_string(downgraded)) != std::string::npos);
  never.stop(3);
  CHECK(first_transaction(never, never.leader()) == errc::format_unsupported);
  CHECK(never.why.find("member 3 is unreachable") != std::string::npos);
  CHECK(never[1]->offers_leases());
}

TEST_CASE("member formats: offers_leases changes neither with a failover nor while a member is down") {
  for (const format_number reads : {format_number{2}, format_number{3}}) {
    mixed_cluster c(5, 0, 3);
    c.stop(5);
    const std::uint64_t leader = c.leader();
    c.start(5, reads);
    c.tick(30);
    c.stop(5);
    c.stop(leader);
    c.start(leader % 4 + 1, 3);
    for (int t = 0; t < 200; ++t) {
      c.tick();
      for (std::uint64_t id = 1; id <= 4; ++id) REQUIRE(c[id]->offers_leases() == (reads == 3));
    }
    CHECK(c.leader() != leader);
  }
}

TEST_CASE("member formats: a member that was away during an upgrade does not spread what it remembers") {
  mixed_cluster c(3, 0, 3);
  c.stop(3);
  (void)c.leader();
  c.start(3, 2);
  c.tick(30);
  c.stop(2);
  c.start(3, 3);
  c.tick(100);
  REQUIRE(c[1]->offers_leases());
  c.stop(3);
  c.tick(100);
  c.start(1, 3);
  c.start(2, 3);
  for (int t = 0; t < 100; ++t) {
    c.tick();
    REQUIRE(c[1]->offers_leases());
  }
  CHECK(c[2]->offers_leases());
}

TEST_CASE("metadata file: a later release may append fields, but another version is ignored") {
  const incarnation_id own(11);
  const cluster_metadata known{true, timeline_id(12), "billing", {{node_id(1), 3, 4}}};
  const auto decode = [own](std::string bytes) {
    bounded_writer out(bytes);
    out(crc32c(bytes));
    return decode_metadata(bytes, own);
  };
  std::string fields = encode_metadata(known, own);
  fields.resize(fields.size() - 4);
  CHECK((decode(fields + "later") == known));
  fields[0] = 2;
  CHECK_FALSE(decode(fields).has_value());
}

TEST_CASE("metadata file: it is read back, unless it is damaged or belongs to another data directory") {
  small_file_system fs;
  REQUIRE_FALSE(fs.make_directory("data"));
  const incarnation_id own(11);
  const cluster_metadata known{true, timeline_id(12), "billing", {{node_id(1), 3, 4}, {node_id(2), 2, 1}}};
  const std::string bytes = encode_metadata(known, own);
  CHECK((load_metadata(fs, "data", own) == cluster_metadata{}));
  REQUIRE_FALSE(store_metadata(fs, "data", bytes));
  CHECK((load_metadata(fs, "data", incarnation_id(13)) == cluster_metadata{}));
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    std::string damaged = bytes;
    damaged[i] = static_cast<char>(damaged[i] ^ 1);
    CHECK_FALSE(decode_metadata(damaged, own).has_value());
    CHECK_FALSE(decode_metadata(bytes.substr(0, i), own).has_value());
  }
  fs.failing_syncs = 1;
  CHECK(store_metadata(fs, "data", "other").code == errc::sync_failed);
  fs.full = true;
  CHECK(store_metadata(fs, "data", "other").code == errc::storage_failed);
  CHECK((load_metadata(fs, "data", own) == known));

  fs.full = false;
  REQUIRE_FALSE(store_metadata(fs, "data", "predecessor"));
  REQUIRE_FALSE(fs.rename("data/metadata", "data/replaces"));
  CHECK(load_metadata(fs, "data", own).replaces == "predecessor");
}

TEST_CASE("joining: members that all wait to join say so once, unless a contact is a member") {
  for (const bool all_join : {true, false}) {
    driven_cluster c(0);
    for (std::uint64_t id = 1; id <= 3; ++id)
      c.add(all_join || id != 1 ? 0 : 7, [id](group_options& o) {
        o.join.contacts = {node_id(id % 3 + 1), node_id((id + 1) % 3 + 1)};
      });
    c.tick(50);
    CHECK(has_reported(c[3], errc::no_leader, "because node 1 and node 2 have options.join set too") ==
          all_join);
    c.tick(200);
    CHECK(c[3].observer.events.size() == (all_join ? 1 : 0));
    CHECK(c[3].observer.members.incoming.empty());
  }
}
