"""This scenario runs each command of `confman` against members of the other version."""

import json
import subprocess

from members import LARGE, TTL_MS, WAIT_MS
from peers import equal, eventually, next_line, require


def fields(objects, *names):
    return [tuple(each.get(name) for name in names) for each in objects]


def values(member, prefix):
    return {key: entry.value for key, entry in member.entries("list", prefix).items()}


def keys_and_history(confman, member):
    first = confman.put("/shop/rate", "1", "--actor", "ann", "-m", "opening")
    equal(member.entries("list", "/shop/"), {"/shop/rate": (first, "1")})
    watch = confman.spawn("watch", "/shop/", "--after", first, "--count", 4, "--json")
    second = confman.put("/shop/rate", "2", "--no-note", "--if-revision", first)
    confman("put", "/shop/rate", "3", "--no-note", "--if-revision", first, code=1)
    equal(
        fields([confman("get", "/shop/rate", "--json").json()], "value", "created", "revision"),
        [("2", first, second)],
    )
    equal(confman("get", "/shop/rate", "--revision", first).out, "1")
    eventually(lambda: confman("get", "/shop/rate", "--stale", code=None).out == "2", "a stale read is new")
    confman("get", "/shop/absent", code=1)

    lines = [
        "expect /shop/rate value 2",
        f"expect /shop/rate revision {first}",
        "put /shop/wrong 1",
        "otherwise",
        "put /shop/hours/monday 8",
        "put /shop/hours/friday 6",
    ]
    done = confman("txn", "--json", stdin="\n".join(lines)).json()
    equal(fields([done], "branch", "failed_line"), [(1, 2)])
    level = confman("ls", "/shop/", "--json").json()
    equal(
        fields(level["keys"], "key", "size") + fields(level["directories"], "key"),
        [("/shop/rate", 1), ("/shop/hours/",)],
    )
    equal(fields(confman("tree", "/shop/hours/", "--json").json()["keys"], "value"), [("6",), ("8",)])
    erased = confman("erase", "/shop/hours/friday", "--json").json()["revision"]
    equal(
        sorted(fields([json.loads(next_line(watch.stdout)) for _ in range(4)], "revision", "kind", "key")),
        [
            (second, "put", "/shop/rate"),
            (done["revision"], "put", "/shop/hours/friday"),
            (done["revision"], "put", "/shop/hours/monday"),
            (erased, "erase", "/shop/hours/friday"),
        ],
    )

    history = confman("history", "/shop/rate", "--json").json()["changes"]
    equal(fields(history, "revision", "actor", "comment"), [(first, "ann", "opening"), (second, "", "")])
    differences = confman("diff", "/shop/", first, second, "--json").json()["changes"]
    equal(fields(differences, "key", "before", "after"), [("/shop/rate", "1", "2")])
    confman("import", "-", "/copy/", "--yes", stdin=confman("export", "/shop/").data)
    equal(values(member, "/copy/"), {"/copy/rate": "2", "/copy/hours/monday": "8"})
    confman("rollback", "/shop/", first, "--yes")
    equal(values(member, "/shop/"), {"/shop/rate": "1"})
    confman("erase", "/copy/", "--yes")
    equal(values(member, "/copy/"), {})
    confman.put("/large", LARGE)
    require(confman("get", "/large").out == LARGE, "a large value has changed")


def locks(confman, member):
    fence = member.number("lock", "/locks/job", TTL_MS, WAIT_MS)
    confman("lock", "/locks/job", "--wait", "0", "--", "true", code=1)
    member("unlock", "/locks/job")
    job = confman.spawn(
        "lock",
        "/locks/job",
        "--ttl",
        "60s",
        "--",
        "sh",
        "-c",
        "echo $CONFMAN_FENCE; read line",
        stdin=subprocess.PIPE,
    )
    token = int(next_line(job.stdout))
    require(token > fence, "the command got the fencing token", token, "after", fence)
    member.refuses("lock_taken", "lock", "/locks/job", TTL_MS, 0)
    require(confman("lock", "/locks/job", "--json").json()["holder"], "the lock names no holder")
    job.communicate(b"\n", WAIT_MS / 1000)
    equal(job.returncode, 0)
    require(member.number("lock", "/locks/job", TTL_MS, WAIT_MS) > token, "the token did not grow")
    member("unlock", "/locks/job")


def administration(site, confman, build):
    def members():
        return fields(confman("members", "--json").json()["members"], "id", "address", "voter", "priority")

    confman.wait_healthy()
    status = confman("status", "--json").json()
    equal((status["cluster"], len(status["members"])), ("mixed", 3))
    wanted = status["leader"] % 3 + 1
    confman("leader", wanted)
    eventually(lambda: confman.leader() == wanted, "the status names the new leader")
    confman("get", "/shop/rate")  # A leader of 0.2.0 refuses a change of members before its first commit.
    confman("members", "priority", wanted, 7)
    founders = [(i, site.address(i), True, 7 if i == wanted else 1) for i in (1, 2, 3)]
    site.node("member", 4, 4, join=1).start(build).ready()
    eventually(lambda: members() == [*founders, (4, site.address(4), True, 1)], "the new member votes")
    confman.wait_healthy("disk,versions")
    confman("members", "remove", 4, "--yes")
    eventually(lambda: members() == founders, "the new member is removed")


def commands(site, ours, theirs):
    members = site.cluster("member", [ours] * 3)
    confman = site.command_line(theirs, members)
    keys_and_history(confman, members[1])
    locks(confman, members[1])
    administration(site, confman, theirs)

    # Both command lines accept the backup, and a member of the other version restores it.
    expected = {prefix: values(members[1], prefix) for prefix in ("/shop/", "/large")}
    revision = confman("backup", "backup", "--json").json()["revision"]
    for checker in (confman, site.command_line(ours, members)):
        checked = checker("check", "backup", "--json").json()
        equal((checked["healthy"], checked["revision"]), (True, revision))
    restored = site.peer("member", "restored", id=1, members=site.address("restored"), cluster="restored")
    restored.start(theirs, restore=site.path("backup")).ready()
    require({prefix: values(restored, prefix) for prefix in expected} == expected, "the restored keys differ")
