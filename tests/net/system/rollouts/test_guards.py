"""The guards of a strict program hold on every route, and say when they cannot."""

import http.client
import json
import re
import subprocess
import time

import pytest
from harness import built, equal, eventually, free_address, in_parallel, next_line, request, run

from .servers import Servers

BAD = [
    ("/billing/workers", "5oo"),
    ("/billing/workers", "0"),
    ("/billing/wokers", "4"),
    ("/billing/shards", "3"),
    ("/billing/range", '{"hihg": 9}'),
    ("/billing/range/low", "101"),
    ("/billing/password", "hunter2"),
    ("/billing/pool", "16"),  # Only a rollout may change it.
]
GOOD = [("/billing/shards", "6"), ("/elsewhere", "1")]


class Guarded(Servers):
    server, first_write = "confman_guarded_server", ("/billing/workers", "8")

    def start(self, *nodes, **options):
        return super().start(*nodes, streams={"stdin": subprocess.PIPE, "bufsize": 0}, **options)

    def write(self, i, route, key, value):
        process = self.members[i]
        number = process.output().count("answer ") + 1
        process.stdin.write(f"{route} {key} {value}\n".encode())
        return process.wait_for(rf"answer {number} (accepted|refused|failed.*|routes=\w*) ")[1]

    def become_daemon(self, i):
        """Runs confmand on the directory of member i, and returns its HTTP address."""
        with self.turn:
            self.watched.remove(i)
        self.members[i].stdin.close()
        self.stop(i)
        members, address = ",".join(f"{n}={at}" for n, at in self.addresses.items()), free_address()
        flags = f"--id={i}", f"--members={members}", "--cluster=billing", f"--http={address}"
        self.members[i] = self.launch(built(self.build, "confmand"), *flags, f"--directory={self.data(i)}")
        eventually(lambda: request(address, "GET", "/v1/kv?prefix=/billing/")[0] == 200, "confmand is ready")
        return address


def test_all_routes_give_one_verdict(cluster):
    c = cluster(kind=Guarded).begin(4)

    def by_code(*words, **more):
        ended = c(*words, code=None, **more)
        assert "hunter2" not in ended.err + ended.out
        return {0: "accepted", 1: "refused"}.get(ended.code, ended.err)

    def by_file(key, value):
        directory, name = key.rsplit("/", 1)
        return by_code("import", c.file("one.json", json.dumps({name: value})), directory + "/", "--yes")

    expected = ["refused"] * len(BAD) + ["accepted"] * len(GOOD)

    def verdicts(name, route, table=BAD + GOOD):
        c("erase", "/billing/shards", code=None)
        equal([route(*row) for row in table], expected[-len(table) :], name)

    verdicts("put", lambda key, value: by_code("put", key, value))
    verdicts("txn", lambda key, value: by_code("txn", stdin=f"put {key} '{value}'\n"))
    verdicts("import", by_file)
    rolled_out = BAD[:-1] + GOOD[:1] + BAD[-1:]
    verdicts(
        "rollout", lambda key, value: by_code("put", key, value, "--stages", "--bake", "10ms"), rolled_out
    )
    c("erase", "/billing/pool", "--now")
    for i in 1, 4:
        for route in "put", "commit", "callback", "client", "check":
            if (i, route) != (4, "check"):
                verdicts(f"{route} on {i}", lambda key, value, i=i, r=route: c.write(i, r, key, value))
        equal([c.write(i, "large", "/billing/shards", value) for value in "38"], ["refused", "accepted"])

    address = c.become_daemon(3)
    by_status = {200: "accepted", 201: "accepted", 422: "refused"}
    verdicts(
        "HTTP",
        lambda key, value: by_status.get((got := request(address, "PUT", f"/v1/kv{key}", value))[0], got),
    )
    c.stop(3)
    for i in 3, 5:  # The C program is a member, and then a reader.
        writer = [*c.command(i)[:-1], built(c.build, "confman_guarded_writer")]
        equal(run(*writer, *(word for row in BAD + GOOD for word in row)).splitlines(), expected, "C")
    equal([c.value(key) for key, _ in BAD], ["8", "8", None, "6", None, None, None, None])


def test_many_checked_writes_at_once_and_in_one_import(cluster):
    c = cluster(kind=Guarded)
    c.own = {i: ["SETTINGS=1500"] for i in c.nodes}
    c.begin(3)
    through = ("-a", c.addresses[1])
    in_parallel([lambda n=n: c("put", "/billing/range", f'{{"low": {n}}}', *through) for n in range(24)])
    values = {"shards": 4, "flags": {f"number_{n}": 2 for n in range(1, 1501)}}
    c("import", c.file("all.json", json.dumps(values)), "/billing/", "--yes")
    equal(c.value("/billing/flags/number_1500"), "2")


def test_a_promotion_by_hand_runs_the_checks(cluster):
    c = cluster(kind=Guarded).begin(4)
    rollout = c("put", "/billing/shards", "3", "--stages", "--detach", "--json").json()["id"]
    c("rollout", "promote", rollout, code=1).says("even")

    rollout = c("put", "/billing/shards", "6", "--stages", "1,pause", "--bake", "100ms", "--json").json()[
        "id"
    ]
    c.own[5] = ["PROGRAM=newer", "CONFMAN_CLUSTER=billing", "MOST_SHARDS=4"]
    c.run(5)
    eventually(lambda: "newer" in c("settings", "catalogs").out, "the new program has its catalog")
    c("rollout", "promote", rollout, code=1).says("too many")
    equal(c.value("/billing/shards"), None)


def test_a_rule_across_two_settings_is_reported(cluster):
    c = cluster(kind=Guarded).begin(3)
    c("put", "/billing/spare", "6", "--wait")
    c("put", "/billing/workers", "2", "--stages", "--bake", "2s", code=1).says("rolled back", "one struct")
    c("put", "/billing/workers", "2")
    eventually(lambda: "one struct" in c("check", "--skip", "disk", code=None).out, "the check fails")
    c("put", "/billing/workers", "7")
    c.wait_healthy()


def test_secrets_stay_out_of_listings_and_of_the_way(cluster):
    c = cluster(kind=Guarded).begin(4)
    before = c.put("/billing/password", "first secret")
    watch = c.spawn("watch", "/billing/", "--json")
    assert "watching" in next_line(watch.stderr)
    c.put("/billing/password", "second secret")
    c.put("/billing/workers", "9")
    shown = [next_line(watch.stdout), c("tree", "/", "--json").out, c("diff", "/billing/", before).out]
    address = c.become_daemon(3)
    shown += [request(address, "GET", route)[1] for route in ("/v1/kv?prefix=/", f"/v1/diff?from={before}")]
    stream = http.client.HTTPConnection(address, timeout=20)
    stream.request("GET", f"/v1/watch?prefix=/billing/password&after={before}")
    shown.append(next(line for line in stream.getresponse() if line.startswith(b"data:")).decode())
    stream.close()
    assert not any("second secret" in text for text in shown), shown
    equal([text for text in shown[:2] + shown[3:] if "/billing/password" not in text], [])
    equal(c.value("/billing/password"), "second secret")

    through = ("-a", c.addresses[1], "--yes")
    c("rollback", "/billing/", before, *through, "--partial").says("/billing/password keeps")
    equal((c.value("/billing/workers"), c.value("/billing/password")), ("8", "second secret"))

    c.put("/billing/workers", "9")
    c("erase", "/billing/password")
    c("rollback", "/billing/", before, *through, "--partial").says("/billing/password keeps")

    c("put", "/billing/password", "short", "--force")
    with c.turn:
        c.watched.remove(4)
    c.stop(4)
    c.run(4)
    c.members[4].wait_for("started, but not ready")


def test_a_role_declares_and_forces_only_what_it_is_given(cluster):
    refused = cluster(kind=Guarded).start(1, plain_clients="read:/,declare").members[1]
    equal(refused.wait(20), 1)
    assert "declare:/PATH" in refused.output()

    c = cluster(kind=Guarded, plain_clients="read:/,write:/,declare:/billing")
    c.own = {5: ["PROGRAM=shop", "SETTINGS=1"]}
    c.begin(4)("put", "/billing/workers", "0", "--force", code=None).says("administer")
    c("put", "/billing/workers", "0", "--force", "--stages", code=None).says("administer")
    c("put", "/elsewhere", "0", "--force")
    c("put", "/billing/workers", "9", "--wait").prints("4 processes")
    c.run(5)
    eventually(lambda: "unguarded (host-5)" in c("check", "--skip", "disk", code=None).out, "it is named")
    c("put", "/shop/flags/number_1", "0").says("unguarded (host-5)")


@pytest.mark.parametrize("programs", [1, pytest.param(10, marks=pytest.mark.thorough)])
def test_large_catalogs_keep_their_guards(cluster, programs):
    c = cluster(kind=Guarded).begin(3)
    for i in range(4, 4 + programs):
        c.own[i], began = [f"PROGRAM=large{i}", "SETTINGS=10000", "CONFMAN_CLUSTER=billing"], time.monotonic()
        c.run(i)
        put = ("put", f"/large{i}/flags/number_1", "0", "--dry-run")
        eventually(lambda put=put: c(*put, code=None).code == 1, "the catalog guards its settings", 120)
        print(f"program {i - 3} is guarded after {time.monotonic() - began:.1f} s")
    c("settings", "/large4/flags/number_10000").prints("describes one of many")
    c("put", "/large4/flags/number_7", "2", "--wait").prints("1 process")
    c.own[20] = ["SETTINGS=17000"]
    equal(c.start(20).members[20].wait(60), 1)
    assert "16384" in c.members[20].output().replace(",", "")


def test_a_pipeline_works_with_default_options(cluster):
    c = cluster(kind=Guarded).begin(3)

    def commit(text, directory="/billing/", **more):
        flags = "--prune", "--yes", "--stages", "1,2,100%", "--bake", "1s"
        return c("import", c.file("billing.yaml", text), directory, *flags, **more)

    before = c("get", "/billing/workers", "--json").json()["revision"]
    commit("workers: 9\nshards: 4\n").says("stage 2 (2) was skipped")
    commit("workers: 9\nshards: 4\n")
    commit("shards: 4\n")
    commit("limit: 1\n", "/unread/").says("without a rollout")
    commit("shards: 6\n", "/", code=1).says("correct DIRECTORY")
    c("diff", "/billing/", before).prints("/billing/workers", "/billing/shards")
    c("history", "/billing/").prints("/billing/workers", "erase")

    c("put", "/billing/range/low", "2")
    c("put", "/billing/range", '{"low": 3}')
    c("import", c.file("low.yaml", "low: 2\n"), "/billing/range/", "--wait", "--yes", code=1).says("hides it")
    c.put("/big/text", "x" * 100_000)
    c("import", c.file("big.yaml", "text: y\n"), "/big/", "--dry-run").says("unable to undo")


def test_a_busy_key_does_not_prevent_a_rollback(cluster):
    c = cluster(kind=Guarded).begin(3)
    c.put("/plain/busy", "first")
    c.put("/plain/large", "x" * 100_000)
    before = c.put("/plain/calm", "good")
    for number in range(40):
        c.put("/plain/busy", str(number))
    c.put("/plain/large", "small")
    c.put("/plain/calm", "bad")
    c("rollback", "/plain/", before, "--yes", code=1).says("/plain/busy", "--partial")
    equal(c.value("/plain/calm"), "bad")
    c("rollback", "/plain/", before, "--yes", "--partial").says("/plain/busy stays", "/plain/large stays")
    equal([c.value(f"/plain/{name}") for name in ("busy", "calm", "large")], ["39", "good", "small"])
    c("rollback", "/plain/", before, "--yes", "--partial", code=1).says("/plain/busy")


def test_an_unset_variable_or_a_failed_command_resets_no_setting(cluster):
    c = cluster(kind=Guarded).begin(3)
    c.put("/billing/banner", "hello")
    c("put", "/billing/banner", "--file", c.file("empty", ""), code=2).says("put /billing/banner ''")
    c("put", "/billing/banner", "-", code=2).says("is empty")
    template = c.file("template.yaml", "workers:\nroutes: {}\n")
    c("import", template, "/billing/", "--prune", "--yes", code=2).says("--allow-empty")
    header = c.file("header.yaml", "# This file is generated.\n")
    c("import", header, "/billing/", "--prune", "--yes", code=2).says("--allow-empty")
    c("erase", "/", "--yes", code=1).says("every setting", "--force")
    c("txn", stdin="erase-below /\n", code=1).says("every setting")
    equal((c.value("/billing/banner"), c.value("/billing/workers")), ("hello", "8"))
    c("put", "/billing/banner", "")
    c("put", "/undeclared", "--file", "empty")
    c("erase", "/", "--yes", "--force")
    equal((c.value("/billing/workers"), c.value("/undeclared")), (None, None))


def test_an_unrendered_template_changes_no_setting(cluster):
    c = cluster(kind=Guarded).begin(3)
    for value in "${BANNER}", "{{ banner }}":
        template = c.file("billing.json", json.dumps({"banner": value}))
        c("import", template, "/billing/", "--yes", code=2).says("/billing/banner", "placeholder")
    equal(c.value("/billing/banner"), None)
    c("import", template, "/plain/", "--yes")
    c("import", template, "/billing/", "--yes", "--force")
    c("import", template, "/billing/", "--yes").says("nothing to change")
    c("import", c.file("billing.json", '{"banner": "${USER} at ${HOST}"}'), "/billing/", "--yes")


def test_an_empty_map_in_a_file_empties_the_setting(cluster):
    c = cluster(kind=Guarded).begin(3)

    def routes_after(routes, *flags):
        text = json.dumps({"routes": routes, "workers": 8})
        said = c("import", c.file("billing.json", text), "/billing/", "--yes", "--wait", *flags).err
        assert "old value remains" not in said, said
        return c.write(1, "routes", "-", "-")

    equal(routes_after({}), "routes=")
    equal(routes_after({}), "routes=")
    equal(routes_after({"us": 2}), "routes=us")
    equal(routes_after({}), "routes=us")  # Without --prune, an import erases nothing.
    equal(routes_after({}, "--prune"), "routes=")
    exported = c("export", "/billing/", "--typed", "--format", "json")
    equal((json.loads(exported.out), exported.err), ({"routes": {}, "workers": 8}, ""))
    c("import", "-", "--prune", "--yes", stdin=c("export", "/billing/").out).says("nothing to change")
    c("import", c.file("billing.json", '{"workers": 8}'), "/billing/", "--prune", "--yes", "--wait")
    equal(c.write(1, "routes", "-", "-"), "routes=eu")
    c("import", c.file("none.json", "{}"), "/billing/routes/", "--yes").says("put /billing/routes '{}'")

    c.put("/plain/a", "{}")
    c("import", c.file("plain.json", '{"a": {"b": 1}}'), "/plain/", "--yes").says("old value remains")
    equal(c.value("/plain/a"), "{}")


def test_an_empty_map_inside_a_setting_is_an_entry(cluster):
    c = cluster(kind=Guarded).begin(3)

    def zones_after(zones, *flags):
        text = json.dumps({"zones": zones, "workers": 8})
        c("import", c.file("billing.json", text), "/billing/", "--yes", "--wait", *flags)
        equal(json.loads(c("export", "/billing/", "--typed", "--format", "json").out), json.loads(text))
        return c.write(1, "routes", "-", "-")

    equal(zones_after({"a": {}, "b": {"x": 1}}), "routes=eu_a0_b1")
    equal(zones_after({"a": {"y": 2}, "b": {"x": 1}}), "routes=eu_a1_b1")
    equal(zones_after({"b": {}}, "--prune"), "routes=eu_b0")


def test_an_outdated_export_names_the_changes_that_it_undoes(cluster):
    c = cluster(kind=Guarded).begin(3)
    for name in "changed", "erased", "edited", "own":
        c.put(f"/plain/{name}", "1")
    old = json.loads(c("export", "/plain/", "--format", "json").out)
    for words in ("put", "/plain/changed", 2), ("erase", "/plain/erased"), ("put", "/plain/added", 2):
        c(*words, "--actor", "colleague")
    for name in "changed", "added", "edited":
        c("put", f"/plain/{name}", 4, "--actor", "colleague")
    c.put("/plain/own", "2")
    edited = c.file("plain.json", json.dumps(old | {"edited": "3"}))
    said = c("import", edited, "/plain/", "--prune", "--yes").err
    equal(
        sorted(re.findall(r"overrides the change of /plain/(\w+) by colleague", said)),
        ["added", "changed", "erased"],
    )
    equal(said.count("overrides"), 3)


def test_a_dump_marks_its_secrets(cluster):
    c = cluster(kind=Guarded).begin(3)
    c.put("/billing/password", "first secret")
    dump = c("export", "/billing/").out
    copied = c("import", "-", "/elsewhere/", "--dry-run", stdin=dump).says("such as /elsewhere/password")
    assert "first secret" not in copied.out + copied.err and "/elsewhere/workers" in copied.out
    synced = c.file("synced.dump", "")
    c("sync", "/billing/", synced, "--once")
    c("import", synced, "/elsewhere/", "--dry-run").says("such as /elsewhere/password")
    c.put("/billing/password", "second secret")
    assert "no program declares" not in c("import", "-", "--yes", stdin=dump).err


def test_a_merged_file_loses_no_values_unnoticed(cluster):
    c = cluster(kind=Guarded).begin(3)
    twice = c.file("twice.yaml", "billing:\n  workers: 9\nbilling:\n  shards: 4\n")
    c("import", twice, "/", "--prune", "--yes", code=2).says("twice.yaml:3:1", "line 1", "--force")
    equal(c.value("/billing/workers"), "8")
    c("import", twice, "/", "--yes", code=2)
    other = c.file("other.yaml", "plain: {a: 1, a: 2}\n")
    c("import", other, "/", "--yes").says("the last definition counts")

    c("import", c.file("two.yaml", "routes: {eu: 1, us: 2}\n"), "/billing/", "--yes")
    fewer = c("import", c.file("one.yaml", "routes: {eu: 1}\n"), "/billing/", "--yes")
    fewer.says("/billing/routes keeps entries", "/billing/routes/us")
    assert "keeps entries" not in c("import", c.file("other.yaml", "shards: 4\n"), "/billing/", "--yes").err
