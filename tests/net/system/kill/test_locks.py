#!/usr/bin/env python3
"""Locks and announcements of real processes that are stopped, killed, busy, or restored from a backup.

  locks.py NODE_PROGRAM [--changes 8] [--case NAME]...
"""
import argparse
import concurrent.futures
import os
import shutil
import signal
import sys
import tempfile
import time
import traceback

from driver import LEADER, NODES, Cluster, role_of

sys.path.append(os.path.join(os.path.dirname(__file__), "..", "faults"))
from place import place  # noqa: E402

TIME_TO_LIVE = 2000  # ms; for those who are to lose a lock
SAFE_TIME_TO_LIVE = 4000  # ... and for those who aren't: this machine may have much else to do
LONG_TIME_TO_LIVE = 60_000  # ... and for those whose time isn't what a case is about
LATE = 2.0  # seconds that a busy machine may take for what follows when a time is over
CONTENDERS = 50
CASES = []


class Wrong(Exception):
    pass


def case(function):
    CASES.append(function)
    return function


def require(condition, what):
    if not condition:
        raise Wrong(what)


def ask(node, command, patience=20):
    """The words after "ok"."""
    answer = node.ask(command, patience)[-1]
    require(answer.startswith("ok"), f"member {node.identity}, {command}: {answer}")
    return answer.split()[1:]


def take(node, key="/lock", time_to_live=TIME_TO_LIVE):
    """The fence."""
    return int(ask(node, f"lock {key} {time_to_live}", 60)[0])


def left(node, key="/lock"):
    """For how many seconds the lock is certainly held."""
    return int(ask(node, f"held {key}")[0]) / 1000


def wait_until(condition, what, seconds=15):
    deadline = time.monotonic() + seconds
    while not condition():
        require(time.monotonic() < deadline, f"not within {seconds} s: {what}")
        time.sleep(0.01)


class Room:
    """A cluster, and threads that wait for its answers."""

    def __init__(self, program, directory, changes):
        self.program, self.directory, self.changes = program, directory, changes
        self.clusters = []
        self.pool = concurrent.futures.ThreadPoolExecutor(16)

    def start(self, *how):
        cluster = Cluster([self.program, *how], os.path.join(self.directory, str(len(self.clusters))))
        os.mkdir(cluster.directory)
        self.clusters.append(cluster)
        for i in NODES:
            cluster.start(i)
        return cluster

    def end(self, cluster):
        for i, code in zip(NODES, self.pool.map(lambda i: cluster.nodes[i].quit(), NODES)):
            require(code == 0, f"member {i} ended with {code} when its input ended")

    def close(self):
        for cluster in self.clusters:
            cluster.close()
        self.pool.shutdown()


def leader_of(cluster):
    found = []

    def leads():
        found[:] = [i for i in NODES if role_of(cluster, i) == LEADER]
        return len(found) == 1

    wait_until(leads, "one member leads")
    return found[0]


def leader_and_follower(cluster):
    leader = leader_of(cluster)
    return leader, next(i for i in NODES if i != leader)


def term_of(node):
    return int(ask(node, "status")[2])


def time_allowed(planned, elections):
    """Seconds until the lock of a silent process is free. Each new leader gives it its whole time again, and
    a busy machine has elections that nobody planned."""
    return (1 + max(0, elections - planned)) * (1.25 * TIME_TO_LIVE / 1000 + 0.5 * planned + LATE)


def stop_a_holder(room, cluster, stopped, other, elections):
    resource = os.path.join(cluster.directory, "resource")
    holder, other = cluster.nodes[stopped], cluster.nodes[other]
    first = take(holder)
    ask(holder, f"visit /lock {resource}")
    require(left(holder) > 0, "a new lock isn't held")
    term = term_of(other)
    holder.process.send_signal(signal.SIGSTOP)
    since = time.monotonic()
    until = since + 3 * TIME_TO_LIVE / 1000
    second = take(other, time_to_live=LONG_TIME_TO_LIVE)
    require(time.monotonic() <= max(until, since + time_allowed(elections, term_of(other) - term)),
            "the lock of a stopped process was not free in time")
    require(second > first, f"fence {second} comes after {first}")
    ask(other, f"visit /lock {resource}")
    time.sleep(max(0, until - time.monotonic()))
    # They wait at its input, so that they are the first thing it does.
    questions = [room.pool.submit(holder.ask, q) for q in ("held /lock", f"visit /lock {resource}") * 3]
    time.sleep(0.2)
    holder.process.send_signal(signal.SIGCONT)
    for question in questions:
        answer = question.result()[-1]
        require(answer == "ok 0" or answer.startswith("refused fence"),
                f"a process that was stopped for three times its time to live says '{answer}'")
    require(left(other) > 0, "the next holder lost the lock when the first one went on")
    ask(other, "release /lock")
    require(take(holder) > second, "fences grow")
    ask(holder, "release /lock")


@case
def a_stopped_holder_never_reaches_the_resource_again(room):
    cluster = room.start()
    leader, follower = leader_and_follower(cluster)
    stop_a_holder(room, cluster, follower, leader, 0)
    leader, follower = leader_and_follower(cluster)
    stop_a_holder(room, cluster, leader, follower, 1)
    room.end(cluster)


def change_leader(cluster, by_transfer):
    """By a transfer, or because it stands still for some election timeouts."""
    leader = leader_of(cluster)
    if by_transfer:
        cluster.nodes[leader].ask("transfer")
    else:
        cluster.nodes[leader].process.send_signal(signal.SIGSTOP)
        time.sleep(0.6)
        cluster.nodes[leader].process.send_signal(signal.SIGCONT)
        time.sleep(0.6)  # more often would be a process that hardly runs
    return leader_of(cluster) != leader


@case
def no_change_of_leader_costs_a_lock_or_a_turn(room):
    cluster = room.start()
    leader_of(cluster)
    resource = os.path.join(cluster.directory, "resource")
    for i in NODES:
        share = (CONTENDERS + i - 1) // len(NODES)
        ask(cluster.nodes[i], f"contend /lock {SAFE_TIME_TO_LIVE} {resource} {share}")
    # A new leader that took the time before it led for silence would end what is older than that.
    time.sleep(1.3 * SAFE_TIME_TO_LIVE / 1000)
    changes = tries = 0
    while changes < room.changes:
        changes += change_leader(cluster, tries % 3 != 2)
        tries += 1
        require(tries <= 3 * room.changes + 5, f"only {changes} changes of leader in {tries} tries")
        time.sleep(0.05)
    turns = []
    for words in room.pool.map(lambda i: ask(cluster.nodes[i], "cease", 60), NODES):
        require(":" not in words, " ".join(words).partition(": ")[2])
        turns += map(int, words)
    require(len(turns) == CONTENDERS, f"{len(turns)} contenders")
    require(min(turns) > 0 and max(turns) <= 2 * min(turns) + 2,
            f"the turns of {CONTENDERS} contenders: {sorted(turns)}")
    room.end(cluster)
    return f"{changes} changes, {sum(turns)} holders"


def kill_a_holder(room, cluster, killed, other, elections):
    holder, other = cluster.nodes[killed], cluster.nodes[other]
    first = take(holder)
    following = room.pool.submit(take, other, time_to_live=LONG_TIME_TO_LIVE)
    time.sleep(0.3)
    term = term_of(other)
    asked = time.monotonic()
    certain = asked + left(holder)
    holder.kill()
    second = following.result()
    now = time.monotonic()
    whole = TIME_TO_LIVE / 1000
    require(second > first, f"fence {second} comes after {first}")
    require(now >= certain + whole / 5,
            f"the next one had the lock {now - certain:.3f} s after the killed one could believe in it")
    require(now <= asked + time_allowed(elections, term_of(other) - term),
            f"the next one had the lock only {now - asked:.2f} s after its holder was killed")
    ask(other, "release /lock")
    cluster.start(killed)
    return f"{now - asked:.2f} s"


@case
def the_lock_of_a_killed_process_is_free_in_time(room):
    cluster = room.start()
    leader, follower = leader_and_follower(cluster)
    one = kill_a_holder(room, cluster, follower, leader, 0)
    leader, follower = leader_and_follower(cluster)
    two = kill_a_holder(room, cluster, leader, follower, 1)
    room.end(cluster)
    return f"after {one}, that of a leader after {two}"


@case
def a_process_that_starts_again_at_once_has_its_locks_and_new_announcements(room):
    cluster = room.start()
    leader, killed = leader_and_follower(cluster)
    watcher = cluster.nodes[leader]

    def services():
        return sorted(line.split()[3] for line in watcher.ask("dump")[:-1] if "/services/" in line)

    first = take(cluster.nodes[killed], time_to_live=60_000)
    ask(cluster.nodes[killed], "announce /services/a 60000 old-a")
    ask(cluster.nodes[killed], "announce /services/b 60000 old-b")
    wait_until(lambda: services() == ["old-a", "old-b"], "both announcements are there")
    cluster.nodes[killed].kill()
    cluster.start(killed)
    ask(cluster.nodes[killed], "announce /services/a 60000 new-a")
    second = take(cluster.nodes[killed], time_to_live=60_000)
    require(second > first, f"fence {second} comes after {first}")
    wait_until(lambda: services() == ["new-a"], "only the new announcement is there")
    time.sleep(1)
    require(services() == ["new-a"], f"the new announcement went with the old ones: {services()}")
    room.end(cluster)


@case
def fences_of_a_restored_cluster_are_higher_than_all_before(room):
    cluster = room.start()
    backup = os.path.join(room.directory, "backup")
    highest = take(cluster.nodes[1])  # the backup has it, too: in the new cluster its owner is gone
    ask(cluster.nodes[1], f"backup {backup}")  # another member may not have applied the lock yet
    for number in range(100):
        ask(cluster.nodes[2], f"put /more {number}")
    ask(cluster.nodes[1], "release /lock")
    for i in NODES:
        highest = max(highest, take(cluster.nodes[i]))
        ask(cluster.nodes[i], "release /lock")
    room.end(cluster)
    for name in ("second", "third"):  # of the same backup
        restored = room.start("--restore", backup, name)
        fence = take(restored.nodes[1])
        require(fence > highest, f"the {name} cluster has fence {fence}; there was {highest} before")
        highest = fence
        room.end(restored)


@case
def large_writes_cost_their_process_no_lock(room):
    cluster = room.start()
    _, follower = leader_and_follower(cluster)
    holder = cluster.nodes[follower]
    take(holder, time_to_live=SAFE_TIME_TO_LIVE)
    least, answers, write = SAFE_TIME_TO_LIVE / 1000, [], None
    began = time.monotonic()

    def written():
        return sum(answer.startswith("ok") for answer in answers)

    # On a busy machine a write may run out of time or meet an election. One at least has to get through; the
    # last one is cut off with the cluster.
    while time.monotonic() < began + 2 * SAFE_TIME_TO_LIVE / 1000 or not written():
        require(time.monotonic() < began + 120, f"no large write succeeded: {answers}")
        if write and write.done():
            answers.append(write.result()[-1])
            write = None
        write = write or room.pool.submit(holder.ask, "fill /large 128", 120)
        least = min(least, left(holder))
        require(least > 0, f"the lock was lost beside write {len(answers) + 1}")
        time.sleep(0.01)
    return f"{written()} of {len(answers)} writes succeeded, the lock had at least {least:.1f} s left"


def run(function, arguments):
    directory = tempfile.mkdtemp(prefix="confman-locks-", dir=place())
    room = Room(arguments.program, directory, arguments.changes)
    began = time.monotonic()
    problem = None
    try:
        said = function(room)
    except (Wrong, RuntimeError) as wrong:
        problem = str(wrong)
    except Exception:  # a fault of the test itself; the other cases still run
        problem = traceback.format_exc()
    finally:
        room.close()
    took = f"{function.__name__}, {time.monotonic() - began:.1f} s"
    if problem is None:
        shutil.rmtree(directory)
        print(f"ok {took}{': ' + said if said else ''}", flush=True)
    else:
        print(f"FAILED {took}: {problem}\n  kept: {directory}", flush=True)
    return problem is None


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("--changes", type=int, default=8, help="of leader, under contention")
    parser.add_argument("--case", action="append", choices=[c.__name__ for c in CASES])
    arguments = parser.parse_args()
    ends = [run(c, arguments) for c in CASES if not arguments.case or c.__name__ in arguments.case]
    print(f"{ends.count(True)} passed, {ends.count(False)} failed")
    return 1 if False in ends else 0


if __name__ == "__main__":
    sys.exit(main())
