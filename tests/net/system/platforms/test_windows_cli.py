"""The command line for Windows, under Wine, against members on Linux.

TEST_WINDOWS_CLI has the words that start Wine, and then the path of confman.exe. Both builds need TLS.
"""
import os
import shlex
import termios

import pytest
from harness import PATIENCE, HostCluster, equal, eventually, next_line, require

*WINE, PROGRAM = shlex.split(os.getenv("TEST_WINDOWS_CLI", "''"))
ALL_BYTES = bytes(range(256)) + b"\r\n\n\x1a"


def test_words_and_bytes_arrive_as_they_are(c):
    c("put", "/json", "größe ж 😀", environment={"CONFMAN_ACTOR": "änn ж"})
    found = c("get", "/json", "--json").json()
    equal((found["value"], found["actor"]), ("größe ж 😀", "änn ж"))
    c.put("/bytes", ALL_BYTES)
    equal(c("get", "/bytes").data, ALL_BYTES)
    require(all(c("get", "/bytes", "--json").json()["actor"].split("@", 1)[i] for i in (0, 1)))
    c("put", "/file", "--file", c.file("ж.bin", ALL_BYTES))
    equal(c("get", "/file").data, ALL_BYTES)
    c("put", "/file", "--file", "missing", code=2).says("No such file")


def test_files_and_folders(c):
    c("import", c.file("ä ж/app.yaml", "a:\r\n  ж: 1\r\nb: x\r\n").replace("/", "\\"), "/files/", "--yes")
    c("export", "/files/", "--output", "ä ж\\out\\")
    equal(c.read("ä ж/out/a/ж"), b"1\n")
    c("import", "ä ж/out", "/files/").says("nothing to change")
    c.put("/files/..\\out", "x")
    c("export", "/files/", "--output", "refused/", code=1).says("Nothing was written")
    c("export", "/files/", "--output", "NUL", "--format", "dump", code=2).says("not a regular file")


def test_a_backup_is_private(c):
    c("backup", "ж.backup")
    equal(os.stat(c.path("ж.backup")).st_mode & 0o007, 0)  # Wine gives "Everyone" these bits
    equal([name for name in os.listdir(c.directory) if name.startswith("ж.backup")], ["ж.backup"])
    c("backup", "ж.backup", code=2).says("exists already")
    os.chmod(c.path("ж.backup"), 0o400)
    c("check", "ж.backup")


def test_a_closed_pipe_ends_it_quietly(c):
    c.put("/large", "x" * 1_000_000)
    process = c.spawn("get", "/large")
    process.stdout.close()
    equal((process.wait(PATIENCE), process.stderr.read()), (141, b""))


def when_reading(terminal):
    """Until Wine's console reads, Linux changes the keys that are typed."""
    eventually(lambda: not termios.tcgetattr(terminal.master)[3] & termios.ICANON, "Wine's console reads")
    return terminal


def test_the_console(c):
    typing = when_reading(c.terminal("put", "/typed").expect("Ctrl-Z"))
    modes = termios.tcgetattr(typing.master)
    modes[6][termios.VSUSP] = b"\0"  # or Linux takes Ctrl-Z for itself
    termios.tcsetattr(typing.master, termios.TCSANOW, modes)
    typing.type("größe\r\x1a\r").end()
    equal(c.value("/typed"), "größe\n")
    c.terminal("get", "/typed").expect("größe").end()
    c.put("/gone/a", "x")
    when_reading(c.terminal("erase", "/gone/").expect("[y/N]")).type("y\r").end()
    equal(c.value("/gone/a"), None)


def test_lock_runs_the_command(c):
    for value in ('a "b" \\"c\\', "ж \\", "", "%PATH% & ^"):
        c("lock", "/l", "--", PROGRAM, "put", "/passed", value)
        equal(c.value("/passed"), value)
    c("lock", "/l", "--", PROGRAM, "put", "/passed", stdin="piped")
    c("lock", "/l", "--", PROGRAM.removesuffix(".exe"), "get", "/passed").prints("piped")
    c.file("my job.bat", "@echo %CONFMAN_LOCK_KEY% %1\r\n@exit /b 7\r\n")
    c("lock", "/l", "--", ".\\my job", "a&b", code=7).prints("/l/", '"a&b"')
    c("lock", "/l", "--", ".\\my job", "%PATH%", code=126).says("batch file")
    c("lock", "/l", "--", "my job", code=127).says("can't run")
    c("lock", "/l", code=1).says("nobody")


def hold(c, key, *flags):
    """confman, with a grandchild that runs for ever. Their output ends when all three have."""
    program = "Z:" + PROGRAM.replace("/", "\\")
    process = c.spawn("lock", key, *flags, "--", "cmd", "/c", program, "watch", "/nothing")
    require("watching" in next_line(process.stderr))
    return process


def test_ctrl_c_frees_the_lock(c):
    shown = c.terminal("lock", "/c", "--", PROGRAM, "watch", "/nothing").expect("watching").type("\x03")
    shown.process.wait(PATIENCE)
    c("lock", "/c", code=1).says("nobody")


def test_the_command_ends_with_confman(c):
    process = hold(c, "/k")
    process.kill()
    process.communicate(timeout=PATIENCE)


def test_a_lost_lock_ends_the_command(c):
    process = hold(c, "/lost", "--ttl", "5s")
    c.kill(1)
    said = process.communicate(timeout=PATIENCE)[1]
    require(b"was lost" in said and b"status 137" in said, said)
    equal(process.returncode, 4)


def test_tls(c):
    certificates = c.path("ж")
    c.make_certificates("ж", 1, "admin/ann")
    with started(c.another("tls", [1], certificates=certificates), c.program) as secure:
        secure.environment.update(CONFMAN_CA="../ж/ca.crt", CONFMAN_CERT="../ж/client-admin-ann.crt",
                                  CONFMAN_KEY="..\\ж\\client-admin-ann.key")
        secure.put("/a", ALL_BYTES)
        equal(secure("get", "/a").data, ALL_BYTES)
        equal(secure("get", "/a", "--json").json()["actor"], "admin/ann")
        secure("get", "/a", "--key", "missing", code=5).says("No such file")
        secure("get", "/a", code=5, environment={"CONFMAN_CA": "", "CONFMAN_CERT": "", "CONFMAN_KEY": ""})


def started(cluster, program):
    cluster.program = program
    cluster.environment["HOME"] = os.environ["HOME"]  # Wine's own files
    return cluster.start()


@pytest.fixture(scope="module")
def c(options, module_directory):
    if not PROGRAM:
        pytest.skip("TEST_WINDOWS_CLI names no program")
    with HostCluster(options.build, module_directory, [1]) as one:
        starter = one.path(one.file("confman", f'#!/bin/sh\nexec {shlex.join([*WINE, PROGRAM])} "$@"\n'))
        os.chmod(starter, 0o700)
        yield started(one, starter)
