"""Faults of disks: what each does to the nodes, and what must hold."""
import functools
import os
import signal
import threading
import time

from harness import eventually, in_parallel, require, run, until
from harness.disks import Image, Tmpfs, fill

from .room import BUSY_LOG, scenario
from .test_network import PARTITIONS

SEGMENT = 2 << 20  # bytes of the smallest file of a log
MAP_STOPPED = 1  # exit status of confmand whose disk failed


def with_images(room, cluster, mib=512):
    """Each node's directory on a file system of its own."""
    return {i: room.keep(Image(os.path.join(room.directory, f"disk{i}.img"), cluster.home(i), mib))
            for i in cluster.nodes}


def lose_power(cluster, images, nodes):
    """Of all these at the same time, as nearly as threads can."""
    gate = threading.Barrier(len(nodes))

    def off(node):
        gate.wait()
        images[node].power_off()

    in_parallel([functools.partial(off, node) for node in nodes])
    # A node may have noticed its dead disk and ended before this.
    for node in nodes:
        cluster.members[node].end()
    for node in nodes:
        images[node].power_on()


@scenario(rounds=55, smoke_rounds=2)
def test_power(room):
    """Loss of power of all nodes at once, of one or of a majority, under load: what was not synced is gone.
    ext4 is shut down without flushing its journal, the process is killed, the file system is mounted anew."""
    cluster, dice = room.cluster(**BUSY_LOG), room.dice
    images = with_images(room, cluster)
    load = room.start(cluster)
    losses = everywhere = recovering = 0
    while losses < room.rounds:
        time.sleep(dice.uniform(0.1, 0.8))
        how_many = len(cluster.nodes) if losses % 2 == 0 else dice.choice((1, 1, cluster.majority()))
        victims = dice.sample(cluster.nodes, how_many)
        cluster.require_running()
        for again in range(1 + (dice.random() < 0.15)):
            time.sleep(again * dice.uniform(0, 0.3))
            lose_power(cluster, images, victims)
            cluster.start(*victims)
            losses += 1
            everywhere += how_many == len(cluster.nodes)
            recovering += again
        load.wait_progress()
        cluster.require_running()
    room.finish(cluster, load)
    print(f"{losses} losses of power, {everywhere} of all nodes at once, {recovering} during recovery")


class Filler:
    """Large values, so that the state outgrows any compaction; nobody's history."""

    def __init__(self, cluster):
        self.cluster, self.count = cluster, 0

    def put(self):
        """True if it was acknowledged."""
        self.count += 1
        node = self.cluster.nodes[self.count % len(self.cluster.nodes)]
        try:
            status, _ = self.cluster.request(node, "PUT", f"/v1/kv/fill/{self.count}", b"f" * 200_000, 3)
        except (OSError, ValueError):
            return False
        return status in (200, 201)

    def until(self, done, what, seconds=90):
        """Writes until done()."""
        until(self.put, lambda _: require(done(), f"not within {seconds} s:", what), seconds, pause=0)


def wait_failed(cluster, filler, node, words):
    """Writes until the node has ended because of its disk: with status 1, and words that say why."""
    filler.until(lambda: not cluster.running(node), f"node {node}, whose disk is full, ends")
    status, said = cluster.members[node].returncode, cluster.log_of(node)
    require(status == MAP_STOPPED, f"node {node} ended with {status}, not {MAP_STOPPED}: {said}")
    for word in words:
        require(word in said, f"node {node} does not say {word!r}: {said}")


@scenario(rounds=2)
def test_full_disk(room):
    """ENOSPC: a disk fills up under load, that of the leader or all. The node stops acknowledging and ends
    with a clear error, the others elect and go on; when there is space again it starts and catches up."""
    cluster, dice = room.cluster(), room.dice
    images = with_images(room, cluster, mib=700)
    load = room.start(cluster, pause=0.02)
    filler = Filler(cluster)
    everywhere = 0
    for n in range(room.rounds):
        lead = cluster.leader()
        victims = list(cluster.nodes) if n % 2 == 1 else [lead]
        everywhere += len(victims) > 1
        ballast = [fill(images[i].mounted_at) for i in victims]
        if len(victims) == 1:
            wait_failed(cluster, filler, lead, ("No space left on device", "free up space"))
            load.wait_progress()
            require(cluster.leader() != lead, "a node that ended leads")
        else:
            filler.until(lambda: sum(map(cluster.running, cluster.nodes)) < cluster.majority(),
                         "a majority ends whose disks are full")
            before = load.written()
            time.sleep(1.0)
            require(load.written() <= before + len(load.clients),
                    "writes are acknowledged while a majority is down")
        for path in ballast:
            os.unlink(path)
        cluster.start(*(i for i in cluster.nodes if not cluster.running(i)))
        load.wait_progress()
        time.sleep(dice.uniform(0.2, 0.5))
        cluster.require_running()
    room.finish(cluster, load)
    print(f"{room.rounds} full disks ({everywhere} times on all nodes): each node ended with status 1 and "
          "said why, and started again")


def snapshot_of(cluster, node):
    said = cluster.status(node)
    return said["snapshot"] if said else 0


def sizes_of(cluster, node, prefix):
    data = cluster.data(node)
    try:
        return [file.stat().st_size for file in list(os.scandir(data)) if file.name.startswith(prefix)]
    except FileNotFoundError:  # The node has just renamed or removed one.
        return []


def prepared(cluster, node):
    """The log has two preallocated files and none to free: it needs no space until one is full."""
    return len(sizes_of(cluster, node, "log-")) == 1 and sum(sizes_of(cluster, node, "spare-")) >= SEGMENT


def cannot_snapshot(cluster, images, node):
    """A snapshot that was under way gives its predecessor's space free: takes that, until one has none."""
    fill(images[node].mounted_at)
    return "No space left" in cluster.log_of(node) or not cluster.running(node)


@scenario(rounds=3)
def test_full_snapshot(room):
    """ENOSPC for a snapshot: the log has room in its preallocated files, the next snapshot has none. The node
    says so and goes on; when there is space again it takes one."""
    cluster, dice = room.cluster(**BUSY_LOG), room.dice
    images = with_images(room, cluster)
    load = room.start(cluster)
    for n in range(room.rounds):
        node = cluster.leader() if n % 2 == 0 else dice.choice(cluster.nodes)
        eventually(lambda node=node: snapshot_of(cluster, node) > 0, f"node {node} takes a snapshot")
        eventually(lambda node=node: prepared(cluster, node), f"node {node} prepares its next segment")
        before = snapshot_of(cluster, node)
        eventually(lambda node=node: cannot_snapshot(cluster, images, node), f"node {node} has no space")
        ballast = fill(images[node].mounted_at)
        load.wait_progress()
        cluster.require_running()
        os.unlink(ballast)
        eventually(lambda node=node, before=before: snapshot_of(cluster, node) > before + 600,
                   f"node {node} takes a snapshot again")
        cluster.require_running()
    room.finish(cluster, load)
    print(f"{room.rounds} times no space for a snapshot: the node went on")


@scenario(rounds=2)
def test_failing_sync(room):
    """A sync that fails and would then succeed: ext4 without journal on a full tmpfs, so that the loop device
    fails. The node ends at the first and never tries again; on a sound disk it starts and goes on."""
    cluster, victim = room.cluster(), 1
    beneath = room.keep(Tmpfs(os.path.join(room.directory, "beneath"), 600))
    room.keep(Image(os.path.join(beneath.path, "disk.img"), cluster.home(victim), 900, journal=False))
    load = room.start(cluster, pause=0.02)
    filler = Filler(cluster)
    for n in range(room.rounds):
        if n % 2 == 0:  # it leads when its disk fails
            cluster.request(cluster.leader(), "POST", f"/v1/leader?to={victim}")
        load.wait_progress()
        ballast = fill(beneath.path)
        wait_failed(cluster, filler, victim, ("ended: sync ",))
        os.unlink(ballast)
        load.wait_progress()
        cluster.start(victim)
        load.wait_progress()
        cluster.require_running()
    room.finish(cluster, load)
    print(f"{room.rounds} failed syncs: the node ended with status 1 each time, and started again")


class Storm:
    """Faults that come while others last. Each returns how it is undone."""

    def __init__(self, cluster, images, dice):
        self.cluster, self.images, self.dice = cluster, images, dice
        self.down, self.count = set(), dict.fromkeys(("kill", "power", "pause", "cut"), 0)

    def up(self):
        return [i for i in self.cluster.nodes if i not in self.down]

    def take_down(self, fault):
        """Of one node, mostly, or of all that are up."""
        up = self.up()
        victims = self.dice.sample(up, self.dice.choice((1, 1, 1, len(up))))
        fault(victims)
        self.down |= set(victims)

        def restart():
            self.cluster.start(*victims)
            self.down -= set(victims)
        return restart

    def kill(self):
        return self.take_down(lambda victims: self.cluster.kill(*victims))

    def power(self):
        return self.take_down(lambda victims: lose_power(self.cluster, self.images, victims))

    def pause(self):
        process = self.cluster.members[self.dice.choice(self.up())]
        process.send_signal(signal.SIGSTOP)
        return lambda: process.send_signal(signal.SIGCONT)  # does nothing if it was killed meanwhile

    def cut(self):
        kind = self.dice.choice(PARTITIONS)
        pairs, _ = kind(self.cluster, self.dice, self.dice.choice(self.cluster.nodes))
        self.cluster.cut(pairs)
        return self.cluster.heal

    def round(self):
        """Some faults, one after another, then their ends, in any order."""
        undo = []
        for name in self.dice.choices(list(self.count), k=self.dice.randrange(1, 4)):
            if self.up() or name == "cut":
                undo.append(getattr(self, name)())
                self.count[name] += 1
            time.sleep(self.dice.choice((0, self.dice.uniform(0, 0.8))))
        self.dice.shuffle(undo)
        for end in undo:
            end()
            time.sleep(self.dice.choice((0, self.dice.uniform(0, 0.5))))


@scenario(rounds=40)
def test_storm(room, machine):
    """All of it at once: kill -9, loss of power, pauses and partitions that overlap."""
    cluster = room.cluster(machine, **BUSY_LOG)
    weather = Storm(cluster, with_images(room, cluster), room.dice)
    load = room.start(cluster)
    for n in range(room.rounds):
        weather.round()
        if room.dice.random() < 0.6 or n + 1 == room.rounds:
            load.wait_progress()
        cluster.require_running()
    room.finish(cluster, load)
    print(", ".join(f"{count} times {name}" for name, count in weather.count.items()))


# How a node says that its own disk has lost what it had acknowledged: when it starts, or when its leader
# sends what it no longer has.
LOSSES = ("log damaged: ", "is damaged or is not a confman file", "but no file 'identity'",
          "its log lacks entries that it acknowledged")


def wait_refusals(cluster, seconds=10):
    """Those that end because of what their disk has lost, by the time that the others have a leader and some
    more."""
    deadline = time.monotonic() + seconds
    refusing = []
    while time.monotonic() < deadline:
        time.sleep(0.1)
        refusing = [i for i in cluster.nodes if not cluster.running(i)]
        for node in refusing:
            if not any(words in cluster.log_of(node) for words in LOSSES):
                cluster.require_running(node)
        up = [i for i in cluster.nodes if i not in refusing]
        if len(up) < cluster.majority():
            break
        if any(s and s["role"] == "leader" for s in map(cluster.status, up)):
            deadline = min(deadline, time.monotonic() + 2)
    return refusing


@scenario(rounds=1)
def test_no_sync(room):
    """Proof that the loss of power is one: nodes whose syncs do nothing lose power all at once. A majority
    must say what its disks have lost, or the judge must miss in the others what was acknowledged."""
    library = os.path.join(room.directory, "no_sync.so")
    source = os.path.join(os.path.dirname(os.path.abspath(__file__)), "no_sync.cpp")
    run("g++", "-shared", "-fPIC", "-o", library, source)
    cluster = room.cluster()
    images = with_images(room, cluster)
    cluster.member_prefix = ["env", f"LD_PRELOAD={library}"]
    load = room.start(cluster)
    load.wait_progress(200, 60)
    files = load.stop()
    lose_power(cluster, images, cluster.nodes)
    cluster.start()
    refusing = wait_refusals(cluster)
    up = [i for i in cluster.nodes if i not in refusing]
    if len(up) < cluster.majority():
        print(f"nodes {refusing} refuse to go on, as they must: {cluster.log_of(refusing[0])[-300:].strip()}")
        return
    room.judge.read_all(cluster, up)
    print(room.judge.must_refuse(files, "lost_write"))
