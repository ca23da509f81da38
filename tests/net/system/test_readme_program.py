"""The README's program keeps its setting up to date. The packages run their own build as TEST_BILLING."""

import signal
from pathlib import Path

from harness import eventually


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
    c = cluster().start()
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
