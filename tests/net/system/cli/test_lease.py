"""announce, leases and unlock, and leases during a rolling restart."""

import json
import os
import signal

from harness import PATIENCE, equal, eventually, next_line, require

from .roles import require_tls
from .test_lock import hold


def listed(c, prefix):
    return c("leases", prefix, "--json").json()["leases"]


def test_announce_lasts_until_a_signal(c):
    first = c.spawn("announce", "/up/a", "10.0.0.7:80", "--json", "--ttl", "20s")
    said = json.loads(next_line(first.stdout))
    entry = c("get", "/up/a", "--json").json()
    equal((entry["value"], entry["owned"], entry["revision"]), ("10.0.0.7:80", True, said["revision"]))
    equal(
        [(k["key"], k["kind"], k["fence"], k["ttl_ms"] // 1000) for k in listed(c, "/up/")],
        [("/up/a", "ephemeral", None, 20)],
    )
    c("announce", "/up/a", "10.0.0.7:80", "--wait", "0", "--", "touch", "ran", code=1).says("another process")
    second = c.spawn("announce", "/up/a", "next")
    require("waiting until the key is free" in next_line(second.stderr))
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
        service = short.spawn("announce", "/up/c", "1", "--timeout", "3s", "--ttl", "1m")
        require("announced /up/c" in next_line(service.stderr))
        short.kill(1)
        service.terminate()
        short("announce", "/up/d", "1", "--timeout", "300ms", code=3).says(short.addresses[1])
        require(b"may exist until its TTL expires" in service.communicate(timeout=PATIENCE)[1])
        equal(service.returncode, 0)


def test_unlock_revokes_only_the_holder_that_it_names(c):
    script = "echo $CONFMAN_FENCE; exec sleep 100"
    first, (fence,) = hold(c, "/u/it's", script, "--actor", "ann", "--ttl", "8s")
    waiters = []
    for name in "zoe", "bob":
        waiters.append(c.spawn("lock", "/u/it's", "--actor", name, "--", "sh", "-c", script))
        eventually(lambda: len(listed(c, "/u/")) == 1 + len(waiters), "a place in the queue")
    queue = listed(c, "/u/it's")
    equal(
        [(k["kind"], k["value"].split()[0]) for k in queue],
        [("holder", "ann"), ("waiter", "zoe"), ("waiter", "bob")],
    )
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
    require(b"was lost" in first.communicate(timeout=PATIENCE)[1])
    equal((first.returncode, int(next_line(waiters[0].stdout))), (4, queue[1]["fence"]))
    # The lock has changed hands while the question was open.
    late.type("y\n").expect("Nothing was revoked").end(1)
    equal([k["revoked"] for k in listed(c, "/u/")], [False] * 2)
    for process in reversed(waiters):
        process.stop()
    c("unlock", "/u/it's", "--fence", fence, code=1).says("nobody")


def test_leases_survive_a_rolling_restart(c):
    job, (fence,) = hold(c, "/r/job", "echo $CONFMAN_FENCE; exec sleep 300", "--ttl", "6s")
    service = c.spawn("announce", "/r/up", "1", "--ttl", "6s")
    next_line(service.stderr)
    before = listed(c, "/r/")
    for node in 1, 2, 3:
        c.restart(node)("check", "--skip", "disk", "--wait", "40s").prints("clients hold 2 leases")
    # The check does not wait for so few connections.
    check = "check", "--skip", "disk", "--wait", "40s"
    eventually(lambda: "renew each through two members" in c(*check).out, "the standbys")
    equal((listed(c, "/r/"), before[0]["fence"], job.poll()), (before, int(fence), None))
    for process, code in (job, 128 + signal.SIGTERM), (service, 0):
        equal(process.stop(), code)


def test_check_follows_a_ca_rotation(c):
    require_tls(c)
    for folder in ("old", "new"):
        c.make_certificates(folder, "1", "admin")
    both = c.read("old/ca.crt") + c.read("new/ca.crt")
    for folder in ("old", "new"):
        c.file(f"{folder}/ca.crt", both)
    old, new = c.credentials("admin", "old"), c.credentials("admin", "new")
    with c.another("rotating", [1], certificates=c.path("old")).start() as s:

        def check_says(text, code):
            said = s("check", "--rotation", "--skip", "disk,spare", *new, code=None)
            return text in said.out and said.code == code

        early = s.spawn("announce", "/up/early", "1", "--ttl", "20s", *old)
        require("announced" in next_line(early.stderr))
        eventually(lambda: check_says("have different CAs", 1), "the member's old certificate")
        s.options["certificates"] = c.path("new")
        s.restart(1)
        s.spawn("announce", "/up/late", "1", *new)
        eventually(lambda: check_says("1 connection on the old CA", 1), "the holder's old certificate")
        early.terminate()
        eventually(lambda: check_says("all members and lease holders use", 0), "the end of the rotation")
