#!/usr/bin/env python3
"""Checks that members of different platforms form one cluster, and that data written on one platform opens
on the others. Prints a line for each check; the exit status is 0 only if all passed.

    mixed.py --member linux=build/release/tests/platforms/confman_platform_member \\
             --member 'windows=wine build/windows/tests/platforms/confman_platform_member.exe'

Start qemu without -L, which gives a program the sysroot when it opens "/": a member then believes that its
directory is gone. Name the loader instead: qemu-aarch64 LIB/ld-linux-aarch64.so.1 --library-path LIB PROGRAM

Without --quick it also opens the data of released versions on each platform. That needs the target
confman_platform_open_data, beside the member. After a failure the directories and logs stay.
"""

import argparse
import concurrent.futures
import contextlib
import itertools
import os
import shutil
import signal
import sys
import tempfile
import threading
import time
import traceback

sys.dont_write_bytecode = True  # before the imports: a run leaves nothing in the source tree
import clusters  # noqa: E402
import directories  # noqa: E402
from processes import Children, Platform, Process, Wrong, expect  # noqa: E402


class Abandoned(Exception):
    """A check has failed on which the later ones of its scenario build."""


class Run:
    """One scenario: its directory, its processes and its checks."""

    numbers = itertools.count(1)
    printing = threading.Lock()
    results = []

    def __init__(self, title, top, quick):
        self.title, self.quick = title, quick
        self.number = next(Run.numbers)
        self.directory = os.path.join(top, str(self.number))
        os.mkdir(self.directory)
        self.children = Children(self.directory)

    def tell(self, passed, text):
        with Run.printing:
            Run.results.append(passed)
            print(f"{'PASS' if passed else 'FAIL'}  {self.title}: {text}", flush=True)

    def fail(self, what, error):
        why = str(error) if isinstance(error, Wrong) else "".join(traceback.format_exception(error))
        self.tell(False, f"{what}: {why} (logs: {self.directory})")

    @contextlib.contextmanager
    def check(self, what, go_on=False):
        began = time.monotonic()
        try:
            yield
        except Exception as error:
            self.fail(what, error)
            if not go_on:
                raise Abandoned from None
        else:
            self.tell(True, f"{what} ({time.monotonic() - began:.1f} s)")

    def play(self, scenario, *arguments):
        try:
            scenario(self, *arguments)
        except Abandoned:
            pass
        except Exception as error:
            self.fail("between two checks", error)
        finally:
            self.children.end()


def introduce(run, platforms):
    for platform in platforms:
        with run.check(f"the member for {platform.name} runs"):
            process = Process(run.children, platform)
            system, compression = process.ask("platform")
            platform.system, platform.zstd = system.decode(), compression == b"zstd"
            expect(platform.name.startswith(platform.system), f"it was built for {platform.system}")
            process.finish()


def scenarios(platforms, quick):
    """Title, function and arguments of each; the long ones first."""

    def titled(kind, scenario, which):
        return f"{kind} on {', '.join(p.name for p in which)}", scenario, which

    ring = platforms * 4
    if quick:
        teams = [ring[:max(3, len(platforms))]]
        teams += [[p] * 3 for p in platforms if p.system == "windows" and len(platforms) > 1]
    else:
        teams = list(map(list, itertools.combinations(platforms, 3))) or [ring[:3]] * (len(platforms) - 1)
        teams += [[p] * 3 for p in platforms]
    for team in teams:
        yield titled("members", clusters.members, team)
    for first in range(1 if quick else len(platforms)):
        yield titled("hosts", clusters.hosts, ring[first:][:max(3, min(4, len(platforms)))])
    for i, source in enumerate(platforms):
        others = ring[i + 1:][:max(1, len(platforms) - 1)]
        yield f"readers of {source.name}", clusters.readers, source, others
    for writer, killed in itertools.product(platforms, (False, True)):
        yield (f"data of {writer.name}, {'killed' if killed else 'stopped'}", directories.directories, writer,
               platforms, killed)
    for platform in [] if quick else platforms:
        yield f"released data on {platform.name}", directories.released, platform


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--member", action="append", type=Platform, required=True, metavar="NAME=COMMAND",
                        help="NAME begins with linux, arm64, musl or windows; once for each platform")
    parser.add_argument("--quick", action="store_true", help="fewer combinations, and no released data")
    parser.add_argument("--only", default="", metavar="TEXT", help="the scenarios with this in their title")
    parser.add_argument("--jobs", type=int, default=4, help="scenarios at the same time (default: 4)")
    options = parser.parse_args()
    if len({p.name for p in options.member}) < len(options.member):
        parser.error("two members have the same name")

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    top = tempfile.mkdtemp(prefix="confman-mixed-")
    pool = concurrent.futures.ThreadPoolExecutor(options.jobs)
    try:
        Run("platforms", top, options.quick).play(introduce, options.member)
        if all(Run.results):
            chosen = [s for s in scenarios(options.member, options.quick) if options.only in s[0]]
            if not chosen:
                parser.error(f"no scenario has '{options.only}' in its title")
            for done in [pool.submit(Run(title, top, options.quick).play, *rest) for title, *rest in chosen]:
                done.result()
    finally:
        keep = not all(Run.results)
        pool.shutdown(wait=False, cancel_futures=True)
        Children.end_all()
        pool.shutdown()
        if not keep:
            shutil.rmtree(top)
    print(f"{Run.results.count(True)} passed, {Run.results.count(False)} failed")
    return 0 if all(Run.results) else 1


if __name__ == "__main__":
    sys.exit(main())
