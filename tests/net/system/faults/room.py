"""A scenario runs in a room, which has its members, its clients, its judge and its random numbers."""

import contextlib
import os
import random
import signal

import pytest
from harness import DaemonCluster, built, equal

from .clients import Load
from .judge import Judge

ELECTION_MS = 500
# The members take snapshots and compact their logs all the time, so that faults hit those too.
BUSY_LOG = {"snapshot_entries": 500, "tail_entries": 100}


class FaultCluster(DaemonCluster):
    """A member that ends by itself fails the test."""

    def home(self, i):
        return self.path(f"node{i}")

    def data(self, i):
        return os.path.join(self.home(i), "data")

    def majority(self):
        return len(self.nodes) // 2 + 1

    def kill(self, *nodes):
        self.require_running(*nodes)
        super().kill(*nodes)

    def cut(self, pairs):
        self.machines[1].network.cut((self.machines[a], self.machines[b]) for a, b in pairs)

    def heal(self):
        self.cut([])

    def finish(self):
        self.signal(signal.SIGTERM, *self.nodes)
        for i in self.nodes:
            equal(self.members[i].wait(30), 0, f"the exit status of node {i}")


class Room:
    def __init__(self, make_cluster, cleanup, directory, options, rounds):
        self.make_cluster, self.cleanup, self.directory, self.options = (
            make_cluster,
            cleanup,
            directory,
            options,
        )
        self.rounds, self.dice = options.rounds or rounds, random.Random(options.seed)
        self.judge = Judge(built(options.build, "confman_check"), directory)
        self.disks = cleanup.enter_context(
            contextlib.ExitStack()
        )  # They are unmounted after the members end.

    def cluster(self, machine=None, **given):
        """Only members on machines can be partitioned."""
        nodes = range(1, self.options.nodes + 1)
        machines = [machine(f"node{i}") for i in nodes if machine]
        given |= {"cluster": "faults", "election_ms": ELECTION_MS, "request_timeout_ms": 1500}
        return self.make_cluster(*machines, kind=FaultCluster, nodes=nodes, **given)

    def load(self, cluster, **how):
        """Waits for a leader, and returns the running load once it makes progress."""
        cluster.leader()
        load = Load(cluster, self.directory, seed=self.options.seed, **how)
        self.cleanup.callback(load.end)
        load.start().wait_progress()
        return load

    def start(self, cluster, **how):
        """Starts the members and their load."""
        return self.load(cluster.start(), **how)

    def finish(self, cluster, load, *flags):
        """Judges the history, prints its figures and stops the members."""
        print(f"slowest progress {load.slowest:.1f} s; {self.judge.check(cluster, load, *flags)}")
        cluster.finish()

    def keep(self, disk):
        self.disks.callback(disk.close)
        return disk


def scenario(rounds, smoke_rounds=0):
    """Gives the room its rounds with and without --thorough."""
    counts = [
        pytest.param(
            (rounds, smoke_rounds), id="rounds", marks=[] if smoke_rounds else [pytest.mark.thorough]
        )
    ]
    return pytest.mark.parametrize("room", counts, indirect=True)
