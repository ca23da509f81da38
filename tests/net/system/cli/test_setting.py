"""Catalogs, validation, --wait and secrets, with members and readers that name their program."""

import json
import os

import pytest
from harness import equal, eventually, require

from .clusters import CONTROL, has_request
from .fleets import BILLING, catalog_file, reader, wait_for_anonymous_reader, wait_for_fleet, wait_for_users

OPTIONS = BILLING
pytestmark = pytest.mark.usefixtures("whole_fleet")


def test_settings_are_listed(c):
    c.put("/billing/timeout", "400ms")
    shown = c("settings", "/billing/").prints("Wait for the bank", "billing 1.0", "check,staged", "(secret)")
    equal(shown.rows()[-1][:3] + shown.rows()[-1][4:5], ["/billing/timeout", "duration", "250ms", "400ms"])
    listed = {s["key"]: s for s in c("settings", "--json").json()["settings"]}
    equal([listed["/billing/timeout"][name] for name in ("min", "value")], ["1ms", "400ms"])
    equal([listed["/billing/password"][name] for name in ("secret", "default")], [True, None])
    schema = json.loads(c("settings", "/billing", "--schema").out)
    equal(sorted(schema["properties"]), ["mode", "password", "quota", "timeout"])
    c("settings", "/shipping/", code=1).says("no program declares")
    c("settings", "--program", "shipping", code=1)
    catalogs = c("settings", "catalogs", "--json").json()["catalogs"]
    equal([(x["program"], x["version"], x["processes"]) for x in catalogs], [("billing", "1.0", 3)])
    c.until_it_prints(("__complete", "put", "/billing/m"), "/billing/mode\n")  # This setting has no key.


def test_without_strict_an_empty_file_and_the_root_need_no_force(c):
    c("put", "/billing/password", "--file", c.file("empty", ""))
    c("erase", "/", "--yes", "--dry-run").prints("/billing/password")
    c("erase", "/billing/password")


def test_a_strict_catalog_refuses_a_file_with_a_duplicate(c):
    lenient = catalog_file(c, "lenient.json")
    strict = c.file("strict.json", json.dumps(json.loads(c.read(lenient)) | {"strict": True}))
    twice = c.file("twice.yaml", "timeout: 1s\ntimeout: 2s\n")
    c("settings", "check", lenient, twice, "/billing/")
    c("settings", "check", strict, twice, "/billing/", code=2).says("Merge the two")


@pytest.mark.usual
def test_every_writing_command_is_validated(c):
    c.put("/billing/timeout", "400ms")
    c("put", "/billing/timeout", "5oo", code=1).says("refused", "billing 1.0", "--force")
    c("put", "/billing/timeout", "5oo", "--no-note", code=1).says("refused")
    c("put", "/billing/timeout", "5oo", "--dry-run", code=1).says("refused")
    c("put", "/billing/timeout", "2h", code=1).says("refused")
    # This value is too large for the command's own check, so the member refuses the write.
    # After a lost attempt, the command reports an unknown outcome (4), and is repeated.
    attempts = (c("put", "/billing/timeout", "-", stdin="x" * (17 << 20), code=None) for _ in range(3))
    large = next((ended for ended in attempts if ended.code != 4), None)
    equal(large and large.code, 1)
    large.says("confman: refused: '/billing/timeout'", "\nconfman: nothing was changed. --force")
    c("put", "/billing/timeuot", "5s", code=1).says("/billing/timeout")
    c("put", "/billing/quota", '{"rtae": 9}', "--now", code=1).says("rtae")
    bad = c.file("bad.yaml", "timeout: soon\ntimeuot: 1s\nmode: fine\n")
    c("import", bad, "/billing/", "--yes", code=1).says("not a duration", "timeuot", "nothing was changed")
    text = "expect /x present\nput /x 1\notherwise\nput /billing/timeout soon\n"
    for flags in ([], ["--dry-run"]):
        c("txn", *flags, stdin=text, code=1).says("refused")
    equal((c.value("/billing/timeout"), c.value("/billing/mode")), ("400ms", None))
    c("put", "/billing/timeout", "1s", "--dry-run").prints("400ms -> 1s")
    c("put", "/elsewhere/timeout", "soon")
    equal(c.value("/billing/timeout"), "400ms")


def test_a_staged_setting_needs_a_flag(c):
    said = c("put", "/billing/quota", '{"rate": 9}', code=1).says("--stages", "--now")
    require("--force" not in said.err, said.err)
    first = c.put("/billing/quota", '{"rate": 9}', "--now")
    c.put("/billing/quota", '{"rate": 8}', "--now")
    c("erase", "/billing/quota", code=1).says("--now")
    c("rollback", "/billing/quota", first, "--yes")
    equal(c.value("/billing/quota"), '{"rate": 9}')
    c("erase", "/billing/quota", "--now")


def test_the_program_checks_values_in_a_trial(c):
    for flags in ([], ["--dry-run"]):
        c("put", "/billing/mode", "bad", *flags, code=1).says("that mode is bad", "--force")
    fields = c.file("quota.yaml", "quota:\n  rate: 50\n  burst: 40\n")
    c("import", fields, "/billing/", "--now", "--yes", code=1).says("the rate exceeds the burst")
    c("put", "/billing/mode", "good", "--dry-run")
    equal(c.value("/billing/mode"), None)
    c("put", "/billing/mode", "good")
    c("erase", "/billing/mode")
    equal(c("rollout", "--json").json()["rollouts"], [])


@pytest.mark.usual
def test_wait_says_who_uses_the_value(c):
    fixed = reader(c, "fixed", {"BILLING_TIMEOUT": "1s"})
    with reader(c, "plain") as plain, fixed, reader(c, "anonymous", program=""):
        wait_for_fleet(c, 5)
        wait_for_anonymous_reader(c)
        for _ in range(2):
            done = c("put", "/billing/timeout", "5s", "--wait")
            done.prints("4 processes use it, 1 takes it from its environment, 1 cannot say\n")
        wait_for_users(c, {"key": 4, "environment": 1})
        rows = c("fleet", "/billing/timeout", "--all").rows()
        equal([(r[0], r[7]) for r in rows[1:3]], [("fixed", "environment"), ("node-1", "key")])
        c("fleet", "--all").prints("zone=us", "/billing/timeout: environment")
        done = c("txn", "--wait", "--json", stdin="put /billing/timeout 6s\nput /billing/mode a\n").json()
        equal([key["key"] for key in done["fleet"]["keys"]], ["/billing/mode", "/billing/timeout"])
        c("erase", "/billing/mode", "--wait").prints("5 processes use the default")
        branches = "expect /x present\nput /billing/mode b\notherwise\nerase /billing/quota\nput /x2 1\n"
        c("txn", "--wait", stdin=branches).says("nothing to wait for")
        c("put", "/elsewhere/a", "1", "--wait").says("nothing to wait for")
        with plain.paused():
            c("put", "/billing/timeout", "7s", "--wait", "1s", code=4).prints("plain").says("was written")


def test_check_finds_what_was_forced(c):
    good = c.put("/billing/timeout", "400ms", "--wait")
    c("put", "/billing/timeout", "5oo", "--force", "--wait", code=1).prints("refuse").says("was written")
    require("forced" in c("get", "/billing/timeout", "--json").json()["comment"])
    c("put", "/billing/timeuot", "5s", "--force")
    wait_for_users(c, {"refused": 3})
    c("fleet", "/billing/timeout").prints("refused", str(good), "400ms")
    require("refused the value of /billing/timeout" in c.problems("values"), c.problems("values"))
    require("/billing/timeuot" in c.problems("strays"), c.problems("strays"))
    c("rollback", "/billing/timeout", good, "--yes", "--wait").prints("3 processes use it")
    c("erase", "/billing/timeuot")
    c.wait_healthy()


def test_a_repeated_command_still_waits(c):
    good = c.put("/billing/timeout", "400ms")
    words = ("import", c.file("again.yaml", "timeout: soon\n"), "/billing/", "--yes", "--force", "--wait")
    c(*words, code=1).says("was written at")
    c(*words, code=1).says("nothing to change", "was written earlier").prints("refuse")
    c(*words, "--json", code=1).json()
    for key in ("/billing/timeout", "/billing/timeout", "/billing/"):
        revision = c.put("/elsewhere/now", "1") if key.endswith("/") else good
        c("rollback", key, revision, "--yes", "--wait").prints("3 processes use it")


def test_the_history_of_an_imported_struct(c):
    for rate in (1, 2):
        c("import", c.file("fields.yaml", f"rate: {rate}\nburst: 5\n"), "/shipping/quota/", "--yes")
    versions = [["/shipping/quota/burst", "5"], ["/shipping/quota/rate", "1"], ["/shipping/quota/rate", "2"]]
    for key in ("/shipping/quota", "/shipping/quota/", "/shipping/"):
        equal([row[4:6] for row in c("history", key).rows()[1:]], versions)
    equal([x["value"] for x in c("history", "/shipping/", "--limit", 1, "--json").json()["changes"]], ["2"])
    c("erase", "/shipping/", "--yes")
    equal([row[3] for row in c("history", "/shipping/").rows()[-2:]], ["erase", "erase"])
    c("history", "/nothing/", code=1)


def test_a_diff_without_the_in_memory_history(c):
    with c.alone("forgetful", **BILLING) as one:
        one("upgrade", "--yes")
        first = one.put("/notes/a", "1")
        one.put("/notes/a", "2")
        one("diff", "/notes/a").says("nothing was compared", "Specify FROM")
        one("diff", "/notes/a", first).prints("1 -> 2")


def test_a_deployment_that_tightens_a_limit(c):
    c.put("/billing/timeout", "400ms")
    c.put("/billing/timeout", "5s")
    with reader(c, "next", settings=2):
        eventually(lambda: "the fleet is split" in c.problems("splits"), "the versions disagree")
        # A refusal is reported before the catalog of its process is stored.
        eventually(lambda: "2.0" in c("settings", "catalogs").out, "the new catalog is stored")
        wait_for_fleet(c, 4)
        require("forget" not in c("put", "/billing/timeout", "6s", code=1).says("billing 2.0").err)
    remedy = "no process runs billing 2.0. If none will, run `confman settings forget billing 2.0`"
    wait_for_fleet(c, 3)
    eventually(lambda: remedy in c("put", "/billing/timeout", "6s", code=1).err, "the reader has left")
    c("settings", "forget", "billing", "2.0")
    c.wait_healthy()


def test_a_rollback_to_a_revision_that_a_restore_skipped(c):
    first = c.put("/billing/timeout", "1s")
    c.put("/billing/timeout", "2s")
    c("backup", "settings.backup")
    lost = c.put("/billing/timeout", "1500ms")
    with c.alone("restored", cluster="shop2", restore=c.path("settings.backup"), **BILLING) as r:
        r("rollback", "/billing/timeout", lost, "--yes", code=1)
        equal(r.value("/billing/timeout"), "2s")
        r("rollback", "/billing/timeout", first, "--yes")
        equal(r.value("/billing/timeout"), "1s")


def test_a_large_import_is_rolled_back_by_the_durable_history(c):
    good = {f"k{i}": "good" for i in range(2100)}
    bad = {f"k{i}": "bad" for i in range(50, 2150)}
    with c.alone("large", history=0, **BILLING) as large:
        first, second = large.file("good.json", json.dumps(good)), large.file("bad.json", json.dumps(bad))
        revision = large("import", first, "/t/", "--yes", "--json").json()["revision"]
        large("import", second, "/t/", "--prune", "--yes")
        equal(len(large("diff", "/t/", revision, "--json").json()["changes"]), 2150)
        equal(len(large("rollback", "/t/", revision, "--yes", "--json").json()["changes"]), 2150)
        equal(json.loads(large("export", "/t/", "--format", "json").out), good)


def test_secrets_stay_out_of_tables_and_plans(c):
    key = "/billing/password"
    first = c.put(key, "old-secret")
    c.put(key, "new-secret")
    c.file("secret.yaml", "password: next-secret\n")
    c.file("secret.txn", f"expect {key} value wrong-secret\nput {key} next-secret\n")
    tables = f"history {key}", "history /billing/", f"diff /billing/ {first}", "settings", f"fleet {key}"
    plans = f"put {key} next-secret", "import secret.yaml /billing/", "txn secret.txn"
    shown = [c("tree", "/billing/"), c("watch", key, "--after", first, "--count", 1)]
    shown += c("import", "secret.yaml", "/billing/", code=2), c("txn", "secret.txn", code=1)
    for line in (*tables, *(plan + " --dry-run" for plan in plans)):
        shown += c(*line.split()).prints("(secret)"), c(*line.split(), "--json")
    for one in shown:
        require("-secret" not in one.out + one.err, one.words, one.out, one.err)
    equal(c.value(key), "new-secret")
    c("export", "/billing/").prints("new-secret")


def test_a_new_build_is_checked_before_it_runs(c):
    new = catalog_file(c, "new.json", settings=2)
    c.put("/billing/timeout", "5s")
    c("settings", "check", new, code=1).prints("refused: ", "/billing/timeout").says("billing 2.0")
    c.put("/billing/timeout", "1s")
    equal(c("settings", "check", new, "--json").json()["accepted"], True)
    c("settings", "add", new).prints("billing 2.0", "4 settings")
    eventually(lambda: c("put", "/billing/timeout", "5s", "-n", code=None).code == 1, "the catalog binds")
    c("settings", "catalogs").prints("2.0")
    c("settings", "forget", "billing", "1.0", code=1).says("billing")
    c("settings", "forget", "billing", "2.0")
    c("settings", "forget", "billing", "2.0", code=1).says("no catalog")
    eventually(lambda: c("put", "/billing/timeout", "5s", "-n", code=None).code == 0, "the catalog is gone")


def test_a_resent_forget_does_not_deny_that_the_catalog_existed(c):
    armed = False

    def lose_the_answer(data):
        nonlocal armed
        if armed and b"billing" in data:
            armed = False
            one("settings", "forget", "billing", "2.0", "--address", direct)
            raise ConnectionResetError

    with c.behind_proxy("lossy", lose_the_answer, **BILLING) as (one, direct):
        wait_for_fleet(one.start(), 1)
        one("settings", "add", catalog_file(one, "new.json", settings=2))
        armed = True
        one("settings", "forget", "billing", "2.0", code=4).says("earlier attempt")
        one("settings", "forget", "billing", "2.0", code=1).says("there is no catalog")


def test_a_stale_answer_does_not_refuse_a_command(c):
    """The member learns of a change only after it has answered the command's first requests."""
    skipped, late = 0, ()

    def catch_up(data):
        nonlocal skipped, late
        if late and has_request(data, CONTROL) and (skipped := skipped - 1) < 0:
            words, late, waiting = late, (), one.started[-1]
            with waiting.paused():  # It would otherwise reconnect and overtake the change.
                one(*words, "--address", direct)

    with c.behind_proxy("stale", catch_up, partitions=2) as (one, direct):
        one.start().put("/a", "1")
        build = catalog_file(one, "build.json")
        skipped, late = 0, ("upgrade", "--yes")
        one("settings", "add", build, "--timeout", "50s").prints("stored the catalog")
        skipped, late = 2, ("settings", "forget", "billing")  # The command first lists and reads the catalog.
        one("put", "/billing/timeout", "5s", "--dry-run")
        skipped, late = 1, ("settings", "add", build)
        one("put", "/billing/timeout", "5oo", "--wait", "--space", "config", code=1).says("refused")


def test_a_pipeline_needs_no_cluster(c):
    with c.another("nothing", (1,)) as alone:
        build = catalog_file(alone, "build.json")
        alone("settings", "--catalog", build).prints("/billing/timeout", "Wait for the bank")
        require("billing" in json.loads(alone("settings", "--catalog", build, "--schema").out)["properties"])
        good = alone.file("good.yaml", "timeout: 5 s\nquota:\n  rate: 3\n")
        alone("settings", "check", build, good, "/billing/").prints("accepts the values of 2 settings")
        alone("settings", "check", build, good, code=1).prints("DIRECTORY")
        piped = "settings", "check", build, "-", "/billing/", "--format", "properties", "--json"
        found = alone(*piped, stdin="timeout=5oo\ntimeuot=1s\n", code=1).json()
        equal(sorted(f["key"] for f in found["refusals"]), ["/billing/timeout", "/billing/timeuot"])
        alone("settings", "check", good, code=2).says("good.yaml", "catalog")
        alone("txn", "--dry-run", stdin="put /a 1\n").says("only the syntax").prints("/a")


def test_roles_see_only_their_settings(c):
    role = c.credentials
    with c.secure_member("admin", "billing", "reader", "service", **BILLING) as s:
        wait_for_fleet(s, 1)
        s("put", "/billing/mode", "bad", *role("billing"), code=1).says("that mode is bad")
        s("put", "/billing/mode", "good", "--wait", *role("billing")).prints("1 process uses it")
        s("put", "/billing/mode", "other", *role("reader"), code=5)
        s("check", "--skip", "disk,spare", *role("billing"))
        s("history", "/billing/mode", "--purge", "--yes", *role("billing"), code=5)
        # This role may write below /up, and may read nothing.
        for flags in (["--dry-run"], []):
            s("put", "/up/a", "1", *flags, *role("service"))
        equal(s("settings", "--json", *role("service")).json()["settings"], [])
        s("put", "/billing/mode", "x", "--stages", code=1).says("not started", "--now")
        check = ("check", "--skip", "disk,spare", *role("service"))
        equal([row[0] for row in s(*check).rows() if row[1] in ("values", "strays")], ["skipped"] * 2)
        s("put", "/billing/timeout", "soon", "--force")
        s.until_it_prints(check, "1 process has refused", code=None)


def test_a_trial_without_an_answer(c):
    c("put", "/billing/mode", "slow to check", code=3).says("Nothing was changed", "--force")
    equal(c.value("/billing/mode"), None)


def test_a_large_value_is_uploaded_once(c):
    uploaded, size = [], 1 << 20

    def uploads_once(*words, name=""):
        def attempt():  # On a busy machine the client may have to send a request again.
            uploaded.clear()
            one(*words, stdin=name + os.urandom(size // 2).hex())
            return sum(uploaded) // size == 1

        eventually(attempt, f"one upload by {words}")

    with c.behind_proxy("counted", lambda data: uploaded.append(len(data)), **BILLING) as (one, _):
        wait_for_fleet(one.start(), 1)
        uploads_once("put", "/blob")
        uploads_once("import", "-", "--format", "env", "-y", name="blob=")
        uploads_once("put", "/billing/password", "--force")
        # The verdicts are those on the real value.
        large = 70_000  # The trial of this value has only 5 s.
        one("put", "/billing/quota", "--now", "-n", stdin='{"rate": 1' + " " * large + "}")
        one("put", "/billing/timeout", "-n", stdin="x" * size, code=1).says("not a duration")
        one("put", "/billing/unknown", "-n", stdin="x" * size, code=1).says("no such setting")
        one("put", "/billin/mode", "-n", stdin="x" * size).says("resembles")
        one("put", "/billing/legacy", "--force", stdin="x" * large)
        equal(one("put", "/billing/legacy", stdin="x" * large).err, "")  # The value is unchanged.
