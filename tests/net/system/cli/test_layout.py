"""The types and names of imported files, which the command line stores in the cluster."""

import json

from harness import PATIENCE, equal, eventually, require

from .clusters import changes_of
from .test_file import load, same, typed, values

ROOT = "/.confman-layout"
APP = {"version": "1.10", "limits": {}, "db": {"port": "5432", "password": None}, "tags": {"a.b/c": 1}}


def records(c, directory):
    found = c("ls", ROOT + directory, "-r", "--json", code=None)
    return {k["key"]: k["revision"] for k in found.json()["keys"]} if found.code == 0 else {}


def test_layouts_are_hidden(c):
    with c.alone("hidden", history=1 << 20) as h:
        start = h.put("/first", "1")
        watch = h.begin("watching after revision", "watch", "/", "--json", "--count", 4)
        load(h, "/app/", APP, "--dry-run")
        equal(records(h, "/"), {})
        done = load(h, "/app/", APP, "--json").json()
        keys = ["/app/db/port", "/app/tags/a.b/c", "/app/version"]
        equal([x["key"] for x in done["changes"]], keys)
        equal(set(records(h, "/app/").values()), {done["revision"]})
        h.put("/last", "1")
        equal([change["key"] for change in changes_of(watch)], [*keys, "/last"])
        for line in ("ls", "ls -r", "tree", "export", f"diff / {start}", "erase / -n"):
            require(ROOT[1:] not in h(*line.split()).prints("app/").out, line)
        # On a busy machine the completion may give up before the member answers.
        require(ROOT not in h.until_it_prints(("__complete", "get", "/"), "/app/").out)
        equal(h("rollback", "/", start, "-n").out.count("\n"), 4)
        equal(sorted(load(h, "/plain/", {"a": 1, "b": True}, "--json").json()), ["changes", "revision"])
        equal(records(h, "/plain/"), {})
        h("import", "-", "/", "--prune", "--yes", stdin=h("export").data).says("nothing to change")
        same(typed(h, "/app/"), APP)
        load(h, "/", {"only": 1}, "--prune").prints("erased 7 keys")
        equal(records(h, "/"), {})


def test_nested_directories_share_layouts(c):
    load(c, "/n/app/", APP)
    same(typed(c, "/n/"), {"app": APP})
    same(typed(c, "/n/app/db/"), APP["db"])
    same(typed(c, "/n/app/tags/a.b/"), {"c": 1})
    load(c, "/n/app/", {"extra": "true", "db": {"port": 5432}})
    load(c, "/n/app/limits/", {"cpu": "2", "memory": None})
    load(c, "/n/", {"app": {"db": {"password": "123"}}, "other": {"x/y": {"z": "1"}}})
    app = {**APP, "extra": "true", "db": {"port": 5432, "password": "123"}}
    app["limits"] = {"cpu": "2", "memory": None}
    same(typed(c, "/n/"), {"app": app, "other": {"x/y": {"z": "1"}}})
    same(typed(c, "/n/other/x/"), {"y": {"z": "1"}})
    load(c, "/n/app/", {"version": 2}, "--prune")
    same(typed(c, "/n/"), {"app": {"version": 2}, "other": {"x/y": {"z": "1"}}})
    equal(records(c, "/n/app/"), {})


def test_only_a_type_changes(c):
    load(c, "/ot/", {"port": 80})
    c.file("port.json", '{"port": "80"}')
    c("import", "port.json", "/ot/", "-n").says("nothing to change", "types and names differ")
    equal(c("import", "port.json", "/ot/").says("add --yes").out, "")
    c.terminal("import", "port.json", "/ot/").expect("[y/N]").type("n\n").end(1)
    same(typed(c, "/ot/"), {"port": 80})
    done = c("import", "port.json", "/ot/", "--yes", "--json").says("updated the types")
    equal(done.json(), {"revision": None, "changes": []})
    same(typed(c, "/ot/"), {"port": "80"})
    stored = records(c, "/ot/")
    equal(c("import", "port.json", "/ot/", "--yes").err, "there is nothing to change\n")
    equal(records(c, "/ot/"), stored)
    load(c, "/ot/", {"port": 80})
    equal((typed(c, "/ot/"), records(c, "/ot/")), ({"port": 80}, {}))


def test_layouts_follow_later_writes(c):
    load(c, "/lw/", APP)
    c.put("/lw/version", "1.20")
    c.put("/lw/db/password", "x")
    c("erase", "/lw/db/port")
    c.put("/lw/db/port", "1")
    same(typed(c, "/lw/"), {**APP, "version": "1.20", "db": {"port": 1, "password": "x"}})
    # A transaction erases as a program does, without knowing of layouts.
    load(c, "/lw/", APP)
    c("txn", stdin="erase-below /lw/db/")
    same(typed(c, "/lw/"), {k: v for k, v in APP.items() if k != "db"})
    c("txn", stdin="erase-below /lw/")
    c("export", "/lw/", "--typed", code=1).says("no keys")
    c.put("/lw/version", "3")
    same(typed(c, "/lw/"), {"version": 3})
    load(c, "/lw/", {"new": "1"})
    same(typed(c, "/lw/"), {"version": 3, "new": "1"})
    equal(list(records(c, "/lw/")), [ROOT + "/lw/0"])
    c("txn", stdin="erase-below /lw/")
    load(c, "/lw/", {"new": "1"})
    same(typed(c, "/lw/"), {"new": "1"})
    c("erase", "/lw/", "--yes").prints("erased 1 key")
    equal(records(c, "/lw/"), {})


def test_layouts_without_keys(c):
    load(c, "/nk/", {"a": None, "b": {}})
    same(typed(c, "/nk/"), {"a": None, "b": {}})
    c("export", "/nk/", code=1).says("--typed")
    c("erase", "/nk/", "--yes")
    c("erase", "/nk/", "--yes", code=1)
    load(c, "/nk/", {"x": 1, "volumes": {"cache": None}})
    same(typed(c, "/nk/volumes/"), {"cache": None})
    c("erase", "/nk/x")
    c("export", "/nk/volumes/", "--typed", code=1)


def test_layouts_do_not_accumulate(c):
    load(c, "/jobs/kept/", APP)
    load(c, "/jobs/keyless/", {"a": None})
    for job in range(4):
        c("txn", stdin=f"erase-below /jobs/{job - 1}/")
        load(c, f"/jobs/{job}/config/", APP)
    equal({key.split("/")[3] for key in records(c, "/jobs/")}, {"kept", "keyless", "3"})


def test_rollback_restores_types(c):
    revision = load(c, "/rb/", APP, "--json").json()["revision"]
    load(c, "/rb/", {"version": 2, "gone": None}, "--prune")
    same(typed(c, "/rb/", "--revision", revision), APP)
    c("rollback", "/rb/", revision, "--yes")
    same(typed(c, "/rb/"), APP)
    c("rollback", "/rb/", 0, "--yes")
    equal((values(c, "/rb/"), records(c, "/rb/")), ({}, {}))


def test_rollback_of_one_key_restores_its_type(c):
    revision = load(c, "/rk/", APP, "--json").json()["revision"]
    load(c, "/rk/", {"version": 2, "new": "7", "db": {"port": 1, "password": "x"}})
    c("erase", "/rk/tags/a.b/c")
    for key in ("version", "db/password", "tags/a.b/c"):
        c("rollback", "/rk/" + key, revision, "--yes")
    same(typed(c, "/rk/"), {**APP, "new": "7", "db": {"port": 1, "password": None}})
    equal(c("rollback", "/rk/version", revision, "--yes").err, "there is nothing to change\n")
    number = load(c, "/rk/", {"version": 2}, "--json").json()["revision"]
    load(c, "/rk/", {"version": "3"})
    c("rollback", "/rk/version", number, "--yes")
    same(typed(c, "/rk/")["version"], 2)


def test_an_import_without_a_layout(c):
    load(c, "/nl/", APP, "--no-layout")
    equal((values(c, "/nl/")["version"], records(c, "/nl/")), ("1.10", {}))
    load(c, "/nl/", APP)
    load(c, "/nl/", APP, "--no-layout", "--prune")
    equal(records(c, "/nl/"), {})


def test_a_typed_dump_carries_types(c):
    load(c, "/du/", APP)
    plain = c("export", "/du/").says("add --typed").data
    require(plain.endswith(b'\n{"end":true}\n'), plain)
    dump = c("export", "/du/", "--typed")
    equal((dump.err, dump.data.splitlines()[:-1]), ("", plain.splitlines()[:-1]))
    with c.alone("target", history=1 << 20) as target:
        target("import", "-", "--yes", stdin=dump.data)
        target("import", "-", "/moved/deeper/", "--yes", stdin=dump.data)
        same(typed(target, "/"), {"du": APP, "moved": {"deeper": APP}})
        target("import", "-", "--yes", stdin=dump.data.replace(b"entries", b'\\"'), code=2).says("damaged")
    # Release 0.2.0 exports the records of / as ordinary keys.
    lines = [{"confman_dump": 1, "directory": "/"}, {"key": ROOT + "/du/0", "value": "x"}, {"end": True}]
    c("import", "-", "--yes", stdin="\n".join(map(json.dumps, lines))).says("leaving out 1 key")
    lines[1] = {"key": "/.confman-stop", "value": "host 1"}
    c("import", "-", "--yes", stdin="\n".join(map(json.dumps, lines))).says("leaving out /.confman-stop")
    same(typed(c, "/du/"), APP)


def test_a_damaged_layout(c):
    load(c, "/dm/", APP)
    for damage in (b"", b"\xff\0", b"anchor 9\n{}", b"anchor 0\n[", b'anchor 0\n{"version":2}'):
        c.put(ROOT + "/dm/0", damage)
        shown = c("export", "/dm/", "--typed", "--format", "json").says(ROOT + "/dm/0", "damaged")
        same(json.loads(shown.out), {"version": 1.1, "db": APP["db"], "tags": APP["tags"]})
    load(c, "/dm/", APP).says("damaged")
    same(typed(c, "/dm/"), APP)
    equal(c("export", "/dm/", "--typed").err, "")


def test_concurrent_imports_keep_all_types(c):
    names = [c.file(f"part{i}.json", json.dumps({f"k{i}": str(i)})) for i in range(6)]
    for process in [c.spawn("import", name, "/cc/", "--yes") for name in names]:
        equal((process.communicate(timeout=PATIENCE)[1], process.returncode), (b"", 0))
    same(typed(c, "/cc/"), {f"k{i}": str(i) for i in range(6)})


def test_large_layouts(c):
    for count, steps in ((2048, False), (2500, True)):
        data = {f"key{i}": str(i) for i in range(count)}
        said = load(c, f"/big{count}/", data).out
        equal("not atomically" in said, steps)
        same(typed(c, f"/big{count}/"), data)
        same(typed(c, f"/big{count}/", "--revision", said.split()[-1]), data)
        require(len(records(c, f"/big{count}/")) > 1)
        c("erase", f"/big{count}/", "--yes")
        equal(records(c, f"/big{count}/"), {})
    load(c, "/" + "d" * 495 + "/", {"a": "1"}).says("not stored", "use shorter names")
    with c.alone("small", history=1 << 20, max_value=1024) as small:
        data = {f"key{i}": str(i) for i in range(200)}
        equal(load(small, "/s/", data).err, "")
        same(typed(small, "/s/"), data)


def test_layouts_without_transactions(c):
    with c.another("young", [1, 2, 3], majority=1).start(1, 2).wait_for_leader() as young:
        load(young, "/y/", APP).says("one at a time")
        same(typed(young, "/y/"), APP)


def test_roles_and_layouts(c):
    role = c.credentials
    with c.secure_member("admin", "billing", "narrow", "editor", "reader", history=1 << 20) as s:
        s.wait_for_leader()
        # The permission for a directory includes its layout, and these commands ask for nothing else.
        equal(load(s, "/billing/", {"v": "1.10"}, *role("billing")).err, "")
        same(typed(s, "/billing/", *role("billing")), {"v": "1.10"})
        s("erase", "/billing/", "--yes", *role("billing"))
        equal(s.read("node1.log").count(b"may not"), 0)
        s("put", f"{ROOT}/other/0", "x", *role("billing"), code=5)
        eventually(lambda: b"may not" in s.read("node1.log"), "the member's event")

        equal(load(s, "/billing/", {"plain": 1}, *role("narrow")).err, "")
        said = load(s, "/billing/", {"v": "1.10"}, "--prune", *role("narrow"))
        equal(said.says("not stored", "read and write /billing/", f"{ROOT}/billing").err.count("\n"), 1)
        equal((values(s, "/billing/"), records(s, "/")), ({"v": "1.10"}, {}))
        load(s, "/other/", {"v": "1"}, *role("editor"), "--dry-run")
        s("import", "-", "/other/", "--format", "json", "-y", *role("editor"), stdin='{"v": "1"}', code=5)
        revision = load(s, "/", {"billing": APP}, "--prune", "--json").json()["revision"]
        same(typed(s, "/billing/", *role("billing")), APP)
        equal(load(s, "/billing/", {"w": "2"}, *role("billing")).err, "")
        same(typed(s, "/billing/"), {**APP, "w": "2"})
        s("import", "-", "--yes", *role("reader"), stdin=s("export", "/billing/", "--typed").data)
        only_types = "import", "-", "/billing/", "--format", "json", "--yes", *role("reader")
        s(*only_types, stdin='{"w": 2}', code=5).says("not stored")
        equal(s("rollback", "/billing/w", revision, "--yes", *role("billing")).err, "")
        s("rollback", "/billing/", revision, "--yes", *role("billing"))
        equal(s("erase", "/billing/", "--yes", *role("editor")).err, "")
        s("export", "/billing/", "--typed", code=1)
        etcd = '{"header":{"revision":3},"kvs":[{"key":"L2JpbGxpbmcveA==","value":"MQ=="}],"count":1}'
        s("import", "-", "--format", "etcd", "--yes", *role("billing"), stdin=etcd)
        equal(s.value("/billing/x"), "1")
        consul = [{"key": "billing/" + k, "flags": 0, "value": v} for k, v in (("y", "Mg=="), ("z/", ""))]
        s("import", "-", "--yes", *role("billing"), stdin=json.dumps(consul))
        same(typed(s, "/billing/"), {"x": 1, "y": 2, "z": {}})
        # The role may read this key, but not the layout of the directory that has it.
        earlier = s.put("/billing", "1")
        s.put("/billing", "2")
        s("rollback", "/billing", earlier, "--yes", *role("billing")).prints("changed 1 key")
