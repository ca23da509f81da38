"""Tests rollouts, last known good values and history with a fleet of real processes; see rollouts_test.sh."""

import argparse
import concurrent.futures
import functools
import itertools
import os
import shutil
import sys
import tempfile
import time
import traceback

import cases
from fleet import Fleet

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "faults"))
from place import place


def plan(thorough):
    """Returns the cases of each fleet by their names."""
    harms, victims = ("abort", "unhealthy", "hang"), ("command", "nothing", "leader")
    pairs = itertools.product(harms, victims) if thorough else zip(harms, victims, strict=True)
    harmful = {
        f"{harm}_with_{killed}_killed": functools.partial(cases.harmful_value, harm=harm, killed=killed)
        for harm, killed in pairs
    }
    good = functools.partial(cases.good_rollouts_during_restarts, count=20 if thorough else 2)
    stored = {
        "forced_value": cases.restarted_processes_agree_after_a_forced_value,
        "history": cases.history_survives_restarts_and_a_restore,
    }
    return [harmful, {"good_rollouts": good}, stored]


def run(given, directory, chosen):
    """Returns whether each case has passed. The case after a failed one gets a new fleet."""
    passed, waiting = [], list(chosen.items())
    while waiting:
        with Fleet(given.build, os.path.join(directory, waiting[0][0]), given.processes) as fleet:
            begun = False
            while waiting and (not begun or passed[-1]):
                name, case = waiting.pop(0)
                began = time.monotonic()
                try:
                    if not begun:
                        begun = True
                        cases.begin(fleet)
                    fleet.settle()
                    remark = case(fleet)
                    line = f"ok    {time.monotonic() - began:6.2f} s  {name}" + (
                        f": {remark}" if remark else ""
                    )
                except Exception as error:  # Any failure ends only its own case.
                    frames = traceback.extract_tb(error.__traceback__)[1:4]
                    path = " > ".join(f"{os.path.basename(f.filename)}:{f.lineno}" for f in frames)
                    line = f"error: {name}, {path}: {error!r}; deaths: {fleet.deaths[-10:]}"
                    fleet.save_status()
                passed.append(line.startswith("ok"))
                print(line + "\n", end="", flush=True)
    return passed


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=os.path.abspath, required=True)
    parser.add_argument("--processes", type=int, default=12, help="the size of a fleet, at least 7")
    parser.add_argument("--thorough", action="store_true", help="runs all faults, and one fleet at a time")
    parser.add_argument("only", nargs="*", help="selects cases by a part of their names")
    given = parser.parse_args()
    if given.processes < 7:
        parser.error("a fleet needs at least 7 processes: 3 members, 2 relays and 2 readers")
    fleets = [
        {name: case for name, case in chosen.items() if any(word in name for word in given.only or [""])}
        for chosen in plan(given.thorough)
    ]
    directory = tempfile.mkdtemp(prefix="confman-rollouts-", dir=place())
    with concurrent.futures.ThreadPoolExecutor(1 if given.thorough else len(fleets)) as pool:
        passed = list(itertools.chain(*pool.map(lambda chosen: run(given, directory, chosen), fleets)))
    if all(passed):
        shutil.rmtree(directory)
    else:
        print(f"logs and data are kept in {directory}")
    print(f"{sum(passed)} passed, {len(passed) - sum(passed)} failed")
    return 0 if passed and all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
