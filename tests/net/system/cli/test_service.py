"""`sync`, `lock` and `announce` as services: under a supervisor, in a container, and with their commands."""

import json
import os
import signal

from harness import PATIENCE, equal, eventually, require, unshared

from .clusters import OWNER, closed_pipe
from .test_sync import Sync


def test_services_outlive_their_logger(c):
    c.put("/log/a", "1")
    with closed_pipe() as writer:
        streams = {"stdout": writer, "stderr": writer}
        reload = "sh", "-c", "echo reloading; cp log.json loaded"
        sync = c.spawn("sync", "/log/", "log.json", "--", *reload, **streams)
        announce = c.spawn("announce", "/up/log", "here", **streams)
        # The background job takes long enough for confman to say that it keeps the lock.
        lock = c.spawn("lock", "/log-lock", "--", "sh", "-c", "(sleep 2; touch finished) &", **streams)
        writer = c.spawn("lock", "/log-writer", "--", "sh", "-c", "echo lost", **streams)
        in_json = c.spawn("announce", "/up/json", "here", "--json", "--", "sh", "-c", "exit 7", **streams)
    equal(in_json.wait(PATIENCE), 7)
    equal((lock.wait(PATIENCE), os.path.exists(c.path("finished"))), (0, True))
    equal(writer.wait(PATIENCE), 128 + signal.SIGPIPE)  # A command keeps the usual behaviour.
    c.put("/log/a", "2")
    eventually(lambda: b'"2"' in c.read("loaded"), "the reload")
    eventually(lambda: c.value("/up/log") == "here", "the announcement")
    for process in sync, announce:
        equal(process.stop(), 0)


def test_sync_outlives_a_logger_that_hangs(c):
    c.put("/stuck/a", "1")
    reader, writer = os.pipe()
    with open(reader, "rb"), open(writer, "wb", buffering=0) as log:
        os.set_blocking(writer, False)
        while log.write(b"x" * 4096):
            pass
        os.set_blocking(writer, True)
        reload = "sh", "-c", "echo reloading; cp stuck.json stuck.copy"
        sync = c.spawn("sync", "/stuck/", "stuck.json", "--", *reload, stdout=log, stderr=log)
        eventually(lambda: c.read("stuck.copy"), "the reload")
        equal(sync.stop(), 0)


def test_sync_ignores_requests_to_reload(c):
    c.put("/hup/a", "1")
    script = "touch began; until [ -e proceed ]; do sleep 0.02; done"
    sync = Sync(c, "/hup/", "hup.json", "--", "sh", "-c", script)
    sync.until(lambda: os.path.exists(c.path("began")), "the command")
    sync.process.send_signal(signal.SIGHUP)
    c.file("proceed", "")
    sync.has_done("written", "reloaded")
    for number in signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2:
        sync.process.send_signal(number)
        c.put("/hup/a", number.name)
        sync.shows({"a": number.name})
    sync.stop()
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # The tests may run under nohup.
        shown = c.terminal("sync", "/hup/", "hup.json").expect("unchanged")
        shown.process.send_signal(signal.SIGHUP)
        shown.end(0)


def test_sync_collects_orphans_in_a_container(c):
    prefix = unshared("--pid", "--kill-child")
    c.put("/init/a", "1")
    # /proc is still that of the test, so the server finds the id that the test sees.
    server = "read id rest < /proc/self/stat; echo $id > server; until [ -e quit ]; do sleep 0.02; done"
    sync = Sync(c, "/init/", "init.json", "--", "sh", "-c", f"({server}) &", prefix=prefix)
    sync.has_done("written", "reloaded").until(lambda: c.read("server"), "the server")
    c.file("quit", "")
    sync.until(lambda: not os.path.exists(f"/proc/{int(c.read('server'))}"), "the end of the zombie")
    sync.process.kill()


def test_sync_checks_a_file_with_the_final_permissions(c):
    c.put("/mode/a", "1")
    once = "sync", "/mode/", "mode.json", "--once", "--typed", "--check"
    c(*once, "stat -c mode=%a").says("mode=600", "created mode.json, which only this user can read")
    os.chown(c.path("mode.json"), *OWNER)
    os.chmod(c.path("mode.json"), 0o440)
    c.put("/mode/a", "2")
    c(*once, "false", code=1)
    equal((json.loads(c.read("mode.json")), os.stat(c.path("mode.json")).st_nlink), ({"a": 1}, 1))
    equal(c(*once, "stat -c %u:%g:%a").err, f"{OWNER[0]}:{OWNER[1]}:440\n")


def test_mistaken_commands_get_advice(c):
    c.put("/advice/a", "1")
    once = "sync", "/advice/", "advice.json", "--once"
    c(*once, "--", "echo one word", code=4).says("without a shell")
    c("lock", "/advice-lock", "--", "echo one word", code=127).says("without a shell")
    require("shell" not in c("lock", "/advice-lock", "--", "./missing", code=127).err)
    c(*once, "--check", "cat advice.json").says("still has the old content")
