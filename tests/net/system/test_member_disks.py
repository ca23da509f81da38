"""Real members and hosts keep their data when their disks are small, replaced, outdated or damaged."""

import os
import shutil
import signal
import time
from pathlib import Path

import pytest
from harness import PATIENCE, HostCluster, equal, eventually, require

MIB = 1 << 20
each_kind = pytest.mark.parametrize("kind", [{}, {"partitions": 4}], ids=["members", "hosts"])


def test_the_next_disk_is_replaced_as_soon_as_the_program_runs(cluster):
    c = cluster().start().wait_healthy()
    c.put("/billing/workers", "16")
    for i in (3, 2, 1, 3):
        c.wipe(i)
        c.start(i).members[i].wait_for("16 workers")
    c.wait_healthy()


def test_a_server_on_a_new_disk_waits_for_a_slow_election(cluster):
    c = cluster(ready_timeout="60s").start().wait_healthy()
    c.put("/billing/workers", "16")
    for member in c.members.values():
        member.wait_for("16 workers")
    leader, slow = c.leader(), c.followers()[0]
    c.signal(signal.SIGSTOP, slow)
    c.wipe(leader)
    c.start(leader, stored_timeout="100ms")  # It ends before the member has started.
    time.sleep(4)
    require("16 workers" not in c.log_of(leader), "the server runs without its vote:", c.log_of(leader))
    c.signal(signal.SIGCONT, slow)
    c.members[leader].wait_for("16 workers")


@pytest.mark.parametrize("by_the_advice", [False, True])
def test_an_old_image_of_the_only_voter_forms_no_second_cluster(cluster, by_the_advice):
    c = cluster()
    c.start(1, members=c.addresses[1]).members[1].wait_for("4 workers")
    c.put("/billing/workers", "16")
    c.stop(1)
    shutil.copytree(c.data(1), c.path("image"))
    c.start().wait_healthy()
    eventually(lambda: c("members", "list").out.count("voter") == 3, "the cluster has grown")
    c.put("/billing/workers", "17")
    c.kill(2, 3)
    c.wipe(1)
    os.rename(c.path("image"), c.data(1))
    c.start(1).members[1].wait_for("may be an old copy")
    c("get", "/billing/workers", "--timeout", "1s", code=3)
    c.start(2, 3).members[2].wait_for("17 workers")
    if by_the_advice:
        c.wipe(1)
        eventually(lambda: c("members", "remove", 1, "--yes", "--force", code=None).code == 0, "the removal")
        c.start(1, join=1).members[1].wait_for("17 workers")
    equal(c("get", "/billing/workers", "--address", c.addresses[2]).out, "17")


@each_kind
def test_a_small_map_does_not_fill_small_volumes(machine, cluster, kind):
    machines = [machine(f"billing-{i}", disk_mib=100) for i in range(3)]
    c = cluster(*machines, kind=HostCluster, **kind).start().wait_healthy()
    for _ in range(150):
        c.put("/large", bytes(MIB))
    c.require_running()
    machines[0].disk.fill()
    eventually(lambda: "free some space" in c("check", code=None).out, "check reports the low space")


@each_kind
def test_a_lost_end_of_the_log_is_refused_and_the_advice_works(cluster, kind):
    c = cluster(kind=HostCluster, **kind).start().wait_healthy()
    c.kill(2)
    eventually(lambda: c("put", "/a", "acknowledged", code=None).code == 0, "the write")
    c.kill(1)
    c.stop(3)
    segment = max(Path(c.data(3)).glob("log-*"))
    stored = segment.read_bytes()
    segment.write_bytes(stored[: stored.index(b"acknowledged")].ljust(len(stored), b"\0"))
    require(c.start(2, 3).members[3].wait(PATIENCE) != 0, "the short log is not refused")
    require("start those that are stopped" in c.members[3].output(), c.members[3].output())
    c.start(1)
    removal = ("hosts" if kind else "members", "remove", 3, "--yes", *(["--force"] if kind else []))
    eventually(lambda: c(*removal, code=None).code == 0, "the removal")
    c.wipe(3)
    c.start(3, join=1).wait_healthy()
    equal(c.value("/a"), "acknowledged")
