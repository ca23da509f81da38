// These tests check the clients' protocol and their rights, without I/O.
#include <doctest/doctest.h>

#include <set>
#include <string>
#include <vector>

#include "confman/detail/protocol/errno_numbers.hpp"
#include "confman/detail/service/access.hpp"
#include "confman/detail/service/request_reader.hpp"
#include "confman/options.hpp"

using namespace confman;
using namespace confman::detail;
using namespace std::chrono_literals;
namespace p = confman::detail::protocol;

namespace {

std::string bytes_of(const p::request_body& body, std::uint64_t id = 7) {
  std::string bytes;
  p::append_request(bytes, id, body);
  return bytes;
}
frame frame_of(std::string_view bytes) {
  return {frame_kind::message, bytes.substr(frame_header_bytes), {}};
}
p::answer there_and_back(const p::answer& sent) {
  std::string bytes;
  p::append_answer(bytes, sent);
  CHECK(bytes.size() == p::answer_bytes(sent));
  // An older version's answer ends before the fields that were appended since.
  std::set<std::size_t> older_sizes;
  if (std::holds_alternative<p::watch_answer>(sent.body)) older_sizes = {bytes.size() - 8};
  if (const auto* const status = std::get_if<p::status_answer>(&sent.body)) {
    constexpr std::size_t of_dropped = 11, of_disk = 19 + of_dropped;
    const std::size_t added =
        of_disk + 166 + (status->node.problem ? 8 + status->node.problem.what.size() : 0);
    older_sizes = {bytes.size() - of_dropped, bytes.size() - of_disk, bytes.size() - added,
                   bytes.size() - added - (status->plain_beyond_loopback ? 2 : 1)};
  }
  for (std::size_t size = frame_header_bytes; size < bytes.size(); ++size)
    REQUIRE(static_cast<bool>(p::decode_answer(frame_of(bytes.substr(0, size)))) ==
            older_sizes.contains(size));
  result<p::answer> got = p::decode_answer(frame_of(bytes + "of a later version"));
  REQUIRE(got);
  return *std::move(got);
}

std::error_code judged(const client_role& role, const p::request_body& asked) {
  return service::authorize({"role", "role", &role}, asked).code;
}

}  // namespace

TEST_CASE("clients' protocol: a request has the bytes that the format's page shows") {
  const std::string get = bytes_of(p::get{"/a", {p::freshness::level::linearizable, {}}, 5});
  CHECK(get.substr(0, 5) == std::string("\x29\0\0\0\x04", 5));
  CHECK(get.substr(9) == std::string("\x07\0\0\0\0\0\0\0\x04\x02\0\0\0/a\x01", 16) + std::string(16, '\0') +
                             std::string("\x01\x05\0\0\0\0\0\0\0", 9));
  CHECK(p::request_body(p::backup{}).index() == 22);
  CHECK(p::answer_body(p::backup_piece{}).index() == 16);
}

TEST_CASE("clients' protocol: requests come back as they went, and not when they are cut or go on") {
  version_vector versions;
  versions.raise(1, 2);
  const p::request_body all[] = {
      p::more{3},
      p::list{"/a/", {p::freshness::level::at_least, {term_t(1), log_index(2)}}, 3, "/a/b", 4, true, true},
      p::write{command_kind::compare_exchange, "/a", "value", 9, {{1, 2}, 3, 4}},
      p::watch{{{"/a"}, {"/b/", "/c/"}, 5, true}},
      p::diff{1, 2, "/a"},
      p::lock{"/a", 1000, 0, "ann"},
      p::change_members{{{member_change::action::update, {node_id(4), incarnation_id(5), "a:1", 2}}}, true},
      p::open_lease{{1, 2}, 3},
      p::renew_leases{{{1, {2, 3}}, {4, {5, 6}}}},
      p::close_lease{{1, {2, 3}}},
      p::await_turn{{1, {2, 3}}, "/a", "/a/b", 4, false},
      p::list_leases{"/a/", "/a/b"},
      p::revoke_lock{"/a", 1},
      p::control_call{"request"},
      p::get_many{{"/a", "/b"}},
      p::watch_partitions{{{"/a"}, {"/b/"}, versions, true, timeline_id(3)}, versions},
      p::inspect_hosts{},
      p::change_hosts{{shard_change::action::recover, 1, node_id(2), node_id(3), true, {node_id(4)}}},
      p::backup{}};
  for (const p::request_body& body : all) {
    const std::string bytes = bytes_of(body);
    const result<p::request> back = p::decode_request(frame_of(bytes));
    REQUIRE(back);
    CHECK(bytes_of(back->body, back->id) == bytes);
    CHECK(p::decode_request(frame_of(bytes + "x")).error().code == errc::bad_frame);
    for (std::size_t size = frame_header_bytes; size < bytes.size(); ++size)
      CHECK_FALSE(p::decode_request(frame_of(bytes.substr(0, size))));
  }
  CHECK_FALSE(p::decode_request(frame_of(bytes_of(p::write{command_kind::live_end, "/a"}))));
  CHECK(p::decode_request(frame_of(bytes_of(p::hello{}) + "of a later version")));
}

TEST_CASE("clients' protocol: a request has the fields of version 2 only if they are set") {
  const std::pair<p::request_body, p::request_body> pairs[] = {
      {p::write{command_kind::put, "/a"}, p::write{command_kind::put, "/a", "", 0, {}, 1}},
      {p::write{command_kind::put, "/a"}, p::write{.key = "/a", .partitioned = true}},
      {p::commit{}, p::commit{.partitioned = true}},
      {p::get{"/a"}, p::get{"/a", {}, {}, version_vector()}},
      {p::open_session{1}, p::open_session{1, 2}},
      {p::commit{}, p::commit{"", {}, 0, {1, {2, 3}}}},
      {p::watch{{{"/a"}}}, p::watch{{{"/a"}, {}, {}, false, timeline_id(1)}}}};
  for (const auto& each : pairs) {
    const std::string plain = bytes_of(each.first), extended = bytes_of(each.second);
    CHECK(frame_of(extended).body.starts_with(frame_of(plain).body));
    CHECK(bytes_of(p::decode_request(frame_of(extended))->body) == extended);
    CHECK_FALSE(p::decode_request(frame_of(plain + std::string(extended.size() - plain.size(), '\0'))));
  }
}

TEST_CASE("clients' protocol: answers keep entries, metrics and errors") {
  const map_entry note = map_entry::adopt(record::create("ann", "why", {}, 1));
  const version at{term_t(2), log_index(9)};
  const map_entry entry =
      map_entry::adopt(record::create("/a", "1", {3, at, 4, 5, node_id(6), &*note, 7}, 1));
  p::watch_answer watched;
  watched.batch.changes = {{change_kind::put, at, entry}, {change_kind::erase, at, entry}};
  watched.batch.before = {{}, entry};
  const p::answer got = there_and_back({1, false, {errc::compacted, "bell\a"}, watched});
  const watch_batch& batch = std::get<p::watch_answer>(got.body).batch;
  CHECK(batch.changes.at(0).entry->content_hash() == entry->content_hash());
  CHECK_FALSE(batch.before.at(0));
  CHECK(batch.before.at(1).comment() == "why");
  CHECK(batch.error.code == errc::compacted);
  CHECK(got.error.what == "bell\\x07");

  p::status_answer status;
  status.metrics.disk_free_bytes = 9;
  status.metrics.disk_is_low = true;
  status.dropped = {"a:1"};
  status.metrics.peers.emplace_back().lag = 3min;
  status.metrics.write_duration.add(1ms);
  status.metrics.events.back().back() = 5;
  status.metrics.failure_tolerance = -1;
  CHECK((std::get<p::status_answer>(there_and_back({1, true, {}, status}).body).metrics == status.metrics));
  status.plain_beyond_loopback = true;
  CHECK(std::get<p::status_answer>(there_and_back({1, true, {}, status}).body).plain_beyond_loopback.value());
  status.node.problem = {errc::no_leader, "it waits"};
  CHECK(std::get<p::status_answer>(there_and_back({1, true, {}, status}).body).node.problem.what ==
        "it waits");
}

TEST_CASE("clients' protocol: errors of the system have the numbers of Linux on every platform") {
  const auto check = [](std::error_code sent, char number, std::errc received) {
    const p::answer answer{1, true, failure(sent, "!"), {}};
    std::string bytes;
    p::append_answer(bytes, answer);
    CHECK(bytes.find(std::string{2, number, 0, 0, 0, 1, 0, 0, 0, '!'}) != std::string::npos);
    CHECK(there_and_back(answer).error.code == received);
  };
  for (const auto& [error, number] : {std::pair{std::errc::resource_unavailable_try_again, 11},
                                      {std::errc::not_enough_memory, 12},
                                      {std::errc::directory_not_empty, 39},
                                      {std::errc::not_supported, 95},
                                      {std::errc::timed_out, 110},
                                      {std::errc::operation_canceled, 125}})
    check(std::make_error_code(error), static_cast<char>(number), error);
#if defined(_WIN32)
  check({112, std::system_category()}, 28, std::errc::no_space_on_device);  // ERROR_DISK_FULL
  check({1722, std::system_category()}, 5, std::errc::io_error);            // no errno stands for it
#else
  check({ENOSPC, std::system_category()}, 28, std::errc::no_space_on_device);
#endif
#if defined(__linux__)
  CHECK(detail::errno_as_on_wire);  // so no row of the table has a wrong number
#endif
}

TEST_CASE("clients' protocol: the reader keeps nothing of a request that is skipped") {
  const std::string stream = bytes_of(p::commit{std::string(100'000, 'x')}, 1) + bytes_of(p::ping{}, 2);
  service::request_reader reader;
  std::vector<std::uint64_t> taken;
  for (std::size_t at = 0; at < stream.size(); at += 7) {
    reader.append(std::string_view(stream).substr(at, 7));
    REQUIRE(reader.buffered() < 32);
    if (const auto head = reader.head(); head && head->bytes > 1000)
      reader.skip();
    else if (head && reader.complete())
      taken.push_back(reader.take().value().id);
  }
  CHECK(taken == std::vector<std::uint64_t>{2});
  CHECK_FALSE(reader.in_request());
}

TEST_CASE("a transaction comes back from its bytes, and with an actor no branch has another") {
  transaction t, second, third;
  second.note("bob", "why").erase_below("/b/");
  t.expect("/a", 1).put("/a", "1").otherwise(second).otherwise(third.erase("/c"));
  CHECK(transaction::decoded(t.encoded())->encoded() == t.encoded());
  CHECK(transaction::decoded(t.encoded())->size() == t.size());
  const std::string named = transaction::decoded(t.encoded(), "ann")->describe();
  CHECK(named.starts_with("note of ann: \n"));
  CHECK(named.find("note of ann: why") != std::string::npos);
  CHECK(named.find("bob") == std::string::npos);
  CHECK(transaction::decoded(t.encoded() + "x").error().code == errc::bad_command);
  CHECK(transaction::decoded("")->size() == 0);
}

TEST_CASE("roles: the permission for a directory includes its layout, and no other") {
  const client_role role{{"/billing", "/0"}, {"/billing/own"}};
  const std::string root = "/.confman-layout";
  for (const char* const key : {"/billing/0", "/billing/own/a/1"})
    CHECK_FALSE(judged(role, p::get{root + key}));
  for (const char* const key : {"/0", "/billing", "/billing2/0", "x/billing/0", "/x/billing/0"})
    CHECK(judged(role, p::get{root + key}) == errc::not_allowed);
  CHECK_FALSE(judged(role, p::list{root + "/billing/"}));
  for (const char* const prefix : {"", "/", "/billing"})
    CHECK(judged(role, p::list{root + prefix}) == errc::not_allowed);
  CHECK_FALSE(judged(role, p::write{command_kind::put, root + "/billing/own/0"}));
  CHECK(judged(role, p::write{command_kind::put, root + "/billing/0"}) == errc::not_allowed);
}

TEST_CASE("roles: a path grants its key and what is below it, and nothing beside it") {
  const client_role role{{"/billing", "/shared/"}, {"/billing/own"}};
  for (const char* const key : {"/billing", "/billing/", "/billing/a/b", "/shared/a"})
    CHECK_FALSE(judged(role, p::get{key}));
  for (const char* const key : {"/", "/billin", "/billing2", "/billing2/a", "/shared", "/x/billing/a"}) {
    CHECK(judged(role, p::get{key}) == errc::not_allowed);
    CHECK(judged(role, p::history{key}) == errc::not_allowed);
    CHECK(judged(role, p::watch{{{"/billing/a", key}}}) == errc::not_allowed);
  }
  for (const char* const prefix : {"/billing/", "/billing/a", "/shared/"})
    CHECK_FALSE(judged(role, p::list{prefix}));
  for (const char* const prefix : {"", "/", "/billing", "/shared"}) {
    CHECK(judged(role, p::list{prefix}) == errc::not_allowed);
    CHECK(judged(role, p::diff{1, 2, prefix}) == errc::not_allowed);
    CHECK(judged(role, p::watch{{{}, {"/billing/", prefix}}}));
  }
  CHECK(judged(role, p::revert{"/"}) == errc::not_allowed);
  CHECK_FALSE(judged(role, p::lock{"/billing/own"}));
  CHECK(judged(role, p::lock{"/billing/other"}) == errc::not_allowed);
  CHECK(judged(role, p::holder{"/other"}) == errc::not_allowed);
  const std::string said =
      service::authorize({"ops", "ops", &role}, p::write{command_kind::erase, "/b"}).what;
  for (const char* const part : {"role 'ops'", "write", "/b", "/billing/own"})
    CHECK(said.find(part) != std::string::npos);
}

TEST_CASE("roles: every item of a transaction counts, in every branch") {
  const client_role role{{"/r"}, {"/w"}};
  const auto in_a_branch = [&](const transaction& branch) {
    transaction t;
    return judged(role,
                  p::commit{t.note("a", "b").expect("/r", 1).put("/w", "").otherwise(branch).encoded()});
  };
  transaction good, expects, compares, puts, erases, clears, owns;
  CHECK_FALSE(in_a_branch(good.expect_value("/r/a", "1").erase_below("/w/")));
  CHECK(in_a_branch(expects.expect_present("/w")) == errc::not_allowed);
  CHECK(in_a_branch(compares.expect_value("/secret", "guess")) == errc::not_allowed);
  CHECK(in_a_branch(puts.put("/r", "")) == errc::not_allowed);
  CHECK(in_a_branch(erases.erase("/w2")) == errc::not_allowed);
  CHECK(in_a_branch(clears.erase_below("/")) == errc::not_allowed);
  CHECK(in_a_branch(owns.owned_by(5).erase("/w")) == errc::not_allowed);
  CHECK_FALSE(judged(role, p::write{command_kind::put, "/w"}));
  CHECK(judged(role, p::write{command_kind::compare_exchange, "/w"}) == errc::not_allowed);
}

TEST_CASE("roles: nothing is allowed by default, and reading and writing everything is not administering") {
  const p::request_body administering[] = {p::backup{}, p::take_snapshot{}, p::change_members{},
                                           p::transfer_leadership{}};
  for (const p::request_body& asked : administering) {
    CHECK(judged({{"/"}, {"/"}}, asked) == errc::not_allowed);
    CHECK_FALSE(judged({{}, {}, true}, asked));
  }
  CHECK(judged({{}, {}, true}, p::get{"/a"}) == errc::not_allowed);
  CHECK(judged({{"/"}}, p::open_session{}) == errc::not_allowed);
  CHECK_FALSE(judged({}, p::status{}));

  client_access access;
  const tls_identity ann{"shop", {}, "ops", "ann"};
  CHECK(service::identify(access, nullptr)->rights->administer);
  CHECK(service::identify(access, &ann).error().code == errc::not_allowed);
  access.roles["ops"] = {};
  CHECK(service::identify(access, &ann)->actor == "ops/ann");
}

TEST_CASE("roles: a reader touches no session, a writer learns no revision, and a name fits into a note") {
  const client_role reader{{"/"}}, writer{{}, {"/"}};
  const p::request_body of_sessions[] = {p::keep_session{}, p::close_session{}};
  for (const p::request_body& asked : of_sessions) {
    CHECK(judged(reader, asked) == errc::not_allowed);
    CHECK_FALSE(judged(writer, asked));
  }
  CHECK_FALSE(judged(writer, p::write{command_kind::erase, "/a"}));
  CHECK(judged(writer, p::write{command_kind::compare_erase, "/a"}) == errc::not_allowed);

  // The changes of such a client would bear no name.
  client_access access;
  access.roles["ops"] = writer;
  const tls_identity latin_1{"shop", {}, "ops", "j\xfcrgen"};
  CHECK(service::identify(access, &latin_1).error().code == errc::bad_certificate);
}

TEST_CASE("roles: a session's proof needs the role, the id and a member's secret") {
  // The example of the paper that defines SipHash.
  CHECK(confman::detail::sip_hash(0x0706050403020100, 0x0f0e0d0c0b0a0908,
                                  std::string_view("\0\1\2\3\4\5\6\7\10\11\12\13\14\15\16", 15)) ==
        0xa129ca6149be45e5);
  configuration members;
  members.incoming = {{node_id(2), incarnation_id(77)}, {node_id(3), incarnation_id(88)}};
  const std::uint64_t proof = service::prove_session(members, "ops", 5);
  members.incoming.insert(members.incoming.begin(), {node_id(1), incarnation_id(66)});
  CHECK(service::is_proven(members, "ops", {5, proof}));
  CHECK_FALSE(service::is_proven(members, "other", {5, proof}));
  CHECK_FALSE(service::is_proven(members, "ops", {6, proof}));
  CHECK_FALSE(service::is_proven(members, "ops", {5, service::prove_session({}, "ops", 5)}));
}

TEST_CASE("options.clients that can't be meant are refused by name") {
  const auto refusal = [](auto change) {
    options o;
    o.self = 1;
    o.members = {{1, "127.0.0.1:1"}};
    o.directory = "data";
    change(o.clients);
    return validate(o).what;
  };
  const auto has = [](const std::string& text, const char* part) {
    return text.find(part) != std::string::npos;
  };
  CHECK(refusal([](client_access& c) {
          c.roles["a"] = client_role::everything();
          c.plain = client_role{};
        }).empty());
  CHECK(has(refusal([](client_access& c) { c.roles["a"].read = {"billing"}; }), "roles[\"a\"].read"));
  CHECK(has(refusal([](client_access& c) { c.roles["a"].write = {"/billing/*"}; }), "wildcard"));
  CHECK(has(refusal([](client_access& c) { c.plain = client_role{{""}}; }), "plain"));
  CHECK(has(refusal([](client_access& c) { c.roles[""] = {}; }), "options.clients.plain"));
  CHECK(has(refusal([](client_access& c) { c.time_percent = 0; }), "time_percent"));
  CHECK(has(refusal([](client_access& c) { c.max_leases = 100'000; }), "max_leases"));
  CHECK(has(refusal([](client_access& c) { c.idle_timeout = {}; }), "idle_timeout"));
}
