"""`confman restore` and `confman recover` rebuild a cluster from a backup or from a survivor."""

import os
import shutil
from pathlib import Path

from harness import HostCluster, equal, require

from .teams import uses


def files_in(folder):
    return {path.name: path.read_bytes() for path in Path(folder).iterdir() if path.is_file()}


def test_nothing_changes_without_consent_or_beside_a_running_member(team):
    c = team
    c("backup", "b")
    c.on(1, "restore", "b", "--yes", code=3).says("stop the servers")
    c.lose_disks()
    before = files_in(c.data(1))
    for words in (("restore", "b"), ("recover",)):
        c.on(1, *words, "--dry-run").says("nothing was changed")
        c.on(1, *words, code=2).says("--yes")
        c.on(1, *words, "--dry-run", "--revisions-above=-1", code=2).says("--revisions-above")
        c.on(1, *words, "--id", 0, "--yes", code=2).says("--id: '0' is not")
        c.on(1, *words, "--id", 9, "--yes", code=2).says("--id is 9")
    c.file("short", c.read("b")[:-5])
    require(c.on(1, "restore", "short", "--yes", code=None).code != 0, "a damaged backup was restored")
    c.on(1, "restore", "b", "--copy", "--members", "127.0.0.1:9", "--yes", code=2).says("its own directory")
    c.on(1, "recover", c.data(1), "--directory", "typo", "--dry-run")
    equal((files_in(c.data(1)), os.path.exists(c.path("typo"))), (before, False))
    c.start().wait_healthy()
    equal(c.value("/billing/workers"), "16")


def test_a_restore_replaces_intact_data_and_keeps_it(team):
    c = team
    reader = c.start_reader()
    c("backup", "b")
    c.change(17, reader)
    c.lose_disks()
    c.on(1, "restore", "b", "--yes").says("each other listed machine that still has data")
    # The message depends on which cluster the server's reader finds first.
    c.start().members[1].wait_for("still run the old cluster|after a restore, they need empty directories")
    c.lose_disks()
    for i in (3, 2):
        log = files_in(c.data(i))["log-0000000000000001"]
        kept = c.on(i, "restore", "b", "--yes", "--json").json()["previous"]
        equal(files_in(kept)["log-0000000000000001"], log)
    c.start(2, 3)
    c.members[2].wait_for("warning")
    c.start(1).await_voters()
    uses(reader, 16)
    c.change(18, reader)
    reader.stop()
    c.roll(1, 2)
    c.change(19, c.start_reader())


def test_a_reader_without_a_list_follows_a_second_restore_and_its_undoing(team):
    c = team
    reader = c.start_reader(members=None, address=",".join(c.addresses.values()))
    c("backup", "b")
    c.change(17, reader)

    def rebuild(*words):
        c.lose_disks(2, 3)
        done = c.on(1, *words, "--yes", "--json").json()
        c.start().await_voters()
        return done["previous"]

    original = rebuild("restore", "b", "--revisions-above", 1 << 46)
    c.change(18, reader)
    rebuild("restore", "b")
    c.change(19, reader)
    rebuild("recover", original)
    c.change(20, reader)


def test_a_server_with_old_data_does_not_harm_a_recovered_cluster(team):
    c = team
    c.lose_disks(1)
    c.on(2, "recover", "--yes")
    c.start(1, 2, 3)
    c.members[3].wait_for("belongs to another history than the running cluster. Move it away")
    c.change(15)
    c("metrics").prints(f'confman_member_up{{instance="{c.addresses[3]}"}} 0')
    c.wipe(3)
    c.start(3).await_voters().change(17)


def test_a_copy_stays_apart(team):
    reader = team.start_reader()
    team("backup", "b")
    with team.another("staging", (1, 2, 3)) as staging:
        staging.use_secret(team.options["secret"]).on(1, "restore", team.path("b"), "--copy", "--yes")
        staging.start().await_voters()
        equal(staging.value("/billing/workers"), "16")
        staging.change(2)
        team.change(17, reader)
        equal(staging.value("/billing/workers"), "2")

        staging.lose_disks(1, 2, 3)
        with team.members[2].paused():
            shutil.copytree(team.data(2), team.path("image"))
        before = files_in(team.path("image"))
        staging.on(2, "recover", team.path("image"), "--copy", "--yes")
        equal(files_in(team.path("image")), before)
        staging.start().await_voters().change(3)
        team.change(18, reader)


def test_a_partitioned_cluster(cluster):
    c = cluster(kind=HostCluster, partitions=4, cluster="shop").start().wait_healthy()
    for n in range(8):
        c.put(f"/users/{n}", f"user {n}")
    c("backup", "b")
    c.wipe(*c.nodes)
    flags = ("--members", ",".join(c.addresses.values()), "--cluster", "shop", "--yes")
    c("restore", "b", *flags, "--id", 1, "--directory", c.data(1), code=2).says("--new-cluster")
    for i in c.nodes:
        c("restore", "b", *flags, "--id", i, "--directory", c.data(i), "--new-cluster", "shop-2")
    c.start(cluster="shop-2").wait_healthy()
    equal([c.value(f"/users/{n}") for n in range(8)], [f"user {n}" for n in range(8)])

    c.kill(*c.nodes)
    os.rename(c.data(1), c.path("survivor"))
    c.wipe(2, 3)
    flags = ("--members", c.addresses[1], "--id", 1, "--directory", c.data(1), "--yes")
    c("recover", c.path("survivor"), *flags, "--new-cluster", "shop-3", "--partitions", 4, "--replicas", 1)
    c.addresses = {1: c.addresses[1]}
    c.start(1, cluster="shop-3", replicas=1)
    equal([c.value(f"/users/{n}") for n in range(8)], [f"user {n}" for n in range(8)])
