"""These scenarios mix the versions of readers, relays and their sources."""

from bank import Bank
from members import LARGE
from peers import equal, eventually, require


def fed_by(reader, address):
    eventually(lambda: reader.status()["source"] == address, f"{reader} is fed by {address}")


def relays(site, ours, theirs):
    """Each source has room for one reader, so the processes form a chain in which the versions alternate."""
    member = site.cluster("member", [ours], max_readers=1)[1]
    member("put", "/large/before", LARGE)
    upper = site.user("reader", "upper", theirs, [1], listen=site.address("upper"), max_readers=1)
    fed_by(upper, site.address(1))
    lower = site.user("reader", "lower", ours, [1], listen=site.address("lower"), max_readers=1)
    fed_by(lower, site.address("upper"))
    reader = site.user("reader", "reader", theirs, [1])
    fed_by(reader, site.address("lower"))
    member("put", "/large/after", LARGE)
    equal([entry.value == LARGE for entry in reader.entries("list", "/large/").values()], [True, True])

    with Bank([member, reader], [member, upper, lower, reader]) as bank:
        bank.progresses()
        # A restarted relay remembers no changes from before its saved state, so its own watch ends here.
        for relay, build in ((lower, theirs), (upper, ours)):
            bank.watchers.remove(relay)
            relay.watched = None
            relay.stop(kill=relay is upper)
            bank.progresses()
            relay.start(build).ready()
            bank.progresses()

    # The other version starts from the saved state while no source answers, and then catches up.
    saved = reader.entries("list", "/")
    for peer in (reader, lower, upper, member):
        peer.stop()
    reader.start(ours, offline=1).ready()
    equal(reader.status()["from_disk"], "true")
    require(reader.entries("local", "/") == saved, reader, "has not loaded the saved state")
    revision = member.start(theirs).ready().number("put", "/rate", 5)
    equal(reader.entries("list", "/rate"), {"/rate": (revision, "5")})
