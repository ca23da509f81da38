"""These scenarios use clients' leases and timelines, beside a release that has both or (0.2.0) neither."""

import os

from members import LONG_TTL_MS, TTL_MS, WAIT_MS
from peers import equal, eventually, lead, require, there_and_back

COMPACTED, WRONG_CLUSTER = "16", "20"  # peer.cpp prints these errors as numbers.


def with_leases(build):
    """Returns the same build with lease_peer.cpp as its program, or None if it is too old for that."""
    program = os.path.join(os.path.dirname(build.peer), "lease_peer")
    return build._replace(peer=program) if os.path.exists(program) else None


def keys(peer, prefix):
    return sorted(peer.entries("list", prefix))


def take(holder, ttl_ms):
    return holder("lock", f"/locks/{holder.name}", ttl_ms, WAIT_MS)


def check_held(tokens, rival):
    for holder, token in tokens.items():
        key = f"/locks/{holder.name}"
        require(holder("held", key) == token, holder, "has lost", key)
        holder("guarded", key)
        rival.refuses("lock_taken", "lock", key, TTL_MS, 0)


def restore(site, member, build):
    """Replaces a cluster of one member with a successor, from the file `backup`."""
    member.stop()
    member.options.update(cluster="restored", directory=site.path("restored"))
    restorer = site.peer("restore", "restorer", **member.options)
    restorer.start(with_leases(build), backup=site.path("backup"), replaces="mixed").stop()
    return member.start(build).ready()


def leases_begin_after_upgrade(site, old, new):
    """Beside an old member only locks work. Announcements and elections begin when it is upgraded."""
    members = site.cluster("member", [new, new, old])
    lead(members, 1)
    at_new = site.user("client", "at-new", with_leases(new), [1], pinned=1)
    at_old = site.user("client", "at-old", with_leases(new), [3], pinned=1)
    reader = site.user("reader", "reader", with_leases(new), members)
    holders = (at_new, at_old, reader)
    old_client, old_reader = (site.user(role, f"old-{role}", old, [1, 2]) for role in ("client", "reader"))
    for holder in holders:
        holder("announce", f"/services/{holder.name}", "here", LONG_TTL_MS)
        holder("elect", f"/jobs/{holder.name}", LONG_TTL_MS)
    tokens = {holder: take(holder, LONG_TTL_MS) for holder in holders}
    for leader in (3, 1):
        lead(members, leader)
        check_held(tokens, old_client)
    for holder in holders:
        eventually(lambda h=holder: h.number("too_old_reports"), f"{holder} reports the old member")
        equal(holder("leads", f"/jobs/{holder.name}"), ["no"])
    equal(keys(old_client, "/services/"), [])
    for holder in (at_old, reader):  # Member 3 may hold their locks, which would end with it.
        holder("unlock", f"/locks/{holder.name}")
        del tokens[holder]

    members[3].restart(new)
    services = sorted(f"/services/{holder.name}" for holder in holders)
    for peer in (old_client, old_reader):
        eventually(lambda p=peer: keys(p, "/services/") == services, f"{peer} sees the announcements")
    for holder in holders:
        eventually(lambda h=holder: h("leads", f"/jobs/{h.name}") == ["yes"], f"{holder} is elected")
        old_client.refuses("lock_taken", "lock", f"/jobs/{holder.name}", TTL_MS, 0)
    check_held(tokens, old_client)

    # An operator can revoke the lock of an old client, too.
    fence = old_client.number("lock", "/locks/job", TTL_MS, WAIT_MS)
    at_new("revoke", "/locks/job", fence)
    require(at_new.number("lock", "/locks/job", TTL_MS, WAIT_MS) > fence, "the token did not grow")
    require(old_client("held", "/locks/job") == ["no"], "the lock has two holders")


def downgrade_after_leases(site, old, new):
    """Old members open a log and a snapshot with clients' leases, and let those expire safely."""
    members = site.cluster("member", [new] * 3)
    holders = [site.user(role, role, with_leases(new), members) for role in ("client", "reader")]
    services = sorted(f"/services/{holder.name}" for holder in holders)
    for holder in holders:
        holder("announce", f"/services/{holder.name}", "here", TTL_MS)
    eventually(lambda: keys(members[1], "/services/") == services, "the announcements appear")
    for member in members.values():
        member("snapshot")
    tokens = {holder: take(holder, TTL_MS) for holder in holders}
    check_held(tokens, members[1])

    for number, member in members.items():
        member.restart(old, kill=number == 2)
    for holder, token in tokens.items():
        key = f"/locks/{holder.name}"
        require(members[1].number("lock", key, TTL_MS, WAIT_MS) > int(token[0]), "the token did not grow")
        require(holder("held", key) == ["no"], key, "has two holders")
        members[1]("unlock", key)
    eventually(lambda: not keys(members[1], "/services/"), "the announcements expire")
    check_held({holder: take(holder, LONG_TTL_MS) for holder in holders}, members[1])

    for member in members.values():
        member.restart(new)
    eventually(lambda: keys(members[1], "/services/") == services, "the announcements return")


def restore_under_old_users(site, old, new):
    """Old clients and readers refuse a successor until they restart, and an old member can take it over."""
    member = site.cluster("member", [new])[1]
    client, reader = (site.user(role, f"old-{role}", old, [1]) for role in ("client", "reader"))
    followers = [site.user(role, f"new-{role}", with_leases(new), [1]) for role in ("client", "reader")]
    client("put", "/shop/kept", 1)
    followers[0]("backup", site.path("backup"))
    lost = reader.number("put", "/shop/lost", 1)

    skipped = restore(site, member, new).number("put", "/shop/new", 1)
    require(skipped > 2**40, "the restore continues at revision", skipped)
    expected = member.entries("list", "/shop/")
    equal(sorted(expected), ["/shop/kept", "/shop/new"])
    for peer in followers:
        eventually(lambda p=peer: p.entries("list", "/shop/") == expected, f"{peer} follows the successor")
    for peer in (client, reader):
        peer.refuses(WRONG_CLUSTER, "put", "/shop/wrong", 1)
    equal(sorted(reader.entries("local", "/shop/")), ["/shop/kept", "/shop/lost"])

    for peer in (client, reader):
        peer.options["cluster"] = "restored"
        peer.restart(old)
        equal(peer.entries("list", "/shop/"), expected)
        require(peer.number("put", "/written", peer.name) > skipped, peer, "got a reused revision")
    reader.watch("/shop/", [lost])
    eventually(lambda: reader.watch_problems, "a watch from a revision of the old cluster ends")
    equal((reader.watch_problems[0].split()[:3], reader.changes), (["watch", "ended", COMPACTED], []))

    member.restart(old)
    revision = member.number("put", "/shop/downgraded", 1)
    require(revision > skipped, "the old member continues at revision", revision)
    expected["/shop/downgraded"] = (revision, "1")
    for peer in (member, client, reader):
        eventually(lambda p=peer: p.entries("list", "/shop/") == expected, f"{peer} sees the last write")


def lease_users(site, builds, members):
    return [
        site.user(role, f"{role}-{build.name}", with_leases(build), members)
        for role in ("client", "reader")
        for build in builds
    ]


def rolling_upgrade_and_downgrade(site, old, new):
    """Clients and readers of both versions keep their locks, elections and ephemeral keys throughout."""
    members = site.cluster("member", [old] * 3)
    confman = site.command_line(new, members)
    holders = lease_users(site, (old, new), members)
    for holder in holders:
        holder("announce", f"/services/{holder.name}", "here", LONG_TTL_MS)
        holder("elect", f"/jobs/{holder.name}", LONG_TTL_MS)
        eventually(lambda h=holder: h("leads", f"/jobs/{h.name}") == ["yes"], f"{holder} is elected")
    eventually(lambda: len(keys(members[1], "/services/")) == len(holders), "the announcements appear")
    tokens = {holder: take(holder, LONG_TTL_MS) for holder in holders}
    # A key that had expired and returned would have another revision.
    owned = {prefix: members[1]("list", prefix) for prefix in ("/services/", "/jobs/")}

    for number, build, kill in there_and_back(old, new):
        member = members[number]
        if not kill:  # The killed member recovers the leases from its log.
            member("snapshot")
        member.restart(build, kill)
        lead(members, number)
        confman.wait_healthy("disk,versions")
        check_held(tokens, member)
        equal({prefix: member("list", prefix) for prefix in owned}, owned)
        for holder in holders:
            require(holder("leads", f"/jobs/{holder.name}") == ["yes"], holder, "is no longer elected")


def renewal_and_expiry(site, ours, theirs):
    """Our leader renews, expires and revokes the leases of their clients and readers."""
    members = site.cluster("member", [ours, theirs, theirs])
    lead(members, 1)
    client, reader = lease_users(site, [theirs], members)
    tokens = {holder: take(holder, TTL_MS) for holder in (client, reader)}
    dead, revoked = (site.user("client", name, with_leases(theirs), members) for name in ("dead", "revoked"))
    ended = {holder.name: int(take(holder, TTL_MS)[0]) for holder in (dead, revoked)}
    dead.stop(kill=True)
    client("revoke", "/locks/revoked", ended["revoked"])
    for name, fence in ended.items():
        require(
            members[1].number("lock", f"/locks/{name}", TTL_MS, WAIT_MS) > fence, "the token did not grow"
        )
    require(revoked("held", "/locks/revoked") == ["no"], "the lock has two holders")
    check_held(tokens, members[1])  # These leases are older, so only renewals can have kept them.


def users_follow_a_restore(site, old, new):
    """The new version restores an old backup, and running clients and readers follow the successor."""
    member = site.cluster("member", [old])[1]
    users = lease_users(site, (old, new), [1])
    member("put", "/shop/kept", 1)
    users[0]("backup", site.path("backup"))
    for user in users:
        user("put", "/shop/lost", 1)
    restore(site, member, new)("put", "/shop/new", 1)
    for user in users:
        eventually(lambda u=user: keys(u, "/shop/") == ["/shop/kept", "/shop/new"], f"{user} follows")
