"""A function for each section of the guide: it brings the failure about, and says when which of the section's
steps is due. It gets a Drill, and those steps as arguments. The drill then looks for lost writes."""

import glob
import os
import shutil

import pytest
from harness import equal, eventually, require
from harness.disks import Tmpfs, fill

from . import guide, test_hosts
from .drills import FIRST, GUIDE, Drill
from .sites import HOME, PATIENCE, PROGRAM
from .troubles import SlowDisk, age_certificate
from .writer import keys_of


def member_lost(drill, signs, start):
    drill.begin(leader=1)
    drill.site.kill(3)
    drill.writer.goes_on()
    drill.follow(signs, start)


def leader_lost(drill, signs, start):
    drill.begin(leader=1)
    drill.site.kill(1)
    drill.writer.goes_on()
    drill.follow(signs, start)


def majority_lost(drill, signs, start_one, look, alone, recover, joins, start, check):
    site, writer = drill.site, drill.writer
    drill.begin(leader=2)
    site.kill(2, 3)
    drill.follow(signs, start_one)
    writer.goes_on()
    require(set(writer.acknowledged) <= keys_of(site, 1), "writes were lost although node 2 came back")

    # Now for good, and the survivor has missed the last writes.
    site.serve(3)
    had = set(writer.acknowledged)
    require(had <= keys_of(site, 1), "node 1 lacks writes")
    site.stop(1)  # a kill could lose what it has applied and not yet stored
    writer.goes_on(12)
    missed = writer.acknowledged[-1]
    site.wipe(2, 3)
    site.serve(1)
    writer.may_lose_all_but(had, len(writer.acknowledged))
    drill.follow(look, alone, recover)
    writer.goes_on()
    require(missed not in keys_of(site, 1), "the survivor was meant to have missed", missed)
    for n in (2, 3):
        drill.follow(joins, start, node=n)
    drill.follow(check)
    site.systemctl("restart", 1)  # with the file as the guide has left it


def partition(drill, signs, which_way, check):
    drill.begin(leader=3)
    drill.site.cut(3, FIRST)
    drill.follow(signs, which_way)
    drill.writer.goes_on()
    require(drill.site.request(3, "PUT", "/v1/kv/alone", "x")[0] in (503, 504), "the minority took a write")
    equal(drill.site.request(3, "GET", "/v1/kv/billing/rate"), (200, "5"), "a local read of the minority")
    equal(drill.site.request(3, "GET", "/readyz")[0], 503, "/readyz of the minority")
    drill.site.network.heal()
    drill.follow(check)


def slow_member(drill, slow, step_back, behind, mended):
    disk = SlowDisk(drill.site, 3)
    drill.begin(leader=3)
    disk.takes(450)  # over a third of the election timeout
    drill.follow(slow, step_back)
    eventually(lambda: drill.site.leader() != 3, "another member leads", PATIENCE)
    disk.takes(1_000_000)
    drill.writer.goes_on()
    drill.follow(behind)
    disk.takes(0)
    drill.follow(mended)
    require("disk of node 3" not in drill.site.shell("confman status")[1], "the disk still counts as slow")


def full_disk(drill, signs, make_room):
    node = drill.site.machines[3]
    drill.cleanup.callback(Tmpfs(node.path(HOME), 400).close)
    os.mkdir(node.path(HOME + "/data.old"))
    with open(node.path(HOME + "/data.old/most"), "wb") as file:
        os.posix_fallocate(file.fileno(), 0, 320 << 20)  # The runbook frees this space.
    drill.begin(leader=1)
    fill(node.path(HOME + "/data.old"))

    def ended():
        drill.site.request(1, "PUT", "/v1/kv/large", b"x" * 900_000)
        return not drill.site.running(3)

    eventually(ended, "node 3 ends", 2 * PATIENCE)
    equal(drill.site.members[3].returncode, 1, "the exit status of node 3")
    drill.writer.goes_on()
    drill.follow(signs, make_room)


def damaged_log(drill, signs, remove, joins, start):
    site = drill.site
    drill.begin(leader=1)
    early = drill.writer.acknowledged[0].encode()
    drill.writer.goes_on()
    require(early.decode() in keys_of(site, 3), "node 3 lacks", early)
    site.stop(3)
    with open(min(glob.glob(site.data(3) + "/log-*")), "r+b") as segment:
        segment.seek(segment.read(1 << 20).index(early))
        segment.write(b"?")
    site.start(3)
    equal(site.members[3].wait(PATIENCE), 2, "the exit status of a start with a damaged log")
    drill.follow(signs, remove, joins, start)
    drill.writer.goes_on()

    # "The same mends a directory that is gone": the member has come back with an empty one, and is refused.
    site.wipe(3)
    shutil.rmtree(site.data(3) + ".old")
    site.serve(3)
    drill.follow(remove, start)


def restore(drill, back_up, stop, certificates, new_name, start, check):
    site, writer = drill.site, drill.writer
    drill.begin(tls=True)
    before = set(writer.acknowledged)
    for n in FIRST:  # any of them may make the backup
        require(before <= keys_of(site, n), "node", n, "lacks writes")
    drill.follow(back_up)
    writer.goes_on(12)
    later = writer.acknowledged[-1]
    site.wipe(1, 2)
    for n in FIRST:
        drill.follow(stop, certificates, node=n)
    writer.may_lose_all_but(before, len(writer.acknowledged))
    for n in FIRST:
        drill.follow(new_name, start, node=n)
    drill.follow(check)
    require(later not in keys_of(site, 1), "the backup was meant to lack", later)
    site.systemctl("restart", 2)  # with the file as the guide has left it


def replace_a_machine(drill, joins, replace):
    drill.begin(leader=2)
    drill.follow(joins, replace)
    drill.voters = (1, 3, 4)


def replace_a_machine__that_is_dead(drill, joins, replace):
    drill.begin(leader=1)
    drill.site.wipe(2)
    drill.follow(joins, replace, away="node2")
    drill.voters = (1, 3, 4)


def upgrade(drill, ready, back_up, install, go_back, check):
    site = drill.site
    old = os.getenv("OLD_CONFMAND", site.confmand)
    drill.remarks.add(
        "from today's confmand, since OLD_CONFMAND names no release"
        if old == site.confmand
        else f"from {old}"
    )
    for n in FIRST:
        node = site.machines[n]
        os.remove(node.path(PROGRAM))
        shutil.copy(old, node.path(PROGRAM))
        with open(node.path(PROGRAM), "ab") as program:
            program.write(b"old")  # its size tells it from the new one, also if both are today's
        os.symlink(site.confmand, node.path("/confmand"))
    site.reads_file = False
    site.flags += ["--backup-dir", HOME]
    new_size, old_size = os.path.getsize(site.confmand), os.path.getsize(site.machines[1].path(PROGRAM))
    drill.begin(leader=2, speaks_to_clients=False)
    for n in FIRST:
        drill.follow(ready, node=n)
    drill.follow(back_up)
    require(os.path.getsize(site.machines[1].path(HOME + "/before-upgrade")), "the backup is empty")
    there_and_back = [(2, install, new_size), (2, go_back, old_size)]
    for n, step, size in there_and_back + [(n, install, new_size) for n in FIRST]:
        drill.follow(step, node=n)
        equal(os.path.getsize(f"/proc/{site.members[n].pid}/exe"), size, f"the program of node {n}")
        drill.writer.goes_on()
    drill.follow(check)


def plain_text_to_tls(drill, make, copy, accept, restart, clients, dial, only, refused):
    def round_of(*steps):
        for n in FIRST:
            drill.follow(*steps, restart, node=n)
            drill.writer.goes_on()

    drill.begin()
    drill.follow(make)
    round_of(copy, accept)
    drill.follow(clients)
    round_of(dial)
    round_of(only)
    for n in FIRST:
        drill.follow(refused, node=n)


def renew_certificates(drill, ends_soon, expired, renew):
    drill.begin(tls=True)
    processes = [drill.site.members[n] for n in drill.site.up()]
    age_certificate(drill.site, 2, 5 * 86400)
    drill.follow(ends_soon, renew)
    drill.writer.goes_on()
    age_certificate(drill.site, 2, 10)
    drill.follow(expired, renew)
    equal([drill.site.members[n] for n in drill.site.up()], processes, "the processes")


# "__" begins the name of a variant.
ALL = [
    slow_member,
    majority_lost,
    plain_text_to_tls,
    renew_certificates,
    member_lost,
    partition,
    full_disk,
    upgrade,
    restore,
    damaged_log,
    leader_lost,
    replace_a_machine,
    replace_a_machine__that_is_dead,
]


@pytest.mark.parametrize("runbook", ALL)
def test_runbook(runbook, options, directory, network, cleanup):
    Drill(options.build, directory, network, cleanup).perform(runbook)


def test_each_section_has_a_drill():
    drilled = {runbook.__name__.partition("__")[0] for runbook in ALL + test_hosts.ALL}
    drilled.add("crash_loop")  # It needs crashing servers, which ../rollouts/test_endings.py has.
    assert drilled == set(guide.read(GUIDE)) - {guide.BEGINNING, guide.HOSTS_BEGINNING}
