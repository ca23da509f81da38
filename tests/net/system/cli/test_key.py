"""Keys, their past, files and transactions."""
import base64
import getpass
import json
import os
import signal
import socket

import pytest
from harness import PATIENCE, equal, eventually, next_line, require

from .clusters import changes_of, closed_pipe

BINARY = bytes(range(256))


@pytest.mark.usual
def test_put_and_get(c):
    for words in ["400 ms"], [""], ["[1,2]"], ["status"], ["-5"], ["--", "--json"], ["--", "-"]:
        equal(c("put", "/p/a", *words).rows()[0][0], "revision")
        equal(c("get", "/p/a").out, words[-1])
    c("put", "/p/in", stdin=b"line\n")
    c("put", "/p/in", code=2).says("VALUE is missing")
    equal(c("get", "/p/in").data, b"line\n")
    c("put", "/p/file", "--file", c.file("value", BINARY))
    equal(c("get", "/p/file").data, BINARY)
    equal(base64.b64decode(c("get", "/p/file", "--json").json()["value_base64"]), BINARY)
    equal(c("get", "/p/none", code=1).says("there is no key /p/none").out, "")
    c("get", "/p", code=1).says("confman ls /p/")
    c("put", "/p/a", "--file", "missing", code=2).says("missing", "No such file")
    with open("/dev/full", "wb") as full:
        equal(c.spawn("get", "/p/a", stdout=full).wait(PATIENCE), 4)


def test_if_revision(c):
    first = c.put("/cas/a", "1", "--if-revision", 0)
    c("put", "/cas/a", "2", "--if-revision", 0, code=1).says(f"is at revision {first}")
    c("put", "/cas/a", "2", "--if-revision", 0, "-n", code=1).says(f"is at revision {first}", "would fail")
    c("put", "/cas/b", "2", "--if-revision", first, "-n", code=1).says("doesn't exist", "would fail")
    second = c.put("/cas/a", "2", "--if-revision", first)
    c("erase", "/cas/a", "--if-revision", first, code=1)
    equal(c.value("/cas/a"), "2")
    c("erase", "/cas/a", "--if-revision", second)
    c("erase", "/cas/a", code=1).says("there is no key")
    c("erase", "/cas/a", "--no-note", code=1).says("there is no key")


def test_ls_and_tree(c):
    c("txn", stdin='put /t/a 1\nput /t/b/c "two words"\nput /t/b/d/e 3\nput "/t/x y" 4\nput /t2 5\n')
    equal(c("ls", "/t").out, "/t/a\n/t/b/\n/t/x y\n")
    equal(c("ls", "/t/b/", "-r").out, "/t/b/c\n/t/b/d/e\n")
    equal(c("ls", "/t/b/c", "--long").rows()[1][:2], ["/t/b/c", "9"])
    listed = c("ls", "/t/", "--json").json()
    equal(([k["key"] for k in listed["keys"]], listed["directories"]),
          (["/t/a", "/t/x y"], [{"key": "/t/b/"}]))
    equal(c("tree", "/t").out, '/t/\n  a = 1\n  b/\n    c = two words\n    d/\n      e = 3\n  "x y" = 4\n')
    c("ls").prints("/t/\n", "/t2\n")
    c("ls", "/nothing/", code=1)
    c("tree", "/t/a", code=1).says("is a key, not a directory", "confman get /t/a")


def test_erase_a_directory(c):
    c("txn", stdin="put /e/a 1\nput /e/b/c 2\nput /e2 3\nput /e/b/ 4\n")
    c("erase", "/e", code=1).says("confman erase /e/")
    c("erase", "/e/b/", "--exact")
    c("erase", "/e/", code=2, stdin="y\n").says("erase 2 keys", "--yes")
    equal(c("erase", "/e/", "--dry-run").rows(), [["erase", "/e/a"], ["erase", "/e/b/c"]])
    c.terminal("erase", "/e/").expect("erase 2 keys. Continue? [y/N]").type("\n").end(1)
    asking = c.terminal("erase", "/e/").expect("[y/N]")
    c.put("/e/a", "newer")
    asking.type("y\n").expect("/e/a has changed").end(1)
    equal(c.value("/e/b/c"), "2")
    c.terminal("erase", "/e/").expect("[y/N]").type("Yes\n").expect("erased 2 keys").end()
    equal((c.value("/e/a"), c.value("/e2")), (None, "3"))


@pytest.mark.usual
def test_history_diff_and_rollback(c):
    first = c.put("/h/a", "1")
    good = c.put("/h/b", "b")
    c.put("/h/a", "2", "-m", "ticket 4711", "--actor", "ann")
    c("erase", "/h/b", environment={"CONFMAN_ACTOR": "bob"})
    last = c.put("/h/c", "c", "--no-note")
    changes = c("history", "/h/a", "--json").json()["changes"]
    equal([(x["value"], x["actor"], x["comment"]) for x in changes],
          [("1", f"{getpass.getuser()}@{socket.gethostname()}", ""), ("2", "ann", "ticket 4711")])
    equal([row[2:] for row in c("history", "/h/b", "--limit", 1).rows()[1:]], [["bob", "erase", "-", "-"]])
    c("history", "/h/", code=1).says("confman diff /h/")
    equal(c("get", "/h/a", "--revision", first).out, "1")
    c("get", "/h/a", "--revision", last + 1000, code=1)
    equal([row[:2] + row[3:] for row in c("diff", "/h/", good).rows()[1:]],
          [["change", "/h/a", "ann", "1", "->", "2"], ["erase", "/h/b", "bob", "b"],
           ["add", "/h/c", "-", "c"]])
    equal(c("diff", "/h/a", first, good, "--json").json()["changes"], [])
    equal(len(c("diff", "/h/").rows()), 3)
    c("rollback", "/h/", good, code=2).says("add 1 key, change 1 key and erase 1 key", "--yes")
    c("rollback", "/h/", good, "--dry-run").prints("2 -> 1")
    c("rollback", "/h", good, code=1).says("/h/")
    c("rollback", "/h/a", first, "--yes")
    equal((c.value("/h/a"), c.value("/h/c")), ("1", "c"))
    c.terminal("rollback", "/h/", good).expect("[y/N]").type("y\n").end()
    equal(c("export", "/h/").out, c("export", "/h/", "--revision", good).out)
    equal(c("get", "/h/b", "--json").json()["comment"], f"rollback to revision {good}")
    c("rollback", "/h/", good).says("nothing to change")


def test_diff_while_writes_evict_the_history(c):
    evicting = False

    def write(_):
        if evicting:
            one.put("/busy/key", os.urandom(2000).hex(), "--address", direct)

    with c.behind_proxy("evicting", write, history=256 << 10) as (one, direct):
        first = one.start().put("/busy/key", "first")

        def evicted():
            for _ in range(10):
                one.put("/busy/key", os.urandom(2000).hex())
            return one("get", "/busy/key", "--revision", first, "--address", direct, code=None).code != 0

        eventually(evicted, "the history evicts the first revision")
        evicting = True
        equal([x["key"] for x in one("diff", "/busy/", "--json").json()["changes"]], ["/busy/key"])
        one("diff", "/busy/", first, code=1).says(str(first))


@pytest.mark.usual
def test_watch(c):
    watch = c.begin("watching after revision", "watch", "/w/", "/other", "--json", "--count", 3)
    first = c.put("/w/a", "1", "-m", "why")
    event = json.loads(next_line(watch.stdout))
    equal([event[name] for name in ("kind", "key", "value", "revision", "comment")],
          ["put", "/w/a", "1", first, "why"])
    c.put("/other2", "x")
    c.put("/other", "2")
    c("erase", "/w/a")
    equal([change["key"] for change in changes_of(watch)], ["/other", "/w/a"])
    equal(c("watch", "/w/", "--after", first, "--count", 1).rows()[0][3:], ["erase", "/w/a"])
    c("watch", "/w/", "--after", first + 1000, code=1).says(str(first + 1000))
    for words in (("watch", "/w/"), ("ls",)):
        with closed_pipe() as writer:
            piped = c.spawn(*words, stdout=writer)
        require(b"confman:" not in piped.communicate(timeout=PATIENCE)[1])
        equal(piped.returncode, -signal.SIGPIPE)


def test_watch_says_that_it_ends_within_a_transaction(c):
    revision = c("txn", "--json", stdin="put /cut/a 1\nput /cut/b 2\n").json()["revision"]
    watch = "watch", "/cut/", "--after", revision - 1, "--count"
    c(*watch, 1).says(f"resume with --after {revision - 1}@")
    require("resume" not in c(*watch, 2).err)


@pytest.mark.usual
def test_txn(c):
    revision = c.put("/x/rate", "3")
    text = f'# rates\r\nexpect /x/rate revision {revision}\r\nput /x/rate 5\r\nput /x/raw "\\x00\\xff\\n"\r\n'
    c("txn", c.file("change.txn", text), "--dry-run").prints("expect", "put")
    equal(c.value("/x/rate"), "3")
    c("txn", "change.txn", "-m", "new rates")
    equal((c("get", "/x/raw").data, c("get", "/x/rate", "--json").json()["comment"]),
          (b"\0\xff\n", "new rates"))
    c("txn", "change.txn", code=1).says("change.txn:2: the condition", "` failed")
    other = c("txn", "--json", stdin=text + "otherwise\nerase-below /x/\n").json()
    equal((other["branch"], other["failed_line"], c.value("/x/rate")), (1, 2, None))
    c("txn", stdin="put /x/a 1\n\nput /x/b two words\n", code=2).says("standard input:3:", "quotes")
    c("txn", stdin="put /x/a 1\n".encode("utf-16"), code=2).says("is UTF-16: save it as UTF-8")
    equal(c.value("/x/a"), None)


def test_export_import_export(c):
    for key, value in ((b"/odd/", b"the directory"), (b"/odd/a", b""), (b"/odd/a/", b"\r\n"),
                       (b"/odd//b", BINARY),
                       (b"/odd/\xff\n\x1b", "é\u009b\0".encode()), (b"/odd/" + b"k" * 507, b" x ")):
        c.put(key, value)
    first = c("export", "/odd/").data
    c("export", "/odd/", "--format", "yaml", code=1).says("can't hold", "--format dump")
    c("export", "/odd/", "-o", "odd.toml", code=1)
    require(not os.path.exists(c.path("odd.toml")))
    c("export", "/odd/", "-o", "odd.dump").prints("6 keys")
    equal(c.read("odd.dump"), first)
    c("erase", "/odd/", "--yes")
    c("export", "/odd/", code=1)
    c("import", "-", "--yes", stdin=first[:first.rindex(b"{")], code=2).says("cut off")
    c("import", "odd.dump", "--yes").prints("added 6 keys")
    equal(c("export", "/odd/").data, first)
    c("import", "-", "/new/", "--yes", stdin=first)
    equal(c("get", "/new//b").data, BINARY)


def test_formats(c):
    c.file("app.yaml", "rate: 1.10\nname: a b\n")
    equal(c("import", "app.yaml", "/f", "-n").rows(),
          [["add", "/f/name", "a", "b"], ["add", "/f/rate", "1.10"]])
    c("import", "app.yaml", "/f", code=2).says("--yes")
    c.terminal("import", "app.yaml", "/f").expect("/f/rate").expect("add 2 keys").type("y\n").end()
    equal(c("get", "/f/rate", "--json").json()["comment"], "import of app.yaml")
    for name in ("f.json", "f.yaml", "f.toml", "f.env", "f.properties", "f.ini", "folder/"):
        c("export", "/f/", "-o", name)
        c("import", name, "/f/", "--prune").says("nothing to change")
    c.put("/f/extra", "x")
    c("import", "app.yaml", "--prune", "--yes", code=2).says("DIRECTORY")
    c("import", "-", "/f/", stdin="rate=2", code=2).says("--format")
    c("import", "-", "/f/", "--format", "env", "--prune", "--yes", stdin="rate=2\nname='a b'\n")
    equal(json.loads(c("export", "/f/", "--format", "json").out), {"name": "a b", "rate": "2"})
    c("import", c.file("bad.yaml", "a: 1\nb: c: d\n"), code=2).says("bad.yaml:2:")
    c("import", c.file("app.conf", "a=1\n"), code=2).says("--format")
    c("import", c.file("old.ini", b"a=\xe9\n"), code=2).says("--encoding")
    c("import", "old.ini", "--encoding", "windows-1252", "-n").prints("é")


def test_terminals_get_no_control_characters(c):
    evil = "\x1b]0;title\x07\u009b2J\r\u202e"
    revision = c.put(key := "/evil/" + evil, evil)
    for words in (["get", key], ["get", key, "--json"], ["ls", "/evil/", "-l"], ["tree", "/evil/"],
                  ["history", key], ["diff", "/evil/", revision - 1], ["export", "/evil/"],
                  ["watch", "/evil/", "--after", revision - 1, "--count", 1], ["erase", "/evil/", "-n"]):
        shown = c.terminal(*words).end().decode().replace("\r\n", "\n")
        require("title" in shown and shown.endswith("\n") and not set(shown) & set("\x1b\x07\u009b\r\u202e"),
                words, repr(shown))


def test_large_import_with_progress(c):
    keys = ({"key": f"/many/{i:05}", "value": "v" * 300} for i in range(5000))
    lines = {"confman_dump": 1, "directory": "/many/"}, *keys, {"end": True}
    c.file("many.dump", "".join(json.dumps(line) + "\n" for line in lines))
    shown = c.terminal("import", "many.dump").expect("4,970 more").expect("add 5,000 keys, in 3 steps")
    shown.type("y\n").expect("writing [###").expect("\r\x1b[Kadded 5,000 keys").end()
    c.terminal("export", "/many/", "-o", "again.dump").expect("reading ").expect("5,000 keys").end()
    equal(c("export", "/many/").err, "")
    c("erase", "/many/", "--yes").prints("erased 5,000 keys")
    c("ls", "/many/", code=1)


@pytest.mark.usual
def test_a_value_larger_than_any_transaction(c):
    value = os.urandom(1 << 20) * 17
    c("put", "/large", stdin=value).says("without actor and comment")
    require(c("get", "/large").data == value)
    c("erase", "/large")
