"""announce, leases and unlock, and leases during a rolling restart."""

import functools
import json
import os
import signal

from harness import PATIENCE, equal, eventually, next_line, require, until

from .clusters import ends
from .test_lock import hold


def listed(c, prefix):
    return c("leases", prefix, "--json").json()["leases"]


def test_announce_lasts_until_a_signal(c):
    first = c.spawn("announce", "/up/a", "10.0.0.7:80", "--json", "--ttl", "20s")
    said = json.loads(next_line(first.stdout))
    entry = c("get", "/up/a", "--json").json()
    equal((entry["value"], entry["owned"], entry["revision"]), ("10.0.0.7:80", True, said["revision"]))
    leases = [(k["key"], k["kind"], k["fence"], k["ttl_ms"] // 1000) for k in listed(c, "/up/")]
    equal(leases, [("/up/a", "ephemeral", None, 20)])
    c("announce", "/up/a", "10.0.0.7:80", "--wait", "0", "--", "touch", "ran", code=1).says("another process")
    second = c.begin("waiting until the key is free", "announce", "/up/a", "next")
    equal(first.stop(), 0)
    require("announced /up/a" in next_line(second.stderr))
    equal(c.value("/up/a"), "next")
    second.send_signal(signal.SIGHUP)
    equal((second.wait(PATIENCE), c.value("/up/a"), os.path.exists(c.path("ran"))), (0, None, False))


def test_announce_lasts_as_long_as_its_command(c):
    equal(c("announce", "/up/b", "here", "--", "sh", "-c", "confman get /up/b; exit 7", code=7).out, "here")
    equal(c.value("/up/b"), None)
    c.put("/up/fixed", "1")
    c("announce", "/up/fixed", "2", code=1).says("permanent")
    c("announce", "/up/b", "--", "./server", code=2).says("VALUE")
    c("announce", "/up/b", "here", "./server", code=2).says("after --")
    c("announce", "/up/b", "here", "--ttl", "1ms", code=2)
    equal(c("leases", "/up/").says("no lock and no ephemeral key").out, "")


def test_announce_without_a_cluster(c):
    with c.another("short", (1,)).start() as short:
        service = short.begin("announced /up/c", "announce", "/up/c", "1", "--timeout", "3s", "--ttl", "1m")
        short.kill(1)
        service.terminate()
        short("announce", "/up/d", "1", "--timeout", "300ms", code=3).says(short.addresses[1])
        ends(service, 0, "may exist until its TTL expires")


def test_unlock_revokes_only_the_holder_that_it_names(c):
    script = "echo $CONFMAN_FENCE; exec sleep 100"
    first, (fence,) = hold(c, "/u/it's", script, "--actor", "ann", "--ttl", "8s")
    waiters = []
    for name in "zoe", "bob":
        waiters.append(c.spawn("lock", "/u/it's", "--actor", name, "--", "sh", "-c", script))
        eventually(lambda: len(listed(c, "/u/")) == 1 + len(waiters), "a place in the queue")
    queue = listed(c, "/u/it's")
    places = [(k["kind"], k["value"].split()[0]) for k in queue]
    equal(places, [("holder", "ann"), ("waiter", "zoe"), ("waiter", "bob")])
    equal(c("leases", "/u/").rows()[1][1:3], ["holder", fence])
    c("unlock", "/u/it's", code=2).says("ann", f"\n  confman unlock '/u/it'\\''s' --fence {fence}\n")
    c("unlock", "/u/it's", "--fence", queue[1]["fence"], code=1).says("Nothing was revoked")
    c.terminal("unlock", "/u/it's").expect("[y/N]").type("n\n").end(1)
    equal([k["revoked"] for k in listed(c, "/u/")], [False] * 3)

    late = c.terminal("unlock", "/u/it's").expect("ann").expect("[y/N]")
    done = c("unlock", "/u/it's", "--fence", fence, "--json").says("becomes free within about 10 s").json()
    equal((done["fence"], done["released"], listed(c, "/u/")[0]["revoked"]), (int(fence), False, True))
    c("unlock", "/u/it's", "--fence", fence, "--wait", "1ms", code=4)
    equal(c("unlock", "/u/it's", "--fence", fence, "--wait", "40s", "--json").json()["released"], True)
    ends(first, 4, "was lost")
    equal(int(next_line(waiters[0].stdout)), queue[1]["fence"])
    # The lock has changed hands while the question was open.
    late.type("y\n").expect("Nothing was revoked").end(1)
    equal([k["revoked"] for k in listed(c, "/u/")], [False] * 2)
    for process in reversed(waiters):
        process.stop()
    c("unlock", "/u/it's", "--fence", fence, code=1).says("nobody")


def test_unlock_revokes_no_holder_from_before_a_restore(c):
    fence = c("lock", "/old", "--", "sh", "-c", "echo $CONFMAN_FENCE; confman backup held").rows()[0][0]
    with c.alone("restored", cluster="shop2", restore=c.path("held")) as restored:
        restored("unlock", "/old", "--fence", fence, code=1).says("before a restore", "Nothing was revoked")


def test_leases_survive_a_rolling_restart(c):
    job, (fence,) = hold(c, "/r/job", "echo $CONFMAN_FENCE; exec sleep 300", "--ttl", "6s")
    service = c.begin("announced", "announce", "/r/up", "1", "--ttl", "6s")
    before = listed(c, "/r/")
    check = "check", "--skip", "disk", "--wait", "40s"
    for node in 1, 2, 3:
        c.restart(node)(*check).prints("clients hold 2 leases")
    c.until_it_prints(check, "renew each through two members")  # It does not wait for so few connections.
    equal((listed(c, "/r/"), before[0]["fence"], job.poll()), (before, int(fence), None))
    for process, code in (job, 128 + signal.SIGTERM), (service, 0):
        equal(process.stop(), code)


def test_check_follows_a_ca_rotation(c):
    c.require_tls()
    for folder in ("old", "new"):
        c.make_certificates(folder, "1", "admin")
    c.file("old/ca.crt", c.read("old/ca.crt") + c.read("new/ca.crt"))
    c.file("new/ca.crt", c.read("old/ca.crt"))
    old, new = c.credentials("admin", "old"), c.credentials("admin", "new")
    with c.another("rotating", [1], certificates=c.path("old")).start() as s:
        check = functools.partial(s, "check", "--rotation", "--skip", "disk,spare", *new, code=None)
        early = s.begin("announced", "announce", "/up/early", "1", "--ttl", "20s", *old)
        until(check, lambda done: equal(done.prints("have different CAs").code, 1))
        s.options["certificates"] = c.path("new")
        s.restart(1).spawn("announce", "/up/late", "1", *new)
        until(check, lambda done: equal(done.prints("1 connection on the old CA").code, 1))
        early.terminate()
        until(check, lambda done: equal(done.prints("all members and lease holders use").code, 0))
