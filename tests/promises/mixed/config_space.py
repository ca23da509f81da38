"""These scenarios use the config space beside older hosts. Those of 0.2.0 know only its shard map."""

import glob
import os
import re

from members import LONG_TTL_MS
from peers import Refused, equal, eventually, lead, require, there_and_back

SHAPE = {"partitions": 2, "replicas": 3, "snapshot_bytes": 1024}  # Only peer.cpp reads `snapshot_bytes`.
TIME_TO_LIVE = 10_000  # This is the minimum in milliseconds for an election timeout of a second.


def with_config(build):
    """Returns the same build with config_peer.cpp as its program."""
    return build._replace(peer=os.path.join(os.path.dirname(build.peer), "config_peer"))


def lead_config(hosts, wanted, new):
    """A host of 0.2.0 has no call that transfers this leadership, but it does so when it stops."""

    def leads():
        leader = int(hosts[1].status()["leader"])
        if leader in (0, wanted):
            return leader == wanted
        if hosts[leader].build != new:
            hosts[leader].restart(hosts[leader].build)
            return False
        try:
            hosts[leader]("transfer", wanted)
        except Refused:  # An election can interrupt the transfer.
            pass
        return False

    eventually(leads, f"{hosts[wanted]} leads the config space")


def all_rest(hosts):
    eventually(lambda: all(host.status()["awake"] == "0" for host in hosts), "all groups quiesce")


def under_an_old_leader(site, old, new):
    """The shard map passes through snapshots in both directions, and the old leader times the leases."""
    new = with_config(new)
    hosts = site.cluster("host", [old] * 3, **SHAPE)
    hosts[1]("put", "/partitioned", 1)
    for number in (1, 2):
        hosts[number].restart(new)
    lead_config(hosts, 1, new)
    for key in ("/a", "/shards/1", "/z", "/gone/1"):
        hosts[2]("config_put", key, 1)
    fence = hosts[1].number("lock", "/kept", TIME_TO_LIVE)
    hosts[1]("snapshot")
    eventually(lambda: int(hosts[1].status()["first"]) > 2, f"{hosts[1]} compacts its log")
    hosts[4] = site.node("host", 4, 4, join=1, **SHAPE).start(old).ready()
    equal(set(hosts[4].entries("list", "/")), {"/partitioned"})
    hosts[1]("rebalance")

    lead_config(hosts, 3, new)
    hosts[2].refuses("bad_option", "config_put", "/shards", "x")
    hosts[2].refuses("bad_option", "config_erase_below", "/")
    hosts[2]("config_erase_below", "/gone/")
    for i in range(8):
        hosts[2]("config_put", "/z", str(i) * 1000)
    hosts[2]("config_put", "/z", "u" * 600_000)  # This value is sent in pieces.
    abandoned = hosts[2].number("lock", "/abandoned", TIME_TO_LIVE)
    hosts[2].stop(kill=True)
    require(hosts[1].entries("config_list", "/abandoned"), "the lock has ended before its time")
    eventually(lambda: not hosts[1].entries("config_list", "/abandoned"), "the dead host's lock expires")
    equal(hosts[1].number("held"), fence)  # It is older, so the old leader has renewed it.
    require(hosts[1].number("lock", "/abandoned", TIME_TO_LIVE) > abandoned, "the fence has not grown")
    hosts[2].start(new).ready()

    lead_config(hosts, 3, new)
    snapshots = f"{hosts[3].options['directory']}/**/group-1-*"
    eventually(lambda: glob.glob(snapshots, recursive=True), f"{hosts[3]} takes a snapshot")
    hosts[5] = site.node("host", 5, 5, join=1, **SHAPE).start(new).ready()
    require(hosts[5].status()["snapshot"] != "0", hosts[5], "has received no snapshot")
    expected = hosts[1].entries("config_list", "/")
    equal({key for key in expected if not key.startswith("/abandoned")}, {"/a", "/shards/1", "/z"})
    require(hosts[5].entries("config_list", "/") == expected, hosts[5], "has another config space")
    equal(set(hosts[5].entries("list", "/")), {"/partitioned"})


def downgrade_until_the_format_is_raised(site, old, new):
    confman, new = site.command_line(new, [1]), with_config(new)
    hosts = site.cluster("host", [new] * 3, **SHAPE)
    for key in ("/a", "/z"):
        hosts[1]("config_put", key, 1)
    hosts[2]("snapshot")
    expected = hosts[1].entries("config_list", "/")

    # The old hosts change the shard map, and keep the keys that they know nothing about.
    for host in hosts.values():
        host.restart(old, kill=host is hosts[3])
    hosts[1]("put", "/partitioned", 1)
    for number in (2, 3):
        hosts[1]("prefer", 0, number)
    for host in hosts.values():
        host.restart(new)
    for host in hosts.values():
        require(host.entries("config_list", "/") == expected, host, "has another config space")
    eventually(lambda: len({host("config_hash")[0] for host in hosts.values()}) == 1, "the replicas agree")

    # The leader must notice a downgrade although its group is quiesced.
    lead_config(hosts, 1, new)
    all_rest(hosts.values())
    hosts[3].restart(old)
    all_rest([hosts[1], hosts[2]])
    said = confman("upgrade", "--yes", code=3).err  # Only the leader can ask a host of 0.2.0.
    equal((said, re.findall(r"(?:node|host|member) (\d)", said)), (said, ["3"]))
    equal(hosts[1].status()["format"], "2")

    hosts[3].restart(new)
    all_rest(hosts.values())
    confman("upgrade", "--yes")
    eventually(lambda: all(host.status()["format"] == "3" for host in hosts.values()), "the format is raised")
    all_rest(hosts.values())
    equal(set(hosts[3].entries("list", "/")), {"/partitioned"})


def rolling_upgrade_and_downgrade(site, old, new):
    """Hosts and command lines of both versions use the config space, while each version leads it in turn."""
    shells = {build.name: site.command_line(build, [1, 2, 3]) for build in (old, new)}
    old, new = with_config(old), with_config(new)
    hosts = site.cluster("host", [old] * 3, **SHAPE)
    shells["old"]("upgrade", "--yes")
    hosts[1]("put", "/partitioned", 1)
    expected = {}
    for step, (number, build, kill) in enumerate(there_and_back(old, new)):
        holder = hosts[number % 3 + 1]
        fence = holder.number("lock", f"/locks/{step}", LONG_TTL_MS)
        if not kill:
            hosts[number]("snapshot")
        hosts[number].restart(build, kill)
        lead(hosts, number)
        equal(holder.number("held"), fence)
        for host in hosts.values():
            key = f"/keys/{step}/{host.name}"
            expected[key] = (host.number("config_put", key, 1), "1")
        for name, confman in shells.items():
            key = f"/keys/{step}/{name}"
            expected[key] = (confman.put(key, "1", "--space", "config"), "1")
            confman("lock", f"/locks/{step}", "--wait", "0", "--", "true", code=1)
            equal(confman.value("/partitioned"), "1")
        for host in hosts.values():
            equal(host.entries("config_list", "/keys/"), expected)
        eventually(
            lambda: len({host("config_hash")[0] for host in hosts.values()}) == 1, "the replicas agree"
        )
