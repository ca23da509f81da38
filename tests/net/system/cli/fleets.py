"""Readers and catalogs of the billing service that confman_cli_host declares."""

import contextlib

from harness import PATIENCE, equal, eventually

BILLING = {"settings": 1, "program": "billing"}


def users(c, key="/billing/timeout", flags=()):
    """Returns the number of processes for each source of the key's value."""
    shown = c("fleet", key, "--json", *flags, code=None)
    counts = {}
    for group in shown.json()["keys"][0]["groups"] if shown.code == 0 else []:
        counts[group["source"]] = counts.get(group["source"], 0) + group["processes"]
    return counts


def wait_on_each_member(c, holds, what):
    """Each member has its own table of processes, and a command asks any member. holds() takes its flags."""
    for i, member in c.members.items():
        if member.poll() is None:
            eventually(lambda i=i: holds("-a", c.addresses[i]), f"member {i} knows that {what}")


def wait_for_fleet(c, size):
    def reporting(*flags):
        return sum(count for source, count in users(c, flags=flags).items() if source != "unreachable")

    wait_on_each_member(c, lambda *flags: reporting(*flags) == size, f"{size} processes report")


def wait_for_users(c, wanted):
    wait_on_each_member(c, lambda *flags: users(c, flags=flags) == wanted, f"the sources are {wanted}")


def wait_for_anonymous_reader(c):
    def is_known(*flags):
        return c("fleet", "--json", *flags).json()["unreported"] == 1

    wait_on_each_member(c, is_known, "one process does not report")


@contextlib.contextmanager
def reader(c, name, environment=None, **options):
    process = c.host(
        f"{name}.log", {"reader": 1, "name": name, **c.addresses, **BILLING, **options}, environment
    )
    try:
        yield process
    finally:
        process.stop()


def catalog_file(c, name, **options):
    c.file(name, "")
    equal(c.host(name, {"catalog": 1, **BILLING, **options}).wait(PATIENCE), 0)
    return name
