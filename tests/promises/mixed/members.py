"""These scenarios mix the versions of members, and of the clients and readers that use them."""

import os
import subprocess

from bank import Bank
from peers import equal, eventually, lead, require

LONG_TTL_MS, TTL_MS, WAIT_MS = 60_000, 10_000, 30_000
LARGE = "0123456789" * 60_000  # A value of this size travels in pieces.


class Locks:
    """A member, an old client and a new client each hold a lock. The clients connect only to that member."""

    def __init__(self, site, builds):
        self.site, self.builds, self.holders, self.fences = site, builds, {}, {}

    def take_at(self, member):
        holders = {"/locks/member": member}
        for build in self.builds:
            holders[f"/locks/{build.name}"] = self.site.user(
                "client", f"locker-{build.name}", build, [member.options["id"]], pinned=1
            )
        for key, holder in holders.items():
            if previous := self.holders.get(key):
                previous("unlock", key)
            fence = holder.number("lock", key, LONG_TTL_MS, WAIT_MS)
            require(fence > self.fences.get(key, 0), holder, "got the token", fence, "after", self.fences)
            self.holders[key], self.fences[key] = holder, fence
            if previous and previous.role == "client":
                previous.stop()

    def check(self, *rivals):
        for key, holder in self.holders.items():
            require(holder("held", key) == [str(self.fences[key])], holder, "has lost", key)
            holder("guarded", key)
            for rival in rivals:
                rival.refuses("lock_taken", "lock", key, LONG_TTL_MS, 0)


def rolling_upgrade_and_downgrade(site, old, new):
    members = site.cluster("member", [old] * 3)
    clients = [site.user("client", f"client-{build.name}", build, members) for build in (old, new)]
    readers = [site.user("reader", f"reader-{build.name}", build, members) for build in (old, new)]
    everybody = [*clients, *readers, *members.values()]
    locks = Locks(site, (old, new))
    # A step names the member to restart, its next version, whether it is killed, and the locks' member.
    steps = [
        (1, new, False, 3),
        (2, new, True, 3),
        (3, new, False, 1),
        (3, old, False, 1),
        (2, old, True, 1),
        (1, old, False, 3),
    ]
    with Bank(everybody, everybody) as bank:
        for number, build, kill, keeper in steps:
            member = members[number]
            if locks.holders.get("/locks/member") is not members[keeper]:
                locks.take_at(members[keeper])
            lead(members, number)
            member("snapshot")  # The next version starts from this snapshot and the log after it.
            bank.progresses()
            member.restart(build, kill)
            bank.progresses()
            lead(members, number)
            locks.check(member, *clients)
        bank.progresses()


def leader_and_follower(site, ours, theirs):
    """A leader renews and expires the leases of the other version, and sends it a snapshot."""
    members = site.cluster("member", [ours, theirs, theirs], tail=4)
    leader, follower, late = members.values()
    lead(members, 1)
    follower("put", "/large/forwarded", LARGE)
    client = site.user("client", "client", theirs, [1], pinned=1)
    client("put", "/large/sent", LARGE)
    held = {
        key: (holder, holder("lock", key, TTL_MS, WAIT_MS))
        for key, holder in (("/locks/follower", follower), ("/locks/client", client))
    }
    abandoned = late.number("lock", "/locks/abandoned", TTL_MS, WAIT_MS)
    late.stop(kill=True)
    behind = int(leader.status()["last"])
    for i in range(20):
        follower("commit", f"put /keys/{i} {i} put /keys/last {i} erase /keys/{i - 2} -")
    for member in (leader, follower):
        member("snapshot")
        eventually(lambda m=member: int(m.status()["first"]) > behind + 2, f"{member} compacts its log")

    # The abandoned lease is the youngest. Once it has expired, only renewals can have kept the others.
    fence = follower.number("lock", "/locks/abandoned", TTL_MS, WAIT_MS)
    require(fence > abandoned, follower, "got the token", fence, "after", abandoned)
    lead({1: leader, 2: follower}, 1)
    late.start(theirs).ready()
    require(int(late.status()["snapshot"]) > behind, late, "has caught up without a snapshot")
    expected = leader.entries("list", "/")
    equal([expected[f"/large/{name}"].value == LARGE for name in ("forwarded", "sent")], [True, True])
    for peer in (late, follower, client):
        require(peer.entries("list", "/") == expected, peer, "differs from", leader)
    lead(members, 3)
    for key, (holder, token) in held.items():
        require(holder("held", key) == token, holder, "has lost", key)
        holder("guarded", key)
        late.refuses("lock_taken", "lock", key, TTL_MS, 0)


def client_lock_survives_upgrade(site, old, new):
    """An upgraded member keeps the lock that it granted before, while the client relies on it (ADR 33)."""
    member = site.cluster("member", [old])[1]
    client = site.user("client", "client", old, [1])
    fence = client.number("lock", "/locks/job", TTL_MS, WAIT_MS)
    member.restart(new, kill=True)
    require(member.number("lock", "/locks/job", TTL_MS, WAIT_MS) > fence, "the token did not grow")
    require(client("held", "/locks/job") == ["no"], "the lock has two holders")


def tls(site, ours, theirs):
    """Both versions accept each other's handshakes and roles, with certificates from our script."""
    subprocess.run(
        [
            os.path.join(ours.prefix, "bin", "confman-make-certificates"),
            site.path("tls"),
            "mixed",
            "1",
            "2",
            "admin/ann",
            "viewer",
        ],
        check=True,
        capture_output=True,
        timeout=60,
    )

    def files(name):
        return {"certificate": site.path(f"tls/{name}"), "ca": site.path("tls/ca.crt")}

    members = {
        i: site.node("member", i, 2, **files(f"member-{i}")).start(build)
        for i, build in ((1, ours), (2, theirs))
    }
    for member in members.values():
        member.ready()
    ann = files("client-admin-ann")
    revision = site.user("client", "admin", theirs, [1], pinned=1, **ann).number("put", "/rate", 5)
    viewer = site.user("client", "viewer", theirs, [1], pinned=1, **files("client-viewer"))
    viewer.refuses("not_allowed", "put", "/rate", 6)
    reader = site.user("reader", "reader", theirs, [1], **files("client-viewer"))
    for peer in (viewer, reader, *members.values()):
        equal(peer.entries("list", "/rate"), {"/rate": (revision, "5")})
    confman = site.command_line(
        theirs,
        [1],
        CONFMAN_CA=ann["ca"],
        CONFMAN_CERT=ann["certificate"] + ".crt",
        CONFMAN_KEY=ann["certificate"] + ".key",
    )
    require("ann" in confman("get", "/rate", "--json").json()["actor"], "the write does not name its client")
    site.command_line(theirs, [1])("get", "/rate", code=5)
