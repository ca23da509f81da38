"""`confman sync` with real files, commands, signals and outages. sync_test.cpp checks its timing."""

import itertools
import json
import os
import shutil
import signal
import stat

import pytest
from harness import PATIENCE, equal, eventually, is_running, require, unshared

from .clusters import OWNER

RELOAD = "--", "sh", "-c", 'cat "$0" | tr -d " \\n" >> "$0.log"; echo >> "$0.log"'
BRIEF = "--timeout", "1s"  # An outage is reported after this time.


class Sync:
    """A running `confman sync`, whose output goes to files."""

    def __init__(self, c, directory, name, *words, prefix=()):
        self.c, self.name, self.log = c, name, f"sync{len(c.started)}"
        words = *prefix, c.program, "sync", directory, name, "--json", "--settle", "10ms", *words
        with open(c.path(self.log + ".out"), "wb") as out:
            self.process = c.launch(*words, stdout=out, cwd=c.directory, environment=c.environment)

    def errors(self):
        return self.process.output()

    def events(self):
        return [json.loads(line) for line in self.c.read(self.log + ".out").split(b"\n")[:-1]]

    def until(self, done, what):
        eventually(lambda: self.process.require_running() or done(), what)
        return self

    def says(self, text, times=1):
        return self.until(lambda: self.errors().count(text) >= times, text)

    def has_done(self, *kinds):
        self.until(lambda: len(self.events()) >= len(kinds), kinds)
        equal(tuple(event["kind"] for event in self.events()), kinds)
        return self

    def content(self):
        return json.loads(self.c.read(self.name) or "null")

    def shows(self, content):
        return self.until(lambda: self.content() == content, content)

    def stop(self, by=signal.SIGTERM):
        self.process.send_signal(by)
        equal(self.process.wait(PATIENCE), 0)


def hidden_files(c, folder="."):
    return sorted(name for name in os.listdir(c.path(folder)) if ".confman-" in name)


@pytest.mark.usual
def test_sync_writes_what_export_does(c):
    c("import", c.file("in.yaml", "port: 80\nname: '1.10'\nnothing: null\n"), "/same/", "-y")
    files = {"a.yaml": ["--typed"], "a.json": [], "a.conf": ["--format", "env"], "a.dump": []}
    for name, flags in files.items():
        c("export", "/same/", "-o", "expected-" + name, *flags)
        c("sync", "/same", name, "--once", *flags).prints(f"{name}: 2 keys at revision ", ", written\n")
        equal(c.read(name), c.read("expected-" + name))
        equal(stat.S_IMODE(os.stat(c.path(name)).st_mode), 0o600)
    before = os.stat(c.path("a.json"))
    c("sync", "/same/", "a.json", "--once", "--", "false").prints("unchanged")
    equal(os.stat(c.path("a.json")).st_ino, before.st_ino)
    # An import that changes only a type writes no key of the directory.
    typed = Sync(c, "/same/", "typed.json", "--typed").shows({"port": 80, "name": "1.10", "nothing": None})
    untyped = Sync(c, "/same/", "a.json").has_done("unchanged")
    c("import", c.file("in.yaml", "port: '80'\nname: '1.10'\n"), "/same/", "-y", "--prune")
    typed.shows({"port": "80", "name": "1.10"})
    large = "x" * 2_000_000
    c.put("/same/large", large)
    untyped.has_done("unchanged", "written").shows({"port": "80", "name": "1.10", "large": large})
    require(untyped.errors().count("add --typed") <= 1, untyped.errors())
    typed.stop()
    untyped.stop(signal.SIGINT)
    equal(hidden_files(c), [])


def test_sync_refuses_mistakes(c):
    c.put("/m/a", "1")
    os.mkfifo(c.path("pipe.json"))
    for words, advice in (
        (["m.json", "true"], "after --"),
        (["m.json", "--"], "after --"),
        (["m.json", "nginx", "-s"], "Put `--` before"),
        *(([path], "not a regular file") for path in ("-", "folder/", "pipe.json")),
        (["m", "--format", "directory"], "one file"),
        (["m.unknown"], "--format"),
        (["missing/m.json"], "does not exist: create it"),
        (["m.json", "--check", "a && b"], "without a shell"),
        (["m.json", "--command-timeout", "0"], "more than 0"),
        (["m.json", "--cluster", "other"], "other"),
    ):
        c("sync", "/m/", *words, code=2).says(advice)
    c("sync", "/typo/", "m.json", "--once", code=1).says("no keys below /typo/", "--allow-empty")
    equal((os.path.exists(c.path("m.json")), hidden_files(c)), (False, []))
    c("sync", "/typo/", "m.json", "--once", "--allow-empty")
    equal(json.loads(c.read("m.json")), {})


def test_sync_keeps_the_last_good_file(c):
    c.put("/good/a", "1")
    c.file("check.sh", 'case $1 in *.json) ! grep -q bad "$1" ;; *) exit 9 ;; esac')
    sync = Sync(c, "/good/", "good.json", "--check", "sh check.sh", *RELOAD, "good.json")
    sync.has_done("written", "reloaded")
    problems = {
        "put /good/a bad": "the check command sh failed with status 1",
        'put /good/a "\\xff"': "can't hold the key '/good/a'",
        "erase /good/a": "no keys below /good/",
    }
    for number, (change, problem) in enumerate(problems.items()):
        c("txn", stdin=change)
        equal(sync.says(problem).content(), {"a": "1"})
        c.put("/good/a", "1")
        sync.says("resumed", number + 1)
    c.put("/good/a", "$(touch ran)")
    sync.has_done("written", "reloaded", "written", "reloaded").stop()
    equal(c.read("good.json.log"), b'{"a":"1"}\n{"a":"$(touchran)"}\n')
    equal(hidden_files(c), [])


def test_sync_looks_after_its_file(c):
    c.put("/f/a", "1")
    os.chmod(c.path(c.file("real/f.json", "{}")), 0o640)
    os.chown(c.path("real/f.json"), *OWNER)
    os.symlink("real/f.json", c.path("link.json"))
    sync = Sync(c, "/f/", "link.json", "--", "true").has_done("written", "reloaded")
    found = os.stat(c.path("real/f.json"))
    equal((stat.S_IMODE(found.st_mode), found.st_uid, found.st_gid), (0o640, *OWNER))
    c("sync", "/same/", "real/f.json", code=1).says("another `confman sync`")
    os.rename(c.path(c.file("edited.json", '{"a": "edited"}')), c.path("real/f.json"))
    sync.says("restored link.json").has_done("written", "reloaded", "written", "reloaded").shows({"a": "1"})
    os.rename(c.path("real"), c.path("moved"))
    sync.says("does not exist")
    revision = c.put("/f/a", "2")
    os.mkdir(c.path("real"))
    # A retry that has read the old value may write that first.
    sync.until(lambda: sync.events()[-2].get("revision", 0) >= revision, "the reload of the new value")
    equal((sync.events()[-1]["kind"], sync.content()), ("reloaded", {"a": "2"}))
    c("sync", "/f/", "link.json", "--once", code=1).says("another `confman sync`")
    with sync.process.paused():
        os.waitid(os.P_PID, sync.process.pid, os.WSTOPPED)
        os.remove(c.path("real/f.json"))
        os.mkdir(c.path("real/f.json"))
    sync.says("not updating link.json: can't read link.json").stop()
    equal((os.path.islink(c.path("link.json")), hidden_files(c, "real")), (True, []))


def test_sync_follows_a_link_to_a_new_release(c):
    c.put("/f/a", "1")
    for release in "v1", "v2":
        os.mkdir(c.path(release))
        os.symlink(release, c.path(f"to-{release}"))
    sync = Sync(c, "/f/", "to-v1/f.json").shows({"a": "1"})
    os.rename(c.path("to-v2"), c.path("to-v1"))
    shutil.rmtree(c.path("v1"))
    c.put("/f/a", "2")
    sync.shows({"a": "2"})
    c("sync", "/f/", "v2/f.json", "--once", code=1).says("another `confman sync`")


def test_a_path_into_a_container_is_not_written_on_the_host(c):
    c.put("/f/a", "1")
    script = f"mount -t tmpfs none {c.directory} && cd {c.directory} && echo inside && exec sleep 600"
    inside = c.launch(*unshared("--mount"), "sh", "-c", script)
    inside.wait_for("inside")
    os.symlink(f"/proc/{inside.pid}/cwd/g.json", c.path("inside.json"))
    for path in f"/proc/{inside.pid}/root{c.directory}/g.json", "inside.json":
        c("sync", "/f/", path, "--once", code=None).says("another file system tree")
    require(not os.path.exists(c.path("g.json")), "the host's file was written")


def test_sync_survives_a_full_disk(c):
    os.mkdir(c.path("small"))
    mount = 'mount -t tmpfs -o size=64k none "$0" && exec "$@"'
    prefix = unshared("--mount", "sh", "-c", mount, c.path("small"))
    c.put("/full/a", "1")
    sync = Sync(c, "/full/", "small/a.json", "--", "true", prefix=prefix).has_done("written", "reloaded")
    inside = f"/proc/{sync.process.pid}/cwd/small"
    c.put("/full/a", "x" * 100_000)
    sync.says("No space left")
    equal(json.loads(c.read(inside + "/a.json")), {"a": "1"})
    c.put("/full/a", "2")
    sync.has_done("written", "reloaded", "written", "reloaded")
    equal(hidden_files(c, inside), [".a.json.confman-lock"])
    sync.stop()


def test_sync_never_loses_a_reload(c):
    c.put("/owed/a", "one")
    once = "sync", "/owed/", "owed.json", "--once"
    c(*once, "--", "no-such-program", code=4).says("can't run no-such-program", "status 127")
    c(*once, "--command-timeout", "50ms", "--", "sleep", "600", code=4).says("--command-timeout")
    done = c(*once, "--json", "--", "echo", "$HOME")
    equal([json.loads(line)["kind"] for line in done.out.splitlines()], ["unchanged", "reloaded"])
    equal(done.err, "$HOME\n")
    c(*once, "--", "false")

    c.put("/owed/a", "two")
    script = "trap 'touch told; exit 0' TERM; echo $$ > new; mv new pid; while :; do sleep 0.05; done"
    for by in (signal.SIGKILL, signal.SIGTERM):
        sync = Sync(c, "/owed/", "owed.json", "--", "sh", "-c", script)
        sync.until(lambda: c.read("pid"), "the command").process.send_signal(by)
        equal(sync.process.wait(PATIENCE), 0 if by == signal.SIGTERM else -by)
        eventually(lambda: not is_running(int(c.read("pid"))), "the end of the command")
        equal(os.path.exists(c.path("told")), by == signal.SIGTERM)
        os.remove(c.path("pid"))
    equal(hidden_files(c), [".owed.json.confman-reload"])
    sync = Sync(c, "/owed/", "owed.json", "--", "test", "-e", "works").says("status 1; retrying in 1 s")
    c.file("works", "")
    sync.has_done("unchanged", "reloaded").stop()
    equal(hidden_files(c), [])


def test_sync_runs_one_command_at_a_time(c):
    c.put("/one/a", "0")
    script = "mkdir busy; until [ -e go ]; do sleep 0.02; done; rmdir busy"
    sync = Sync(c, "/one/", "one.json", "--", "sh", "-ec", script)
    sync.until(lambda: os.path.exists(c.path("busy")), "the command")
    for value in "123":
        c.put("/one/a", value)
    equal(sync.content(), {"a": "0"})
    c.file("go", "")
    sync.has_done("written", "reloaded", "written", "reloaded").shows({"a": "3"}).stop()


def test_sync_leaves_a_started_server_running(c):
    c.put("/server/a", "1")
    script = "sleep 60 > /dev/null 2>&1 & echo $! > server"
    c("sync", "/server/", "s.json", "--once", "--", "sh", "-c", script)
    try:
        require(is_running(int(c.read("server"))))
        c("sync", "/server/", "s.json", "--once")  # The server has not inherited the lock.
    finally:
        os.kill(int(c.read("server")), signal.SIGKILL)


def check_whole_transactions(c):
    def write(value):
        c("txn", stdin="".join(f"put /whole/k{i} {value}\n" for i in range(12)))

    write(0)
    sync = Sync(c, "/whole/", "whole.json", "--settle", "0", *RELOAD, "whole.json")
    sync.has_done("written", "reloaded")
    for value in range(1, 9):
        write(value)
    sync.until(lambda: c.read("whole.json.log").endswith(b'"8"}\n'), "the last reload").stop()
    seen = [set(json.loads(line).values()) for line in c.read("whole.json.log").splitlines()]
    require(all(len(values) == 1 for values in seen), seen)
    equal(seen, sorted(seen, key=min))


def test_sync_shows_whole_transactions(c):
    check_whole_transactions(c)
    with c.alone("partitioned", partitions=4) as p:
        check_whole_transactions(p)
        p.put("/small/a", "1", "--space", "config")
        p("sync", "/small/", "small.json", "--once", code=1).says("use --space config")
        config = Sync(p, "/small/", "small.json", "--space", "config").shows({"a": "1"})
        p.put("/small/a", "2", "--space", "config")
        config.shows({"a": "2"}).stop()
        sync = Sync(p, "/whole/", "whole.json").has_done("unchanged")
        require(sync.events()[0]["position"])
        p.wipe(1)
        p.start(partitions=2).wait_healthy("disk,spare")
        p.put("/whole/new", "1")
        sync.shows({"new": "1"}).stop()


def test_sync_outlasts_outages_wipes_and_restores(c):
    with c.another("outage", [1]) as one:
        one.file("o.json", '{"a": "old"}')
        # A signal must not wait for the hour.
        waiting = Sync(one, "/o/", "o.json", "--timeout", "1h")
        waiting.until(lambda: hidden_files(one), "the lock").stop()
        one("sync", "/o/", "o.json", "--once", "--timeout", "100ms", code=3)
        sync = Sync(one, "/o/", "o.json", *BRIEF).says("while the cluster is unavailable")
        equal(sync.content(), {"a": "old"})
        one.start().put("/o/a", "1")
        sync.shows({"a": "1"}).says("resumed")
        one("backup", "o.backup")
        one.put("/o/a", "2")
        before = len(sync.shows({"a": "2"}).errors())

        one.kill(1)
        sync.until(lambda: "unavailable" in sync.errors()[before:], "the second outage")
        shutil.rmtree(one.path("data1"))
        one.start()
        sync.until(lambda: "no keys below /o/" in sync.errors()[before:], "the empty cluster")
        equal(sync.content(), {"a": "2"})

        one.wipe(1)
        one.start(restore=one.path("o.backup"), cluster="shop2", replaces="shop")
        sync.shows({"a": "1"})
        one.put("/o/a", "3")
        sync.shows({"a": "3"}).stop()
        outages = ["unavailable" in line for line in sync.errors().splitlines()]
        require((True, True) not in itertools.pairwise(outages), "an outage is told twice:", sync.errors())


def test_sync_follows_the_members(c):
    with c.another("moving", [1, 2]).start() as old, c.another("moved", [3], join="learner") as new:
        old.wait_healthy("disk,spare").put("/mv/a", "1")
        sync = Sync(old, "/mv/", "mv.json").shows({"a": "1"})
        new.addresses.update(old.addresses)
        new.start(3)

        def change(*words, already):
            """A leader refuses while it is new or a member is slow, and its answer may be lost."""
            words = "members", *words, "-a", ",".join(new.addresses.values())
            eventually(lambda: (ended := new(*words, code=None)).code == 0 or already in ended.err, words)
            new.put("/committed", "1")  # The change precedes this write in the log.

        change("add", 3, new.addresses[3], already="is a member already")
        # The rolling restart makes the client connect again, so it certainly knows the new member.
        for member in (1, 2):
            new.wait_healthy()
            old.restart(member).put("/mv/a", f"after {member}")
            sync.shows({"a": f"after {member}"})
        for member in (1, 2):
            new.wait_healthy("disk,spare")
            change("remove", member, "-y", already="is not a member")
            old.kill(member)
        new.put("/mv/a", "3")
        sync.shows({"a": "3"}).stop()


def test_sync_ignores_a_member_that_lags(c):
    c.put("/lag/a", "1")
    sync = Sync(c, "/lag/", "lag.json").shows({"a": "1"})
    lagging = c.leader()
    c.kill(lagging)
    c.put("/lag/a", "2")
    sync.shows({"a": "2"}).stop()
    others = [i for i in c.addresses if i != lagging]
    c.kill(*others)
    c.start(lagging)
    sync = Sync(c, "/lag/", "lag.json", *BRIEF).says("unavailable")
    c.start(*others)
    sync.has_done("unchanged").shows({"a": "2"}).stop()


def test_sync_with_roles_and_renewed_certificates(c):
    with c.secure_member("billing", folder="old") as s:
        c.make_certificates("new", 1, "billing")
        s.put("/billing/rate", "1")
        s("sync", "/other/", "other.json", code=5)
        s("sync", "/other/", "other.json", "--once", code=5).says("may not", "/other/")
        sync = Sync(s, "/billing/", "b.json", "--typed").shows({"rate": 1})
        s("import", s.file("in.json", '{"rate": "1"}'), "/billing/", "-y")
        sync.shows({"rate": "1"})
        # The client looks for new files every ten seconds.
        for name in ("ca.crt", "client-billing.crt", "client-billing.key"):
            os.replace(c.path("new/" + name), c.path("old/" + name))
        shutil.copy(c.path("old/ca.crt"), c.path("new"))
        s.options["certificates"] = c.path("new")
        s.restart(1).put("/billing/rate", "2")
        sync.shows({"rate": "2"}).stop()
