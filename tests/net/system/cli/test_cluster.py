"""Members, their health, backups, failures and TLS."""
import glob
import gzip
import os
import signal
import socket
import subprocess
import time

import pytest
from harness import PATIENCE, equal, eventually, free_address, next_line, require

from .clusters import OWNER, changes_of


def test_status_warns_of_a_port_without_tls(c):
    equal(c("status", "--json").json()["warnings"], [])
    with c.another("exposed", (1,)) as exposed:
        exposed.start(listen=exposed.addresses[1].replace("127.0.0.1", "0.0.0.0"))
        eventually(lambda: exposed("put", "/a", "1", code=None).code == 0, "the member serves")
        exposed("status").prints("warning: node 1 serves clients without TLS on a non-loopback address")
        equal(exposed("status", "--json").json()["members"][0]["plain_beyond_loopback"], True)
        exposed("check", "--skip", "disk,spare")


@pytest.mark.usual
def test_status_and_check(c):
    c.put("/a", "1")
    rows = c("status", "-a", c.addresses[c.followers()[0]]).rows()
    equal(rows[0][:7], ["ID", "ADDRESS", "ROLE", "TERM", "REVISION", "LAG", "KEYS"])
    equal([row[:2] for row in rows[1:4]], [[str(i), a] for i, a in c.addresses.items()])
    equal(sorted(row[2] for row in rows[1:4]), ["follower", "follower", "leader"])
    equal({len(row) for row in rows[:4]}, {len(rows[0])})
    eventually(lambda: "3 members hold the same 1 key" in c("check", code=None).out, "equal states")
    c("check", "--skip", "disk").prints("1 voter may fail", "the members don't use TLS")
    c("check", "--skip", "dsk", code=2)
    c("get", "/a", "--cluster", "other", code=2).says("cluster")


def test_leader(c):
    to = c.followers()[0]
    equal(c("leader", to).rows()[1][:2], [str(to), c.addresses[to]])
    require(c("leader", "any", "--json").json()["id"] != to)
    equal(c("leader", "--json").json()["id"], c.leader())
    c("leader", 9, code=1).says("the members are 1, 2 and 3")
    # The leader's word waits in the socket of a member that stands still, so "not done" would be a guess.
    to = c.followers()[0]
    with c.members[to].paused():
        ended = c("leader", to, "-a", c.addresses[c.leader()], code=4)
    ended.says("may still do so")
    c.wait_healthy()


def test_members(c):
    def change(*words):
        """A new leader takes no change at first."""
        ended = eventually(lambda: (o := c("members", *words, "--json", code=None)).code != 3 and o, words)
        require(ended.code == 0, ended.err)
        return next((m for m in ended.json()["members"] if m["id"] == 4), None)
    c.addresses[4], moved = free_address(), free_address()
    equal(change("add", 4, moved, "--learner", "--priority", 0),
          {"id": 4, "address": moved, "voter": False, "priority": 0})
    require("it is a learner" in c.problems("answers", "2s"))
    c("leader", 4, code=1).says("learner")
    equal(change("address", 4, c.addresses[4]),
          {"id": 4, "address": c.addresses[4], "voter": False, "priority": 0})
    c.start(4, join="learner").wait_healthy()
    c("members", "address", 4, moved, code=1).says("still answers at", "--force")
    equal(change("promote", 4)["voter"], True)
    c("members", "add", 4, c.addresses[4], code=1).says("member already")
    equal(change("demote", 4)["voter"], False)
    equal(change("priority", 4, 7)["priority"], 7)
    equal(c("members").rows()[4], ["4", c.addresses[4], "learner", "7"])
    c("members", "remove", 4, code=2).says("--yes")
    equal(change("remove", 4, "--yes"), None)
    c("members", "remove", 4, "--yes", code=1)
    c.kill(4)
    del c.addresses[4]
    # Nothing listens there, so the first attempt adds only a learner, and later attempts change nothing.
    add = ("members", "add", 5, moved, "--timeout", "20s")
    eventually(lambda: c(*add, code=None).code == 4, "the addition is reported as partly done")
    eventually(lambda: (o := c(*add, code=None)).code == 3 and "stays a learner" in o.err, "nothing is done")
    change("remove", 5, "--yes")


@pytest.mark.usual
def test_backup(c):
    c.put("/blob", os.urandom(3 << 20))
    c.terminal("backup", "shop.backup").expect("backup [").expect("shop.backup: 3.0 MiB").end()
    equal(os.stat(c.path("shop.backup")).st_mode & 0o077, 0)
    c("backup", "shop.backup", code=2)
    c("backup", "missing/shop.backup", code=2)
    equal(c("check", "shop.backup", "--json").json()["keys"], len(c("ls", "-r").rows()))
    damaged = bytearray(c.read("shop.backup"))
    damaged[len(damaged) // 2] ^= 1
    c("check", c.file("damaged", bytes(damaged)), code=1).says("checksum")
    c("check", "missing", code=2)
    c("check", ".", code=2).says("is not a regular file", "`confman backup`")
    c("check", c.file("packed", gzip.compress(c.read("shop.backup")[:1000])), code=2).says("unpack")
    c("check", c.file("dump", '{"confman_dump":1,"directory":"/"}\n{"end":true}\n'), code=2).says("a dump")
    with c.alone("restored", cluster="shop2", restore=c.path("shop.backup")) as restored:
        require(restored("export").data == c("export").data)
        restored("history", "/blob", code=1).says("history_bytes")
    with socket.create_server(("127.0.0.1", 0)) as mute:
        waiting = c.spawn("backup", "cut", "--stale", "-a", f"127.0.0.1:{mute.getsockname()[1]}")
        eventually(lambda: glob.glob(c.path("cut*")), "the backup begins")
        waiting.terminate()
        equal((waiting.wait(PATIENCE), glob.glob(c.path("cut*"))), (128 + signal.SIGTERM, []))
    c("erase", "/blob")


def test_a_member_that_is_cut_off_gives_no_backup(c):
    with c.another("pair", [1, 2]).start().wait_healthy("disk,spare") as pair:
        gone = pair.followers()[0]
        eventually(lambda: pair("members", "remove", gone, "--yes", code=None).code != 3, "the removal")
        pair("members", "remove", 3 - gone, code=1).says("the only voter")
        written = pair.put("/late", "1")
        for name in "abc":
            require(pair("backup", name, "--json", "-a", pair.addresses[gone]).json()["revision"] >= written)


def test_a_leader_without_a_majority_gives_no_backup(c):
    with c.another("alone", [1, 2], election_ms=2000).start().wait_healthy("disk,spare") as pair:
        pair.kill(pair.followers()[0])  # for two seconds the other one still believes that it leads
        pair.until_it_says(("backup", "b", "--timeout", "1s"), "could miss recent writes", "--stale", code=3)


def test_revisions_that_are_not_there(c):
    written = c.put("/r/a", "1")
    for words in (("get", "/r/a", "--revision"), ("ls", "/r/", "--revision"), ("diff", "/r/"),
                  ("diff", "/r/a", 1), ("rollback", "/r/", "--yes")):
        c(*words, 99999, code=1).says("there is no revision 99999: the newest is ")
    c("get", "/r/a", "--revision", written - 1, code=1).says(f"no key /r/a at revision {written - 1}")


def test_descriptors_and_owners(c):
    c.put("/r/a", "1")
    closed = subprocess.run(["sh", "-c", "confman get /r/a >&-"], env=c.environment, capture_output=True,
                            text=True, timeout=PATIENCE)
    require(closed.returncode == 4 and "Bad file descriptor" in closed.stderr, closed)
    dump = c.path(c.file("owned.dump", ""))
    c("import", dump, code=2).says("is empty")
    os.chown(dump, *OWNER)
    os.chmod(dump, 0o640)
    c("export", "/r/", "--output", "owned.dump")
    now = os.stat(dump)
    equal((now.st_uid, now.st_gid, now.st_mode & 0o777), (*OWNER, 0o640))


def test_a_member_hangs(c):
    hangs = c.wait_healthy().followers()[0]
    with c.members[hangs].paused():
        c("status").prints(f"node {hangs} does not answer at {c.addresses[hangs]}; one more failure")


def test_members_fail(c):
    c.wait_healthy()
    first = c.leader()
    watch = c.begin("watching", "watch", "/f/", "--json", "--count", 2, "-a", c.addresses[first])
    c.put("/f/before", "1")
    c.kill(first)
    c.put("/f/after", "2")
    equal([change["value"] for change in changes_of(watch)], ["1", "2"])
    sentence = f"node {first} does not answer at {c.addresses[first]}; one more failure stops all writes"
    eventually(lambda: sentence in c("status").out, sentence)
    c("check", code=1).prints("one more failure loses the quorum")
    eventually(lambda: f"node {first} is " in c.problems("lag", "2s"), "the lag")
    leader = c.leader()
    other = next(i for i in c.addresses if i not in (first, leader))
    c("members", "remove", other, "--yes", code=1).says("--force")
    asking = c.terminal("erase", "/f/", "--timeout", "3s", "-a", c.addresses[leader]).expect("[y/N]")
    c.kill(other)
    eventually(lambda: "1 of 3 voters answer, and 2 are needed" in c.problems("leader", "2s"), "no leader")
    asking.type("y\n").expect("Nothing was changed").end(3)
    c("put", "/f/never", "1", "--timeout", "1s", code=3)
    c.until_it_says(("get", "/f/after", "--timeout", "1s"), "--stale", code=3)
    equal(c("get", "/f/after", "--stale").out, "2")
    for words in ("export", "/f/"), ("tree", "/f/"), ("tree", "/f/", "--json"):
        c(*words, "--stale", "--timeout", "5s").prints("after")
    c("leader", code=1)
    c("members").says("out of date")
    c.until_it_says(("backup", "old", "--timeout", "1s"), "could miss recent writes", "--stale", code=3)
    c("backup", "old", "--stale")
    os.mkfifo(c.path("pipe"))
    for stream in "pipe", "/dev/stdout", "/dev/fd/9":
        c("backup", stream, "--stale", code=2).says("standard output or a pipe")
    c.kill(leader)
    c("status", "--timeout", "1s", code=3).says(c.addresses[1])
    c.start().wait_healthy()
    equal(c.value("/f/never"), None)


def test_a_watch_reports_an_outage(c):
    with c.another("outage", [1]).start() as one:
        one.put("/o/before", "1")
        watch = one.begin("watching after revision", "watch", "/o/", "--count", 1, "--timeout", "2s")
        one.kill(1)
        require("no member is serving it" in next_line(watch.stderr))
        one.start()
        require("has resumed" in next_line(watch.stderr))
        eventually(lambda: one("put", "/o/after", "2", code=None).code == 0, "a write")
        require(b"/o/after" in watch.communicate(timeout=PATIENCE)[0])


def test_a_watch_resumes_only_in_its_timeline(c):
    with c.another("wiped", [1]).start() as one:
        one.put("/t/a", "1")
        watch = one.spawn("watch", "/t/", "--count", 1, "--json")
        point = next_line(watch.stderr).split("--after ")[1].rstrip(")\n")
        one.put("/t/b", "2")
        timeline = changes_of(watch)[0]["timeline"]
        equal((point.split("@")[1], one("status", "--json").json()["timeline"]), (timeline, timeline))
        one("watch", "/t/", "--after", point, "--count", 1).prints("/t/b")
        one("watch", "/t/", "--after", "1@xyz", code=2).says("timeline")
        one.wipe(1)
        one.start()
        while one.put("/t/other", "3") <= int(point.split("@")[0]):
            pass
        equal(one("watch", "/t/", "--after", point, "--count", 1, code=1).out, "")


def test_commands_wait_for_the_cluster(c):
    with c.another("late", [1]) as late:
        waiting = [late.spawn(*words) for words in (("put", "/a", "1"), ("status",), ("members",))]
        began = time.monotonic()
        for words in ("get", "/a"), ("status",):
            late(*words, "--timeout", "1s", code=3)
        require(time.monotonic() - began >= 2, "it gave up before --timeout")
        late.start()
        equal([process.wait(PATIENCE) for process in waiting], [0, 0, 0])


def test_every_member_was_started_with_join(c):
    with c.another("joining", [1, 2, 3], election_ms=200).start(join="learner") as joining:
        advice = "If every member was started with `join`"
        require("0 of 0" not in joining("status").prints(advice).out)
        joining("check", code=1).prints(advice).says("1 problem")
        joining("members").says(advice)
        joining("leader", code=1).says(advice)
        eventually(lambda: b"options.join" in joining.read("node1.log"), "the member's warning")
        joining.kill(1, 2, 3)
        joining.start(election_ms=500).wait_healthy()


def test_without_transactions(c):
    """The third member has never been there, so that nobody knows what it reads."""
    with c.another("young", [1, 2, 3], majority=1, max_state=20000).start(1, 2) as young:
        young.wait_for_leader()
        young("put", "/a", "1", "-m", "lost").says("without actor and comment")
        equal(young("get", "/a", "--json").json()["actor"], "")
        young("import", "-", "--format", "env", "--yes", stdin="a=2\nb=3\n").says("one at a time")
        equal((young.value("/a"), young.value("/b")), ("2", "3"))
        young("txn", stdin="put /a 4", code=3).says("member 3")
        young.put("/large", "v" * 15000)
        require(any(young("put", f"/k{i}", "v" * 1000, code=None).code == 3 for i in range(6)), "never full")
        require("max_state_bytes" in young.problems("bounds", "2s"))


def test_tls(c):
    if "without TLS" in c("--version").out:
        c("status", "--ca", "a", "--cert", "b", code=2).says("built without TLS")
        return
    c.make_certificates("certs", 1, 2, 3, flags=["--days=5"])
    c.make_certificates("certs", "admin/ann", "billing", "reader", "service", flags=["--days=90"])
    c.make_certificates("foreign", "admin", flags=["--days=90"])
    flags = c.credentials
    c("status", *flags("admin-ann"), code=5).says("plain text")
    with c.another("secure", [1, 2, 3], certificates=c.path("certs"), history=1 << 20).start() as s:
        eventually(lambda: s("status", code=None).code == 5, "the members refuse plain text")
        s("get", "/a", code=5).says("--cert")
        s.environment |= c.variables_of("admin-ann")
        # The certificates are short-lived, but new. In their first second, five whole days remain.
        s.wait_healthy()
        s.until_it_prints(("check", "--skip", "disk"), "the earliest certificate expiry is in 4 days")
        good = s.put("/billing/rate", "1", "--actor", "somebody else")
        require("ann" in s("get", "/billing/rate", "--json", *flags("reader")).json()["actor"])
        s("put", "/billing/rate", "2", *flags("billing"))
        s("rollback", "/billing/", good, "--yes", *flags("billing"))
        s("check", "--skip", "disk", *flags("billing")).prints("needs a role")
        for words in (("put", "/billing2", "x", *flags("billing")), ("ls", "/", *flags("billing")),
                      ("put", "/billing/rate", "3", *flags("reader")), ("leader", "any", *flags("reader")),
                      ("leases", *flags("billing")), ("unlock", "/billing/l", *flags("billing")),
                      ("announce", "/billing/up", "1", *flags("reader")),
                      ("backup", "b", *flags("reader")), ("status", *flags("admin", "foreign"))):
            s(*words, code=5)
        s("put", "/other", "x", *flags("billing"), code=5).says("put '/other': ")
        equal(s.value("/billing/rate"), "1")
        # This role may write its key, but not read it.
        announce = "announce", "/up/a", "here", *flags("service")
        equal((s(*announce, "--", "confman", "get", "/up/a").out, s.value("/up/a")), ("here", None))
        s.put("/up/a", "secret")
        require("secret" not in s(*announce, "--wait", "0", code=1).says("exists already").err)
