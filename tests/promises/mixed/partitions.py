"""These scenarios mix the versions of partition hosts."""

import glob

from bank import ACCOUNTS, Bank
from peers import equal, eventually, require

PARTITIONS = 4


def placement(host, partition):
    return {int(number) for number in host.status()[str(partition)].split(",")}


def lead_partition(hosts, partition, number):
    hosts[number]("prefer", partition, number)
    eventually(
        lambda: hosts[number].status()[f"leader{partition}"] == str(number),
        f"{hosts[number]} leads partition {partition}",
    )


def move_between_versions(hosts, source_build):
    """Moves a replica from a host of that version, which leads its partition, to a host of the other one."""
    partition, source, target = next(
        (p, s, t)
        for p in range(PARTITIONS)
        for s in placement(hosts[1], p)
        for t in hosts
        if t not in placement(hosts[1], p) and hosts[s].build == source_build != hosts[t].build
    )
    expected = placement(hosts[1], partition) - {source} | {target}
    lead_partition(hosts, partition, source)
    hosts[target]("move", partition, source, target)
    for host in hosts.values():
        eventually(lambda host=host: placement(host, partition) == expected, f"{host} knows of the move")
    lead_partition(hosts, partition, target)


def rolling_upgrade_and_downgrade(site, old, new):
    """Each partition is on three of four hosts, so every host forwards some calls to another."""
    hosts = site.cluster("host", [old] * 4, partitions=PARTITIONS, replicas=3)
    equal({hosts[1].number("partition", account) for account in ACCOUNTS}, set(range(PARTITIONS)))
    everybody = list(hosts.values())
    with Bank(everybody, everybody, PARTITIONS) as bank:
        bank.progresses()
        for build, previous in ((new, old), (old, new)):
            for number, host in hosts.items():
                host.restart(build, kill=number == 3)
                bank.progresses()
                if number == 2:
                    move_between_versions(hosts, previous)
                    bank.progresses()


def has_snapshot(host, partition):
    """Partition 0 is group 2; see docs/format/shared_log.md for the files' names."""
    return bool(glob.glob(f"{host.options['directory']}/**/group-{partition + 2}-*", recursive=True))


def join_by_snapshot(site, ours, theirs):
    """A host of the other version joins, and takes over a partition whose log is compacted."""
    shape = {"partitions": 2, "replicas": 1}
    first = site.cluster("host", [ours], snapshot_bytes=1024, **shape)[1]
    for i in range(24):
        first("commit", f"put /a/{i} {'a' * 1000} put /b/{i} {i}")
    expected = first.entries("list", "/")
    equal(len(expected), 48)
    eventually(lambda: has_snapshot(first, 0) and has_snapshot(first, 1), f"{first} takes snapshots")
    second = site.node("host", 2, 2, join=1, **shape).start(theirs).ready()
    (moved,) = eventually(lambda: [p for p in (0, 1) if placement(second, p) == {2}], f"{second} takes over")
    # This host has too little data for a snapshot of its own, so it must have received this one.
    require(has_snapshot(second, moved), second, "has received no snapshot")
    for host in (first, second):
        require(host.entries("list", "/") == expected, host, "has other keys after the move")
