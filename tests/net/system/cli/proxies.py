"""A single member behind a proxy, so that a case can act between the requests of one command."""

import contextlib

from harness import Proxy, free_address


@contextlib.contextmanager
def behind_proxy(c, name, on_upload, **options):
    """Yields a new cluster that is not started yet, and its member's direct address.

    The proxy calls on_upload() with the bytes that a client sends, before it forwards them.
    """
    direct = free_address()
    with Proxy(direct, on_upload=on_upload) as proxy, c.another(name, [1], listen=direct, **options) as one:
        one.addresses[1] = one.environment["CONFMAN_ADDRESS"] = proxy.address
        yield one, direct
