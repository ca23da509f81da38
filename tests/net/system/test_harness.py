"""The fixtures really cause the conditions that other tests rely on."""

import errno
import socket
import time
from pathlib import Path

import pytest
from harness import PATIENCE, Wrong, eventually
from harness.proxy import endpoint


def test_a_machine_has_its_own_name_address_and_resolution(machine):
    a, b = machine("a"), machine("b")
    assert (a.run("hostname"), socket.gethostbyname("b")) == ("a\n", b.address)
    assert f"{a.address}/24" in a.run("ip", "address")
    a.resolve("b", "10.0.0.99")
    assert [m.run("getent", "hosts", "b").split()[0] for m in (a, b)] == ["10.0.0.99", b.address]
    assert socket.gethostbyname("b") == b.address
    a.resolve("b", None)
    with pytest.raises(OSError, match="ended with 2"):
        a.run("getent", "hosts", "b")


def test_a_machine_has_private_directories(machine):
    own = "/etc/confman-harness"
    a, b = machine("a", private=[own]), machine("b", private=[own])
    a.run("touch", f"{own}/file")
    assert Path(a.path(own), "file").exists() and b.run("ls", own) == "" and not Path(own).exists()
    assert a.run("getent", "hosts", "b").split()[0] == b.address


def test_a_disk_fills_up(machine):
    a = machine("a", disk_mib=1)
    a.disk.fill()
    with pytest.raises(OSError) as full:
        Path(a.home, "file").write_text("x")
    assert full.value.errno == errno.ENOSPC
    a.disk.free()
    Path(a.home, "file").write_text("x")
    assert a.run("cat", f"{a.home}/file") == "x"


def test_a_proxy_delays_and_cuts(proxy):
    with socket.create_server(("127.0.0.1", 0)) as server:
        link = proxy(f"127.0.0.1:{server.getsockname()[1]}")
        link.slow_down(delay=0.1, bytes_per_second=50)
        with (
            socket.create_connection(endpoint(link.address), PATIENCE) as caller,
            server.accept()[0] as callee,
        ):
            began = time.monotonic()
            caller.sendall(b"hello")
            assert callee.recv(9) == b"hello" and time.monotonic() - began >= 0.2
            link.blocks = lambda hello: hello == b"hello"
            callee.sendall(b"lost")
            assert caller.recv(9) == b""


def test_waits_fail(process):
    with pytest.raises(Wrong, match="ended with 3: sorry"):
        process("sh", "-c", "echo sorry; exit 3").wait_for("ready")
    with pytest.raises(Wrong, match="never"):
        eventually(lambda: False, "never", 0)
