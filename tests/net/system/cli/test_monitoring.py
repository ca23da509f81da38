"""The shipped alert rules judge the real metrics of each kind of process, also after damage to its files."""

import glob
import os
import signal

import pytest
from harness import PATIENCE, HostCluster, alerts, eventually, require

from .fleets import reader


@pytest.fixture(params=[{}, {"partitions": 4}], ids=["members", "hosts"])
def s(request, cluster):
    """Three members or hosts, which write their metrics to files."""
    three = cluster(kind=HostCluster, **request.param)
    for i in three.nodes:
        three.start(i, metrics=three.path(f"{i}.metrics"))
    return three.wait_healthy()


def shows(c, process, *lines):
    eventually(lambda: set(lines) <= set(c.read(f"{process}.metrics").decode().splitlines()), lines)


def expect_alerts(c, processes, *wanted):
    """Prometheus evaluates the rules as if the metrics stayed the same for an hour."""

    def as_wanted():
        samples = [
            (process, key, f"{value:f}+0x60")
            for process in processes
            for key, value in alerts.metrics_in(c.read(f"{process}.metrics").decode()).items()
        ]
        firing = {
            "expr": 'group by (alertname) (ALERTS{alertstate="firing"})',
            "eval_time": "1h",
            "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in wanted],
        }
        return alerts.evaluate(c, "a", samples, firing, PATIENCE).returncode == 0

    for process in processes:
        shows(c, process, "confman_running 1")
    eventually(as_wanted, f"the alerts of {processes} are {wanted}")


def flip_bit(pattern, text):
    for path in glob.glob(pattern):
        with open(path, "r+b") as file:
            if (at := file.read().find(text)) >= 0:
                os.pwrite(file.fileno(), bytes([text[0] ^ 1]), at)
                return
    require(False, "no file", pattern, "has", text)


def test_alerts_fit_each_kind_of_process(s):
    with reader(s, "r", program="", metrics=s.path("r.metrics")):
        expect_alerts(s, (1, 2, 3, "r"))
        s.signal(signal.SIGSTOP, *s.nodes)
        shows(s, "r", "confman_reader_is_current 0")
        expect_alerts(s, ("r",), "ConfmanReaderStale")


def test_damaged_files_are_reported_and_replaced(s):
    s.put("/a", "precious")
    eventually(lambda: b"precious" in s.read("data3/log-0000000000000001"), "the entry arrives")
    for count, files in enumerate(("log-*", "*snapshot-0*"), 1):
        flip_bit(s.path(f"data3/{files}"), b"precious")
        shows(s, 3, f"confman_damaged_files_total {count}", "confman_disk_is_damaged 0")
    require(b"is damaged or missing" in s.read("node3.log"), "the log does not name the damage")
    os.remove(max(glob.glob(s.path("data3/*snapshot-0*.snap")), key=os.path.getmtime))
    shows(s, 3, "confman_damaged_files_total 3", "confman_disk_is_damaged 0")
    require(b"a snapshot in " in s.read("node3.log"), "the log does not name the deleted snapshot")
    s.kill(3)
    s.start(3).wait_healthy()


def test_a_damaged_snapshot_does_not_block_a_backup(c):
    with c.another("backup", (1,)).start() as s:
        s.put("/a", "precious")
        s("backup", "first")
        flip_bit(s.path("data1/snapshot-0*"), b"precious")
        s("backup", "second")
        s("check", "second")
