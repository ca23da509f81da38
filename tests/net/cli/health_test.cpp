// What status and check say of a cluster, from made-up answers.
#include <doctest/doctest.h>

#include <string>

#include "cluster/health.hpp"
#include "text/text.hpp"
#include "text/views.hpp"
#include "usage.hpp"

namespace confman::cli {
namespace {

using namespace std::chrono_literals;

// Voters that are well; node 1 leads.
struct made_up : survey {
  explicit made_up(std::uint64_t voters = 3) {
    now = 1'000'000'000s;
    configuration all;
    for (std::uint64_t i = 1; i <= voters; ++i)
      all.incoming.push_back({node_id(i), {}, "h:" + std::to_string(i)});
    for (const member& m : all.incoming) {
      member_report& r = reports.emplace_back(member_report{m.address, {}, {}, "shop", "0.2.0", 77, 10});
      r.node.id = m.id;
      r.node.leader = node_id(1);
      r.node.term = term_t(4);
      r.node.last = r.node.applied = log_index(10);
      r.node.members = all;
      r.figures.keys = 2;
      if (m.id == node_id(1)) continue;
      peer_metrics& seen = reports[0].figures.peers.emplace_back();
      seen.id = m.id;
      seen.match = log_index(10);
      seen.connected = seen.healthy = true;
    }
    reports[0].node.role = role::leader;
  }

  member_report& of(std::size_t id) { return reports[id - 1]; }
  peer_metrics& seen(std::size_t id) { return reports[0].figures.peers[id - 2]; }
  void silence(std::size_t id) { of(id) = {of(id).address, failure(errc::unreachable)}; }

  // A line for each.
  [[nodiscard]] std::string said(finding::result which = finding::result::problem) const {
    std::string lines;
    for (const finding& f : examine(*this))
      if (f.is == which) lines += f.text + '\n';
    return lines;
  }
};

TEST_CASE("cli: a cluster that is well has no problem, and each check says so") {
  const made_up c;
  CHECK(c.said().empty());
  std::vector<std::string_view> checks;
  for (const finding& f : examine(c)) checks.push_back(f.check);
  CHECK(checks == split(check_names, ' '));
  CHECK(status_view(c, false) ==
        "ID  ADDRESS  ROLE      TERM  REVISION  LAG  KEYS  MAP  LOG  SNAPSHOT  VERSION\n"
        "1   h:1      leader    4     10        -    2     0B   0B   0B        0.2.0\n"
        "2   h:2      follower  4     10        0    2     0B   0B   0B        0.2.0\n"
        "3   h:3      follower  4     10        0    2     0B   0B   0B        0.2.0\n");
}

TEST_CASE("cli: members that are silent or behind") {
  made_up c;
  SUBCASE("one is gone, before the leader has given up on it") {
    c.silence(3);
    c.seen(3).connected = false;
    CHECK(c.said() ==
          "node 3 does not answer at h:3; one more failure stops all writes\n2 of 3 voters work: one more "
          "failure loses the "
          "quorum\n");
  }
  SUBCASE("of five") {
    c = made_up(5);
    c.silence(3);
    c.seen(3).healthy = false;
    CHECK(c.said() == "node 3 does not answer at h:3\n");
    c.of(3).silent = {errc::bad_certificate, "status: h:3: its certificate has expired"};
    CHECK(c.said() == "node 3 does not answer at h:3 (its certificate has expired)\n");
    c.of(3).silent.what = "status: node 3 (h:3): its certificate has expired";
    CHECK(c.said() == "node 3 does not answer at h:3 (its certificate has expired)\n");
  }
  SUBCASE("only this machine can't reach it") {
    c.silence(3);
    CHECK(c.said() ==
          "node 3 does not answer at h:3, but the leader hears from it: check the network from this machine "
          "to that member\n");
  }
  SUBCASE("only the leader can't") {
    c.seen(2).healthy = false;
    c.seen(2).silence = 12s;
    CHECK(c.said().starts_with("node 2 runs, but the leader hasn't heard from it for 12 s"));
  }
  SUBCASE("lag") {
    c.seen(2).lag_entries = 1'200'000;
    c.seen(2).lag = 40ms;
    CHECK(c.said().empty());
    c.seen(2).lag = 190s;
    CHECK(c.said() == "node 2 is 1.2 million entries behind, and has been lagging for 3 min\n");
    c.seen(2).match = {};
    CHECK(c.said() == "node 2 is behind, and has been lagging for 3 min\n");
  }
  SUBCASE("no majority") {
    c.silence(1);
    c.silence(2);
    c.of(3).node.leader = {};
    CHECK(c.said().starts_with(
        "there is no leader, so nothing can be written: 1 of 3 voters answer, and 2 are needed. Start"));
  }
  SUBCASE("a majority, but no leader") {
    c.of(1).node.role = role::candidate;
    CHECK(c.said().starts_with("there is no leader, although enough voters answer"));
  }
  SUBCASE("without a leader no further failure is needed to stop the writes") {
    c.of(1).node.role = role::candidate;
    c.silence(3);
    CHECK(c.said().find("node 3 does not answer at h:3\n") != std::string::npos);
  }
  SUBCASE("two voters") {
    CHECK(made_up(2).said() ==
          "with 2 voters, any failure stops all writes: use three voters to tolerate one failure\n");
  }
  SUBCASE("a removed member still runs") {
    for (member_report& r : c.reports) r.node.members.incoming.pop_back();
    CHECK(c.said().find("node 3 is running at h:3 but is not a member") != std::string::npos);
  }
}

TEST_CASE("cli: voters that have lost their data answer, but are no majority") {
  made_up c;
  c.of(1).node.role = role::candidate;
  for (member_report& r : c.reports) r.node.leader = {};
  c.of(2).node.refused_by = c.of(3).node.refused_by = node_id(1);
  CHECK(c.said().starts_with("no leader can be elected, because 2 of 3 voters lost their data"));
  CHECK(c.said().find("Majority lost") != std::string::npos);
  CHECK(c.said().find("join again") == std::string::npos);
}

TEST_CASE("cli: the members' states") {
  made_up c;
  SUBCASE("hashes count only at one revision") {
    c.of(2).state_hash = 78;
    CHECK(
        c.said().starts_with("the members hold different keys at revision 10: node 1 and node 3 have hash"));
    c.of(2).hash_revision = 9;
    CHECK(c.said().empty());
    CHECK(c.said(finding::result::skipped).find("different revisions") != std::string::npos);
  }
  SUBCASE("a wiped member is not compared, and has no lag that is known") {
    c.of(3).node.refused_by = node_id(1);
    c.of(3).state_hash = c.of(3).hash_revision = c.of(3).figures.keys = 0;
    c.of(3).node.applied = {};
    CHECK(c.said(finding::result::ok).find("2 members hold the same 2 keys") != std::string::npos);
    CHECK(status_view(c, false).find("follower  4     0         -") != std::string::npos);
  }
  SUBCASE("a member that waits for its replacement says so itself") {
    c.of(3).node.refused_by = node_id(1);
    c.of(3).node.problem = {errc::no_leader, "it has asked the leader"};
    CHECK(c.said() == "node 3 reports: it has asked the leader\n");
    CHECK(status_view(c, false).find(c.said()) != std::string::npos);
  }
  SUBCASE("only a hash that is withheld needs another role") {
    for (member_report& r : c.reports) r.state_hash = 0;  // of a revision before the first key
    CHECK(c.said(finding::result::skipped).find("role") == std::string::npos);
    c.of(2).hides_hash = true;
    CHECK(c.said(finding::result::skipped).find("needs a role") != std::string::npos);
  }
}

TEST_CASE("cli: disks, bounds, certificates and versions") {
  made_up c;
  SUBCASE("disk") {
    c.of(2).figures.disk_sync_duration.add(100ms, 495);
    c.of(2).figures.disk_sync_duration.add(101ms, 5);
    CHECK(c.said().empty());
    c.of(2).figures.disk_sync_duration.add(20s);
    CHECK(c.said().starts_with(
        "the disk of node 2 is slow: since the member started, 6 of 501 syncs took longer than 100 ms"));
  }
  SUBCASE("space and damage") {
    c.of(3).figures.disk_is_damaged = true;
    CHECK(c.said().starts_with("node 3 is replacing a damaged file"));
    c.of(2).figures.disk_is_low = true;
    c.of(2).figures.disk_free_bytes = 3 << 20;
    CHECK(c.said().starts_with("the volume of node 2 has only 3"));
  }
  SUBCASE("bounds") {
    queue_use& writes = c.of(3).figures.queues[static_cast<std::size_t>(queue_kind::writes)];
    writes = {89, 100};
    CHECK(c.said().empty());
    writes = {90, 100};
    CHECK(c.said().starts_with("the queue \"writes\" of node 3 holds 90, and its limit is 100"));
  }
  SUBCASE("certificates") {
    c.of(1).figures.certificate_expiry = c.now + 15 * 24h;
    c.of(2).figures.certificate_expiry = c.now + 13 * 24h;
    c.of(3).figures.authority_expiry = c.now - 3h;
    CHECK(c.said() ==
          "the certificate of node 2 expires in 13 days: renew it\n"
          "a CA that node 3 trusts expired 3 h ago, and new connections fail: renew it\n");
  }
  SUBCASE("a short-lived certificate is a problem in the last quarter of its lifetime") {
    c.of(2).figures.certificate_expiry = c.now + 7h;
    c.of(2).certificate_issued = c.now - 17h;
    CHECK(c.said().empty());
    c.now += 2h;
    CHECK(c.said() == "the certificate of node 2 expires in 5 h: renew it\n");
    c.of(2).certificate_issued = c.now - 300 * 24h;
    c.of(2).figures.certificate_expiry = c.now + 15 * 24h;
    CHECK(c.said().empty());
  }
  SUBCASE("so is a short-lived CA") {
    c.of(2).figures.authority_expiry = c.now + 7h;
    c.of(2).authority_issued = c.now - 17h;
    CHECK(c.said().empty());
    c.now += 2h;
    CHECK(c.said() == "a CA that node 2 trusts expires in 5 h: renew it\n");
  }
  SUBCASE("versions") {
    c.of(3).version = "0.3.0";
    CHECK(c.said() ==
          "the versions differ: node 1 and node 2 have 0.2.0; node 3 has 0.3.0. Finish the upgrade\n");
  }
}

TEST_CASE("cli: through a port-forward, the other members are what the one that answers knows of them") {
  made_up c;
  const auto forward_to = [&c](std::size_t id) {
    member_report reached = c.of(id);
    reached.address = "localhost:1";
    for (std::size_t i = 1; i <= 3; ++i) c.silence(i);
    c.reports.push_back(reached);
  };
  const auto shows = [&c](const char* text) { return status_view(c, false).find(text) != std::string::npos; };
  SUBCASE("the leader") {
    forward_to(1);
    CHECK(c.said().empty());
    CHECK(shows("can't reach node 2 and node 3, but the leader, node 1, hears from them"));
    CHECK(c.said(finding::result::ok).find("no disk is slow (1 of 3 members checked)") != std::string::npos);
    c.reports.back().figures.peers[1].healthy = false;
    CHECK(c.said().starts_with("node 3 does not answer at h:3, and node 1 gets no timely answers from it"));
  }
  SUBCASE("a follower") {
    for (const std::uint64_t id : {1u, 3u}) {
      peer_metrics& peer = c.of(2).figures.peers.emplace_back();
      peer.id = node_id(id);
      peer.connected = true;
    }
    forward_to(2);
    member_report& witness = c.reports.back();
    CHECK(c.said().empty());
    CHECK(c.leader_id() == node_id(1));
    CHECK(shows("1   h:1      leader    -"));
    CHECK_FALSE(shows("silent"));
    CHECK(c.said(finding::result::ok).find("may fail") == std::string::npos);
    witness.figures.peers[1].connected = false;
    CHECK(
        c.said().starts_with("node 3 does not answer at h:3, and node 2 has no connection to it; one more"));
    witness.node.leader = {};
    CHECK(c.said().starts_with("node 2 knows no leader, so it accepts no writes: either"));
    CHECK(c.said().find("writes fail") == std::string::npos);
  }
}

TEST_CASE("cli: members that all wait to join have one problem, which names the cause") {
  made_up c;
  for (member_report& r : c.reports) r.node = {}, r.node.id = node_id(1), r.figures = {};
  CHECK(c.said() == waiting_to_join(node_id(1)) + '\n');
  CHECK(c.said(finding::result::ok).empty());
}

TEST_CASE("cli: a CA rotation is finished when all members and lease holders use the new CA") {
  made_up c;
  for (member_report& r : c.reports) r.authority_id = 7;
  c.rotated_to = 7;
  CHECK(c.said().empty());
  SUBCASE("holders remain") {
    c.of(1).holders_on_other_authority = 1300;
    CHECK(c.said().find("lease holders have 1,300 connections on the old CA") != std::string::npos);
    CHECK(c.said().find("If a key was stolen") != std::string::npos);
  }
  SUBCASE("a member was forgotten") {
    c.of(2).authority_id = 6;
    CHECK(c.said().find("have different CAs") != std::string::npos);
  }
  SUBCASE("a member is too old to say") {
    c.of(3).authority_id = 0;
    CHECK(c.said().find("is unknown") != std::string::npos);
  }
  // Several CAs may be in use permanently.
  c.rotated_to.reset();
  CHECK(c.said().empty());
}

TEST_CASE("cli: check waits for lease holders while they reconnect, and not for those that never will") {
  using verdict = standby_observer::verdict;
  made_up c;
  standby_observer holders;
  const auto at = [&](std::chrono::seconds time, std::uint64_t leases, std::uint64_t at_third) {
    for (member_report& r : c.reports) r.client_leases = leases, r.renewed_here = 700;
    c.reports.back().renewed_here = at_third;
    return holders.observe(c, std::chrono::steady_clock::time_point(time));
  };
  CHECK(at(0s, 1000, 600) == verdict::settled);
  CHECK(at(1s, 1000, 0) == verdict::undecided);
  SUBCASE("they return") {
    CHECK(at(8s, 1000, 100) == verdict::undecided);
    CHECK(at(15s, 1000, 100) == verdict::reconnecting);
    c.holders_reconnect = true;
    CHECK(
        c.said().starts_with("clients hold 1,000 leases, but lack 500 connections to a second member: they"));
    CHECK(at(16s, 1000, 499) == verdict::reconnecting);
    CHECK(at(17s, 1000, 500) == verdict::settled);
  }
  SUBCASE("a few new leases have not been renewed yet") {
    for (member_report& r : c.reports) r.client_leases = 3, r.renewed_here = 0;
    CHECK(holders.observe(c, std::chrono::steady_clock::time_point(2s)) == verdict::settled);
  }
  SUBCASE("they reach only one member, and come and go") {
    CHECK(at(4s, 990, 0) == verdict::undecided);
    CHECK(at(8s, 1010, 10) == verdict::undecided);
    CHECK(at(9s, 1000, 0) == verdict::settled);
    CHECK(c.said().empty());
  }
  SUBCASE("the observation starts again after a member was away") {
    const member_report away = c.of(2);
    c.silence(2);
    CHECK(at(5s, 1000, 0) == verdict::settled);
    c.of(2) = away;
    CHECK(at(20s, 1000, 0) == verdict::undecided);
  }
  SUBCASE("a single member") {
    c = made_up(1);
    CHECK(at(2s, 1000, 1000) == verdict::settled);
  }
}

TEST_CASE("status warns of members without TLS beyond loopback, and calls the cluster healthy") {
  made_up c;
  CHECK(status_view(c, false).find("TLS") == std::string::npos);
  c.of(1).plain_beyond_loopback = c.of(3).plain_beyond_loopback = true;
  const std::string warning = "node 1 and node 3 serve clients without TLS on a non-loopback address";
  CHECK(status_view(c, false).find("\nwarning: " + warning) != std::string::npos);
  CHECK(status_view(c, true).find(R"("healthy":true,"problems":[],"warnings":[{"text":")" + warning) !=
        std::string::npos);
  CHECK(c.said().empty());
}

TEST_CASE("status warns of quotas that differ, which is no problem during a rolling restart") {
  made_up c;
  const auto set_quota = [&c](std::size_t id, std::uint64_t bytes) {
    c.of(id).figures.queues[static_cast<std::size_t>(queue_kind::state)].bound = bytes;
  };
  set_quota(1, 1 << 20);
  set_quota(3, 1 << 20);
  REQUIRE(warnings(c).size() == 1);
  CHECK(warnings(c)[0].starts_with("max_state_bytes differs: node 1 and node 3 have 1.0 MiB; node 2 has no"));
  CHECK(c.said().empty());
  set_quota(2, (1 << 20) + 1);
  CHECK(warnings(c).size() == 1);
  set_quota(2, 1 << 20);
  CHECK(warnings(c).empty());
}

}  // namespace
}  // namespace confman::cli
