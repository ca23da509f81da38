"""Members of different platforms form one cluster, and data written on one platform opens on the others.

Each platform needs an option, whose NAME begins with linux, arm64, musl or windows:

    --member='windows=wine build/windows/tests/platforms/confman_platform_member.exe'

Start qemu without -L, which gives a program the sysroot when it opens "/": a member then believes that its
directory is gone. Name the loader instead: qemu-aarch64 LIB/ld-linux-aarch64.so.1 --library-path LIB PROGRAM

With --thorough the data of the releases is opened too, by confman_platform_open_data beside the member.
"""

import contextlib
import itertools
import tempfile

import pytest
from harness import Processes

from . import clusters, directories
from .processes import Platform, Process


class Run(Processes):
    quick = False

    def start(self, command, **pipes):
        """Returns the process and its log. It leads a group, because the command may be a script."""
        environment = {"WINEDEBUG": "-all", "LC_ALL": "C.UTF-8"}  # Wine encodes file names by the locale.
        child = self.launch(*command, environment=environment, start_new_session=True, **pipes)
        return child, child.log

    @contextlib.contextmanager
    def check(self, what):
        print(what)
        yield


def introduce(argument):
    platform = Platform(argument)
    with tempfile.TemporaryDirectory() as directory, Run(directory) as run:
        process = Process(run, platform)
        system, compression = process.ask("platform")
        platform.system, platform.zstd = system.decode(), compression == b"zstd"
        assert platform.name.startswith(platform.system), f"it was built for {platform.system}"
        process.finish()
    return platform


def scenarios(platforms, quick):
    """Title, function and arguments of each; the long ones first."""

    def titled(kind, scenario, which):
        return f"{kind} on {', '.join(p.name for p in which)}", scenario, which

    ring = platforms * 4
    if quick:
        teams = [ring[: max(3, len(platforms))]]
        teams += [[p] * 3 for p in platforms if p.system == "windows" and len(platforms) > 1]
    else:
        teams = list(map(list, itertools.combinations(platforms, 3))) or [ring[:3]] * (len(platforms) - 1)
        teams += [[p] * 3 for p in platforms]
    for team in teams:
        yield titled("members", clusters.members, team)
    for first in range(1 if quick else len(platforms)):
        yield titled("hosts", clusters.hosts, ring[first:][: max(3, min(4, len(platforms)))])
    for i, source in enumerate(platforms):
        others = ring[i + 1 :][: max(1, len(platforms) - 1)]
        yield f"readers of {source.name}", clusters.readers, source, others
    for writer, killed in itertools.product(platforms, (False, True)):
        yield (
            f"data of {writer.name}, {'killed' if killed else 'stopped'}",
            directories.directories,
            writer,
            platforms,
            killed,
        )
    for platform in [] if quick else platforms:
        yield f"released data on {platform.name}", directories.released, platform


def pytest_generate_tests(metafunc):
    platforms = list(map(introduce, metafunc.config.option.member))
    assert len({p.name for p in platforms}) == len(platforms), "two members have the same name"
    found = list(scenarios(platforms, not metafunc.config.option.thorough)) if platforms else []
    metafunc.parametrize("scenario", found, ids=[title for title, *_ in found])


@pytest.mark.on_disk
def test_scenario(scenario, directory, options):
    _, function, *arguments = scenario
    with Run(directory) as run:
        run.quick = not options.thorough
        function(run, *arguments)
