import pytest

from .clusters import CliCluster
from .fleets import wait_for_fleet


@pytest.fixture(scope="module")
def c(request, options, module_directory):
    """The tests of a file share three members, which get the file's OPTIONS."""
    given = getattr(request.module, "OPTIONS", {})
    with CliCluster(options.build, module_directory, history=64 << 20, **given) as cluster:
        yield cluster.start().wait_healthy()


@pytest.fixture
def whole_fleet(c):
    """The three members report their settings, and the readers of earlier tests have left."""
    wait_for_fleet(c, 3)
