import pytest

from .api import NODES, ApiCluster


@pytest.fixture(scope="module")
def c(options, module_directory):
    """The tests of a file share three members, which must stop cleanly in the end."""
    with ApiCluster(options.build, module_directory) as cluster:
        cluster.start(*NODES).wait_ready()
        yield cluster
        assert [cluster.stop(i) for i in NODES] == [0, 0, 0]
