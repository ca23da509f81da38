#!/usr/bin/env python3
"""Checks that an installed confman still offers the public surface of every release. Additions pass.

The installation needs TLS, files, the simulator, the checkers and the command line. $CXX names the compiler.
"""

import argparse
import concurrent.futures
import pathlib
import sys
import tempfile

sys.dont_write_bytecode = True  # The check leaves nothing in the source tree.
import defaults  # noqa: E402
import facts  # noqa: E402
import headers  # noqa: E402
import sessions  # noqa: E402
from installation import Installation  # noqa: E402

HERE = pathlib.Path(__file__).resolve().parent
OBSERVERS = {"headers.txt": headers.observe, "defaults.txt": defaults.observe}


def observe(installation, path):
    """Returns the file's probes, their observations, and the reason if the last probes could not run."""
    probes, observations = facts.read(path), []
    with tempfile.TemporaryDirectory(prefix="confman-surface-") as scratch:
        observer = OBSERVERS.get(path.name, sessions.observe)
        try:
            observations.extend(observer(installation, probes, path.parent, pathlib.Path(scratch)))
        except facts.CannotObserve as error:
            return probes, observations, str(error)
    return probes, observations, None


def report(path, probes, observations, obstacle):
    """Prints the result of one file, and returns the numbers of facts that passed and that failed."""
    name = f"{path.parent.name}/{path.name}"
    failed = sum(facts.compare(path, probe, seen) for probe, seen in zip(probes, observations, strict=False))
    if skipped := probes[len(observations) :]:
        print(f"FAIL  {name}:{skipped[0].line}: the check stopped at `{skipped[0].text}`. {obstacle}")
        failed += sum(len(probe.facts) or 1 for probe in skipped)
    total = sum(len(probe.facts) or 1 for probe in probes)
    print(f"{'FAIL' if failed else 'PASS'}  {name}: {total - failed} of {total} facts hold", flush=True)
    return total - failed, failed


def main():
    def absolute(text):
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=absolute, help="the installation prefix")
    parser.add_argument("confmand", type=absolute, help="the confmand program of the same build")
    parser.add_argument("--only", action="append", metavar="NAME", help="check only this file, such as http")
    parser.add_argument(
        "--checkout",
        type=absolute,
        default=HERE.parents[2],
        help="the sources of the build, for the alert rules (default: this checkout)",
    )
    parser.add_argument("--record", metavar="VERSION", help="fill in the probes of VERSION that lack facts")
    given = parser.parse_args()
    for program in (given.prefix / "bin" / "confman", given.confmand):
        if not program.is_file():
            parser.error(f"{program} does not exist. Build it first.")
    paths = sorted(HERE.glob(f"{given.record or '[0-9]*'}/*.txt"))
    if unknown := set(given.only or ()) - {path.stem for path in paths}:
        parser.error(f"no release has a file {min(unknown)}.txt")
    paths = [path for path in paths if not given.only or path.stem in given.only]

    installation = Installation(given.prefix, given.confmand, given.checkout)
    passed = failed = 0
    # Sessions mostly wait for elections, so they run beside each other and beside one compiler.
    with (
        concurrent.futures.ThreadPoolExecutor(1) as compiling,
        concurrent.futures.ThreadPoolExecutor(4) as waiting,
    ):
        jobs = [
            (compiling if path.name in OBSERVERS else waiting).submit(observe, installation, path)
            for path in paths
        ]
        for path, job in zip(paths, jobs, strict=True):
            probes, observations, obstacle = job.result()
            if given.record and not obstacle:
                facts.record(path, probes, observations)
            good, bad = report(path, probes, observations, obstacle)
            passed, failed = passed + good, failed + bad
    print(f"{passed} passed, {failed} failed")
    return 0 if passed and not failed else 1


if __name__ == "__main__":
    sys.exit(main())
