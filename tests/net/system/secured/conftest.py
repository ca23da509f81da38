import pytest

from .teams import Team


@pytest.fixture
def team(cluster):
    """Three members of the README's program run with a new secret, and use 16 workers."""
    c = cluster(kind=Team)
    c.use_secret(c.new_secret()).start().change(16)
    return c.wait_healthy()
