"""Values end servers of the README's form in each possible way, with and without a supervisor."""

import contextlib
import threading
import time

import pytest
from harness import Cluster, built, equal, eventually

ENDS = ["abort", "throw", "return", "exit", "_exit"]


class Servers(Cluster):
    """Processes 1 to 3 are the members. With `supervises`, a process that ends is started again."""

    supervises, start_limit = False, None

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, election_ms=1000, **options)
        self.own, self.starts, self.deaths, self.watched = {}, {}, [], set()
        self.turn, self.over = threading.RLock(), threading.Event()
        self.supervisor = threading.Thread(target=self.supervise)

    def __exit__(self, *details):
        self.over.set()
        if self.supervisor.is_alive():
            self.supervisor.join()
        super().__exit__(*details)

    def command(self, i, **options):
        variables = [word for word in super().command(i, **options) if word.startswith("CONFMAN_")]
        identity = [f"CONFMAN_ID={i}"] if i in self.nodes else []
        own = [f"CONFMAN_HOST_NAME=host-{i}", *self.own.get(i, ())]
        return ["env", *variables, *identity, *own, built(self.build, "confman_ending_server")]

    def run(self, *numbers, **options):
        with self.turn:
            for i in numbers:
                self.starts.setdefault(i, []).append(time.monotonic())
                self.start(i, **options).watched.add(i)

    def begin(self, size):
        self.supervisor.start()
        for first in range(1, size + 1, 20):
            self.run(*(batch := range(first, min(first + 20, size + 1))))
            for i in batch:
                self.members[i].wait_for("started")
        self("put", "/billing/mode", "calm", "--wait", "30s")
        eventually(lambda: self("fleet", "--json").json()["live"] == size, "all processes report")
        return self

    def supervise(self):
        while not self.over.wait(0.1):
            with self.turn:
                for i in [i for i in self.watched if not self.running(i)]:
                    self.watched.remove(i)
                    self.deaths.append(i)
                    recent = [at for at in self.starts[i] if at > time.monotonic() - 10]
                    if self.supervises and len(recent) < (self.start_limit or len(recent) + 1):
                        self.run(i)

    def deploy(self, i):
        with self.turn:
            self.watched.remove(i)
        equal(self.stop(i), 0, "the exit status after SIGTERM")
        self.run(i)
        self.members[i].wait_for("started")

    def roll_out(self, mode, stages="1,25%,100%", bake="2s"):
        command = self.spawn("put", "/billing/mode", mode, "--stages", stages, "--bake", bake)
        said = command.communicate(timeout=150)[1].decode()
        return command.returncode, said


def sizes_and(usual, *others):
    """The usual run takes each way to end once. --thorough takes all combinations."""
    return [
        pytest.param(size, *other, marks=[] if (size, *other) in usual else [pytest.mark.thorough])
        for size in (3, 8, 200)
        for other in others
    ]


USUAL = [(3, "throw", True), (3, "return", True), (3, "exit", False), (8, "exit", True), (8, "return", False)]


@pytest.mark.parametrize(
    "size, end, supervises", sizes_and(USUAL, *((end, on) for end in ENDS for on in (False, True)))
)
def test_a_value_that_is_fatal_for_all(cluster, size, end, supervises):
    c = cluster(kind=Servers).begin(size)
    c.supervises = supervises
    code, said = c.roll_out(f"{end} now")
    assert code == 1 and "rolled back in stage 1" in said, said
    assert ("signal" in said) == (end in ("abort", "_exit")), said
    time.sleep(1)
    assert 1 <= len(c.deaths) <= (3 if end in ("return", "exit") else 1), c.deaths
    equal(c.value("/billing/mode"), "calm")


@pytest.mark.parametrize("size, end", sizes_and([(8, "return")], *((end,) for end in ENDS)))
def test_a_value_that_is_fatal_for_a_quarter(cluster, size, end):
    c = cluster(kind=Servers)
    c.own = {i: ["ROBUST=1"] for i in range(1, size + 1) if i % 4 != 2}
    c.begin(size).supervises = True
    code, said = c.roll_out(f"{end} now")
    assert code == 1 and "rolled back" in said, said
    equal(c.value("/billing/mode"), "calm")


@contextlib.contextmanager
def beside(work):
    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        thread.join()


def test_good_values_pass_during_deployments_and_beside_jobs(cluster, options):
    c = cluster(kind=Servers).begin(8)
    c.supervises = True
    for job in 9, 10:
        c.own[job] = ["JOB_MS=1500"]
        c.run(job)
    eventually(lambda: min(c.deaths.count(job) for job in (9, 10)) >= 2, "each job has run twice")

    def deployment():
        for i in range(1, 9):
            time.sleep(0.5)
            c.deploy(i)

    for number in range(20 if options.thorough else 2):
        with beside(deployment):
            code, said = c.roll_out(f"good {number}")
        assert code == 0, said
        time.sleep(10)  # Two deployments in quick succession make servers look like jobs.


def test_a_restarted_canary_tests_a_start(cluster):
    c = cluster(kind=Servers).begin(5)
    command = c.spawn("put", "/billing/mode", "start fails", "--stages", "1,100%", "--bake", "20s")
    (canary,) = eventually(lambda: [i for i in c.members if "uses start" in c.members[i].output()], "a canary")
    with c.turn:
        c.watched.clear()
    c.restart(canary).members[canary].wait_for("this mode prevents the start")
    said = command.communicate(timeout=40)[1].decode()
    assert command.returncode == 1 and f"Restart host-{canary}" in said, said


def test_a_write_ends_a_crash_loop_within_the_limits_of_systemd(cluster):
    c = cluster(kind=Servers).begin(3)
    c.supervises, c.start_limit = True, 5
    time.sleep(11)  # The members note that they have survived this value.
    c("put", "/billing/mode", "abort now", "--timeout", "3s", code=None)
    eventually(lambda: set(c.deaths) == {1, 2, 3}, "all members have crashed")
    began = time.monotonic()
    eventually(lambda: c("put", "/billing/mode", "fine", "--timeout", "5s", code=None).code == 0, "the write")
    assert time.monotonic() - began < 30
    for i in c.nodes:
        eventually(lambda i=i: c.running(i) and "uses fine" in c.members[i].output(), "the member is back")


def test_members_with_a_long_back_off_meet_with_a_longer_wait(cluster):
    c = cluster(kind=Servers).begin(3)
    c("put", "/billing/mode", "abort now", "--timeout", "3s", code=None)
    for _ in range(3):
        eventually(lambda: not c.watched, "all members have crashed")
        c.run(*c.nodes)
    eventually(lambda: not c.watched, "all members have crashed")
    c.run(1, ready_timeout="10m")
    c.members[1].wait_for("'/billing/mode' has changed")
    time.sleep(12)
    c.run(2, ready_timeout="10m")
    c("put", "/billing/mode", "fine")
    for i in 1, 2:
        c.members[i].wait_for("uses fine")


def test_a_readers_write_gets_a_trial(cluster, process):
    c = cluster(kind=Servers).begin(3)
    writer = process(*c.command(4), "/billing/shards", "3", "/billing/shrads", "4", "/billing/shards", "6")
    writer.wait_for("started")
    said = writer.output().splitlines()
    equal([line for line in said if line in ("refused", "written")], ["refused", "refused", "written"])
    equal(c.value("/billing/shards"), "6")
