"""Membership changes reach the leader through a load balancer, and say how far they have got."""

import itertools
import signal
import time

from harness import Proxy, equal, eventually
from harness.proxy import endpoint
from harness.servers import ServerCluster


class Balancer(Proxy):
    """It gives each connection to the next of its targets."""

    def __init__(self, targets, address):
        self.targets = itertools.cycle(targets)
        super().__init__(targets[0], address)

    target = property(lambda self: endpoint(next(self.targets)), lambda *_: None)


def test_changes_through_a_load_balancer(machine, network, cluster, cleanup):
    c = cluster(*(machine(f"billing-{i}") for i in range(3)), kind=ServerCluster).begin()
    laptop = machine("laptop")
    network.cut([(laptop, member) for member in c.machines.values()])
    for priority in range(2, 6):
        # The first connection never reaches the leader.
        order = [c.addresses[i] for i in (*c.followers(), c.leader())]
        balancer = cleanup.enter_context(Balancer(order, "10.0.0.254:0"))
        c.prefix = laptop.prefix
        c("members", "priority", preferred := 1 + priority % 3, priority, "--address", balancer.address)
        c.prefix = []
        eventually(lambda i=preferred: c.leader() == i, "the member with the highest priority leads")


def test_an_addition_whose_leader_is_deposed_is_in_doubt(cluster):
    c = cluster().start().wait_healthy()
    followers, began = c.followers(), time.monotonic()
    adding = c.spawn("members", "add", 4, "127.0.0.1:1", "--timeout", "6s")
    eventually(lambda: "learner" in c("members").out, "the learner is added")
    c.signal(signal.SIGKILL, *followers)
    equal(adding.wait(20), 4, "the exit code")
    assert time.monotonic() - began < 11
