"""Loopback ports for tests that run side by side."""

import fcntl
import itertools
import os
import socket
import threading
from pathlib import Path

BLOCK = 400  # as in own_ports of tests/net/free_ports.hpp, which takes the same locks


def reserve_block():
    """Returns ports that no other test takes until this process ends, even while a member is down.

    They lie below the range of outgoing connections, which could otherwise take a stopped member's port.
    """
    limits = Path("/proc/sys/net/ipv4/ip_local_port_range")
    first_outgoing = int(limits.read_text().split()[0]) if limits.exists() else 32768
    highest = max(first_outgoing, 12000) - 1
    for first in range(min(10000, highest - 1000), highest - BLOCK + 1, BLOCK):
        try:
            lock = os.open(f"/tmp/confman-test-ports-{first}", os.O_RDWR | os.O_CREAT, 0o666)
        except PermissionError:
            continue
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return range(first, first + BLOCK)
        except BlockingIOError:
            os.close(lock)
    raise RuntimeError("other tests have reserved all ports")


_turn = threading.Lock()
_ports = itertools.cycle(reserve_block())


def free_port():
    with _turn:
        for port in itertools.islice(_ports, BLOCK):
            with socket.socket() as probe:
                try:
                    probe.bind(("127.0.0.1", port))
                except OSError:
                    continue
            return port
    raise RuntimeError("every reserved port is in use")


def free_address():
    return f"127.0.0.1:{free_port()}"
