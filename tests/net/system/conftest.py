"""The fixtures for tests of real processes. CONTRIBUTING.md shows their use."""

import contextlib
import itertools
import os
import random
import resource
import shutil
import signal
import tempfile
from pathlib import Path

import pytest
from harness import ROOT, Cluster, Processes, Proxy, Unavailable, place
from harness.network import Network


def pytest_addoption(parser):
    add = parser.getgroup("confman").addoption
    add("--build", default=os.getenv("BUILD_DIR", ROOT / "build/test"), help="the build with the programs")
    add("--keep", action="store_true", help="keep the logs and data of passed tests too")
    add("--seed", type=int, default=random.randrange(1 << 32), help="the seed for the order of faults")
    add("--thorough", action="store_true", help="run all combinations and many more rounds")
    add("--rounds", type=int, help="the number of faults, instead of each test's own")
    add("--nodes", type=int, choices=(3, 5), default=3, help="the number of members in faults/")
    add("--processes", type=int, default=12, help="the size of the fleet in rollouts/, at least 7")
    add("--member", action="append", default=[], metavar="NAME=COMMAND", help="a platform for platforms/")


def pytest_configure(config):
    config.option.build = os.path.abspath(config.option.build)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # Some processes abort on purpose.
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # The fixtures then end their processes.


def pytest_report_header(config):
    return f"--build={config.option.build} --seed={config.option.seed}"


def pytest_collection_modifyitems(config, items):
    if not config.option.thorough:
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("thorough")])
        items[:] = [item for item in items if not item.get_closest_marker("thorough")]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    if call.excinfo and call.excinfo.errisinstance(Unavailable):
        report.outcome = "skipped"
        report.longrepr = str(item.path), item.location[1] + 1, str(call.excinfo.value)
    elif report.failed:
        for folder in (node.folder for node in item.listchain() if hasattr(node, "folder")):
            for log in sorted(folder.rglob("*.log"), key=os.path.getmtime)[-8:]:
                report.sections.append((f"the end of {log}", log.read_text(errors="replace")[-1500:]))


def new_folder(request):
    failed_before = request.session.testsfailed
    parent = None if request.node.get_closest_marker("on_disk") else place()
    request.node.folder = Path(tempfile.mkdtemp(prefix="confman-", dir=parent))
    yield request.node.folder
    if request.config.option.keep or request.session.testsfailed > failed_before:
        print(f"The logs and data are kept in {request.node.folder}.")
    else:
        shutil.rmtree(request.node.folder)


@pytest.fixture
def directory(request):
    """A folder that is kept if the test fails."""
    yield from new_folder(request)


@pytest.fixture(scope="module")
def module_directory(request):
    """The same for a cluster that the tests of one file share."""
    yield from new_folder(request)


@pytest.fixture(scope="session", autouse=True)
def in_the_root():
    with contextlib.chdir(ROOT):
        yield


@pytest.fixture(scope="session")
def options(pytestconfig):
    return pytestconfig.option


@pytest.fixture
def cleanup(directory):
    """An ExitStack that ends what the test has started, in the reverse order."""
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def process(cleanup, directory):
    """process(*command) starts a Process."""

    def start(*command, **given):
        started = processes.launch(*command, **given)
        cleanup.callback(started.end)
        return started

    processes = Processes(directory)
    return start


@pytest.fixture
def cluster(cleanup, directory, options):
    """cluster(*machines) makes a Cluster that is not started yet. Without machines, it uses loopback."""
    numbers = itertools.count(1)

    def make(*machines, kind=Cluster, **given):
        folder = directory / f"cluster{next(numbers)}"
        return cleanup.enter_context(kind(options.build, folder, machines=machines, **given))

    return make


@pytest.fixture
def proxy(cleanup):
    """proxy(target) starts a Proxy."""
    return lambda *arguments, **given: cleanup.enter_context(Proxy(*arguments, **given))


@pytest.fixture
def network(cleanup, directory):
    """The Network of the machines. It needs root."""
    return cleanup.enter_context(Network(directory / "network"))


@pytest.fixture
def machine(network):
    """machine(name, disk_mib, private) adds a Machine. It needs root."""
    return network.machine
