"""The tests of the packages run this with their own TEST_CONFMAND and TEST_SAMPLE."""

import os

from harness import DaemonCluster, eventually


def test_the_sample_configuration_runs(cluster):
    sample = os.getenv("TEST_SAMPLE", "tools/confmand/confmand.toml")
    c = cluster(kind=DaemonCluster, nodes=[1], config=sample).start()
    key = "/v1/kv/billing/workers"
    eventually(lambda: c.require_running() or c.request(1, "PUT", key, "16")[0] < 300, "a write")
    assert c.request(1, "GET", key + "?consistency=linearizable") == (200, "16")
    assert "<html" in c.request(1, "GET", "/")[1]
    assert c.stop(1) == 0
