"""A function for each runbook of partitioned clusters, as in test_members.py.

At first, partition p is on the hosts p + 1, p + 2 and p + 3, counted round the founders.
"""

import pytest
from harness import equal, eventually, require

from .drills import FOUNDERS, HostDrill
from .sites import PATIENCE
from .troubles import SlowDisk

HANGS = 1_000_000  # milliseconds


def host_down(drill, signs, restart, all_clear):
    drill.begin()
    drill.site.freeze(3)
    drill.writer.goes_on()
    drill.follow(signs, restart, all_clear)


def host_lags(drill, signs, look, check):
    disk = SlowDisk(drill.site, 3)
    drill.begin()
    disk.takes(HANGS)
    drill.follow(signs, look)
    drill.writer.goes_on()
    disk.takes(0)
    drill.follow(check)


def host_cut_off(drill, signs, check):
    drill.begin()
    drill.site.cut(3, FOUNDERS)
    drill.follow(signs)
    require("has been silent" not in drill.news(3), "node3 blames the others")
    metrics = drill.site.metrics(3)
    require(not any(name.startswith("confman_host_up") for name in metrics), "its metrics blame them")
    drill.site.network.heal()
    drill.follow(check)


def under_replicated_partitions(drill, signs, remove, replace):
    drill.begin()
    drill.site.wipe(5)
    drill.follow(signs, remove, replace)
    drill.hosts = (1, 2, 3, 4, 6)


def partitions_unavailable(drill, signs, start):
    drill.begin()
    drill.site.kill(4, 5)
    drill.writer.goes_on(2)
    drill.follow(signs, start)


def recover_partitions(drill, plan, recover):
    drill.begin()
    with drill.writer.writing:  # The survivors get every write, so none may be lost.
        for n in (1, 3):
            eventually(lambda n=n: not drill.writer.missing_on(n, "--stale"), "a copy", PATIENCE)
        drill.site.wipe(4, 5)
    drill.follow(plan, recover)
    drill.hosts = (1, 2, 3)


def stalled_move(drill, signs, wait, remove):
    drill.begin()
    drill.site.cut(1, [4])  # Host 1 leads partition 0.
    drill.run("confman hosts move 0 1 4 --detach")
    drill.follow(signs)
    drill.site.network.heal()
    drill.follow(wait)
    drill.run("confman check --wait 1m")
    drill.site.cut(5, [4])
    drill.run("confman hosts move 4 5 4 --detach")
    drill.site.freeze(4)
    drill.follow(remove)
    drill.hosts = (1, 2, 3, 5)


def config_space_full(drill, signs, erase):
    drill.begin()
    drill.run(f"confman put /billing/report {'x' * 60_000} --space config")
    drill.follow(signs)
    status, _ = drill.site.shell(f"confman put /billing/more {'x' * 9000} --space config")
    require(status != 0, "no limit")
    drill.writer.goes_on()
    drill.follow(erase)
    drill.run(f"confman put /billing/more {'x' * 9000} --space config")


def mistaken_removal(drill, cancel, check, join):
    disk = SlowDisk(drill.site, 4)
    drill.begin(founders=(1, 2, 3, 4))
    with drill.writer.writing:  # Partition 0 must move to host 4, so the removal can't finish.
        disk.takes(HANGS)
        drill.run("confman hosts remove 3 --yes --detach")
    eventually(lambda: "leaving" in drill.run("confman hosts"), "the removal has begun", PATIENCE)
    drill.follow(cancel)
    disk.takes(0)
    drill.follow(check)
    drill.run("confman hosts remove 3 --yes")
    drill.follow(join)


def rolling_restart(drill, restart, check):
    drill.begin()
    for n in FOUNDERS:
        drill.follow(restart, node=n)
    drill.follow(check)
    for node in drill.site.up():
        log = drill.news(node)
        equal([word for word in ("no majority", "no leader", "cut off") if word in log], [], log)


ALL = [
    stalled_move,
    host_lags,
    under_replicated_partitions,
    mistaken_removal,
    rolling_restart,
    host_down,
    host_cut_off,
    partitions_unavailable,
    recover_partitions,
    config_space_full,
]


@pytest.mark.parametrize("runbook", ALL)
def test_runbook(runbook, options, directory, network, cleanup):
    HostDrill(options.build, directory, network, cleanup).perform(runbook)
