"""The command line behind a name with several addresses, and behind a port-forward."""

import signal

from harness import equal, eventually, free_port, require, unshared, until

IPS = {1: "127.0.0.2", 2: "127.0.0.3", 3: "127.0.0.4"}
NAMES = "".join(f"{ip} node{i}.test all.test\n" for i, ip in IPS.items())


def with_hosts(c, name, hosts):
    """The words that run a program with an /etc/hosts of its own."""
    files = c.path(c.file(name, hosts)), c.path(c.file("nsswitch.conf", "hosts: files\n"))
    script = 'mount --bind "$0" /etc/hosts && mount --bind "$1" /etc/nsswitch.conf && shift && exec "$@"'
    return unshared("--mount", "sh", "-c", script, *files)


def start_named(c):
    """Starts members that know each other by name. Returns their port."""
    c.member_prefix = c.prefix = with_hosts(c, "hosts", NAMES)
    port = free_port()
    c.addresses = {i: f"node{i}.test:{port}" for i in IPS}
    c.environment["CONFMAN_ADDRESS"] = f"all.test:{port}"
    for i, ip in IPS.items():
        c.start(i, listen=f"{ip}:{port}")
    c.wait_healthy()
    return port


def test_a_name_has_several_members_and_one_hangs(c):
    with c.another("headless", []) as named:
        start_named(named)
        named.members[1].send_signal(signal.SIGSTOP)
        written = named.put("/a", "1")
        sentence = f"node 1 does not answer at {named.addresses[1]}"
        rows = named("status", "--timeout", "2s").prints(sentence).rows()
        equal((rows[1][2], sorted(row[2] for row in rows[2:4])), ("silent", ["follower", "leader"]))
        require(named("backup", "b", "--json", "--timeout", "2s").json()["revision"] >= written)


def test_a_port_forward_reaches_one_member(c):
    with c.another("forwarded", []) as far:
        port = start_named(far)
        leader, (follower, other) = far.leader(), far.followers()
        far.prefix = with_hosts(far, "no-hosts", "")
        for via in leader, follower:
            far.environment["CONFMAN_ADDRESS"] = f"{IPS[via]}:{port}"
            status = eventually(lambda: (s := far("status", "--json").json())["healthy"] and s, "health")
            equal(status["leader"], leader)
            roles = [(m["role"], m["reachable"]) for m in status["members"]]
            equal(roles, [("leader" if i == leader else "follower", i == via) for i in IPS])
            far("check", "--skip", "disk").prints("this machine can't reach node")
            far.put("/a", str(via))
            far("lock", "/l", "--", "true")
            far("backup", f"backup{via}")
            equal(far("leader", "--json").json()["id"], leader)
        # On a busy machine the time can run out during an attempt, whose outcome is then unknown.
        change = ("members", "priority", other, 0, "--timeout", "1s")
        until(lambda: far(*change, code=None), lambda done: equal(done.says("Only the leader").code, 3))
        far.kill(other)
        sentence = f"node {follower} has no connection to it; one more failure stops all writes"
        eventually(lambda: sentence in far("status").out, sentence)
        far("check", "--skip", "disk", code=1)
        far.kill(leader)
        eventually(lambda: f"node {follower} knows no leader" in far("status").out, "no leader")
