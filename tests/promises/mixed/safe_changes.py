"""These scenarios use the catalogs and rollouts of 0.3.0 beside processes of 0.2.0, which has neither."""

import os
import re

from peers import Refused, Wrong, equal, eventually, lead, require
from readers import fed_by

BAD_VALUE = "45"  # peer.cpp prints this error as a number.


def shop(build):
    """Returns the same build with shop_peer.cpp as its program. It opts in if the build is new enough."""
    return build._replace(peer=os.path.join(os.path.dirname(build.peer), "shop_peer"))


def downgrade_until_the_format_is_raised(site, old, new):
    members = site.cluster("member", [shop(old)] * 3)
    confman = site.command_line(new, members)
    confman.put("/shop/limit", "5")

    def upgrade_is_refused(leader, too_old):
        lead(members, leader)
        said = confman("upgrade", "--yes", "-a", site.address(leader), code=1).err
        equal((said, {int(i) for i in re.findall(r"node (\d)", said)}), (said, too_old))

    members[4] = site.node("member", 4, 4, join=1).start(shop(new)).ready()
    upgrade_is_refused(4, {1, 2, 3})
    for number in (1, 2):
        members[number].restart(shop(new))
    upgrade_is_refused(1, {3})
    members[3].restart(shop(new))

    # Now every process opts in. Nothing but the command may raise the format.
    reader = site.user("reader", "reader", shop(new), members)
    lead(members, 3)
    eventually(lambda: confman("status", "--json").json()["upgrade_due"], "the upgrade is due")
    confman("put", "/shop/limit", 6, "--stages", code=3).says("confman upgrade")
    confman.put("/shop/undeclared", "accepted", "-m", "a note")
    members[3]("put", "/shop/limit", 6)
    for number in (1, 3):
        members[number]("snapshot")
    expected = members[3].entries("list", "/")
    for peer in (*members.values(), reader):
        peer.restart(shop(old), kill=peer is members[2])
    for peer in (*members.values(), reader):
        require(peer.entries("list", "/") == expected, peer, "has other keys after the downgrade")
        equal(peer.number("limit"), 6)
    members[1]("put", "/shop/limit", 7)


def old_users_of_a_raised_format(site, old, new):
    """Each source has room for one reader, so the processes form a chain in which the versions alternate."""
    member = site.cluster("member", [shop(old)], max_readers=1)[1]
    confman, old_confman = site.command_line(new, [1]), site.command_line(old, [1])
    for key, value in (
        ("/shop/limit", "4"),
        ("/shop/limit", "5"),
        ("/shop/mode", "calm"),
        ("/notice", "open"),
    ):
        last = old_confman.put(key, value)
    client = site.user("client", "client", old, [1])

    def seen_by_old_tools():
        listed = old_confman("ls", "/", "--recursive", "--json").json()["keys"]
        count = old_confman("status", "--json").json()["members"][0]["keys"]
        return old_confman("export", "/").data, listed, count, client.entries("list", "/")

    before, state = seen_by_old_tools(), member("state")
    member.restart(shop(new))
    client.watch("/", [last])
    chain, source = [], 1
    for name, build in (("first", old), ("second", new), ("third", old)):
        chain.append(site.user("reader", name, shop(build), [1], listen=site.address(name), max_readers=1))
        fed_by(chain[-1], site.address(source))
        source = name
    old_readers = [chain[0], chain[2]]

    def nothing_has_changed():
        equal(seen_by_old_tools(), before)
        for peer in (member, *chain):
            equal((str(peer), peer("state")), (str(peer), state))
        for peer in old_readers:
            equal(peer("modes"), ["normal", "calm"])
        old_confman("check", "--skip", "disk,spare")

    confman("upgrade", "--yes")
    eventually(lambda: confman("settings", "--json").json()["settings"], "the catalog is stored")
    nothing_has_changed()
    for key, value in (("/shop/limit", "9oo"), ("/shop/limt", "9")):
        client.refuses(BAD_VALUE, "put", key, value)
        client.refuses(BAD_VALUE, "commit", "put /notice closed put", key, value)
        for peer in old_readers:
            peer.refuses("bad_value", "put", key, value)
        refused = old_confman("put", key, value, code=None).says("/shop/limit")
        require(refused.code in (1, 2), "the old command line exits with", refused.code)

    # A new reader below an old relay cannot take part. Without the first relay it gets the candidate, and
    # feeds the old relay below it.
    for mode in ("first-candidate", "second-candidate"):
        plan = ("--stages", "100%", "--bake", "1h", "--force", "--detach", "--json")
        rollout = confman("put", "/shop/mode", mode, *plan).json()["id"]
        for peer in (member, chain[1]) if mode == "second-candidate" else (member,):
            eventually(lambda p=peer, m=mode: p("modes")[-1] == m, f"{peer} takes the candidate")
        nothing_has_changed()
        if mode == "first-candidate":
            equal(chain[1]("modes"), ["normal", "calm"])
            confman("rollout", "abort", rollout)
            for peer in reversed(chain):
                peer.stop()
            for peer, source in ((chain[1], 1), (chain[2], "second"), (chain[0], "third")):
                fed_by(peer.start(peer.build).ready(), site.address(source))
            eventually(lambda: confman("fleet", "--json").json()["live"] == 2, "the new relay reports")
    promoted = confman("rollout", "promote", rollout, "--json").json()["revision"]
    for peer in old_readers:
        eventually(lambda p=peer: p("modes") == ["normal", "calm", mode], f"{peer} has the promoted value")
        equal(peer("state"), member("state"))
    eventually(lambda: client.changes, "the watch reports the promotion")
    equal((client.changes, client.watch_problems), ([(0, promoted, "/shop/mode", mode)], []))

    # A reader can still be downgraded, although its saved state has last known good values.
    chain[1].restart(shop(old))
    equal(chain[1]("state"), member("state"))

    # The old release refuses the member's directory, and leaves it intact.
    state = member("state")
    member("snapshot")
    member.stop()
    try:
        member.start(shop(old)).ready()
    except Refused as refused:
        require("format" in str(refused), refused)
    else:
        raise Wrong("the old release has opened a directory of format 3")
    member.stop(kill=True)
    equal(member.start(shop(new)).ready()("state"), state)
