"""Readers and catalogs of the billing service that confman_cli_host declares."""

import contextlib
from collections import Counter

from harness import PATIENCE, equal, eventually

BILLING = {"settings": 1, "program": "billing"}


def users(c, key="/billing/timeout", flags=()):
    """Returns the number of processes for each source of the key's value."""
    shown = c("fleet", key, "--json", *flags, code=None)
    groups = shown.json()["keys"][0]["groups"] if shown.code == 0 else []
    return dict(Counter(group["source"] for group in groups for _ in range(group["processes"])))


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
    wait_on_each_member(c, lambda *to: c("fleet", "--json", *to).json()["unreported"] == 1, "one is silent")


@contextlib.contextmanager
def reader(c, name, environment=None, **options):
    given = {"reader": 1, "name": name, **c.addresses, **BILLING, **options}
    process = c.host(f"{name}.log", given, environment)
    try:
        yield process
    finally:
        process.stop()


def catalog_file(c, name, **options):
    c.file(name, "")
    equal(c.host(name, {"catalog": 1, **BILLING, **options}).wait(PATIENCE), 0)
    return name
