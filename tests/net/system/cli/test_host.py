"""The hosts of a partitioned cluster: health, changes, failures, backups and roles."""

from harness import PATIENCE, equal, eventually, free_address, next_line, require, until

from .clusters import ends, read_until
from .fleets import BILLING, wait_for_fleet

OPTIONS = {"partitions": 8}


def hosts(c):
    return {host["id"]: host for host in c("hosts", "--json").json()["hosts"]}


def partitions(c, *words):
    return c("hosts", "partitions", *words, "--json").json()["partitions"]


def settle(c):
    """A healthy cluster may still move leaderships to their preferred hosts, and is unhealthy meanwhile."""

    def has_settled(one):
        moves = one["moving"] or any(replica["leaving"] for replica in one["replicas"])
        return one["condition"] == "healthy" and one["leader"] == one["preferred"] and not moves

    eventually(lambda: all(map(has_settled, partitions(c))), "each partition has its preferred leader")
    return c.wait_healthy()


def fill(c):
    c("txn", stdin="".join(f"put /k/{i} {i}\n" for i in range(40)))
    return c("export", "/k/").data


def test_status_of_hosts(c):
    shown = settle(c)("status").prints("config space (--space config): ")
    header, *rows = shown.prints("partitioned keys: 8 partitions with 3 replicas each; 8 healthy").rows()
    equal(header, "ID ADDRESS STATE LIVENESS LAG REPLICAS LEADS MEMORY VERSION".split())
    for i, address in c.addresses.items():
        equal(rows[i - 1][:6], [str(i), address, "active", "live", "0", "8"])
    status = c("status", "--json").json()
    equal((status["partitioned"], status["partitions"]["healthy"], status["moves"]), (True, 8, []))
    equal(sum(host["leads"] for host in status["hosts"]), 8)
    c("check", "--skip", "disk").prints("all 3 hosts are live", "any 1 host may fail", "in the config space")
    equal(c("hosts", "partitions").rows()[8][::4], ["7", "1,2,3"])
    equal(partitions(c, "--problems"), [])
    c("hosts", "can-stop", 2, "--dry-run").prints("host 2 can be stopped")
    for words in (("can-stop", 9), ("drain", 9), ("remove", 9, "-y"), ("partitions", 9), ("move", 0, 1, 9)):
        c("hosts", *words, code=1).says("the hosts are 1, 2 and 3")
    c("hosts", "move", 8, 1, 2, code=2).says("the partitions are 0 to 7")


def test_members_and_hosts_point_to_each_other(c):
    equal(len(c("members").says("confman hosts").rows()), 4)
    c("members", "remove", 2, "--yes", code=2).says("confman hosts remove 2")
    c("members", "add", 4, "127.0.0.1:1", code=2).says("join")
    c("leader").says("directory group")
    c("leader", 2, code=2).says("confman hosts prefer")
    with c.alone("whole") as whole:
        whole("hosts", code=2).says("confman members")
        whole("hosts", "recover", 2, code=2).says("confman members")
        whole("put", "/a", "1", "--space", "config")
        whole("get", "/a", "--space", "partitioned", code=2).says("not partitioned")


def test_a_closed_port(c):
    with c.another("closed", [1], partitions=2, closed=1).start() as closed:
        for words in (("get", "/a"), ("status",), ("hosts",)):
            closed(*words, code=5).says("clients")


def test_the_config_space_is_nearly_full(c):
    with c.alone("small", partitions=2, max_config=64 << 10) as small:
        small.put("/large", "x" * 60_000, "--space", "config")
        eventually(lambda: "max_config_bytes" in small.problems("bounds"), "the check")


def test_backup_of_partitions(c):
    keys = fill(c)
    c.put("/small", "1", "--space", "config")
    equal(c("backup", "all.backup", "--json").json()["partitions"], 8)
    c("backup", "all.backup", code=2)
    c("check", "all.backup").prints("40 keys in 8 partitions and 1 key in the config space")
    damaged = bytearray(c.read("all.backup"))
    damaged[len(damaged) // 2] ^= 1
    c("check", c.file("damaged", bytes(damaged)), code=1).says("use another copy")
    c("check", c.file("cut", c.read("all.backup")[:-9]), "--json", code=1)
    with c.alone("restored", partitions=3, cluster="shop2", restore=c.path("all.backup")) as restored:
        equal(restored("export", "/k/").data, keys)
        equal(restored("get", "/small", "--space", "config").out, "1")


def test_replicas_move(c):
    keys = fill(c)
    c("hosts", "remove", 3, "--yes", code=1).says("--force")
    c("hosts", "drain", 3, code=1).says("Let another host join")
    c("hosts", "drain", 3, "--force", code=2).says("too few replicas", "--yes")
    c.addresses[4] = free_address()
    c.start(4, join=1)
    eventually(lambda: hosts(c).get(4, {}).get("replicas"), "the host gets replicas")
    c("hosts", "wait").prints("no replica is moving")
    c.wait_healthy()
    c("hosts", "drain", 4).prints("host 4 is drained")
    equal((hosts(c)[4]["state"], partitions(c, 4)), ("drained", []))
    c("hosts", "resume", 4, "--detach").prints("hosts wait")
    c("hosts", "wait", "--wait", f"{PATIENCE}s")
    require(partitions(settle(c), 4))
    one = partitions(c, 1)[0]
    free = ({1, 2, 3, 4} - {replica["host"] for replica in one["replicas"]}).pop()
    equal(c("hosts", "move", one["partition"], 1, free, "--json").json()["finished"], True)
    c("hosts", "prefer", one["partition"], free)
    eventually(lambda: partitions(c)[one["partition"]]["leader"] == free, "the preferred leader leads")
    c("hosts", "prefer", one["partition"], 1, code=1).says("replica")
    c("hosts", "rebalance")
    equal({host["replicas"] for host in hosts(c).values()}, {6})
    c("hosts", "drain", 4, "--detach")
    c("hosts", "cancel", 4).prints("host 4 is active")
    c("hosts", "cancel", 4).says("nothing to cancel")
    c.terminal("hosts", "remove", 4).expect("remove host 4 (127.0.0.1:").type("n\n").end(1)
    c("hosts", "remove", 4, "--yes", "-a", c.addresses[4]).prints("host 4 was removed")
    c.kill(4)
    del c.addresses[4]
    eventually(lambda: list(hosts(c)) == [1, 2, 3], "the host is gone")
    equal(c.wait_healthy()("export", "/k/").data, keys)


def test_a_host_is_dead(c):
    watch = c.begin("watching", "watch", "/during", "--count", 1, "-a", c.addresses[3])
    c.kill(3)
    eventually(lambda: "host 3 has been silent" in c.problems("hosts"), "the check")
    # A partition that is still electing a leader does not count as under-replicated.
    shown = c.until_it_prints(("status",), "8 under-replicated", "3(silent)", "confman hosts remove 3")
    eventually(lambda: "5, 6 and 7" in c.problems("replicas"), "under-replicated partitions")
    equal(shown.rows()[3][3], "silent")
    c("check", code=1)
    c.put("/during", "1")
    equal(next_line(watch.stdout).split()[3:], ["put", "/during", "1"])
    require(c("hosts", "can-stop", 1, "--json", code=1).json()["reasons"])
    c("hosts", "can-stop", 1, "--wait", "300ms", code=1).says("not safe")
    waiting = c.spawn("hosts", "can-stop", 1, "--dry-run", "--wait", f"{PATIENCE}s")
    c.start(3)
    equal(waiting.wait(PATIENCE + 5), 0)
    c.wait_healthy()


def test_only_one_of_two_operators_may_stop_a_host(c):
    settle(c)
    # An ephemeral key cannot be overwritten, so this one prevents every reservation.
    blocked = "announce", "/.confman-stop", "x", "--", "confman", "hosts", "can-stop", 1, "--wait", "1s"
    until(lambda: c(*blocked, code=1), lambda done: done.says("could not be reserved", "--dry-run checks"))
    for host in (1, 2, 3):
        c("hosts", "can-stop", host, "--dry-run", "--wait", f"{PATIENCE}s")
    asking = {host: c.spawn("hosts", "can-stop", host) for host in (2, 3)}
    codes = {process.wait(PATIENCE): host for host, process in asking.items()}
    equal(sorted(codes), [0, 1])
    winner, loser = codes[0], codes[1]
    c("hosts", "can-stop", loser, code=1).prints(f"reserved for host {winner}")
    c("hosts", "can-stop", winner, "--wait", f"{PATIENCE}s")
    c.kill(winner)
    c.start(winner)
    c("hosts", "can-stop", loser, "--wait", f"{PATIENCE}s")
    config = "--space", "config"
    c("get", "/.confman-stop", *config).prints(f"host {loser}")
    c.put("/visible", "1", *config)
    for command in ("ls", "export"):
        require("confman-stop" not in c(command, "/", *config).prints("/visible").out, command)


def test_a_drain_outlasts_an_outage_but_not_a_wipe(c):
    with c.another("wiped", [1, 2, 3], partitions=3, replicas=1).start() as w:
        w.wait_healthy("disk,spare").kill(3)
        # The only replica of a partition is down, so the drain cannot finish.
        drain = "hosts", "drain", 3, "--force", "--yes"
        eventually(lambda: "--wait has expired" in w(*drain, "--wait", "1ms", code=None).err, "the drain")
        waiting = w.spawn(*drain, "--timeout", "5s")
        read_until(waiting.stderr, "moves: ")
        w.wipe(*w.nodes)
        read_until(waiting.stderr, "waiting for the cluster")
        w.start()
        ends(waiting, 4, "restored or bootstrapped again")


def test_a_wait_for_a_move_ends_when_it_is_undone_or_refused(c):
    with c.another("undone", [1, 2, 3], partitions=3, replicas=1).start() as w:
        stuck = partitions(w.wait_healthy("disk,spare"), 3)[0]["partition"]
        w.kill(3)  # It has the partition's only replica, so the move cannot finish.
        moving, waiting = w.begin("moves: ", "hosts", "move", stuck, 3, 1), w.begin("", "hosts", "wait")
        with moving.paused():
            w.kill(1, 2)
            w.start(1, 2, closed=1)
            ends(waiting, 4, "clients", "the replicas continue to move")
            w.kill(1, 2)
            w.start().wait_healthy("disk,spare")("hosts", "wait")
            eventually(lambda: w("hosts", "move", stuck, 1, 3, code=None).code == 0, "the move back")
        ends(moving, 1, "the move to host 1 was cancelled", f"partition {stuck} is on host 3")


def test_a_rollout_is_not_followed_into_a_new_cluster(c):
    with c.another("forgetful", [1], partitions=1, **BILLING).start() as w:
        stages = "--space", "config", "--stages", "100%", "--bake", "1h", "--detach", "--json"

        def start_rollout():
            wait_for_fleet(w, 1)
            return w("put", "/billing/timeout", "6s", *stages).json()["id"]

        old = start_rollout()
        watching, suspended = (w.spawn("rollout", old, "--watch", "--timeout", "5s") for _ in range(2))
        for command in (watching, suspended):
            read_until(command.stderr, "stage 1")
        with suspended.paused():
            w.wipe(*w.nodes)
            w.start()
            ends(watching, 4, f"no longer knows rollout {old}")
            equal(start_rollout(), old)
        ends(suspended, 4, f"no longer knows rollout {old}")
        refused = w.begin("", "rollout", old, "--watch")
        w.kill(1)
        w.start(closed=1)
        ends(refused, 4, f"can't watch rollout {old} any longer", f"confman rollout abort {old}")


def test_most_hosts_are_dead(c):
    c.put("/before", "1")
    eventually(lambda: c("get", "/before", "--stale", "-a", c.addresses[1], code=None).out, "the write")
    c.kill(2, 3)
    eventually(lambda: "recover offline" in c.problems("leader"), "the check")
    require("confman hosts" not in c.problems("hosts") + c.problems("partitions"))
    equal(c("get", "/before", "--stale").out, "1")
    c.until_it_says(("hosts",), "hears only a minority", code=0)
    for words in (("recover", 2, 3, "-y"), ("remove", 2, "--force", "-y")):
        c("hosts", *words, code=3).says("nothing was changed")
    c.start(2, 3).wait_healthy()


def test_recovery_from_lost_hosts(c):
    with c.another("five", [1, 2, 3, 4, 5], partitions=5).start().wait_healthy() as five:
        fill(five)
        five("hosts", "recover", 4, 5, "-y", code=1).says("is alive")
        five("hosts", "recover", 9, "-y", code=1).says("nothing to recover")
        # These two are a majority of some partition, but not of the config space.
        voters = {i for i, host in hosts(five).items() if host["voter"]}
        pairs = ([replica["host"] for replica in one["replicas"]][:2] for one in partitions(five))
        lost = next(pair for pair in pairs if 2 * len(voters - set(pair)) > len(voters))
        keys = five.wait_healthy()("export", "/k/").data
        for host in set(five.addresses) - set(lost):  # A recovery keeps only what the survivors have.
            copy = "export", "/k/", "--stale", "-a", five.addresses[host]
            eventually(lambda copy=copy: five(*copy, code=None).data == keys, "a survivor has every write")
        five.kill(*lost)
        eventually(lambda: "hosts recover" in five.problems("partitions"), "the check")
        five.until_it_prints(("status",), "without a majority", "no_majority")
        five.until_it_says(("backup", "b", "--timeout", "1s"), "need a majority", code=3)
        # Without a majority this drain cannot finish.
        drain = "hosts", "drain", lost[0], "--force", "--yes"
        eventually(lambda: "--wait has expired" in five(*drain, "--wait", "1s", code=None).err, "the drain")
        waiting = five.begin("moves: ", *drain)
        five("hosts", "cancel", lost[0], "--detach")
        ends(waiting, 1, "was cancelled")
        planned = eventually(lambda: five("hosts", "recover", *lost, "-n", "--json", code=None).out, "a plan")
        require('"applied":false' in planned and '"partition":' in planned, planned)
        five("hosts", "recover", *lost, code=2).says("partition", "may be permanently lost", "--yes")
        require(five.problems("partitions"))
        five("hosts", "recover", *lost, "--yes").prints("partition").says("has finished")
        equal(five.wait_healthy()("export", "/k/").data, keys)


def test_roles_in_a_partitioned_cluster(c):
    flags = c.credentials
    with c.secure_member("admin/ann", "billing", "reader", partitions=4) as s:
        s.wait_healthy("disk,spare").put("/other", "1", "--actor", "somebody else")
        require("ann" in s("get", "/other", "--json", *flags("reader")).json()["actor"])
        billing = flags("billing")
        s("import", s.file("in.json", '{"a": "1", "b": 2, "c": 3}'), "/billing/", "-y", *billing)
        equal(s("ls", "/billing/", *billing).out, "/billing/a\n/billing/b\n/billing/c\n")
        s("export", "/billing/", "--typed", "--format", "json", *billing).prints('"1"')
        of_keys = "get /other", "put /other 2", "ls", "watch /", "export", "put /other 2 --space config"
        for line in (*of_keys, "hosts rebalance", "hosts recover 2 -y", "backup b"):
            s(*line.split(), *billing, code=5)
        s("txn", *billing, stdin="put /billing/a 5\nput /other 5\n", code=5)
        s("put", "/billing/a", "5", *flags("reader"), code=5)
        equal((s.value("/billing/a"), s.value("/other")), ("1", "1"))
        for words in (("status",), ("check", "--skip", "disk,spare"), ("hosts",), ("hosts", "partitions")):
            s(*words, *billing)
        require("safe" in s("hosts", "can-stop", 1, "--json", *billing, code=1).json())
