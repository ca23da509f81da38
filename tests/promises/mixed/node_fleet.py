"""These scenarios mix the versions of confman::node processes, which validate changes and roll them out."""

import contextlib
import shutil

from leases import check_held, take
from members import TTL_MS
from peers import Wrong, equal, eventually, lead, require, there_and_back
from safe_changes import shop


class Fleet:
    """Three members begin with the old version. Each version also has a reader and a command line."""

    def __init__(self, site, old, new):
        listed = ",".join(site.address(i) for i in (1, 2, 3))
        self.members = {
            i: site.peer("node", f"member{i}", id=i, members=listed).start(shop(old)) for i in (1, 2, 3)
        }
        for member in self.members.values():
            member.ready()
        self.readers, self.shells = {}, {}
        for build in (old, new):
            reader = site.peer("node", f"reader-{build.name}", address=listed, labels=f"side={build.name}")
            self.readers[build.name] = reader.start(shop(build)).ready()
            self.shells[build.name] = site.command_line(build, self.members)
        self.everybody = [*self.members.values(), *self.readers.values()]
        self.all_report()

    def all_report(self):
        def live(confman):
            with contextlib.suppress(Wrong):  # The command fails until a new cluster has raised its format.
                return confman("fleet", "--json").json()["live"]

        for confman in self.shells.values():
            eventually(lambda c=confman: live(c) == 5, "five processes report")

    def users_of(self, mode):
        return [peer for peer in self.everybody if peer("modes")[-1] == mode]

    def all_use(self, mode):
        eventually(lambda: self.users_of(mode) == self.everybody, f"all processes use the mode {mode}")

    def stage(self, side, mode, stages):
        plan = ("--stages", stages, "--bake", "1h", "--detach", "--json")
        return self.shells[side]("put", "/shop/mode", mode, *plan).json()["id"]

    def reaches(self, rollout, state):
        for confman in self.shells.values():
            eventually(
                lambda c=confman: c("rollout", rollout, "--json").json()["state"] == state,
                f"rollout {rollout} is {state}",
            )


def bad_values_are_refused(fleet):
    for key, value in (("/shop/limit", "9oo"), ("/shop/limt", "9")):
        for side, confman in fleet.shells.items():
            confman("put", key, value, code=1).says("/shop/limit")
            fleet.readers[side].refuses("bad_value", "put", key, value)


def rollouts_under_our_leader(fleet, ours, theirs):
    """Both followers have their version, so the leader must judge reports of that version."""
    fleet.all_report()
    good = f"good-{ours}"
    fleet.shells[theirs]("put", "/shop/mode", good, "--stages", "1,100%", "--bake", "1s")
    fleet.all_use(good)

    before = {peer: peer("modes") for peer in fleet.everybody}
    fleet.reaches(fleet.stage(ours, "harmful", f"side={theirs},100%"), "rolled_back")
    fleet.all_use(good)
    equal([peer.name for peer in before if peer("modes") != before[peer]], [f"reader-{theirs}"])

    rollout = fleet.stage(theirs, "wide", "4,100%")
    eventually(lambda: len(fleet.users_of("wide")) >= 3, "the stage reaches both readers and a voter")
    for member in fleet.members.values():
        equal(member.entries("list", "/shop/mode")["/shop/mode"].value, good)
    require(len(fleet.users_of("wide")) == 3, "the stage has reached a majority of the voters")
    fleet.shells[ours]("rollout", "abort", rollout)
    fleet.all_use(good)


def rolling_upgrade_and_downgrade(site, old, new):
    fleet, revisions = Fleet(site, old, new), []
    for limit, (number, build, kill) in enumerate(there_and_back(old, new), 2):
        member, theirs = fleet.members[number], "old" if build is new else "new"
        if not kill:
            member("snapshot")
        member.restart(shop(build), kill)
        lead(fleet.members, number)
        bad_values_are_refused(fleet)
        revisions.append(fleet.shells[theirs].put("/shop/limit", str(limit)))
        for peer in fleet.everybody:
            eventually(lambda p=peer, n=limit: p.number("limit") == n, f"{peer} has the new limit")
        history = fleet.shells[theirs]("history", "/shop/limit", "--json", "-a", site.address(number)).json()
        equal([change["revision"] for change in history["changes"]], revisions)
        if number == 1:
            rollouts_under_our_leader(fleet, build.name, theirs)

    # Each reader opens the state that the other version has saved, and a wiped member joins by itself.
    fleet.readers["old"].restart(shop(new))
    fleet.readers["new"].restart(shop(old))
    fleet.members[1].stop()
    shutil.rmtree(fleet.members[1].options["directory"])
    fleet.members[1].start(shop(new)).ready()
    lead(fleet.members, 1)
    equal(len({tuple(peer("state")) for peer in fleet.everybody}), 1)


def rollout_survives_upgrade_and_downgrade(site, old, new):
    """Each version continues and promotes a rollout that a leader of the other one has started."""
    fleet = Fleet(site, old, new)
    canaries = list(fleet.readers.values())
    for first, second in ((old, new), (new, old)):
        mode = f"from-{first.name}"
        rollout = fleet.stage(first.name, mode, "2,100%")
        eventually(lambda m=mode: fleet.users_of(m) == canaries, "the readers take the candidate")
        for number, member in fleet.members.items():
            member("snapshot")
            member.restart(shop(second))
            lead(fleet.members, number)
            fleet.reaches(rollout, "running")
            eventually(lambda m=mode: fleet.users_of(m) == canaries, "only the readers have the candidate")
        fleet.all_report()
        fleet.shells[second.name]("rollout", "promote", rollout)
        fleet.all_use(mode)


def locks_and_rollout_survive_a_rolling_restart(site, old, new):
    """Each process is upgraded in turn. Only that one loses its lock, and the rollout continues."""
    fleet = Fleet(site, old, new)
    rival, canaries = fleet.readers[new.name], list(fleet.readers.values())
    holders = [*fleet.members.values(), fleet.readers[old.name]]
    tokens = {holder: take(holder, 2 * TTL_MS) for holder in holders}
    rollout = fleet.stage(old.name, "staged", "2,100%")
    eventually(lambda: fleet.users_of("staged") == canaries, "the readers take the candidate")
    for holder in holders:
        before = int(tokens[holder][0])
        holder.restart(shop(new))
        tokens[holder] = take(holder, 2 * TTL_MS)
        require(int(tokens[holder][0]) > before, "the token did not grow")
        check_held(tokens, rival)
        fleet.reaches(rollout, "running")
        if holder in canaries:  # Its successor gets the candidate only after the stage's bake.
            canaries.remove(holder)
        eventually(lambda: fleet.users_of("staged") == canaries, "only the canaries have the candidate")
    fleet.all_report()
    fleet.shells[new.name]("rollout", "promote", rollout)
    fleet.all_use("staged")
    check_held(tokens, rival)


def pause_needs_every_member(site, old, new):
    """No leader can skip a pause, and the release's readers and command line work with a paused rollout."""
    fleet = Fleet(site, old, new)
    confman, plan = fleet.shells[new.name], ("--stages", "2,pause", "--bake", "1s")
    through_first = ("-a", site.address(1))
    confman("put", "/shop/mode", "held", *plan, *through_first, code=3).says("upgrade all members")
    fleet.members[1].options["strict"] = 1
    for number in (1, 2):
        fleet.members[number].restart(shop(new))
    lead(fleet.members, 1)
    fleet.all_report()
    confman("put", "/shop/mode", "held", *plan, *through_first, code=3).says("skip the pause", "member 3")
    confman("put", "/shop/limit", "6", "--wait", *through_first).says("node 3 runs a release that ignores")

    fleet.members[3].restart(shop(new))
    fleet.all_report()
    rollout = confman("put", "/shop/mode", "held", *plan, "--json").json()["id"]
    equal(fleet.users_of("held"), list(fleet.readers.values()))
    fleet.shells[old.name]("rollout").prints("rollout continue")
    confman("rollout", "continue", rollout)
    fleet.all_use("held")


def list_is_followed_after_an_upgrade(site, old, new):
    """The new version removes a voter that nobody lists, and the release can still take the cluster back."""

    def listing(count):
        return ",".join(site.address(i) for i in range(1, count + 1))

    members = {
        i: site.peer("node", f"member{i}", id=i, members=listing(4)).start(shop(old)) for i in (1, 2, 3, 4)
    }
    confman = site.command_line(old, (1, 2, 3))
    for member in members.values():
        member.ready()
    confman.put("/shop/limit", "7")
    for member in members.values():
        member.restart(shop(new))
    members.pop(4).stop()
    for member in members.values():
        member.options["members"] = listing(3)
        member.restart(shop(new))
    eventually(lambda: len(confman("members", "--json").json()["members"]) == 3, "the unlisted voter leaves")

    for number, member in members.items():
        if number != 2:
            member("snapshot")
        member.restart(shop(old), kill=number == 2)
        lead(members, number)
        equal(member.number("limit"), 7)
    equal(len({tuple(member("state")) for member in members.values()}), 1)

    # The release does not tell the command line that a learner may have been added.
    address = site.address("absent")
    adding = site.command_line(new, members).spawn("members", "add", 9, address, "--timeout", "10s")
    eventually(lambda: "learner" in confman("members").out, "the learner is added")
    for number in (1, 2):
        members[number].stop(kill=True)
    equal(adding.wait(30), 4)
