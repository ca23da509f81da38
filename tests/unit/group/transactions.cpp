// When a cluster of different builds takes transactions, and what it says until then.
#include <doctest/doctest.h>

#include <ostream>
#include <string>

#include "confman/transaction.hpp"
#include "unit/group/mixed_cluster.hpp"

using namespace confman;
using namespace confman::detail;
using namespace confman::testing;

namespace {

std::string changing(const std::string& key) {
  transaction t;
  t.put(key, "1").put(key + "/too", "1");
  return t.encoded();
}
std::error_code commit(mixed_cluster& c, std::uint64_t on, const std::string& key) {
  return c.write(on, transaction_command(changing(key)));
}
bool says(const mixed_cluster& c, const char* text) {
  return c.why.find(text) != std::string::npos;
}

}  // namespace

TEST_CASE("with an old member transactions are refused, by name, and work once it is upgraded") {
  mixed_cluster c(3, 1);
  CHECK_FALSE(c.put(c.leader()));
  for (const std::uint64_t id : {1u, 2u, 4u}) c.start(id, 2);
  c.tick(40);
  if (c.leader() == 3) {  // the old one follows
    c.stop(3);
    c.tick(60);
    c.start(3, 1);
    c.tick(40);
  }
  REQUIRE(c.leader() != 3);
  for (const std::uint64_t on : {1u, 2u, 4u}) {  // on the leader, and through it
    CAPTURE(on);
    CHECK(commit(c, on, "/early") == errc::format_unsupported);
    CHECK(says(c, "upgrade member 3 to confman 0.2.0 or later, and keep the data directory"));
  }
  for (std::uint64_t on = 1; on <= 4; ++on) CHECK_FALSE(c.put(on));
  CHECK(c[1].map.format() == 1);
  c.start(3, 2);
  c.tick(200);
  CHECK(c[1].map.format() == 1);  // nothing was committed that the old build can't read
  for (std::uint64_t on = 1; on <= 4; ++on) {
    const std::string key = "/" + std::to_string(on) + "/late";
    CHECK_FALSE(commit(c, on, key));
    c.tick(5);
    for (std::uint64_t at = 1; at <= 4; ++at) {
      CHECK(c[at].value(key) == "1");
      CHECK(c[at].map.get(key)->modify_revision() == c[at].map.get(key + "/too")->modify_revision());
      CHECK_FALSE(c[at].value("/early"));
    }
  }
  CHECK(c[1].map.format() == 2);
  c.check_equal();
}

TEST_CASE("an old leader can't say why, so that the member that was asked does") {
  mixed_cluster c(3, 0);
  const std::uint64_t first = c.leader(), other = first % 3 + 1;
  c.start(other, 2);
  c.tick(20);
  REQUIRE(c.leader() == first);
  CHECK(commit(c, other, "/a") == errc::format_unsupported);
  CHECK(says(c, ("on member " + std::to_string(first)).c_str()));
}

TEST_CASE("who uses no transaction can go back to the old build, whatever the others run") {
  mixed_cluster c(3, 0, 2);
  CHECK_FALSE(c.put(c.leader()));
  c.tick(200);
  const log_index before = c[1]->core().log().last_index();
  c.tick(100);
  CHECK(c[1]->core().log().last_index() == before);
  for (const std::uint64_t id : {1u, 2u, 3u}) {
    c.start(id, 1);
    c.tick(60);
    for (std::uint64_t on = 1; on <= 3; ++on) CHECK_FALSE(c.put(on));
  }
  c.check_equal();
  CHECK(c.refused.empty());
}

TEST_CASE("the first transaction waits for members that are just starting, not for one that is away") {
  mixed_cluster c(3, 0, 2);
  const std::uint64_t first = c.leader();  // has perhaps heard from one of the others alone
  CHECK_FALSE(commit(c, first, "/first"));
  CHECK(c[first].map.format() == 2);

  mixed_cluster away(3, 0, 2);
  const std::uint64_t lost = away.leader() % 3 + 1;
  away.stop(lost);
  away.tick(100);
  CHECK(commit(away, away.leader(), "/a") == errc::format_unsupported);
  CHECK(says(away, ("member " + std::to_string(lost) + " is unreachable, so start it or remove it").c_str()));
  away.start(lost, 2);
  away.tick(60);
  CHECK_FALSE(commit(away, lost, "/a"));
  away.stop(lost);  // from now on that is no matter
  away.tick(100);
  CHECK_FALSE(commit(away, away.leader(), "/b"));
}

TEST_CASE("an old build that comes back after a transaction stops or is refused, and is told what to start") {
  mixed_cluster c(3, 0, 2);
  CHECK_FALSE(commit(c, c.leader(), "/a"));
  c.tick(20);
  c.start(3, 1);
  c.tick(60);
  REQUIRE_FALSE(c.refused.empty());
  CHECK(c.refused.front().code == errc::protocol_mismatch);
  CHECK_FALSE(c.put(c.leader() == 3 ? 1 : c.leader()));
  c.start(3, 2);
  c.tick(60);
  c.check_equal();
}
