"""Readers and catalogs of the billing service that confman_cli_host declares."""

import contextlib

from harness import PATIENCE, equal, eventually

BILLING = {"settings": 1, "program": "billing"}


def users(c, key="/billing/timeout"):
    """Returns the number of processes for each source of the key's value."""
    shown = c("fleet", key, "--json", code=None)
    counts = {}
    for group in shown.json()["keys"][0]["groups"] if shown.code == 0 else []:
        counts[group["source"]] = counts.get(group["source"], 0) + group["processes"]
    return counts


def wait_for_fleet(c, size):
    def reporting():
        return sum(count for source, count in users(c).items() if source != "unreachable")

    eventually(lambda: reporting() == size, f"{size} processes report")


@contextlib.contextmanager
def reader(c, name, environment=None, **options):
    process = c.host(
        f"{name}.log", {"reader": 1, "name": name, **c.addresses, **BILLING, **options}, environment
    )
    try:
        yield process
    finally:
        process.terminate()
        process.wait(PATIENCE)


def catalog_file(c, name, **options):
    c.file(name, "")
    equal(c.host(name, {"catalog": 1, **BILLING, **options}).wait(PATIENCE), 0)
    return name
