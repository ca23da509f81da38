"""The keys of a partitioned cluster, in both of its spaces."""

import json
import signal

from harness import PATIENCE, equal, eventually, next_line, require

from .fleets import BILLING

OPTIONS = {"partitions": 8, **BILLING}
CONFIG = "--space", "config"


def partition_of(c, key):
    return c("hosts", "locate", key, "--json").json()["partitions"][0]["partition"]


def position_in(text):
    return text.split("--after ")[-1].strip().rstrip(")")


def test_the_two_spaces_are_separate(c):
    written = c("put", "/a", "bulk", "-m", "why", "--json").json()
    equal(written["partition"], partition_of(c, "/a"))
    found = c("get", "/a", "--json").json()
    equal((found["value"], found["comment"]), ("bulk", "why"))
    equal((found["partition"], found["revision"]), (written["partition"], written["revision"]))
    c("get", "/a", *CONFIG, code=1).says("in the config space", "has the key /a: use --space partitioned")
    c("put", "/c/d", "small", environment={"CONFMAN_SPACE": "config"})
    equal(c("get", "/c/d", *CONFIG).out, "small")
    for line in ("get /c/d", "erase /c/d", "ls /c", "erase /c/ -y", "export /c/"):
        c(*line.split(), code=1).says("in the partitioned space", "use --space config")
    require("--space" not in c("get", "/nowhere", code=1).says("in the partitioned space").err)
    c("put", "/c/d", "bulk").prints("of partition").says("the config space also has the key /c/d")
    equal(c("get", "/c/d", "--space", "partitioned", environment={"CONFMAN_SPACE": "config"}).out, "bulk")
    c("get", "/c", *CONFIG, code=1).says("confman ls /c/ --space config")
    c("ls").prints("/a\n/c/\n").says("add --space config")
    equal(c("ls", *CONFIG).out, "/c/\n")
    c("put", "/shards", "x", *CONFIG, code=2)
    c("erase", "/c/", "-n").says("this would erase 1 key in the partitioned space")
    c("erase", "/c/", *CONFIG, code=2).says("This will erase 1 key in the config space")
    c("erase", "/c/", "-y", *CONFIG)
    equal(c("get", "/c/d", "--stale").out, "bulk")
    c("erase", "/c/", "-y").prints("erased 1 key in the partitioned space\n")


def test_conditions_and_transactions_across_partitions(c):
    revision = c.put("/t/a", "1")
    c("put", "/t/a", "2", "--if-revision", revision + 1, code=1).says(f"is at revision {revision}")
    c("put", "/t/a", "2", "--if-revision", revision, "--no-note")
    puts = "".join(f"put /t/k{i} v\n" for i in range(20))
    c("txn", stdin=puts + "expect /t/a value 1\n", code=1).says(":21:", "failed in the partitioned space")
    equal(c("ls", "/t/").out, "/t/a\n")
    equal(c("txn", stdin="expect /t/a value 2\n" + puts).out, "committed in several partitions\n")
    rows = c("ls", "/t/", "-l").rows()
    equal((rows[0][-1], len(rows)), ("PARTITION", 22))
    require(len({row[-1] for row in rows[1:]}) > 1)
    done = c("txn", "--json", stdin="expect /t/a absent\nput /t/x 1\notherwise\nerase-below /t/\n").json()
    equal((done["branch"], done["revision"], done["partition"]), (1, None, None))
    done = c("txn", "--json", stdin="put /t/{u}/a 1\nput /t/{u}/b 2\n").json()
    equal(done["revision"], c("get", "/t/{u}/b", "--json").json()["revision"])
    equal(c("tree", "/t").out, "/t/\n  {u}/\n    a = 1\n    b = 2\n")
    c("erase", "/t/{u}/a")
    c("erase", "/t/{u}/a", code=1)


def test_features_of_the_config_space(c):
    c.put("/h/bulk", "1")
    reads = "get /h/bulk --revision 1", "ls --revision 1", "export --revision 1", "watch /h/ --after 5"
    writes = "put /h/bulk 2 --wait", "put /h/bulk 2 --stages", "lock /l --space partitioned"
    for line in (*reads, *writes, "history /h/bulk", "diff /h/", "rollback /h/ 1 -y"):
        c(*line.split(), code=2).says("--space config")
    equal(c.value("/h/bulk"), "1")
    good = c.put("/g/rate", "1", *CONFIG)
    c.put("/g/rate", "2", *CONFIG)
    equal(len(c("history", "/g/rate").says("uses the config space").rows()), 3)
    c("diff", "/g/", good).prints("1 -> 2")
    c("rollback", "/g/rate", good, "-y").prints("in the config space")
    equal(c("get", "/g/rate", *CONFIG).out, "1")
    guarded = 'echo "expect $CONFMAN_LOCK_KEY revision $CONFMAN_LOCK_REVISION\nput /g/x 1" | confman txn'
    c("lock", "/l", "--", "sh", "-c", guarded + " --space config && confman leases").prints("holder")
    c("lock", "/l", "--", "sh", "-c", guarded, code=None).says("config")
    equal(c.value("/g/x"), None)
    equal(c("announce", "/up/a", "here", "--", "confman", "get", "/up/a", *CONFIG).out, "here")


def test_a_setting_is_not_written_to_the_partitions(c):
    c("upgrade", "--yes")
    eventually(lambda: "/billing/timeout" in c("settings").out, "the catalog")
    remedy = "(a client's config_space, or --space config on the command line)"
    c("put", "/billing/timeout", "5s", code=1).says("declared as a setting", remedy)
    c("put", "/billing/timeout", "5s", "-n", code=1).says("declared as a setting")
    for flags in ((), ("-n",)):
        c("txn", *flags, stdin="put /billing/quota/rate 5\n", code=1).says("declared as a setting")
    c("import", c.file("billing.json", '{"timeout": "5s"}'), "/billing/", "-y", code=1).says("--space config")
    equal(c.value("/billing/timeout"), None)
    c("put", "/billing/timeout", "soon", *CONFIG, code=1).says("refused")
    c("put", "/billing/timeout", "5s", *CONFIG, "--wait").prints("3 processes use it")
    c("fleet", "/billing/timeout").prints("5s")
    c("put", "/billing/timeout", "soon", "--force")
    c("erase", "/billing/timeout")


def test_a_watch_of_partitions_resumes(c):
    watch = c.spawn("watch", "/w/", "/single")
    start = position_in(next_line(watch.stderr))
    revision = c.put("/w/first", "1")
    words = next_line(watch.stdout).split()
    equal([words[0], *words[3:]], [f"{partition_of(c, '/w/first')}:{revision}", "put", "/w/first", "1"])
    c.put("/single", "2")
    require("/single" in next_line(watch.stdout))
    equal(watch.stop(), -signal.SIGTERM)
    interrupted = position_in(watch.stderr.read().decode())
    require(interrupted != start)
    keys = [f"/w/k{i}" for i in range(10)]
    for key in keys:
        c.put(key, "v")
    first = c("watch", "/w/", "--after", start, "--count", 4, "--json")
    seen = [json.loads(line) for line in first.out.splitlines()]
    equal(seen[-1]["position"], position_in(first.err))
    rest = c("watch", "/w/", "--after", seen[-1]["position"], "--count", 7, "--json")
    seen += [json.loads(line) for line in rest.out.splitlines()]
    equal(sorted(change["key"] for change in seen), ["/w/first", *keys])
    listed = c("ls", "/w/", "--json").json()["position"]
    c("erase", "/w/first")
    equal(c("watch", "/w/", "--after", listed, "--count", 1).rows()[0][3:], ["erase", "/w/first"])
    c("watch", "/w/", "--after", listed.split("@")[0] + "@" + "1" * 16, code=1)
    c("watch", "/w/", "--after", listed.split("@")[0], "--count", 1).prints("erase")
    for future in ("0:999999", "99:1"):
        c("watch", "/w/", "--after", future, code=1).says("has never had revision")
    c("watch", "/w/", "--after", listed, *CONFIG, code=2).says("without --space config")


def test_a_watch_resyncs_one_partition(c):
    before = c("ls", "/w/", "--json").json()["position"]
    c.put("/w/{busy}/kept", "1")
    # A partition's history holds 1 MiB or a share of the option watch_history_bytes.
    for _ in range(4):
        c.put("/w/{busy}/large", b"x" * (3 << 20))
    c("erase", "/w/{busy}/large")
    lines = c("watch", "/w/", "--after", before, "--count", 1, "--json", "--keys-only").out.splitlines()
    busy = partition_of(c, "/w/{busy}/kept")
    changes = [(change["kind"], change["partition"]) for change in map(json.loads, lines)]
    equal(changes, [("resync", busy), ("put", busy)])


def test_import_and_export_of_partitioned_keys(c):
    text = 'name: "1.10"\nnothing: null\nport: 8080\n'
    c("import", c.file("app.yaml", text), "/app/", "-y").prints("added 2 keys in the partitioned space\n")
    equal(c("export", "/app/", "--typed", "--format", "yaml").out, text)
    many = {f"k{i:04}": str(i) for i in range(2500)}
    c.file("many.json", json.dumps(many))
    c("import", "many.json", "/many/", code=2).says("in the partitioned space, in 3 steps (not atomically)")
    c("import", "many.json", "/many/", "-y")
    made = c("export", "/many/", "-o", "out.json", "--json")
    equal((made.json()["keys"], made.json()["snapshot"], made.err), (2500, True, ""))
    equal(json.loads(c.read("out.json")), many)
    c("export", "/many/", "--stale").says("not a snapshot")
    script = "until [ -e stop ]; do confman put /many/k0000 changing || exit; done"
    writer = c.launch("sh", "-c", script, environment=c.environment, cwd=c.directory)
    c.until_it_says(("export", "/many/"), "keys changed while", code=0)
    c.file("stop", "")
    equal(writer.wait(PATIENCE), 0)
    c("import", "-", "-y", *CONFIG, stdin=c("export", "/app/").data)
    equal(c("get", "/app/port", *CONFIG).out, "8080")
    c("erase", "/many/", "-y").prints("erased 2,500 keys")


def test_completion_in_a_partitioned_cluster(c):
    c.put("/offer/bulk", "1")
    c.put("/offer/small", "1", *CONFIG)
    for words, offered in (
        (("get", "/offer/"), "/offer/bulk"),
        (("get", *CONFIG, "/offer/"), "/offer/small"),
        (("history", "/offer/"), "/offer/small"),
        (("hosts", "move", 0, ""), "1\n2\n3"),
    ):
        # On a busy machine the second may pass before the host answers.
        equal(eventually(lambda words=words: c("__complete", *words).out, words), f"words\n{offered}\n")
