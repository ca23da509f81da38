"""This scenario mixes the versions of members whose custom transport negotiates nothing (udp_member.cpp)."""

import os

from peers import equal, eventually, lead


def rolling_upgrade_and_downgrade(site, old, new):
    old, new = (
        build._replace(peer=os.path.join(os.path.dirname(build.peer), "udp_member")) for build in (old, new)
    )
    members = {i: site.node("member", i, 3).start(old) for i in (1, 2, 3)}
    written = {}

    def common_leader():
        known = {int(member.status()["leader"]) for member in members.values()}
        return known.pop() if len(known) == 1 else 0

    def write_everywhere():
        for member in members.values():
            key = f"/key/{len(written)}"
            written[key] = member.build.name
            member("put", key, written[key])
            for reader in members.values():
                equal(reader("get", key), [written[key]])

    eventually(common_leader, "the members elect a leader")
    write_everywhere()
    for build in (new, old, new):
        for number, member in members.items():
            member.stop(kill=True)
            member.start(build)
            eventually(common_leader, f"{member} and the others follow one leader")
            write_everywhere()
            # Each version must also win an election with the other's votes. The next step replaces the
            # leader if it is member 2, and a follower otherwise.
            lead(members, number)
            write_everywhere()
            lead(members, 2)

    members[1]("commit", "/both", "together")
    written.update({"/both/1": "together", "/both/2": "together"})
    for member in members.values():
        for key, value in written.items():
            equal(member("get", key), [value])
