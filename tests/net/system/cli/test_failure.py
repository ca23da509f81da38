"""Commands that lose their member between two requests, or that the system denies memory or processes."""

import glob
import os
from pathlib import Path

from harness import PATIENCE, Unavailable, equal, until

from .clusters import CHANGE_HOSTS, has_request
from .fleets import BILLING, wait_for_fleet
from .test_sync import Sync


def test_a_command_that_is_cut_off_says_what_it_has_done(c):
    def changes_hosts():
        return any(has_request(data, CHANGE_HOSTS) for data in sent)

    # When the connections are cut, the exit code, and the message. A value is first sent for its validation.
    cases = {
        "put /billing/mode lost": (lambda: b"".join(sent).count(b"lost") > 1, 3, "can't check the change"),
        "put /billing/timeout 17s --wait 1ms": (lambda: b"".join(sent[:-1]).count(b"17s") > 1, 4, "who uses"),
        "hosts rebalance": (changes_hosts, 4, "it is safe to run `confman hosts rebalance` again"),
        "hosts recover 2 -y": (changes_hosts, 3, "what a recovery would do, and nothing was changed"),
    }
    sent, is_cut = [], lambda: False

    def on_upload(data):
        sent.append(data)
        if is_cut():
            raise ConnectionResetError

    def attempt():  # On a busy machine the time may run out at an earlier request.
        sent.clear()
        return one(*line.split(), "--timeout", "500ms", code=None, environment={"CONFMAN_SPACE": "config"})

    with c.behind_proxy("cut", on_upload, partitions=1, **BILLING) as (one, direct):
        wait_for_fleet(one.start().wait_healthy("disk,spare"), 1)
        for line in cases:
            is_cut, code, text = cases[line]
            until(attempt, lambda done, code=code, text=text: equal(done.says(text).code, code))
        equal(one("tree", "/billing/", "--space", "config", "-a", direct).out, "/billing/\n  timeout = 17s\n")


def test_an_import_says_that_it_could_not_store_the_types(c):
    with c.alone("types") as one:
        one.put("/t/port", "80")
        file = one.file("t.json", '{"port": "80"}')
        asking = one.terminal("import", file, "/t/", "--timeout", "2s").expect("[y/N]")
        one.kill(1)
        asking.type("y\n").expect("were not stored").expect("run the same command again").end(3)


def test_a_backup_from_a_member_that_is_behind_is_discarded(c, proxy):
    def divert(_):
        if glob.glob(c.path("diverted*")) and link.target != behind:  # The download is about to begin.
            link.target = behind
            raise ConnectionResetError

    with c.alone("ahead") as ahead, c.alone("behind") as other:
        for value in "12345":
            ahead.put("/a", value)
        link, behind = proxy(ahead.addresses[1], on_upload=divert), proxy(other.addresses[1]).target
        c("backup", "diverted", "-a", link.address, code=3).says("was discarded", "is behind", "try again")
        equal(glob.glob(c.path("diverted*")), [])


def test_a_command_names_the_resource_that_it_lacks(c):
    if b"__sanitizer_" in Path(c.program).read_bytes():
        raise Unavailable("a sanitizer cannot work within these limits")
    as_nobody = "setpriv --reuid=65534 --inh-caps=+dac_override --ambient-caps=+dac_override".split()
    user = as_nobody if os.getuid() == 0 else []  # The limit on processes does not bind root.
    with c.alone("limited") as one:
        one.put("/l/a", "1")
        reload = "--", "sh", "-c", "prlimit --pid $PPID --nproc=1; false"
        sync = Sync(one, "/l/", "l.json", *reload, prefix=user).says("failed: can't start a process")
        one.put("/l/a", "2")  # The next read needs a thread.
        no_threads = "confman: this process can create no more threads; raise its limits (ulimit -u"
        equal((sync.process.wait(PATIENCE), sync.errors().count("\n" + no_threads)), (4, 1))
        one.prefix = [*user, "prlimit", "--nproc=1"]
        one("lock", "/l", "--", "true", code=3).says("can't start a process")
        one("get", "/l/a", code=3).says("no more threads", "ulimit -u")
        one.prefix = ["prlimit", f"--as={300 << 20}"]
        one("put", "/l/a", "--file", "/dev/zero", code=4).says("out of memory: allow this command more")
