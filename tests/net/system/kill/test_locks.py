"""Locks and announcements of real processes that are stopped, killed, busy, or restored from a backup."""

import concurrent.futures
import time

import pytest
from harness import eventually, require

from .members import NODES, KillCluster

TIME_TO_LIVE = 2000  # ms; for those who are to lose a lock
SAFE_TIME_TO_LIVE = 4000  # ... and for those who aren't: this machine may have much else to do
LONG_TIME_TO_LIVE = 60_000  # ... and for those whose time isn't what a case is about
LATE = 2.0  # seconds that a busy machine may take for what follows when a time is over
CONTENDERS = 50


@pytest.fixture
def pool(cleanup):
    """Its threads wait for answers."""
    return cleanup.enter_context(concurrent.futures.ThreadPoolExecutor(16))


@pytest.fixture
def c(pool, cluster):
    """It ends before the pool, so that no thread keeps waiting."""
    return cluster(kind=KillCluster).start()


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


def leader_and_follower(cluster):
    leader = cluster.leader()
    return leader, next(i for i in NODES if i != leader)


def term_of(node):
    return int(ask(node, "status")[2])


def time_allowed(planned, elections):
    """Seconds until the lock of a silent process is free. Each new leader gives it its whole time again, and
    a busy machine has elections that nobody planned."""
    return (1 + max(0, elections - planned)) * (1.25 * TIME_TO_LIVE / 1000 + 0.5 * planned + LATE)


def stop_a_holder(pool, cluster, stopped, other, elections):
    resource = cluster.path("resource")
    holder, other = cluster.consoles[stopped], cluster.consoles[other]
    first = take(holder)
    ask(holder, f"visit /lock {resource}")
    require(left(holder) > 0, "a new lock isn't held")
    term = term_of(other)
    with holder.process.paused():
        since = time.monotonic()
        until = since + 3 * TIME_TO_LIVE / 1000
        second = take(other, time_to_live=LONG_TIME_TO_LIVE)
        require(
            time.monotonic() <= max(until, since + time_allowed(elections, term_of(other) - term)),
            "the lock of a stopped process was not free in time",
        )
        require(second > first, f"fence {second} comes after {first}")
        ask(other, f"visit /lock {resource}")
        time.sleep(max(0, until - time.monotonic()))
        # They wait at its input, so that they are the first thing it does.
        questions = [pool.submit(holder.ask, q) for q in ("held /lock", f"visit /lock {resource}") * 3]
        time.sleep(0.2)
    for question in questions:
        answer = question.result()[-1]
        require(
            answer == "ok 0" or answer.startswith("refused fence"),
            f"a process that was stopped for three times its time to live says '{answer}'",
        )
    require(left(other) > 0, "the next holder lost the lock when the first one went on")
    ask(other, "release /lock")
    require(take(holder) > second, "fences grow")
    ask(holder, "release /lock")


def test_a_stopped_holder_never_reaches_the_resource_again(c, pool):
    leader, follower = leader_and_follower(c)
    stop_a_holder(pool, c, follower, leader, 0)
    leader, follower = leader_and_follower(c)
    stop_a_holder(pool, c, leader, follower, 1)
    c.finish()


def change_leader(cluster, by_transfer):
    """By a transfer, or because it stands still for some election timeouts."""
    leader = cluster.leader()
    if by_transfer:
        cluster.consoles[leader].ask("transfer")
    else:
        with cluster.members[leader].paused():
            time.sleep(0.6)
        time.sleep(0.6)  # more often would be a process that hardly runs
    return cluster.leader() != leader


def test_no_change_of_leader_costs_a_lock_or_a_turn(c, pool, options):
    c.leader()
    resource = c.path("resource")
    for i in NODES:
        share = (CONTENDERS + i - 1) // len(NODES)
        ask(c.consoles[i], f"contend /lock {SAFE_TIME_TO_LIVE} {resource} {share}")
    # A new leader that took the time before it led for silence would end what is older than that.
    time.sleep(1.3 * SAFE_TIME_TO_LIVE / 1000)
    changes, tries, wanted = 0, 0, options.rounds or 8
    while changes < wanted:
        changes += change_leader(c, tries % 3 != 2)
        tries += 1
        require(tries <= 3 * wanted + 5, f"only {changes} changes of leader in {tries} tries")
        time.sleep(0.05)
    turns = []
    for words in pool.map(lambda i: ask(c.consoles[i], "cease", 60), NODES):
        require(":" not in words, " ".join(words).partition(": ")[2])
        turns += map(int, words)
    require(len(turns) == CONTENDERS, f"{len(turns)} contenders")
    require(
        min(turns) > 0 and max(turns) <= 2 * min(turns) + 2,
        f"the turns of {CONTENDERS} contenders: {sorted(turns)}",
    )
    c.finish()
    print(f"{changes} changes, {sum(turns)} holders")


def kill_a_holder(pool, cluster, killed, other, elections):
    holder, other = cluster.consoles[killed], cluster.consoles[other]
    first = take(holder)
    following = pool.submit(take, other, time_to_live=LONG_TIME_TO_LIVE)
    time.sleep(0.3)
    term = term_of(other)
    asked = time.monotonic()
    certain = asked + left(holder)
    holder.kill()
    second = following.result()
    now = time.monotonic()
    whole = TIME_TO_LIVE / 1000
    require(second > first, f"fence {second} comes after {first}")
    require(
        now >= certain + whole / 5,
        f"the next one had the lock {now - certain:.3f} s after the killed one could believe in it",
    )
    require(
        now <= asked + time_allowed(elections, term_of(other) - term),
        f"the next one had the lock only {now - asked:.2f} s after its holder was killed",
    )
    ask(other, "release /lock")
    cluster.start(killed)
    return f"{now - asked:.2f} s"


def test_the_lock_of_a_killed_process_is_free_in_time(c, pool):
    leader, follower = leader_and_follower(c)
    one = kill_a_holder(pool, c, follower, leader, 0)
    leader, follower = leader_and_follower(c)
    two = kill_a_holder(pool, c, leader, follower, 1)
    c.finish()
    print(f"after {one}, that of a leader after {two}")


def test_a_process_that_starts_again_at_once_has_its_locks_and_new_announcements(c):
    leader, killed = leader_and_follower(c)
    watcher = c.consoles[leader]

    def services():
        return sorted(line.split()[3] for line in watcher.ask("dump")[:-1] if "/services/" in line)

    first = take(c.consoles[killed], time_to_live=60_000)
    ask(c.consoles[killed], "announce /services/a 60000 old-a")
    ask(c.consoles[killed], "announce /services/b 60000 old-b")
    eventually(lambda: services() == ["old-a", "old-b"], "both announcements are there", 15)
    c.consoles[killed].kill()
    c.start(killed)
    ask(c.consoles[killed], "announce /services/a 60000 new-a")
    second = take(c.consoles[killed], time_to_live=60_000)
    require(second > first, f"fence {second} comes after {first}")
    eventually(lambda: services() == ["new-a"], "only the new announcement is there", 15)
    time.sleep(1)
    require(services() == ["new-a"], f"the new announcement went with the old ones: {services()}")
    c.finish()


def test_fences_of_a_restored_cluster_are_higher_than_all_before(c, cluster):
    backup = c.path("backup")
    highest = take(c.consoles[1])  # the backup has it, too: in the new cluster its owner is gone
    ask(c.consoles[1], f"backup {backup}")  # another member may not have applied the lock yet
    for number in range(100):
        ask(c.consoles[2], f"put /more {number}")
    ask(c.consoles[1], "release /lock")
    for i in NODES:
        highest = max(highest, take(c.consoles[i]))
        ask(c.consoles[i], "release /lock")
    c.finish()
    for name in ("second", "third"):  # of the same backup
        restored = cluster(kind=KillCluster, before=("--restore", backup, name)).start()
        fence = take(restored.consoles[1])
        require(fence > highest, f"the {name} cluster has fence {fence}; there was {highest} before")
        highest = fence
        restored.finish()


def test_large_writes_cost_their_process_no_lock(c, pool):
    _, follower = leader_and_follower(c)
    holder = c.consoles[follower]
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
        write = write or pool.submit(holder.ask, "fill /large 128", 120)
        least = min(least, left(holder))
        require(least > 0, f"the lock was lost beside write {len(answers) + 1}")
        time.sleep(0.01)
    print(f"{written()} of {len(answers)} writes succeeded, the lock had at least {least:.1f} s left")
