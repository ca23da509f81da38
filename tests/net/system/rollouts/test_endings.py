"""Values end servers of the README's form in each possible way, with and without a supervisor."""

import contextlib
import re
import threading
import time

import pytest
from harness import equal, eventually

from .servers import Servers

ENDS = ["abort", "throw", "return", "exit", "_exit"]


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


def test_readers_that_end_with_their_member_do_not_hold_the_rollout(cluster):
    c = cluster(kind=Servers)
    c.own = {i: ["ROBUST=1"] for i in (1, 3, 4)}
    c.begin(12).supervises = True
    code, said = c.roll_out("return now", stages="100%")
    assert code == 1 and "rolled back" in said, said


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
    (canary,) = eventually(
        lambda: [i for i in c.members if "uses start" in c.members[i].output()], "a canary"
    )
    with c.turn:
        c.watched.clear()
    c.restart(canary).members[canary].wait_for("this mode prevents the start")
    said = command.communicate(timeout=40)[1].decode()
    assert command.returncode == 1 and f"Restart host-{canary}" in said, said


def test_a_write_ends_a_crash_loop_within_the_limits_of_systemd(cluster):
    c = cluster(kind=Servers).begin(3)
    c.supervises, c.start_limit = True, 5
    time.sleep(11)  # The members note that they have survived this value.
    c("put", "/billing/mode", "abort now", "--timeout", "8s", code=None)
    eventually(lambda: set(c.deaths) == {1, 2, 3}, "all members have crashed")
    began = time.monotonic()
    eventually(lambda: c("put", "/billing/mode", "fine", "--timeout", "5s", code=None).code == 0, "the write")
    assert time.monotonic() - began < 30
    for i in c.nodes:
        eventually(lambda i=i: c.running(i) and "uses fine" in c.members[i].output(), "the member is back")


def test_members_with_a_long_back_off_meet_with_a_longer_wait(cluster):
    c = cluster(kind=Servers).begin(3)
    c.supervises = True  # A member that has missed the commit crashes only after another one has returned.
    c("put", "/billing/mode", "abort now", "--timeout", "8s", code=None)
    eventually(
        lambda: all("runs have each ended" in c.members[i].output() for i in c.nodes), "three crash loops"
    )
    with c.turn:
        c.supervises = False
        c.watched.clear()
    c.kill(*c.nodes)
    c.run(1, ready_timeout="10m")
    time.sleep(12)
    c.run(2, ready_timeout="10m")
    c.members[1].wait_for("'/billing/mode' has changed")
    c("put", "/billing/mode", "fine")
    for i in 1, 2:
        c.members[i].wait_for("uses fine")


def test_a_pipeline_restarts_the_canary_at_a_pause(cluster):
    c = cluster(kind=Servers).begin(5)
    for mode, code in (("start fails", 1), ("slow but fine", 0)):
        paused = c("put", "/billing/mode", mode, "--stages", "1,pause", "--bake", "5s")
        (number,) = re.findall(r"confman rollout continue (\d+)", paused.out)  # Trials have numbers too.
        equal((c.value("/billing/mode"), c("rollout", number, "--json").json()["state"]), ("calm", "paused"))
        c.wait_healthy()
        (canary,) = [i for i in c.members if f"uses {mode}" in c.members[i].output()]
        with c.turn:
            c.watched.clear()
        c.restart(canary).members[canary].wait_for(f"uses {mode}|prevents the start")
        c("rollout", "continue", number, code=code)
        if code:
            c.start(canary).members[canary].wait_for("started")
    equal(c.value("/billing/mode"), "slow but fine")

    later = c("put", "/billing/mode", "later", "--stages", "1,pause", "--detach", "--json").json()["id"]
    c("rollout", "continue", later, code=1).says("not at a pause")
