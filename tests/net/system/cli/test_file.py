"""Files as people write them: what import stores, what it says, and what export gives back."""

import base64
import json
import os
import tarfile

import pytest
from harness import equal, require


def values(c, directory):
    keys = c("tree", directory, "--json", code=None)
    found = keys.json()["keys"] if keys.code == 0 else []
    return {k["key"].removeprefix(directory): k["value"] for k in found}


def typed(c, directory, *flags):
    return json.loads(c("export", directory, "--typed", "--format", "json", *flags).out)


def load(c, directory, data, *flags):
    return c("import", "-", directory, "--format", "json", "--yes", *flags, stdin=json.dumps(data))


def same(got, wanted):
    """Python's == takes False for 0, and 1.0 for 1."""
    equal(json.dumps(got, sort_keys=True), json.dumps(wanted, sort_keys=True))


def coded(data):
    return base64.b64encode(data).decode()


@pytest.mark.usual
def test_types_survive_an_export(c):
    text = 'debug: false\nworkers: 4\nshare: 0.25\nrelease: "2.10"\nglob: "[1,2]"\nports: [1, 2]\n'
    equal(c("import", c.file("types.yaml", text), "/ty/", "--yes").err, "")
    texts = {"debug": "false", "workers": "4", "share": "0.25", "release": "2.10", "glob": "[1,2]"}
    equal(values(c, "/ty/"), {**texts, "ports": "[1,2]"})
    data = {"debug": False, "workers": 4, "share": 0.25, "release": "2.10", "glob": "[1,2]", "ports": [1, 2]}
    same(typed(c, "/ty/"), data)
    shown = c("export", "/ty/", "--typed", "--format", "yaml").prints("debug: false\n", 'release: "2.10"\n')
    equal(shown.err, "")
    for name in ("out.yaml", "out.toml", "out.json"):
        c("export", "/ty/", "--typed", "-o", name).prints("6 keys")
        c("import", name, f"/ty-{name}/", "--yes")
        same(typed(c, f"/ty-{name}/"), data)
    equal(c.read("out.yaml"), shown.data)
    untyped = c("export", "/ty/", "--format", "json").says("debug", "add --typed")
    same(json.loads(untyped.out), {**texts, "glob": [1, 2], "ports": [1, 2]})
    c("export", "/ty/", "-o", "plain.yaml").says("add --typed")
    c("export", "/ty/", "-o", "folder/").says("a folder loses")
    load(c, "/words/", {"a": "b"})
    equal(c("export", "/words/", "--format", "yaml").err, "")


def test_names_nulls_and_empty_maps_survive(c):
    text = 'notes:\n  example.com/probe: "true"\nlimits: {}\nvolumes:\n  cache:\npaths:\n  /v2/items: shop\n'
    c("import", c.file("names.yaml", text), "/nm/", "--yes")
    equal(values(c, "/nm/"), {"notes/example.com/probe": "true", "paths/%2Fv2%2Fitems": "shop"})
    names = {"notes": {"example.com/probe": "true"}, "paths": {"/v2/items": "shop"}}
    same(typed(c, "/nm/"), {**names, "limits": {}, "volumes": {"cache": None}})
    c("export", "/nm/", "--format", "yaml").says("add --typed")
    c("export", "/nm/", "--typed", "--format", "toml").says("volumes/cache")
    c("import", c.file("rare.yaml", "m: { ?what: x }\nk: &a:b value\n"), "/rare/", "--yes")
    equal(values(c, "/rare/"), {"m/?what": "x", "k": "value"})
    load(c, "/both/", {"a": 1, "a/b": 2})
    c("export", "/both/", "--format", "json", code=1).says("Nothing was written: add --typed")


def test_null_erases_a_key(c):
    load(c, "/nu/", {"a": 1, "b": 2, "c": {"d": 3}})
    c.file("null.yaml", "a:\nc: ~\ne: null\n")
    equal(c("import", "null.yaml", "/nu/", "-n").rows(), [["erase", "/nu/a", "1"]])
    done = c("import", "null.yaml", "/nu/", "--yes", "--json").says("/nu/c is null", "--prune").json()
    equal([(x["kind"], x["key"]) for x in done["changes"]], [("erase", "/nu/a")])
    require(any("/nu/c is null" in note["text"] for note in done["notes"]), done)
    same(typed(c, "/nu/"), {"a": None, "b": 2, "c": {"d": 3}, "e": None})


def test_a_value_becomes_a_map_and_back(c):
    load(c, "/sh/", {"a": 1, "b": {"c": 2}})
    turned = {"a": {"x": 1}, "b": 2}
    load(c, "/sh/", turned).says("/sh/a is a map", "/sh/b is a value", "confman erase /sh/b/")
    equal(values(c, "/sh/"), {"a": "1", "a/x": "1", "b": "2", "b/c": "2"})
    equal(load(c, "/sh/", turned, "--prune").prints("erased 2 keys").err, "")
    same(typed(c, "/sh/"), turned)
    load(c, "/sh/", {"a": {}}).says("/sh/a is an empty map", "confman erase /sh/a/")


def test_a_file_without_values_does_not_prune(c):
    load(c, "/em/", {"a": 1})
    files = {"nulls.yaml": "a:\nb:\n", "nulls.json": '{"a": null}', "blank.toml": "\n"}
    files["dashes.yaml"] = "---\n"
    wide = {"chart.yaml": "# Source: a\n---\n# Source: b\n---\n...\n", "marked.env": "\r\n"}
    for name, text in (files | {name: text.encode("utf-16") for name, text in wide.items()}).items():
        c("import", c.file(name, text), "/em/", "--prune", "--yes", code=2).says(name, "--allow-empty")
    c("import", "-", "/em/", "--format", "yaml", "--yes", code=2).says("is empty")
    c("import", "blank.toml", "/em/", "--yes").says("nothing to change")
    # Release 0.2.0 takes each of these files to mean "no keys".
    empty_maps = {"empty.json": "{ }", "empty.yaml": "# all gone\n{}\n", "spaced.yaml": "--- { } # none\n"}
    comments = {"comments.yaml": "# a: 1\n", "comments.env": "# A=1\n", "e.env": "# no keys\n"}
    for name, text in {**empty_maps, **comments, "section.ini": "[a]\n"}.items():
        equal(c("import", c.file(name, text), "/em/", "--prune", "-n").rows(), [["erase", "/em/a", "1"]])
    c("import", "blank.toml", "/em/", "--prune", "--allow-empty", "--yes").prints("erased 1 key")


def test_refusals_name_flags_that_work(c):
    def refused(name, text, flag):
        said = c("import", c.file(name, text), "/fl/", "-n", code=2).says(name, flag)
        require("option" not in said.err, said.err)

    refused("two.yaml", "port: 1\n---\nport: 2\n", "--document")
    equal(c("import", "two.yaml", "/fl/", "-n", "--document", 2).rows(), [["add", "/fl/port", "2"]])
    c("import", "two.yaml", "/fl/", "-n", "--document", 3, code=2).says("--document")
    c("import", "two.yaml", "/fl/", "-n", "--document", 0, code=2).says("counts from 1")
    refused("list.json", "[1, 2]", "--root")
    c("import", "list.json", "/fl/list/", "--root", "ports", "--yes")
    equal(values(c, "/fl/"), {"list/ports": "[1,2]"})
    same(typed(c, "/fl/list/"), [1, 2])
    same(typed(c, "/fl/"), {"list": {"ports": [1, 2]}})
    refused("unknown.xyz", "a=1\n", "--format")
    c("import", c.file("a.env", "A=1\n"), "/fl/", "-n", "--dialect", "klingon", code=2).says("--dialect")
    c("export", "/fl/", "--format", "etcd", code=2).says("only for import")


def test_one_run_reports_all_problems(c):
    c.file("long.yaml", f"{'a' * 600}: 1\nfine: 2\n{'b' * 600}: 3\n")
    c("import", "long.yaml", "/all/", "-n", code=2).says("confman: long.yaml:1:", "\nlong.yaml:3:")


def test_many_notes_are_brief(c):
    load(c, "/many/", {f"k{i}": 1 for i in range(20)})
    maps = {f"k{i}": {"x": 1} for i in range(20)}
    equal(load(c, "/many/", maps, "--dry-run").err.count("note:"), 20)
    done = load(c, "/many/", maps, "--json").says("and 15 more")
    equal((done.err.count("\n"), len(done.json()["notes"])), (6, 20))


def test_line_formats(c):
    c("import", c.file("db.ini", "[server]\nskip-locking\nport=3307\nlog = False\n"), "/ini/", "--yes")
    equal(values(c, "/ini/"), {"server/skip-locking": "", "server/port": "3307", "server/log": "False"})
    c("export", "/ini/", "--typed", "--format", "ini").prints("skip-locking\n")
    c("import", c.file("notes.env", "X=1 \nY=2 # reason\n"), "/env/", "--yes")
    equal(values(c, "/env/"), {"X": "1", "Y": "2"})
    c("import", c.file("quota.yaml", "quota:\n  rate: 0x10\n  open: yes\n"), "/hex/", "--yes")
    equal(values(c, "/hex/"), {"quota/rate": "16", "quota/open": "yes"})
    c("export", "/hex/", "--typed", "--format", "yaml").prints("rate: 0x10\n", "open: yes\n")


def test_gflags(c):
    c("import", c.file("graph.flags", "# flags\n--port=9000\n--data_dir=data\n"), "/gf/", "--yes")
    equal(values(c, "/gf/"), {"port": "9000", "data_dir": "data"})
    equal(c("export", "/gf/", "--format", "gflags").out, "--data_dir=data\n--port=9000\n")
    c("import", c.file("graph.conf", "--port=1\n"), "/gf/", "--format", "gflags", "-n").prints("9000 -> 1")


@pytest.mark.usual
def test_moving_in_from_etcd_and_consul(c):
    binary = bytes(range(256))
    header = {"cluster_id": 7, "member_id": 8, "revision": 9, "raft_term": 2}
    pairs = ((b"/from-etcd/rate", b"7"), (b"/from-etcd/logo", binary))
    kvs = [{"key": coded(k), "create_revision": 2, "mod_revision": 2, "value": coded(v)} for k, v in pairs]
    etcd = json.dumps({"header": header, "kvs": kvs, "count": 2})
    c("import", c.file("etcd.json", etcd), "--yes").prints("added 2 keys")
    equal((c.value("/from-etcd/rate"), c("get", "/from-etcd/logo").data), ("7", binary))
    c("import", "-", "/old/", "--format", "etcd", "--yes", stdin=etcd)
    equal(c.value("/old/from-etcd/rate"), "7")
    c("import", "etcd.json", "/raw/", "--format", "json", "-n").prints("/raw/header/raft_term")
    c("import", c.file("none.json", json.dumps({"header": header})), "/old/", "--prune", "-y", code=2)
    consul = json.dumps([{"key": "from-consul/rate", "flags": 0, "value": coded(b"8")}])
    c("import", c.file("consul.json", consul), "--yes")
    c("import", "-", "/old/", "--format", "consul", "--yes", stdin=consul)
    equal((c.value("/from-consul/rate"), c.value("/old/from-consul/rate")), ("8", "8"))
    c("import", "-", "/piped/", "-n", stdin=etcd).prints("/piped/from-etcd/rate")
    c("import", "-", "/piped/", "-n", stdin=consul).prints("/piped/from-consul/rate")
    c("import", c.file("kv.bak", consul), "/piped/", "-n").prints("/piped/from-consul/rate")
    c("import", "-", "/piped/", "-n", stdin='{"key": 1}', code=2).says("add --format", "etcd")
    c("import", "-", "/piped/", "-n", "--format", "json", stdin=etcd).says("--format to etcd")
    c("import", "-", "/piped/", "-n", "--format", "json", stdin=consul, code=2).says("--format to consul")
    equal(load(c, "/piped/", {"key": "a", "value": "b"}).err, "")


def test_put_warns_of_a_final_newline(c):
    for words in ((), ("-",), ("--file", "-")):
        c("put", "/nl", *words, stdin="db.example\n").says("ends in a newline", "printf")
        equal(c.value("/nl"), "db.example\n")
    for value in (b"db.example", b"two\nlines\n", b"\xff\n"):
        equal(c("put", "/nl", stdin=value).err, "")
    equal(c("put", "/nl", "--file", c.file("line", "a\n")).err + c("put", "/nl", "a\n").err, "")


def test_files_of_the_wrong_kind_or_size(c):
    load(c, "/kind/", {"a": 1})
    c("backup", "kind.backup")
    c("import", "kind.backup", "/kind/", code=2).says("is a backup")
    with tarfile.open(c.path("kind.tar"), "w") as archive:
        archive.add(c.path("kind.backup"), "kind.backup")
    c("check", "kind.tar", code=2).says("is a tar archive")
    # The file is sparse, so it takes no disk space.
    os.truncate(c.path(c.file("huge.json", "{")), 3 << 30)
    c("import", "huge.json", "/kind/", code=2).says("is larger than 2")
    os.remove(c.path("huge.json"))


def test_a_store_export_may_have_unused_base64_bits(c):
    c.file("unused-bits.json", '[{"key": "k", "flags": 0, "value": "QR=="}]')
    c("import", "unused-bits.json", "/unused-bits/", "--format", "consul", "--yes")
    equal(c.value("/unused-bits/k"), "A")
