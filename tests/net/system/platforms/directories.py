"""Data written on one platform opens on the others."""

import copy
import glob
import os
import shutil
import subprocess
import tarfile

from harness import ROOT

from .clusters import LARGE_BYTES, PARTITIONS, commit_across, write_once
from .model import Load, Model, entries
from .processes import (PATIENCE, Process, Wrong, expect, expect_equal, last_line, member_words, new_address,
                        wait_for)

ELECTION_MS = 300  # each is alone in its cluster
STORED = os.path.join(ROOT, "tests/promises/data")


class Disk:
    """The directories of a member, a host and a reader, and backups, with what they must hold."""

    def __init__(self, run, compress):
        self.run, self.compress = run, compress
        self.top = os.path.join(run.directory, "Grüße 日本")
        self.name = f"mixed-{os.getpid()}"
        self.addresses = {kind: new_address() for kind in ("member", "host", "restored")}
        self.map, self.partitions = Model(), Model()
        self.backups = {}  # file -> model
        self.repeats = []
        self.saved = 0  # the reader's file has this revision at least

    def copy(self, name):
        other = copy.copy(self)
        other.top = f"{self.top} {name}"
        other.map, other.partitions = self.map.copy(), self.partitions.copy()
        other.backups, other.repeats = dict(self.backups), list(self.repeats)
        shutil.copytree(self.top, other.top)
        return other

    def at(self, name):
        return os.path.join(self.top, name)

    def words(self, process, kind, directory):
        return member_words(process.platform, f"{self.name}-{kind}", 1, self.at(directory),
                            {1: self.addresses[kind]}, ELECTION_MS, compress=self.compress)

    def open_reader(self, process):
        process.reader.open(f"{self.name}-member", self.addresses["member"],
                            process.platform.path(self.at("a reader")), "")
        process.reader("ready")

    def open_maps(self, process):
        process.member.open(*self.words(process, "member", "a member"))
        process.host.open(PARTITIONS, *self.words(process, "host", "a host"))
        process.member("ready")
        process.host("ready")

    def write(self, process, large_bytes):
        """Some of it is in a snapshot afterwards, and some in the log behind that."""
        member = process.member
        for before_snapshot in True, False:
            self.map.write_some(member, large_bytes)
            self.repeats.append(write_once(self.map, member, member.number("session")))
            self.map.write_settings(member)
            if before_snapshot:
                self.back_up(member)
        self.partitions.write_some(process.host, large_bytes)
        commit_across(self.partitions, process.host)

    def back_up(self, part):
        name = f"backup № {len(self.backups)}"
        part("backup", part.process.platform.path(self.at(name)))
        self.backups[name] = self.map.copy()

    def found(self, process):
        self.open_maps(process)
        self.open_reader(process)
        self.write(process, LARGE_BYTES)

    def stop(self, process):
        self.map.compare_keys(process.reader)
        self.saved = max(c.revision for c in self.map.log)
        for part in process.reader, process.host, process.member:
            part("stop")
        process.finish()

    def kill(self, process):
        mark = b"the reader has saved this"
        self.map.put(process.member, {b"/mark": mark})
        self.saved = self.map.log[-1].revision
        wait_for("the reader saves", lambda: mark in self.run.read(self.at("a reader/reader.state")))
        load = Load([(self.map, process.member), (self.partitions, process.host)])
        try:
            load.goes_on([process.member, process.host])
            process.kill()
        finally:
            load.end(process)

    def reopen(self, process):
        self.open_reader(process)  # first, while nobody can feed it
        expect(process.reader("status")[0] == b"disk", f"{process.reader} has not started from its file")
        revision, *saved = process.reader("list")
        self.open_maps(process)
        for repeat in self.repeats:
            repeat(process.member)
        self.map.compare_keys(process.member)
        self.map.compare_history(process.member)
        self.map.compare_settings(process.member)
        self.partitions.compare_keys(process.host)
        expect(int(revision) >= self.saved, f"{process.reader} has revision {revision}, not {self.saved}")
        expect_equal(entries(saved), self.map.state(int(revision)), f"the file of {process.reader}")

    def restore(self, process):
        for name, then in self.backups.items():
            words = self.words(process, "restored", f"from {name}")
            process.ask("restore", process.platform.path(self.at(name)), *words)
            process.member.open(*words)
            process.member("ready")
            model = then.copy()
            model.compare_keys(process.member)
            model.write_some(process.member)
            model.compare_keys(process.member)
            process.member("stop")


def directories(run, writer, platforms, killed):
    disk = Disk(run, compress=not killed and all(p.zstd for p in platforms))
    with run.check("a member, a host of partitions and a reader write their directories, and backups"):
        process = Process(run, writer)
        disk.found(process)
        if not killed:
            process.client.open(f"{disk.name}-member", disk.addresses["member"])
            disk.back_up(process.client)
            process.client("stop")
            disk.map.write_some(process.member)
        (disk.kill if killed else disk.stop)(process)
    others = [p for p in platforms if p is not writer] or [writer]
    if run.quick:  # each of the others opens what was stopped or what was killed
        others = others[int(killed)::2] or others
    for other in others:
        moved = disk.copy(other.name)
        process = Process(run, other)
        if not killed:
            with run.check(f"the member's and a client's backup are restored on {other.name}"):
                moved.restore(process)
        with run.check(f"the directories open whole on {other.name}, and are written on"):
            moved.reopen(process)
            moved.write(process, 0)
            moved.stop(process)
        if run.quick:
            continue
        with run.check(f"back from {other.name} they open whole on {writer.name}"):
            process = Process(run, writer)
            moved.reopen(process)
            moved.stop(process)


def released(run, platform):
    """tests/promises/data, by the program beside the member."""
    command = [word.replace("confman_platform_member", "confman_platform_open_data")
               for word in platform.command]
    sets = sorted(glob.glob(os.path.join(STORED, "*", "*", "disk.tar.xz")))
    for packed in sets:
        folder = os.path.dirname(packed)
        name = os.path.relpath(folder, STORED)
        refused = name.endswith("zstd") and not platform.zstd
        what = "is refused by a build without zstd" if refused else "opens whole"
        with run.check(f"{name} {what}"):
            expect(command != platform.command, "the command doesn't name confman_platform_member")
            at = os.path.join(run.directory, name)
            with tarfile.open(packed) as archive:
                archive.extractall(at)
            shutil.copy(os.path.join(folder, "expected.json"), at)
            child, log = run.start([*command, platform.path(at)])
            try:
                status = child.wait(2 * PATIENCE)
            except subprocess.TimeoutExpired:
                raise Wrong(f"it doesn't end: {last_line(log)}") from None
            good = status == 1 and b"this build has no zstd" in run.read(log) if refused else status == 0
            expect(good, f"status {status}: {last_line(log)}")
    if not sets:
        with run.check("there are sets"):
            raise Wrong(f"{STORED} has none")
