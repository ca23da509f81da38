import pytest

from .room import Room


@pytest.fixture
def room(request, cluster, cleanup, directory, options):
    return Room(cluster, cleanup, directory, options, request.param[0 if options.thorough else 1])
