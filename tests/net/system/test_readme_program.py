"""The README's program keeps its setting up to date. The packages run their own build as TEST_BILLING."""

import os
import re
import signal
from pathlib import Path

from harness import eventually, secret_of


def use(c, workers, nodes):
    for i in nodes:
        c.members[i].wait_for(rf"\b{workers} workers\b")


def change(c, workers, nodes):
    def put():
        done = c("put", "/billing/workers", workers, code=None)
        assert done.code in (0, 3, 4), done.err  # An election may interrupt the write.
        return done.code == 0

    eventually(put, "the write")
    use(c, workers, nodes)


def test_failover(cluster):
    c = cluster().use_secret(secret_of("billing")).start()
    use(c, 4, c.nodes)
    change(c, 16, c.nodes)
    survivors = c.followers()
    c.kill(*set(c.nodes) - set(survivors))
    change(c, 9, survivors)
    for i in survivors:
        assert c.stop(i) in (0, -signal.SIGTERM)


def test_a_cut_off_machine_catches_up(machine, network, cluster):
    first, *others = (machine(f"billing-{i}") for i in range(3))
    c = cluster(first, *others).start()
    change(c, 16, c.nodes)
    network.cut([pair for other in others for pair in ((first, other), (other, first))])
    change(c, 9, [2, 3])
    assert "9 workers" not in c.members[1].output()
    network.heal()
    use(c, 9, [1])


def test_an_error_of_the_disk_thread_names_the_variable(cluster):
    c = cluster().start().wait_healthy()
    c.kill(3)
    Path(c.data(3), "identity").unlink()
    assert c.start(3, kind="member").members[3].wait(20) == 1
    assert "start it with CONFMAN_JOIN" in c.members[3].output()


def test_sigterm_ends_a_container_that_waits_for_its_cluster(machine, cluster):
    c = cluster(*(machine(f"billing-{i}") for i in range(3)), ready_timeout="10m")
    c.member_prefix = ["unshare", "--pid", "--fork", "--kill-child"]
    container = c.start(1).members[1]
    container.wait_for("can't connect")
    os.kill(int(Path(f"/proc/{container.pid}/task/{container.pid}/children").read_text()), signal.SIGTERM)
    assert container.wait(20) == 128 + signal.SIGTERM


def test_quick_restarts_after_a_change_are_no_crash_loop(cluster):
    c = cluster().start().wait_healthy()
    change(c, 16, c.nodes)
    for _ in range(5):
        c.restart(3).members[3].wait_for("16 workers")
        assert "runs have each ended" not in c.members[3].output()
        eventually(lambda: handles_sigterm(c.members[3]), "the program waits for its signal")


def handles_sigterm(process):
    caught = re.search(r"SigCgt:\s*(\w+)", Path(f"/proc/{process.pid}/status").read_text())[1]
    return int(caught, 16) >> (signal.SIGTERM - 1) & 1


def test_a_lost_majority_is_explained_with_the_command(cluster):
    c = cluster(ready_timeout="1s").start().wait_healthy()
    c.wipe(1, 2)
    c.start(1).members[3].wait_for("permanently lost, `confman recover` creates")
