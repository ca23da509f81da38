// What a group does with commands and configurations that it can't decode, and when it would raise the
// format.
#include <doctest/doctest.h>

#include <ostream>
#include <string>

#include "unit/group/group.hpp"
#include "unit/take_one.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

shared_bytes with_byte(std::size_t place, char byte) {
  std::string bytes(test_write("/later", "v").command.view());
  bytes[place] = byte;
  return shared_bytes::copy(bytes);
}

// A follower of node 1, in term 2, that is handed these entries as committed.
void hand(driven& d, const std::vector<std::pair<entry_type, shared_bytes>>& payloads) {
  append_request request;
  for (const auto& [type, payload] : payloads) {
    entry e{term_t(2), log_index(request.entries.size() + 1), type, payload, {}};
    const chain_hash before = request.entries.empty() ? chain_hash{} : request.entries.back().hash;
    e.hash = extend_chain(before, e.term, static_cast<std::uint8_t>(type), payload.view());
    request.entries.push_back(e);
  }
  request.commit = log_index(request.entries.size());
  (void)d.receive(1, 2, request);
  d.settle();
}

}  // namespace

TEST_CASE("a member that meets a command of a later format stops before it, and says what to start") {
  driven d(2, 3);
  const shared_bytes good = test_write("/a", "1").command;
  hand(d, {{entry_type::command, good},
           {entry_type::command, with_byte(0, static_cast<char>(newest_format + 1))},
           {entry_type::command, test_write("/b", "2").command}});
  CHECK(d->failed().code == errc::format_unsupported);
  CHECK(d->failed().what.find("entry 2 of term 2") != std::string::npos);
  CHECK(d.value("/a") == "1");
  CHECK_FALSE(d.value("/b"));
  REQUIRE(d.observer.failures.size() == 1);
  // Nothing is lost: the log still has it, and the same build stops there again.
  d.restart();
  CHECK(d->core().log().last_index() == log_index(3));
}

TEST_CASE(
    "a member that is sent a configuration of a later format stops, one of another kind of nonsense "
    "doesn't") {
  driven later(2, 3);
  hand(later, {{entry_type::configuration, shared_bytes::copy("\x02 of a later format")}});
  CHECK(later->failed().code == errc::format_unsupported);
  CHECK(later->failed().what.find("and keep its data directory") != std::string::npos);
  driven malformed(2, 3);
  hand(malformed, {{entry_type::configuration, shared_bytes::copy("\x01 nonsense")}});
  CHECK_FALSE(malformed->failed());
  CHECK_FALSE(malformed->core().log().last_index());
}

TEST_CASE(
    "nobody proposes what can't be decoded: not the leader, not a follower, not for an older follower") {
  const auto leader = lone_leader();
  const log_index before = leader->g->core().log().last_index();
  test_write malformed, later;
  malformed.command = with_byte(32, 'x');
  later.command = with_byte(0, static_cast<char>(newest_format + 1));
  leader->g->submit(malformed);
  leader->g->submit(later);
  leader->settle();
  CHECK(malformed.ended_with(errc::bad_command));
  CHECK(later.ended_with(errc::format_unsupported));
  CHECK(leader->g->core().log().last_index() == before);

  elected_cluster c;
  test_write on_follower;
  on_follower.command = with_byte(32, 'x');
  c[2]->submit(on_follower);
  CHECK(on_follower.ended_with(errc::bad_command));
  // A build that forwards without looking gets the answer as the outcome of its write.
  c[1].transport.sent.clear();
  const log_index last = c[1]->core().log().last_index();
  (void)c[1].receive(2, c[1]->core().term().value(),
                     forward_request{std::uint64_t{1} << 40, with_byte(32, 'x')});
  const auto answer = take_one<forward_response>(c[1], 2);
  CHECK(answer.status == forward_status::applied);
  CHECK(decode_apply_result(answer.result)->code == errc::bad_command);
  CHECK(c[1]->core().log().last_index() == last);
}

TEST_CASE("the format is raised when all members have lately said that they read it, and not before") {
  elected_cluster c;
  const raft_core& core = c[1]->core();
  const format_number later = newest_format + 1;
  cluster_format formats(later, 10);
  formats.ask_for(later);
  CHECK(formats.proposal(core, 1, 100).empty());  // nobody was heard
  formats.heard(node_id(2), later, 100);
  CHECK(formats.proposal(core, 1, 100).empty());  // node 3 is away
  formats.heard(node_id(3), 1, 100);
  CHECK(formats.common(core.members(), node_id(1), 100) == 1);
  CHECK(formats.proposal(core, 1, 100).empty());  // and reads no more than that
  formats.heard(node_id(3), later, 101);
  CHECK(formats.proposal(core, 1, 111).empty());  // node 2 was last heard too long ago
  formats.heard(node_id(2), later, 111);
  const shared_bytes proposed = formats.proposal(core, 1, 111);
  REQUIRE_FALSE(proposed.empty());
  CHECK(decode(proposed).error().code == errc::format_unsupported);  // it is itself of the later format
  CHECK(decode(proposed, later)->format == later);
  CHECK(formats.raising(1, 112));
  CHECK(formats.proposal(core, 1, 112).empty());  // it is on its way
  CHECK(formats.proposal(core, later, 200).empty());
  CHECK(formats.proposal(c[2]->core(), 1, 200).empty());  // who follows proposes nothing
}

TEST_CASE("a cluster writes the first format until something needs a later one") {
  elected_cluster c;
  const log_index before = c[1]->core().log().last_index();
  c.tick(100);
  CHECK(c[1]->core().log().last_index() == before);
  CHECK(c[1].map.format() == oldest_format);
}
