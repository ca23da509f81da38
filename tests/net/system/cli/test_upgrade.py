"""A cluster before and after `confman upgrade`, whose members have settings but do not name their program."""

import json

from harness import equal, eventually, require

from .fleets import catalog_file, reader, wait_for_fleet

OPTIONS = {"settings": 1}


def test_new_flags_fail_before_an_upgrade(c):
    changes = "put /new/a 1 --wait", "put /new/a 1 --stages", "history /new/a --purge --yes"
    for line in (*changes, "settings", "fleet", "rollout"):
        c(*line.split(), code=3).says("confman upgrade")
    c("import", c.file("new.yaml", "a: 1\n"), "/new/", "--yes", "--wait", code=3).says("confman upgrade")
    c("txn", c.file("new.txn", "put /new/a 1\n"), "--stages", code=3).says("confman upgrade")
    equal(c.value("/new/a"), None)
    c("put", "/new/b", "1", "--dry-run").prints("add")
    c("put", "/new/b", "1", "--force", "--now")


def test_check_finds_a_refusal_without_a_catalog(c):
    c("put", "/billing/timeout", "5000")
    eventually(lambda: "has refused the stored value of 1 setting" in c("status").out, "the refusal")
    c("check", "--skip", "disk", code=1).prints("values", "has refused")
    c("erase", "/billing/timeout")
    c.wait_healthy()


def test_upgrade_makes_history_durable(c):
    with c.alone("durable") as one:
        first = one.put("/a/rate", "1")
        one("status").says("confman upgrade")
        one("history", "/a/rate", code=1).says("history_bytes", "confman upgrade")
        one("upgrade", code=2).says("downgraded", "--yes")
        equal(one("status", "--json").json()["upgrade_due"], True)
        one.terminal("upgrade").expect("[y/N]").type("y\n").expect("upgraded the cluster").end()
        one("upgrade").says("already")
        equal((one("status").err, one("status", "--json").json()["upgraded"]), ("", True))
        one("put", "/a/rate", "9", "--wait", code=3).says("process.program")

        second = one.put("/a/rate", "2", "-m", "why")
        large = one.put("/a/rate", "x" * 70_000)
        one("erase", "/a/rate")
        one.put("/a/rate", "3")
        one.put("/a/other", "o")
        one.restart(1)
        listed = one("history", "/a/rate", "--json").json()["changes"]
        equal([x.get("value") for x in listed], ["1", "2", None, None, "3"])
        equal((listed[0]["revision"], listed[1]["comment"], listed[2]["value_kept"]), (first, "why", False))
        one("history", "/a/rate").prints("(not-kept)")
        for change in listed:
            if change["revision"] != large:
                one("rollback", "/a/rate", change["revision"], "--yes")
                equal(one.value("/a/rate"), change.get("value"))
        one("rollback", "/a/rate", large, "--yes", code=1).says("not kept")
        one("rollback", "/a/", second, "--yes")
        equal((one.value("/a/rate"), one.value("/a/other")), ("2", None))

        one("history", "/a/rate", "--purge", code=2).says("--yes")
        one("history", "/a/rate", "--purge", "--yes").prints("purged")
        equal(len(one("history", "/a/rate", "--json").json()["changes"]), 1)
        require(one("rollback", "/a/rate", first, "--yes", code=1).err)


def test_a_restarted_member_and_a_former_secret(c):
    key = "/billing/password"
    with c.alone("former") as one:
        one("upgrade", "--yes")
        build = catalog_file(one, "secret.json")
        one("settings", "add", build)
        one.put(key, "old-value")
        one.put(key, "new-value")

        with reader(one, "strict", settings=2):
            one.put("/billing/timeout", "5s", "--force")
            eventually(lambda: "2.0" in one("settings", "catalogs").out, "the reader's catalog is stored")
            one.restart(1)
            eventually(lambda: one("get", key, code=None).code == 0, "the member answers")
            # The member has no row of the reader yet, and these commands must not take that for the truth.
            one("check", "--skip", "disk,spare", code=1).prints("(strict) refused")
            equal(one("fleet", "--json").json()["complete"], True)

        eventually(lambda: one("settings", "forget", "billing", code=None).code == 0, "the reader has left")
        for words in (["history", key], ["history", "/billing/"], ["tree", "/billing/"]):
            shown = one(*words).prints("(secret)").out
            require("-value" not in shown and "not-kept" not in shown, words, shown)
        plain = json.loads(one.read(build))
        for setting in plain["settings"]:
            setting.pop("secret", None)
        one("settings", "add", one.file("plain.json", json.dumps(plain)))
        equal([row[4] for row in one("history", key).rows()[1:]], ["(not-kept)", "new-value"])
        one("history", "/billing/").prints("new-value")


def test_check_finds_a_held_rollout_and_too_many_catalogs(c):
    with c.alone("bounds") as one:
        with reader(one, "only"):
            one("upgrade", "--yes")
            one("put", "/billing/timeout", "5oo", code=1).says("refused")
            wait_for_fleet(one, 1)
            held = one("put", "/billing/timeout", "1s", "--stages", "--detach", "--json").json()["id"]
            eventually(lambda: one("rollout", held, "--json").json()["stage"] == 1, "the trial ends")
        for version in range(2, 17):
            one("settings", "add", catalog_file(one, "next.json", settings=version))
        eventually(lambda: f"rollout {held} is holding" in one.problems("rollouts"), "it lacks a process")
        with reader(one, "newest", settings=17):
            eventually(lambda: "16 catalogs" in one.problems("limits"), "the catalog is one too many")
