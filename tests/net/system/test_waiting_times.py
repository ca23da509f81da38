"""Operators wait as little as possible. These tests make the slow ways too slow to succeed."""

import re
import time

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


def test_resets_of_one_followers_connections_do_not_depose_the_leader(cluster, machine):
    machines = [machine(f"billing-{i}") for i in range(3)]
    c = cluster(*machines, kind=ServerCluster, election_ms=60_000).begin()
    leader, follower = c.leader(), c.followers()[0]
    resets = "".join(
        f"add chain inet resets {hook} {{ type filter hook {hook} priority 0; }};"
        f"add rule inet resets {hook} ip {side} {c.machines[leader].address} ip protocol tcp "
        "tcp flags & rst == 0 reject with tcp reset;"
        for hook, side in [("input", "saddr"), ("output", "daddr")]
    )
    c.machines[follower].run("nft", "add table inet resets;" + resets)
    for workers in range(17, 20):  # The writes make both sides use their connections.
        c.change(workers)
    c.members[follower].wait_for(f"can't connect to node {leader}")
    c.machines[follower].run("nft", "delete table inet resets")
    c.change(20)
    shows(c.members[follower], "20 workers, values, ready, voting")
    assert {row[3] for row in c("status").rows()[1:4]} == {"1"} and c.leader() == leader


def test_a_put_without_a_majority_waits_once_in_the_old_format(cluster):
    c = cluster(kind=ServerCluster, keep_format=True, election_ms=60_000).begin()
    c.kill(*c.followers())
    began = time.monotonic()
    c("put", "/billing/workers", "17", "--timeout", "5s", code=3)
    assert time.monotonic() - began < 10
