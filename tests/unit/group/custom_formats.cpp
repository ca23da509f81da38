// A custom transport that negotiates nothing connects members of different releases. tests/formats runs these
// tests again with one format more.
#include <doctest/doctest.h>

#include <cstdint>
#include <ostream>
#include <string>
#include <system_error>
#include <utility>
#include <variant>

#include "confman/transaction.hpp"
#include "unit/group/mixed_cluster.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

constexpr auto custom_link = mixed_cluster::link::custom;

// Returns the outcome of a write that needs format 2.
std::error_code write_in_format_2(mixed_cluster& c) {
  transaction t;
  t.put("/a", "1").put("/b", "2");
  return c.write(c.leader(), transaction_command(t.encoded()));
}

// Checks that all members answer and accept writes, and that the leader does not change.
void check_serving(mixed_cluster& c) {
  c.tick(100);
  const std::uint64_t leader = c.leader();
  const term_t term = c[leader]->core().term();
  for (std::uint64_t id = 1; id <= c.size(); ++id) CHECK_FALSE(c.put(id));
  const std::size_t rejected = c.rejected;
  c.tick(100);
  CHECK(c.rejected == rejected);
  for (std::uint64_t id = 1; id <= c.size(); ++id) {
    CHECK(c[id]->core().leader() == node_id(leader));
    CHECK(c[id]->core().term() == term);
  }
  c.check_equal();
}

message from_peer(cluster_id cluster, message_body body) {
  return {cluster, group_id(1), node_id(2), node_id(1), incarnation_id(5), term_t(4), std::move(body)};
}

message to_peer(term_t term, message_body body) {
  return {cluster_id(7), group_id(1), node_id(1), node_id(2), incarnation_id(6), term, std::move(body)};
}

}  // namespace

TEST_CASE("custom transport: members of 0.1.0 and 0.2.0 are upgraded one by one, and reject no message") {
  for (const format_number old : {format_number{1}, format_number{2}})
    for (std::uint64_t first = 0; first < 4; ++first) {
      CAPTURE(old);
      CAPTURE(first);
      mixed_cluster c(3, 1, old, custom_link);
      check_serving(c);
      for (std::uint64_t i = 0; i < 4; ++i) {
        if (old == 1) CHECK(write_in_format_2(c) == errc::format_unsupported);
        if (old == 2 && i == first) CHECK_FALSE(write_in_format_2(c));
        CHECK(c[c.leader()].map.format() <= old);
        const std::uint64_t id = (first + i) % 4 + 1;
        c.stop(id);
        CHECK_FALSE(c.put(c.leader()));
        c.upgrade(id, newest_format);
        check_serving(c);
      }
      CHECK_FALSE(write_in_format_2(c));
      check_serving(c);
      CHECK(c[c.leader()].map.format() == std::max<format_number>(2, unasked_format));
      CHECK(c.rejected == 0);
    }
}

TEST_CASE("custom transport: members are downgraded one by one, and the format stays where it is") {
  for (const format_number old : {format_number{1}, format_number{2}})
    for (std::uint64_t first = 0; first < 4; ++first) {
      CAPTURE(old);
      CAPTURE(first);
      if (old == 1 && unasked_format > 1) continue;  // Such a release leaves format 1 by itself.
      mixed_cluster c(3, 1, old, custom_link);
      for (std::uint64_t id = 1; id <= 4; ++id) c.upgrade(id, 2);
      if (old == 2) CHECK_FALSE(write_in_format_2(c));
      check_serving(c);
      for (std::uint64_t i = 0; i < 4; ++i) {
        c.start((first + i) % 4 + 1, old);
        check_serving(c);
        if (old == 1) CHECK(write_in_format_2(c) == errc::format_unsupported);
        CHECK(c[c.leader()].map.format() == old);
      }
    }
}

TEST_CASE("custom transport: an old candidate gets the vote of a member that has heard no old release") {
  for (const format_number old : {format_number{1}, format_number{2}}) {
    CAPTURE(old);
    mixed_cluster c(3, 0, old, custom_link);
    const std::uint64_t leader = c.leader(), behind = leader % 3 + 1, ahead = behind % 3 + 1;
    c.stop(behind);
    CHECK_FALSE(c.put(leader));
    c.stop(leader);
    c.upgrade(behind, newest_format);
    CHECK(c.leader() == ahead);
    CHECK_FALSE(c.put(behind));
  }
}

TEST_CASE("custom transport: voters that have voted unequally often still try a format in the same term") {
  for (const format_number old : {format_number{1}, format_number{2}}) {
    CAPTURE(old);
    mixed_cluster c(5, 0, old, custom_link);
    const std::uint64_t leader = c.leader(), ahead = leader % 5 + 1, early = ahead % 5 + 1,
                        late = early % 5 + 1, spare = late % 5 + 1;
    c.stop(early);
    c.stop(late);
    CHECK_FALSE(c.put(leader));
    c.stop(leader);
    c.stop(spare);
    c.upgrade(early, newest_format);
    c.upgrade(late, newest_format);
    message earlier = to_peer(term_t(1), vote_response{});
    earlier.to = node_id(ahead);
    CHECK(c.formats(early).sending(earlier));
    CHECK(c.leader() == ahead);
    CHECK_FALSE(c.put(late));
  }
}

TEST_CASE("custom transport: a leader that does not know the cluster's time sends 0.2.0 a clock of zero") {
  confman::detail::peer_formats formats;
  message m = to_peer(term_t(4), heartbeat{log_index(1), 9});
  REQUIRE(formats.sending(m));
  gather_buffer bytes;
  encode_message(m, bytes);
  CHECK(bytes.size() == encoded_message_size(m, 2));
  CHECK(std::get<heartbeat>(m.body).clock == 0);
  CHECK(std::get<heartbeat>(decode_message(bytes.str())->body).clock == 0);
}

TEST_CASE("custom transport: the messages of another cluster change no peer's format") {
  confman::detail::peer_formats formats;
  formats.start(cluster_id(7));
  message announcing = from_peer(cluster_id(8), heartbeat{log_index(1), std::uint64_t{2} << 56});
  message old = from_peer(cluster_id(8), heartbeat{log_index(1), 9});
  old.reads = 1;
  for (message* m : {&announcing, &old}) {
    formats.received(*m);
    CHECK(m->reads == 0);
  }
  message answer = to_peer(term_t(4), heartbeat_response{9});
  REQUIRE(formats.sending(answer));
  CHECK(answer.reads == 2);
  CHECK(std::get<heartbeat_response>(answer.body).round == 9);
}

#if defined(CONFMAN_NEXT_FORMAT)
TEST_CASE("custom transport: a leader that wraps tcp_transport raises the format when its peers read it") {
  mixed_cluster c(3, 0, 2);
  c.upgrade(1, newest_format);
  c.start(2, newest_format);
  // Member 1 must lead, because another leader could raise the format instead.
  for (std::uint64_t other = c.leader(); other != 1; other = c.leader())
    c.start(other, other == 2 ? newest_format : format_number{2});
  check_serving(c);
  CHECK(c[1].map.format() <= 2);
  c.start(3, newest_format);
  check_serving(c);
  CHECK(c.leader() == 1);
  CHECK(c[1].map.format() == newest_format);
}

TEST_CASE("custom transport: the decoder reports no format that an old sender may lack") {
  const auto shown = [](message_body body, format_number written) {
    gather_buffer bytes;
    encode_message(to_peer(term_t(4), std::move(body)), bytes, written);
    CHECK(decode_message(bytes.str(), newest_format)->reads == decode_message(bytes.str())->reads);
    return decode_message(bytes.str())->reads;
  };
  CHECK(shown(heartbeat_response{9}, 1) == 1);
  CHECK(shown(heartbeat_response{9}, 2) == 2);
  CHECK(shown(heartbeat{}, 2) == 2);
  CHECK(shown(heartbeat{}, 3) == 2);
  CHECK(shown(heartbeat{}, 4) == 2);
  CHECK(shown(heartbeat{}, 5) == 5);
}

TEST_CASE("custom transport: members that announce format 2 move to the next format, and one goes back") {
  mixed_cluster c(3, 0, 2, custom_link);
  for (std::uint64_t id = 1; id <= 3; ++id) c.upgrade(id, 2);
  for (const std::uint64_t id : {1U, 2U}) {
    c.upgrade(id, newest_format);
    check_serving(c);
  }
  CHECK(c.rejected == 0);
  c.upgrade(2, 2);
  check_serving(c);
  CHECK(c[c.leader()].map.format() == 2);
  for (const std::uint64_t id : {2U, 3U}) c.upgrade(id, newest_format);
  c.with_marker = 0;
  check_serving(c);
  CHECK(c[c.leader()].map.format() == newest_format);
  CHECK(c.with_marker > 0);
}
#endif
