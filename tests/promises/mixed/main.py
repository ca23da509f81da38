"""Runs processes of a release together with those of today's build. ../releases.sh builds both sides."""

import argparse
import concurrent.futures
import os
import shutil
import sys
import tempfile
import time
import traceback

import auto_join
import command_line
import config_space
import custom_transport
import early_commit
import leases
import members
import node_fleet
import partitions
import readers
import safe_changes
from peers import Build, Site

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "net", "system"))
from harness import place

# These start with the release. The longest come first.
UPGRADES = (
    members.rolling_upgrade_and_downgrade,
    partitions.rolling_upgrade_and_downgrade,
    custom_transport.rolling_upgrade_and_downgrade,
)
# These start with a release that has no leases for clients, no timelines and no catalogs.
BEFORE_LEASES = (
    members.client_lock_survives_upgrade,
    leases.downgrade_after_leases,
    leases.leases_begin_after_upgrade,
    leases.restore_under_old_users,
    safe_changes.downgrade_until_the_format_is_raised,
    safe_changes.old_users_of_a_raised_format,
    config_space.under_an_old_leader,
    config_space.downgrade_until_the_format_is_raised,
)
# These start with release 0.3.0 or later, which has all three.
SINCE_LEASES = (
    node_fleet.rolling_upgrade_and_downgrade,
    node_fleet.locks_and_rollout_survive_a_rolling_restart,
    node_fleet.list_is_followed_after_an_upgrade,
    node_fleet.rollout_survives_upgrade_and_downgrade,
    leases.rolling_upgrade_and_downgrade,
    config_space.rolling_upgrade_and_downgrade,
    leases.users_follow_a_restore,
)
# These start with release 0.3.0, which has no format 4.
BEFORE_PAUSES = (node_fleet.pause_needs_every_member,)
# These run twice, and the versions swap their roles.
PAIRINGS = (
    members.leader_and_follower,
    readers.relays,
    command_line.commands,
    partitions.join_by_snapshot,
    members.tls,
)
PAIRINGS_SINCE_LEASES = (leases.renewal_and_expiry,)


def run(directory, name, scenario, builds):
    began = time.monotonic()
    try:
        with Site(os.path.join(directory, name)) as site:
            scenario(site, *builds)
    except Exception as error:  # Any failure ends only its own scenario.
        path = [
            f"{os.path.basename(frame.filename)}:{frame.lineno}"
            for frame in traceback.extract_tb(error.__traceback__)[1:4]
        ]
        print(f"FAIL  {name}: {' > '.join(path)}: {error!r}\n", end="", flush=True)
        return False
    print(f"PASS  {name} ({time.monotonic() - began:.0f} s)\n", end="", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for side in ("--old", "--new"):
        parser.add_argument(
            side,
            nargs=2,
            required=True,
            metavar=("PREFIX", "PEER"),
            type=os.path.abspath,
            help="an installation, and peer.cpp as built against it; the other programs are beside it",
        )
    parser.add_argument(
        "--confmand", nargs=2, metavar=("OLD", "NEW"), type=os.path.abspath, help="the two versions' daemons"
    )
    parser.add_argument("--jobs", type=int, default=6, help="the number of scenarios that run at once")
    parser.add_argument("only", nargs="*", help="selects scenarios by a part of their names")
    given = parser.parse_args()
    old, new = Build("old", *given.old), Build("new", *given.new)
    before_0_3 = not leases.with_leases(old)
    plan = [(scenario, (old, new)) for scenario in UPGRADES + (BEFORE_LEASES if before_0_3 else SINCE_LEASES)]
    if not before_0_3 and not os.path.exists(
        os.path.join(given.old[0], "include/confman/settings/gflags.hpp")
    ):
        plan += [(scenario, (old, new)) for scenario in BEFORE_PAUSES]  # That header came with 0.4.0.
    if given.confmand:
        daemons = tuple(
            map(auto_join.Release, ("old", "new"), given.confmand, (before_0_3, False), strict=True)
        )
        plan.insert(0, (auto_join.wipe_and_scale_up_during_an_upgrade, daemons))
        plan.append((early_commit.beside_an_old_member, daemons))
    pairings = PAIRINGS if before_0_3 else PAIRINGS_SINCE_LEASES + PAIRINGS
    plan += [(scenario, builds) for scenario in pairings for builds in ((old, new), (new, old))]

    directory = tempfile.mkdtemp(prefix="confman-mixed-", dir=place())
    with concurrent.futures.ThreadPoolExecutor(given.jobs) as pool:
        running = []
        for scenario, builds in plan:
            name = f"{scenario.__module__}.{scenario.__name__}.{builds[0].name}-{builds[1].name}"
            if not given.only or any(word in name for word in given.only):
                running.append(pool.submit(run, directory, name, scenario, builds))
    passed = [each.result() for each in running]
    if all(passed):
        shutil.rmtree(directory)
    else:
        print(f"The logs and data are kept in {directory}.")
    print(f"{sum(passed)} passed, {len(passed) - sum(passed)} failed")
    return 0 if passed and all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
