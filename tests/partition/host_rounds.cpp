// The partitions of a host share their Raft rounds: one message for each peer, and one sync.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <variant>
#include <vector>

#include "confman/detail/partition/host/round_gathering.hpp"
#include "confman/detail/partition/shared_round.hpp"
#include "partition/host_callers.hpp"

using namespace confman;
using namespace confman::testing;

namespace {

message round_part(std::uint64_t route, message_body body) {
  return {cluster_id(7), group_id(route), node_id(1), node_id(2), {}, term_t(3), std::move(body)};
}

append_request round_append(const std::vector<std::string>& payloads) {
  append_request append{{term_t(2), log_index(10)}, chain_hash(99), log_index(9), {}};
  chain_hash hash = append.previous_hash;
  for (const std::string& payload : payloads) {
    hash = extend_chain(hash, term_t(3), static_cast<std::uint8_t>(entry_type::command), payload);
    append.entries.push_back({term_t(3), append.previous.index + (append.entries.size() + 1),
                              entry_type::command, shared_bytes::copy(payload), hash});
  }
  return append;
}

std::string sample_round() {
  round_writer writer;
  REQUIRE(writer.add(round_part(2, round_append({"first", "", std::string(2000, 'x')}))));
  REQUIRE(writer.add(round_part(3 | 5 << 16, append_ok{log_index(12)})));
  REQUIRE(writer.add(round_part(4, commit_notice{log_index(13)})));
  REQUIRE(writer.add(round_part(5, round_append({}))));
  return std::string(writer.take().view());
}

// Returns the messages before the first malformed one.
std::vector<message> messages_of_round(std::string_view bytes, bool& complete) {
  shared_bytes::packer packer(round_reader::block_bytes);
  round_reader reader(bytes);
  std::vector<message> all;
  for (message m; reader.next_route() && reader.read(m, &packer);) all.push_back(m);
  complete = reader.complete();
  return all;
}

// Writes once to each partition, at its leader.
void write_to_all_leaders(called_cluster& c, std::uint64_t except = 0) {
  for (partition_id p = 0; p < c[1]->partitions(); ++p)
    if (const std::uint64_t leader = c.leader(group_of(p)).value(); leader != except) c.put(leader, p);
}

bool all_round_writes_done(const called_cluster& c) {
  return std::all_of(c.writes.begin(), c.writes.end(),
                     [](const noted_write& w) { return w.outcome == std::error_code(); });
}

}  // namespace

TEST_CASE("shared round: it carries appends, acknowledgements and commit indexes in order") {
  bool complete = false;
  const std::vector<message> all = messages_of_round(sample_round(), complete);
  CHECK(complete);
  REQUIRE(all.size() == 4);
  const append_request sent = round_append({"first", "", std::string(2000, 'x')});
  const auto& got = std::get<append_request>(all[0].body);
  CHECK(got.previous == sent.previous);
  CHECK(got.previous_hash == sent.previous_hash);
  CHECK(got.commit == sent.commit);
  CHECK(got.entries == sent.entries);
  CHECK(all[1].group == group_id(3 | 5 << 16));
  CHECK(all[1].term == term_t(3));
  CHECK(std::get<append_ok>(all[1].body).match == log_index(12));
  CHECK(std::get<commit_notice>(all[2].body).commit == log_index(13));
  CHECK(std::get<append_request>(all[3].body).entries.empty());
}

TEST_CASE("shared round: its bytes are those of the format's description") {
  round_writer writer;
  REQUIRE(writer.add(round_part(0x0102, append_ok{log_index(4)})));
  CHECK(writer.take().view() == std::string_view("\1\2"
                                                 "\2\1\0\0\0\0\0\0"
                                                 "\3\0\0\0\0\0\0\0"
                                                 "\4\0\0\0\0\0\0\0",
                                                 26));
  CHECK(writer.empty());
  CHECK(!writer.add(round_part(2, timeout_now{})));
  CHECK(!writer.add(round_part(2, round_append({std::string(round_writer::max_append_bytes, 'x')}))));
  CHECK(writer.empty());
}

TEST_CASE("shared round: cut or damaged bytes never yield other entries") {
  const std::string bytes = sample_round();
  const std::vector<entry> entries = round_append({"first", "", std::string(2000, 'x')}).entries;
  std::size_t whole_prefixes = 0;
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    bool complete = false;
    const std::vector<char> cut(bytes.data(), bytes.data() + at);  // A sanitizer sees where these bytes end.
    CHECK(messages_of_round({cut.data(), cut.size()}, complete).size() < 4);
    whole_prefixes += complete ? 1 : 0;
    std::string damaged = bytes;
    damaged[at] = static_cast<char>(~damaged[at]);
    const std::vector<message> all = messages_of_round(damaged, complete);
    CHECK((complete || all.size() < 4));
    if (all.empty()) continue;
    const std::vector<entry>& got = std::get<append_request>(all[0].body).entries;
    REQUIRE(got.size() == entries.size());
    for (std::size_t i = 0; i < got.size(); ++i) CHECK(got[i].hash == entries[i].hash);
  }
  CHECK(whole_prefixes == 4);
}

TEST_CASE("shared round: a host refuses a round that is cut short, and goes on") {
  calm_cluster c({.partitions = 1});
  const std::string bytes = sample_round();
  for (std::size_t at = 0; at < bytes.size(); at += at < 150 || at > 2050 ? 1 : 100) {
    const std::string cut = bytes.substr(0, at);
    bool complete = false;
    (void)messages_of_round(cut, complete);
    const std::error_code code = c.receive_from_stranger(round_service_number, cut);
    CHECK((code == errc::bad_frame) == !complete);
  }
  c.calm_down();
  CHECK(!c.await(c.put(1, 0)));
  c.check_placement_at_rest();
}

TEST_CASE("shared round: the number of messages does not grow with the partitions") {
  calm_cluster c({.partitions = 48});
  const std::uint64_t messages = c.messages, rounds = c.shared_rounds;
  write_to_all_leaders(c);
  c.settle();
  CHECK(all_round_writes_done(c));
  CHECK(c.shared_rounds - rounds == c.messages - messages);
  CHECK(c.messages - messages <= 6 * 4);  // There are six links.
  c.check_placement_at_rest();
}

TEST_CASE("shared round: a large append keeps its place among the small ones") {
  calm_cluster c({.partitions = 1, .tune = [](host_options& o) { o.group.raft.max_append_entries = 1; }});
  const std::uint64_t leader = c.leader(group_of(0)).value();
  std::size_t rejections = 0;
  c.loses = [&](const message& m) {
    return rejections += std::holds_alternative<append_reject>(m.body), false;
  };
  c.put(leader, 0);
  const std::string value(2 * round_writer::max_append_bytes, 'v');
  c.submit(leader, 0, command_to_put("/large", value), 100);
  c.put(leader, 0);
  c.settle();
  CHECK(all_round_writes_done(c));
  CHECK(rejections == 0);
}

TEST_CASE("shared round: an acknowledgement travels alone while large messages may delay a round") {
  calm_cluster c({.partitions = 1});
  const std::uint64_t leader = c.leader(group_of(0)).value(), follower = leader % 3 + 1;
  const auto single_messages_of_write = [&] {
    for (test_host* h : c.running()) c.at(h->id);
    c.settle();
    const std::uint64_t before = c.messages - c.shared_rounds;
    c.put(leader, 0);
    c.settle();
    CHECK(all_round_writes_done(c));
    return c.messages - c.shared_rounds - before;
  };
  CHECK(single_messages_of_write() == 0);
  constexpr std::uint8_t unused_service = 99;
  c.at(follower).send(node_id(leader), unused_service, shared_bytes::copy(std::string(128 << 10, 'x')));
  CHECK(single_messages_of_write() == 1);
  c.step(c[follower]->options().group.raft.election_ticks);
  CHECK(single_messages_of_write() == 0);
}

TEST_CASE("shared round: a host of release 0.2.0 gets none, also after a downgrade") {
  bool old = false;
  calm_cluster c({.hosts = 2, .partitions = 4, .replicas = 2, .tune = [&old](host_options& o) {
                    if (!old || o.group.raft.self != node_id(2)) return;
                    o.format = 2;
                    o.group.metadata.reset();  // That release exchanges no metadata.
                  }});
  for (const bool downgraded : {true, false}) {
    CAPTURE(downgraded);
    c.crash(2);
    old = downgraded;
    c.start(2);
    c.put(1, 0);  // Host 1 has not heard of the restart yet.
    c.put(1, 1);
    REQUIRE(c.run_until([&] { return c.steady(); }));
    REQUIRE(c.run_until([&] { return all_round_writes_done(c); }));
    c.calm_down();
    const std::uint64_t rounds = c.shared_rounds;
    write_to_all_leaders(c);
    c.settle();
    CHECK(all_round_writes_done(c));
    CHECK((c.shared_rounds == rounds) == downgraded);
    c.check_placement_at_rest();
  }
}

TEST_CASE("shared round: a busy host syncs once for all leaders, and waits only briefly for one") {
  calm_cluster c({.partitions = 48});
  const auto syncs_of_round = [&c](std::uint64_t without) {
    const std::uint64_t before = c[1]->figures().writes;
    write_to_all_leaders(c, without);
    c.settle();
    return c[1]->figures().writes - before;
  };
  CHECK(syncs_of_round(0) == 2);
  for (test_host* h : c.running()) h->gathers = true;
  CHECK(syncs_of_round(0) == 1);
  CHECK(all_round_writes_done(c));

  CHECK(syncs_of_round(3) == 0);
  c.step();
  CHECK(all_round_writes_done(c));

  c.put(1, 0);
  c.settle();
  CHECK(all_round_writes_done(c));
  c.check_placement_at_rest();
}

TEST_CASE("round gathering: the wait is bounded, and ends for a host that no longer appends") {
  using std::chrono::microseconds;
  round_gathering gathering;
  CHECK(!gathering.expects_more(64));
  gathering.appended(node_id(2));
  gathering.begin_write(64);
  CHECK(!gathering.expects_more(round_gathering::fewest_groups - 1));
  REQUIRE(gathering.expects_more(round_gathering::fewest_groups));
  CHECK(gathering.wait_left(microseconds(1000), 10) == 10 * round_gathering::wait_for_each_entry);
  CHECK(gathering.wait_left(microseconds(1300), 500) == microseconds(100));
  CHECK(gathering.wait_left(microseconds(1401), 500) == microseconds(0));
  gathering.begin_write(64);
  CHECK(!gathering.expects_more(64));  // Late appends are written at once.
  gathering.begin_write(64);
  REQUIRE(gathering.expects_more(64));
  CHECK(gathering.wait_left(microseconds(2000), 1'000'000) == round_gathering::longest_wait);
  for (int i = 0; i < 4; ++i) {
    gathering.begin_write(64);
    CHECK(!gathering.expects_more(64));
  }
}

TEST_CASE("host: a partition keeps in memory only the entries that a follower lacks, and a few more") {
  calm_cluster c({.partitions = 1});
  const std::uint64_t first = c.leader(group_of(0)).value(), away = first % 3 + 1, other = away % 3 + 1;
  const auto cached = [&c](std::uint64_t on) { return c[on]->find(group_of(0))->core().log().bytes(); };
  const auto write_many = [&] {
    for (int i = 0; i < 400; ++i) c.put(first, 0);
    c.settle();
    c.step(5);
  };
  write_many();
  for (const std::uint64_t on : {first, away, other}) CHECK(cached(on) <= 1024);
  c.crash(away);
  write_many();
  CHECK(cached(first) > 400 * sizeof(entry));
  CHECK(cached(other) <= 1024);
  c.crash(first);
  c.start(away);  // The next leader reads the missing entries from its disk.
  CHECK(!c.await(c.put(other, 0)));
  CHECK(c[away].installed == 0);
  c.start(first);
  c.check_placement_at_rest();
}
