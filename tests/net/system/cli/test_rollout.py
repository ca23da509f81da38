"""Staged rollouts, over three members and some readers."""

import signal

import pytest
from harness import PATIENCE, equal, eventually, next_line, require

from .clusters import ends, read_until
from .fleets import BILLING, reader, users, wait_for_anonymous_reader, wait_for_fleet, wait_on_each_member

OPTIONS = BILLING
pytestmark = pytest.mark.usefixtures("whole_fleet")
QUICK = ("--stages", "1,100%", "--bake", "1s")


def state(c, rollout):
    return c("rollout", rollout, "--json").json()


def wait_for_european_canary(c):
    """A reader reports before it has its first values, but can be a canary only afterwards."""
    wait_for_fleet(c, 4)
    dry_run = ("put", "/billing/timeout", "9s", "--dry-run", "--stages", "zone=eu")
    wait_on_each_member(c, lambda *to: c(*dry_run, *to, code=None).code == 0, "a canary is in Europe")


@pytest.mark.usual
def test_a_good_value_is_promoted(c):
    with reader(c, "europe", zone="eu"), reader(c, "anonymous", program=""):
        wait_for_european_canary(c)
        wait_for_anonymous_reader(c)
        plan = ("--stages", "zone=eu,100%", "--bake", "1s")
        done = c("put", "/billing/quota", '{"rate": 9}', *plan, "--wait", "-m", "ticket 7")
        done.prints("promoted: revision", "4 processes use it").says("stage 1 of 2 (zone=eu", "stage 2 of 2")
        require(done.err.startswith("confman: 1 process cannot take part"), done.err)
        written = c("get", "/billing/quota", "--json").json()
        equal((written["value"], written["comment"]), ('{"rate": 9}', "ticket 7"))
        dry_run = ("put", "/billing/timeout", "9s", "--dry-run", "--stages")
        c(*dry_run, "zone=eu")
        c(*dry_run, "zone=mars", code=1).says("would not start")
        refused = c("put", "/billing/timeout", "9s", "--stages", "zone=mars", code=1).says("not started")
        require("untested" not in refused.err, refused.err)


def test_an_import_is_one_rollout(c):
    c.file("app.yaml", "timeout: 3s\nmode: quiet\n")
    c("import", "app.yaml", "/billing/", *QUICK, "--dry-run").prints("/billing/mode")
    done = c("import", "app.yaml", "/billing/", *QUICK, "--yes", "--json").json()
    equal((done["state"], len(done["changes"])), ("promoted", 2))
    for key in ("/billing/timeout", "/billing/mode"):
        equal(c("get", key, "--json").json()["revision"], done["revision"])


@pytest.mark.usual
def test_a_harmful_value_is_rolled_back(c):
    before = c.value("/billing/mode")
    c("put", "/billing/mode", "bad", "--stages", code=1).says("refused in its trial", "that mode is bad")
    c("put", "/billing/timeout", "5oo", "--stages", code=1).says("refused")
    # The reason is the user's text, although it contains the name of a library function.
    done = c("put", "/billing/mode", "harmful", "--stages", "--bake", "30s", code=1)
    done.says("rolled back in stage 1: 1 of 1 unhealthy", "over 5% errors in status()", "key was not changed")
    equal(c.value("/billing/mode"), before)
    equal(c("rollout").rows()[1][1], "rolled_back")
    eventually(lambda: c("fleet", "--json").json()["unhealthy"] == 0, "the canary recovers")


def test_abort_and_promote(c):
    c.put("/billing/timeout", "1s")
    first = c("put", "/billing/timeout", "2s", "--stages", "--detach", "--json").json()["id"]
    eventually(lambda: users(c) == {"key": 2, "rollout": 1}, "one process has the candidate")
    c("rollout", first).prints("stage 1 of 4", "/billing/timeout 2s")
    c("put", "/billing/timeout", "3s", "--stages", code=1).says("not started", str(first))
    watching = c.begin("", "rollout", first, "--watch")
    c("rollout", "abort", first, "--actor", "ann").prints("aborted", "ann")
    equal((watching.wait(PATIENCE), c.value("/billing/timeout")), (1, "1s"))
    c("rollout", "promote", first, code=1).says("aborted")

    second = c("txn", "--stages", "--detach", "--json", stdin="put /billing/timeout 4s\n").json()["id"]
    c("rollout", "promote", second).prints("promoted")
    equal(c.value("/billing/timeout"), "4s")
    c("rollout", "abort", second, code=1).says("too late")
    c("rollout", second + 1000, code=1).says("there is no rollout")
    c("put", "/billing/timeout", "5s", "--stages", "--if-revision", 1, code=1)


def test_a_write_says_that_it_aborts_a_rollout(c):
    c.put("/billing/timeout", "1s")
    flags = ("--stages", "--detach", "--json", "--actor", "ann")
    started = c("put", "/billing/timeout", "8s", *flags).json()["id"]
    warning = f"a change of /billing/timeout aborts rollout {started}, which ann started"
    equal(c("put", "/elsewhere/a", "1").err, "")
    c("txn", "--dry-run", "--now", stdin="erase-below /billing/\n").says(warning)
    c("put", "/billing/timeout", "9s").says(warning)
    eventually(lambda: state(c, started)["state"] == "aborted", "the rollout ends")


def test_a_revert_does_not_overlook_a_rollout(c):
    c("erase", "/billing/mode", code=None)
    stable = c.put("/billing/timeout", "1s")
    change = "put /billing/timeout 2s\nput /billing/mode new\n"
    started = c("txn", "--stages", "--bake", "1d", "--detach", "--json", stdin=change).json()["id"]
    eventually(lambda: "rollout" in users(c), "a process has the candidate")
    old = "import", c.file("old.yaml", "timeout: 1s"), "/billing/", "--yes"
    null = "import", c.file("null.yaml", "mode: null"), "/billing/", "--yes"
    rollbacks = (("rollback", key, stable, "--yes") for key in ("/billing/timeout", "/billing/"))
    for words in (old, (*old, "--stages"), null, *rollbacks, ("put", "/billing/timeout", "1s", "--stages")):
        c(*words, code=1).says(f"confman rollout abort {started}")
    # The erase of an absent key changes nothing, so it would not abort the rollout.
    c("erase", "/billing/mode", code=1).says(f"confman rollout abort {started}")
    for text in ("erase /billing/mode\n", "put /elsewhere/a 1\nerase /billing/mode\n"):
        c("txn", stdin=text, code=1).says(f"confman rollout abort {started}")
    c("txn", "--stages", stdin="put /billing/password other\nerase /billing/mode\n", code=1).says(
        str(started)
    )
    branches = "expect /billing/mode absent\nerase /billing/mode\notherwise\nput /billing/mode old\n"
    c("txn", stdin=branches).says("warning", f"confman rollout abort {started}")
    c("txn", "--force", stdin="erase /billing/mode\n").says("warning", f"confman rollout abort {started}")
    c(*old, "--force").says("warning", f"rollout {started}")
    c("import", "old.yaml", "/elsewhere/", "--yes")
    equal(state(c, started)["state"], "running")
    c("import", c.file("other.yaml", "timeout: 3s"), "/billing/", "--yes").says(f"aborts rollout {started}")
    eventually(lambda: state(c, started)["state"] == "aborted", "the rollout ends")


def test_a_rollout_outlives_its_command(c):
    command = c.spawn("put", "/billing/timeout", "6s", "--stages", "--bake", "1h")
    rollout = next_line(command.stderr).split()[1]
    next_line(command.stderr)
    command.terminate()
    ends(command, -signal.SIGTERM, f"confman rollout abort {rollout}")
    equal(state(c, rollout)["state"], "running")
    c("rollout", "abort", rollout)


def test_the_command_outlives_the_leader(c):
    with reader(c, "canary", zone="eu"):
        wait_for_european_canary(c)
        leader = c.leader()
        plan = ("--stages", "zone=eu,100%", "--bake", "3s")
        command = c.spawn("put", "/billing/timeout", "7s", *plan, "-a", c.addresses[leader])
        read_until(command.stderr, "stage 1")
        c.restart(leader)
        printed, said = command.communicate(timeout=PATIENCE)
        require(command.returncode == 0 and b"promoted" in printed, printed, said)
        equal(c.value("/billing/timeout"), "7s")
