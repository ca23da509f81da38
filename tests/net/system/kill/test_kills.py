"""Kills members of a running cluster with SIGKILL, again and again under write load, and proves that no
acknowledged write was lost, that none of a survivor ends in doubt before its deadline or has two effects, and
that all members are equal in the end."""

import itertools
import random
import socket
import ssl
import threading
import time

import pytest
from harness import equal
from harness.proxy import endpoint

from .members import NODES, Gone, KillCluster

WRITERS = 6
OUTCOME_UNKNOWN = "6"  # confman::errc
DEADLINE = 5  # options::request_timeout, in seconds


class Ledger:
    """What was tried and what was acknowledged."""

    def __init__(self):
        self.lock = threading.Lock()
        self.tried = {}  # key -> values
        self.acknowledged = {}  # key -> [(index, value)]
        self.by_index = {}
        self.count = self.unknown = self.refused = 0
        self.problems = []

    def trying(self, key, value):
        with self.lock:
            self.tried.setdefault(key, set()).add(value)

    def done(self, key, value, index):
        with self.lock:
            self.count += 1
            self.acknowledged.setdefault(key, []).append((index, value))
            other = self.by_index.setdefault(index, (key, value))
            if other != (key, value):
                self.problems.append(f"two writes acknowledged at index {index}: {other}, {(key, value)}")


def write_load(number, cluster, ledger, stop, seed):
    """Writes until told to stop: a new key each, and now and then one that all writers share."""
    dice = random.Random(seed * 1000 + number)
    for i in itertools.count():
        if stop.is_set():
            return
        node = cluster.consoles[dice.choice(NODES)]
        key = f"/shared/{dice.randrange(20)}" if i % 4 == 0 else f"/writer/{number}/{i}"
        value = f"{number}.{i}." + "x" * dice.randrange(200)
        ledger.trying(key, value)
        begun = time.monotonic()
        try:
            words = node.ask(f"put {key} {value}")[-1].split(" ", 2)
        except Gone:
            with ledger.lock:
                ledger.unknown += 1
            time.sleep(0.01)
            continue
        except RuntimeError as error:
            with ledger.lock:
                ledger.problems.append(str(error))
            return
        if words[0] == "ok":
            ledger.done(key, value, int(words[2]))
        else:
            waited = time.monotonic() - begun
            with ledger.lock:
                ledger.refused += 1
                if words[1] == OUTCOME_UNKNOWN and waited < DEADLINE:
                    ledger.problems.append(f"{key} is in doubt after {waited:.2f} s at {node.identity}")


def wait_until_equal(cluster, seconds=30):
    """Revision and hash of every member, once all have applied the same; the dumps."""
    deadline = time.monotonic() + seconds
    while True:
        for node in cluster.consoles.values():
            node.ask("get /shared/0")
        dumps = {i: cluster.consoles[i].ask("dump", 60) for i in NODES}
        ends = {i: lines[-1] for i, lines in dumps.items()}
        if len({end.split()[1] for end in ends.values()}) == 1 or time.monotonic() > deadline:
            return ends, {i: lines[:-1] for i, lines in dumps.items()}
        time.sleep(0.2)


def verify(ledger, ends, dumps):
    problems = list(ledger.problems)
    if len(set(ends.values())) != 1:
        problems.append(f"the members differ: {ends}")
    for i in NODES[1:]:
        if dumps[i] != dumps[NODES[0]]:
            differing = set(dumps[i]) ^ set(dumps[NODES[0]])
            problems.append(
                f"{len(differing)} entries differ between members {NODES[0]} and {i}, "
                f"such as {sorted(differing)[:2]}"
            )
    for i in NODES:
        entries = {}
        for line in dumps[i]:
            _, key, revision, value = line.split(" ", 3)
            entries[key] = (int(revision), value)
        for key, writes in ledger.acknowledged.items():
            last, value = max(writes)
            if key not in entries:
                problems.append(f"member {i} lost {key}, acknowledged at index {last}")
                continue
            revision, found = entries[key]
            if revision < last:
                problems.append(f"member {i} has {key} of revision {revision}, but {last} was acknowledged")
            elif revision > last and len(ledger.tried[key]) == 1:
                problems.append(f"member {i} has {key} of revision {revision}, but it was written at {last}")
            elif revision == last and found != value:
                problems.append(f"member {i} has another value for {key} at revision {last}")
        for key, (_, value) in entries.items():
            if value not in ledger.tried.get(key, ()):
                problems.append(f"member {i} has a value for {key} that nobody wrote")
    return problems


def kill_loop(cluster, ledger, kills, dice):
    """Returns how many of the killed led, and the longest restart in seconds."""
    leaders, slowest = 0, 0.0
    for round_number in range(1, kills + 1):
        time.sleep(dice.uniform(0.05, 0.9))
        victim = dice.choice(NODES)
        leading = cluster.leading()
        if leading and dice.random() < 0.3:  # whose loss hurts most
            victim = leading[0]
        leaders += victim in leading
        cluster.consoles[victim].kill()
        time.sleep(dice.uniform(0, 0.5))
        begun = time.monotonic()
        cluster.start(victim)
        slowest = max(slowest, time.monotonic() - begun)
        if round_number % 10 == 0:
            with ledger.lock:
                print(
                    f"{round_number} kills, {leaders} of a leader; {ledger.count} writes acknowledged, "
                    f"{ledger.refused} ended with an error, {ledger.unknown} cut off",
                    flush=True,
                )
    return leaders, slowest


def check_tls(cluster):
    """Each member shows its own certificate: the run can't pass in plain text unnoticed."""
    context = ssl.create_default_context(cafile=cluster.path("certificates/ca.crt"))
    context.check_hostname = False
    for identity, address in cluster.addresses.items():
        with context.wrap_socket(socket.create_connection(endpoint(address), 10)) as connection:
            names = connection.getpeercert()["subjectAltName"]
        equal(names, (("URI", f"confman://kill/member/{identity}"),), f"the certificate of node {identity}")


@pytest.mark.on_disk
@pytest.mark.parametrize("tls, kills", [(False, 50), (True, 10)], ids=["plain", "tls"])
def test_no_acknowledged_write_is_lost(cluster, cleanup, options, tls, kills):
    kills, ledger, stop = options.rounds or kills, Ledger(), threading.Event()
    c = cluster(kind=KillCluster)
    if tls:
        c.make_certificates("certificates", *NODES, cluster="kill")
        c.member_prefix = ["env", "CONFMAN_KILL_CERTIFICATES=" + c.path("certificates")]
    c.start()
    if tls:
        check_tls(c)
    cleanup.callback(stop.set)
    loads = [(n, c, ledger, stop, options.seed) for n in range(WRITERS)]
    writers = [threading.Thread(target=write_load, args=load, daemon=True) for load in loads]
    for w in writers:
        w.start()
    leaders, slowest = kill_loop(c, ledger, kills, random.Random(options.seed))
    stop.set()
    for w in writers:
        w.join(30)
    assert not verify(ledger, *wait_until_equal(c))[:20]
    assert ledger.count >= 20 * kills, "the load was too light"
    c.finish()
    print(f"{kills} kills ({leaders} of a leader), slowest restart {slowest:.2f} s; {ledger.count} writes")
