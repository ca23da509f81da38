"""Members of different platforms form one cluster."""

import itertools
import os

from .model import ODD_KEYS, Load, Model
from .processes import (Process, Refused, expect, expect_equal, expect_refusal, member_words, new_address,
                        wait_for)

ELECTION_MS = 1200
LARGE_BYTES = 300_000  # more than one entry of the log has
PARTITIONS = 4


class Team:
    """Processes by their ids, each with a member or a host."""

    def __init__(self, run, platforms, kind):
        self.run, self.kind = run, kind
        self.name = f"mixed-{os.getpid()}"
        self.platforms = dict(enumerate(platforms, 1))
        self.addresses = {i: new_address() for i in self.platforms}
        self.founders = dict(self.addresses)
        self.model = Model()
        self.parts = {}
        # Some platforms may have zstd and others not; then nobody may compress.
        self.compress = all(p.zstd for p in platforms)

    def directory(self, i):
        return os.path.join(self.run.directory, f"Grüße 日本 {i}", "the data")

    def start(self, *ids):
        for i in ids:
            self.parts[i] = getattr(Process(self.run, self.platforms[i]), self.kind)
        for i in ids:
            words = member_words(self.platforms[i], self.name, i, self.directory(i),
                                 {**self.founders, i: self.addresses[i]}, ELECTION_MS,
                                 join=i not in self.founders, compress=self.compress)
            self.parts[i].open(*([PARTITIONS] if self.kind == "host" else []), *words)
        for i in ids:
            self.parts[i]("ready")
            expect(os.listdir(self.directory(i)), f"{self.parts[i]} has its files elsewhere")

    def add(self, platform):
        i = len(self.platforms) + 1
        self.platforms[i], self.addresses[i] = platform, new_address()
        self.start(i)
        return i

    def different(self):
        """One founder of each platform."""
        return list({self.platforms[i].name: i for i in self.founders}.values())

    def after(self, i):
        return i % len(self.founders) + 1

    def compare(self):
        first, *others = self.parts.values()
        listed = self.model.compare_keys(first)  # also what the model can't know, such as exact timestamps
        for part in others:
            expect_equal(self.model.compare_keys(part), listed, f"{part} and {first}")
        if self.kind == "member":
            for part in self.parts.values():
                self.model.compare_history(part)
                self.model.compare_settings(part)
            # It covers sessions, too, which end by themselves.
            wait_for("equal hashes", lambda: len({p.number("hash") for p in self.parts.values()}) == 1)

    def kill_under_load(self, i):
        others = [part for part in self.parts.values() if part is not self.parts[i]]
        load = Load([(self.model, part) for part in self.parts.values()])
        try:
            load.goes_on(self.parts.values())
            self.parts[i].process.kill()
            load.goes_on(others)
        finally:
            load.end(self.parts[i].process)
        self.start(i)
        self.model.write_some(self.parts[i])
        self.compare()

    def finish(self):
        for part in self.parts.values():
            part("stop")
            part.process.finish()


# --- config_map ---


def lead(cluster, i):
    def leads():
        leader = cluster.parts[i].number("status")
        if leader not in (0, i):
            try:
                cluster.parts[leader]("hand_over", i)
            except Refused:
                pass  # on a loaded machine it takes too long at times
        return all(part.number("status") == i for part in cluster.parts.values())

    wait_for(f"{cluster.parts[i]} leads", leads)


def writes(cluster):
    model = cluster.model
    for part in cluster.parts.values():
        part("watch", "/data/")
    for i, part in cluster.parts.items():
        lead(cluster, i)
        for writer in cluster.parts.values():
            model.write_some(writer, LARGE_BYTES if writer is cluster.parts[cluster.after(i)] else 0)
        model.write_settings(part)
        cluster.compare()
    for part in cluster.parts.values():
        model.compare_history(part, whole=True)
        model.compare_watch(part, 0)


def write_once(model, part, session):
    """Returns a function that repeats the write through another member, where it must have no effect."""
    key = b"/once/%d" % next(model.rounds)
    words = ("once", session, 1, key, "1")
    model.acknowledged(key, b"1", revision := part.number(*words))
    return lambda other: expect_equal(other.number(*words), revision, f"a write repeated through {other}")


def sessions(cluster):
    for i, part in cluster.parts.items():
        repeat = write_once(cluster.model, cluster.parts[cluster.after(i)], part.number("session"))
        for other in cluster.parts.values():
            repeat(other)
    cluster.compare()


def pass_lock(first, second, fence=0):
    """Returns the fence of the second."""
    held = first.number("lock", "/locks/a", f"für {first}", 60_000)
    expect_refusal("lock_taken", second, "lock", "/locks/a", "nobody", 0)
    wait_for(f"{second} sees the holder", lambda: second("holder", "/locks/a") == [f"für {first}".encode()])
    first("unlock")
    later = second.number("lock", "/locks/a", "second", 60_000)
    expect(fence < held < later, f"the fences are {fence}, {held}, {later}")
    second("unlock")
    wait_for("the lock is free", lambda: not second("holder", "/locks/a"))
    return later


def locks(cluster):
    fence = 0
    for i, part in cluster.parts.items():
        other = cluster.parts[cluster.after(i)]
        fence = pass_lock(part, other, fence)
        key = b"/alive/%d" % i
        part("announce", key, "here")
        wait_for(f"{other} sees an announcement", lambda: key in other("list"))
        expect_refusal("key_owned", other, "erase", key)
        cluster.compare()
        part("withdraw", key)
        wait_for(f"{other} sees it withdrawn", lambda: key not in other("list"))


def client(cluster, process, i):
    model, part = cluster.model, process.client
    part.open(cluster.name, cluster.addresses[i])
    model.compare_keys(part)
    part("watch", "/data/")
    since = len(model.log)
    model.write_some(part, LARGE_BYTES)
    model.compare_watch(part, since)
    model.compare_history(part)
    expect_equal(list(map(int, part("status"))), [i, len(model.state())], f"the status by {part}")
    pass_lock(part, cluster.parts[i])
    part("stop")


def leader_dies(cluster, i):
    lead(cluster, i)
    reader = cluster.parts[cluster.after(i)].process.reader
    reader.open(cluster.name, cluster.addresses[i], "", "")
    reader("ready")
    cluster.model.compare_keys(reader)
    cluster.kill_under_load(i)
    cluster.model.compare_keys(reader)
    reader("stop")


def newcomer(cluster, leader, platform):
    lead(cluster, leader)
    cluster.model.write_some(cluster.parts[leader])
    # Whoever leads when it asks, that member has no log from the beginning any more.
    for part in cluster.parts.values():
        part("catch_up")
        part("snapshot")
        wait_for(f"{part} has cut its log", lambda: int(part("status")[2]) > 10)
    part = cluster.parts[cluster.add(platform)]
    wait_for("the newcomer votes", lambda: part("status")[3] == b"voter")
    expect(int(part("status")[1]) > 0, "the newcomer has no snapshot")
    cluster.model.write_some(part)
    cluster.compare()


def members(run, platforms):
    cluster = Team(run, platforms, "member")
    name = {i: p.name for i, p in cluster.platforms.items()}
    with run.check("they form a cluster"):
        cluster.start(*cluster.founders)
    with run.check("each leads in turn while all write; keys, revisions, notes, history, watches, settings"):
        writes(cluster)
    with run.check("a write of a session has one effect, whichever members it goes through"):
        sessions(cluster)
    with run.check("locks and announcements"):
        locks(cluster)
    ids = cluster.different()
    pairs = zip(ids, ids[1:] + ids[:1]) if run.quick else itertools.permutations(ids, 2)
    for guest, i in pairs if len(ids) > 1 else [(1, 2)]:
        with run.check(f"a client on {name[guest]} with the member on {name[i]}"):
            client(cluster, cluster.parts[guest].process, i)
    for i in ids:
        with run.check(f"the leader on {name[i]} is killed under load and starts again; nothing is lost"):
            leader_dies(cluster, i)
    for i in ids[1:2] or ids if run.quick else ids:
        platform = cluster.platforms[cluster.after(i)]
        with run.check(f"a newcomer on {platform.name} gets the snapshot of the leader on {name[i]}"):
            newcomer(cluster, i, platform)
    with run.check("all stop and end"):
        cluster.finish()


# --- readers ---


def readers(run, source, others):
    """The member is alone and has room for one reader, so it is certain who feeds whom."""
    cluster = Team(run, [source], "member")
    model = cluster.model
    with run.check("the member starts"):
        cluster.start(1)
        model.write_some(cluster.parts[1], LARGE_BYTES)
        guests = [Process(run, platform).reader for platform in (others * 2)[:max(2, len(others))]]
    for relay, reader in zip(guests[:1] if run.quick else guests, guests[1:] + guests[:1]):
        with run.check(f"it feeds {relay}, which relays to {reader}; writes, watches, settings"):
            relay.open(cluster.name, cluster.addresses[1], "", "127.0.0.1:0")
            relay("ready")
            model.compare_keys(relay)
            reader.open(cluster.name, relay("status")[2], "", "")
            reader("ready")
            model.compare_keys(reader)
            for part in relay, reader:
                part("watch", "/data/")
            since = len(model.log)
            model.write_some(relay)
            model.write_settings(reader)
            for part in relay, reader:
                model.compare_keys(part)
                model.compare_watch(part, since)
                model.compare_settings(part)
            expect_equal(relay("status")[1].decode(), cluster.addresses[1], "the relay's source")
            wait_for("the relay feeds the reader", lambda: reader("status")[1] == relay("status")[2])
            reader("stop")
            relay("stop")


# --- partitioned_map ---


def partition_of(key):
    """As docs/format/hosts.md has it."""
    tag, closed, _ = key.partition(b"{")[2].partition(b"}")
    h = 0xCBF29CE484222325
    for byte in tag if tag and closed else key:
        h = (h ^ byte) * 0x100000001B3 % 2**64
    h = (h ^ h >> 30) * 0xBF58476D1CE4E5B9 % 2**64
    h = (h ^ h >> 27) * 0x94D049BB133111EB % 2**64
    return ((h ^ h >> 31) >> 32) * PARTITIONS >> 32


def commit_across(model, part):
    """One key in each partition."""
    number = next(model.rounds)
    keys = {partition_of(key): key for key in (b"/data/across/%d/%d" % (number, i) for i in range(99))}
    expect(len(keys) == PARTITIONS, "a partition has none of the keys")
    model.commit(part, {key: key for key in keys.values()}, (b"across", b""))


def lead_partition(cluster, partition, i):
    part = cluster.parts[i]
    part("lead", partition, i)
    wait_for(f"{part} leads a partition", lambda: part("status")[2 * partition:][:2] == [b"here", b"%d" % i])


def move(cluster, partition, source, target):
    cluster.parts[source]("move", partition, source, target)
    wait_for("the replica has left", lambda: cluster.parts[source]("status")[2 * partition] == b"away")
    lead_partition(cluster, partition, target)
    commit_across(cluster.model, cluster.parts[source])
    cluster.compare()


def hosts(run, platforms):
    cluster = Team(run, platforms[:3], "host")
    cluster.compress = all(p.zstd for p in platforms)  # the host that joins counts, too
    model = cluster.model
    with run.check("they form a cluster, and a key has the same partition everywhere"):
        cluster.start(*cluster.founders)
        keys = ODD_KEYS + [b"/%c/%d" % (i, i) for i in range(1, 255)]
        for part in cluster.parts.values():
            expect_equal(list(map(int, part("partition", *keys))), list(map(partition_of, keys)), str(part))
    with run.check("each leads a partition while all write, also in transactions across partitions; watches"):
        for i, part in cluster.parts.items():
            lead_partition(cluster, i, i)
            part("watch", "/data/")
        for part in cluster.parts.values():
            model.write_some(part, LARGE_BYTES)
            commit_across(model, part)
        cluster.compare()
        for part in cluster.parts.values():
            model.compare_watch(part, 0)
    platform = platforms[3 % len(platforms)]
    with run.check(f"a host on {platform.name} joins, and a replica moves to it from each of the others"):
        target = cluster.add(platform)
        for i in cluster.founders:
            move(cluster, i, i, target)
    for i in cluster.different()[1:2] if run.quick else cluster.different():
        with run.check(f"the host on {platforms[i - 1].name} is killed under load and starts again"):
            lead_partition(cluster, 0, i)
            cluster.kill_under_load(i)
    with run.check("all stop and end"):
        cluster.finish()
