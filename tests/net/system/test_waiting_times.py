"""Operators wait as little as possible. These tests make the slow ways too slow to succeed."""

import re

from harness import eventually
from harness.servers import ServerCluster, shows


def test_a_killed_leader_is_replaced_before_any_election_timeout(cluster):
    c = cluster(kind=ServerCluster, election_ms=60_000).begin()
    c.kill(c.leader())
    c("put", "/billing/workers", "17", "--timeout", "20s")


def test_fleet_answers_a_terminal_at_once_and_tells_processes_apart(cluster):
    c = cluster(kind=ServerCluster).begin()
    pids = {str(member.pid) for member in c.members.values()}
    listing = "fleet", "--all", "--json"
    eventually(lambda: {one["pid"] for one in c(*listing).json()["processes"]} == pids, "the ids")
    assert {row[-1] for row in c("fleet", "--all").rows()[1:]} == pids
    assert set(re.findall(r":(\d+)", c("fleet").out)) == pids
    # Members that have just started wait for the reports of one that is down.
    c.kill(1, 2, 3)
    shows(c.start(1, 2).members[1], "values")
    assert b"warning" in c.terminal("fleet").end()
