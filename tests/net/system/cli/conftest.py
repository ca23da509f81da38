import pytest
from harness import HostCluster


@pytest.fixture(scope="module")
def c(request, options, module_directory):
    """The tests of a file share three members, which get the file's OPTIONS."""
    given = getattr(request.module, "OPTIONS", {})
    with HostCluster(options.build, module_directory, history=64 << 20, **given) as cluster:
        yield cluster.start().wait_healthy()
