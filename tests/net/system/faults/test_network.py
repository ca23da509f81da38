"""Faults of processes and of the network: what each does to the nodes, and what must hold."""

import itertools
import socket
import time

from harness import equal, require
from harness.proxy import endpoint
from .room import BUSY_LOG, ELECTION_MS, scenario


def some_victims(cluster, dice):
    """One node, mostly, and often the leader; sometimes as many as the cluster can't do without."""
    how_many = dice.choices((1, cluster.majority(), len(cluster.nodes)), (80, 10, 10))[0]
    victims = set(dice.sample(cluster.nodes, how_many))
    if how_many == 1 and dice.random() < 0.5:
        known = [s for s in map(cluster.status, cluster.nodes) if s and s["role"] == "leader"]
        victims = {known[0]["id"]} if known else victims
    return sorted(victims)


@scenario(rounds=310, smoke_rounds=12)
def test_kill(room):
    """kill -9 of one node, most or all, again and again under load, also while they recover."""
    cluster, dice = room.cluster(**BUSY_LOG), room.dice
    load = room.start(cluster)
    kills = at_once = recovering = 0
    while kills < room.rounds:
        time.sleep(dice.uniform(0.05, 0.4))
        victims = some_victims(cluster, dice)
        cluster.kill(*victims)
        kills += len(victims)
        at_once += len(victims) > 1
        time.sleep(dice.choice((0, dice.uniform(0, 0.4))))
        cluster.start(*victims)
        if dice.random() < 0.15:
            time.sleep(dice.uniform(0, 0.1))
            cluster.kill(*victims)
            kills += len(victims)
            recovering += 1
            cluster.start(*victims)
        if dice.random() < 0.7:
            load.wait_progress()
        cluster.require_running()
        if kills % 50 < len(victims):
            print(f"   {kills} kills, {load.written()} writes answered", flush=True)
    load.wait_progress()
    room.finish(cluster, load)
    require(load.written() >= 10 * kills, f"only {load.written()} writes were answered: that is no load")
    print(f"{kills} kills ({at_once} times several at once, {recovering} times again at once)")


def stop_leader(cluster, load, dice, mode):
    """Early reads reach the stopped leader before it goes on: they were called after everything that the
    others acknowledged meanwhile, and are the first that it sees. They are written down as linearizable.
    Returns how many said a value, or that there is none."""
    stopped, sent, answered = cluster.leader(), [], 0
    address = endpoint(cluster.http_address(stopped))
    sockets = [socket.create_connection(address, timeout=10) for _ in range(12)]
    with cluster.members[stopped].paused():
        began = time.monotonic()
        cluster.leader([i for i in cluster.nodes if i != stopped])
        load.wait_progress()
        time.sleep(max(0.0, began + 3 * ELECTION_MS / 1000 - time.monotonic()))
        for s in sockets:
            key, call = load.some_key(dice), time.monotonic_ns()
            s.sendall(
                f"GET /v1/kv{key}?consistency={mode} HTTP/1.1\r\nHost: node\r\nConnection: close\r\n"
                "\r\n".encode()
            )
            sent.append((key, s, call))
    for key, s, call in sent:
        answered += load.driver.response(s, "get", key, {"mode": "linearizable"}, call)
        s.close()
    return answered


def stop_leaders(cluster, load, dice, mode, rounds):
    answered = 0
    for _ in range(rounds):
        answered += stop_leader(cluster, load, dice, mode)
        load.wait_progress()
        time.sleep(dice.uniform(0.1, 0.5))
    require(answered, "no early read was answered: nothing was shown")
    print(f"{rounds} stops of a leader, {answered} early reads answered")


@scenario(rounds=12)
def test_stop(room):
    """SIGSTOP of the leader for three election timeouts, meanwhile others are elected and written to; then it
    goes on and answers reads that were sent to it before: none may be stale."""
    cluster = room.cluster(**BUSY_LOG)
    load = room.start(cluster)
    stop_leaders(cluster, load, room.dice, "linearizable", room.rounds)
    room.finish(cluster, load)


@scenario(rounds=1)
def test_stale_reads(room):
    """Proof that a stale read would be noticed: the early reads of `stop` are local ones, written down as
    linearizable, and the judge must refuse them."""
    cluster = room.cluster()
    load = room.start(cluster)
    stop_leaders(cluster, load, room.dice, "local", 6)  # one may catch up before it answers
    files, _ = room.judge.gather(cluster, load)
    print(room.judge.must_refuse(files, "stale_read"))


def both_ways(pairs):
    return {(a, b) for pair in pairs for a, b in (pair, pair[::-1])}


def halves(cluster, dice, lead):
    """The leader on the smaller side, or on the larger."""
    others = [i for i in cluster.nodes if i != lead]
    dice.shuffle(others)
    minority = others[: len(cluster.nodes) - cluster.majority()]
    if dice.random() < 0.6:
        minority = [lead, *minority[1:]]
    rest = [i for i in cluster.nodes if i not in minority]
    return both_ways(itertools.product(minority, rest)), True


def isolate(cluster, dice, lead):
    """One node alone, the leader or a follower."""
    alone = dice.choice((lead, dice.choice(cluster.nodes)))
    return both_ways((alone, i) for i in cluster.nodes if i != alone), True


def one_way(cluster, dice, lead):
    """A node hears nobody, or nobody hears it, or one link works one way only."""
    node = dice.choice((lead, lead, *cluster.nodes))
    others = [i for i in cluster.nodes if i != node]
    if dice.random() < 0.3:
        others = [dice.choice(others)]
    pairs = {(node, i) for i in others}
    return (pairs if dice.random() < 0.5 else {(b, a) for a, b in pairs}), True


def bridge(cluster, dice, lead):
    """Two groups that don't hear each other, and one node between them that hears both."""
    middle = dice.choice((lead, dice.choice(cluster.nodes)))
    others = [i for i in cluster.nodes if i != middle]
    dice.shuffle(others)
    half = len(others) // 2
    return both_ways(itertools.product(others[:half], others[half:])), True


def scattered(cluster, _dice, _lead):
    """Nobody hears anybody: nothing may be acknowledged."""
    return set(itertools.permutations(cluster.nodes, 2)), False


PARTITIONS = (halves, isolate, one_way, bridge, scattered)


@scenario(rounds=30, smoke_rounds=2)
def test_partition(room, machine):
    """nftables drops what some nodes send to others: halves, one node alone, one way, a bridge, all apart;
    the side with a majority goes on, and when all is healed all go on; no client's reads go back."""
    cluster, dice = room.cluster(machine, **BUSY_LOG), room.dice
    load = room.start(cluster, monotonic=True)
    slowest_inside = slowest_after = 0.0
    for n in range(room.rounds):
        kind = PARTITIONS[n % len(PARTITIONS)]
        pairs, goes_on = kind(cluster, dice, cluster.leader())
        cluster.cut(pairs)
        time.sleep(dice.uniform(0.3, 2.0))
        if goes_on:
            slowest_inside = max(slowest_inside, load.wait_progress())
        else:
            require_standstill(load)
        cluster.heal()
        slowest_after = max(slowest_after, load.wait_progress())
        cluster.require_running()
    room.finish(cluster, load, "--monotonic")
    print(
        f"{room.rounds} partitions, slowest progress within {slowest_inside:.1f} s, after healing "
        f"{slowest_after:.1f} s"
    )


@scenario(rounds=1)
def test_going_back(room, machine):
    """Proof that a client would be noticed that goes back: clients that read from any node what it has, one
    of which hears nothing new; and the judge, told that they don't go back, must refuse them."""
    cluster = room.cluster(machine)
    load = room.start(cluster)
    behind = cluster.followers()[0]
    cluster.cut(both_ways((behind, i) for i in cluster.nodes if i != behind))
    load.wait_progress(200)
    cluster.heal()
    load.wait_progress()
    files, _ = room.judge.gather(cluster, load)
    print(room.judge.must_refuse(files, "monotonic", "--monotonic"))


def require_standstill(load):
    before = load.written()
    time.sleep(2 * ELECTION_MS / 1000)
    equal(load.written() - before, 0, "writes acknowledged while no two nodes heard each other")


@scenario(rounds=12)
def test_slow(room, proxy):
    """Links through a proxy with 1 to 150 ms of delay and jitter, or 20 to 200 KB/s, towards some nodes or
    all, changing every few seconds; now and then one is silent for longer than an election takes."""
    cluster, dice = room.cluster(**BUSY_LOG), room.dice
    direct = cluster.addresses
    links = {node: proxy(address) for node, address in direct.items()}
    cluster.addresses = {node: link.address for node, link in links.items()}
    for node, address in direct.items():
        cluster.start(node, listen=address)
    load = room.load(cluster)
    for _ in range(room.rounds):
        for node in cluster.nodes:
            delay = dice.choice((0, 0.001, 0.02, 0.15))
            links[node].slow_down(
                delay=delay,
                jitter=delay * dice.random(),
                bytes_per_second=dice.choice((0, 0, 20_000, 200_000)),
            )
        if dice.random() < 0.3:
            links[cluster.leader()].slow_down(delay=4 * ELECTION_MS / 1000)
        time.sleep(dice.uniform(1, 3))
        load.wait_progress(seconds=60)
        cluster.require_running()
    for node in cluster.nodes:
        links[node].slow_down()
    load.wait_progress()
    room.finish(cluster, load)
    print(f"{room.rounds} settings of the links")
