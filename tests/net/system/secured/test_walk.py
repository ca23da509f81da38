"""A team follows the manual. The Debian packages run this as TEST_BILLING and TEST_CONFMAN."""

import json
import os
import time
from pathlib import Path
from urllib.parse import quote, urlsplit

import pytest
from harness import alerts, equal, eventually, free_address, require

from .teams import Page, fetch, uses


def start_prometheus(c, target):
    """Returns a function that gives the results of a query."""
    job = {"job_name": "billing", "honor_labels": True, "static_configs": [{"targets": [target]}]}
    settings = {"global": {"scrape_interval": "3s", "evaluation_interval": "1s"}, "scrape_configs": [job]}
    c.file("prometheus.yml", json.dumps(settings | {"rule_files": [str(alerts.RULES)]}))
    address = free_address()
    flags = [f"--config.file={c.path('prometheus.yml')}", f"--storage.tsdb.path={c.path('series')}"]
    c.launch("prometheus", *flags, f"--web.listen-address={address}").wait_for("ready to receive")
    return lambda query: fetch(f"http://{address}/api/v1/query?query={quote(query)}")[1]["data"]["result"]


def scrape(c):
    query = start_prometheus(c, urlsplit(c.serve("metrics", "--http", "127.0.0.1:0")).netloc)
    eventually(lambda: len(query("confman_has_leader == 1")) == 3, "Prometheus has the metrics")
    eventually(lambda: not query("ALERTS"), "no alert is pending")
    c.stop(3)
    down = eventually(lambda: query('ALERTS{alertname="ConfmanMemberDown"}'), "an alert is pending")
    equal([alert["metric"]["instance"] for alert in down], [c.addresses[3]])
    c.start(3).wait_healthy()


def rotate(c, reader):
    """The members have a variable and restart. The other processes read their file again."""
    old, new = c.options["secret"], c.new_secret()
    with c.under_load():
        for workers, secrets in enumerate((f"{old},{new}", f"{new},{old}", new), 21):
            c.options["secret"] = secrets
            c.roll(1)
            store_secret(c, secrets)
            is_read = time.monotonic() + 11  # A process reads the file every 10 s.
            c.roll(3, 2)
            time.sleep(max(0, is_read - time.monotonic()))
            c.change(workers, reader)
    c("status", environment={"CONFMAN_SECRET_FILE": c.file("old", old)}, code=5).says("retired secret")
    return old, new


def store_secret(c, secrets):
    os.replace(c.path(c.file("draft", secrets + "\n")), c.path("secret"))


def test_the_manual(team):
    c = team
    store_secret(c, c.environment.pop("CONFMAN_SECRET"))
    c.environment["CONFMAN_SECRET_FILE"] = c.path("secret")
    reader = c.start_reader(secret=None, secret_file=c.path("secret"))
    uses(reader, 16)

    page = Page(c.serve("ui"))
    equal(page("v1/kv/billing/workers?actor=ann", "PUT", "5oo")[0], 422)
    equal(page("v1/kv/billing/workers?actor=ann", "PUT", "17")[0], 200)
    uses(reader, 17)
    c("history", "/billing/workers").prints("ann")

    scrape(c)
    secrets = rotate(c, reader)
    c("backup", "billing.backup")
    c.change(30, reader)

    c.lose_disks(1, 2)
    c.on(3, "recover", "--yes").says("will be LOST")
    c.start().await_voters()
    equal(c.value("/billing/workers"), "30")
    c.change(31, reader)

    c.lose_disks(1, 2, 3)
    c.on(1, "restore", "billing.backup", "--yes").says("are LOST")
    c.start(2, 3)
    time.sleep(4)  # The reader meets members that do not know the restored cluster yet.
    c.start(1).await_voters()
    uses(reader, 23)
    require("another cluster" not in reader.output(), reader.output())
    c.change(32, reader)
    eventually(lambda: page("v1/kv/billing/workers") == (200, "32"), "the page follows")

    for log in Path(c.directory).glob("*.log"):
        require(not any(secret[9:] in log.read_text() for secret in secrets), log, "shows a secret")


@pytest.mark.usual
def test_a_secured_cluster_has_a_page_and_metrics(team):
    equal(Page(team.serve("ui"))("v1/kv/billing/workers"), (200, "16"))
    shown = alerts.metrics_in(team("metrics").says("from CONFMAN_MEMBERS").out)
    equal(sum(value for name, value in shown.items() if name.startswith("confman_member_up")), 3)
    team.environment["CONFMAN_ADDRESS"] = team.addresses[1]
    del team.environment["CONFMAN_SECRET"]
    team("get", "/billing/workers", code=5).says("TLS")
