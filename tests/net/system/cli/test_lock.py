"""confman lock, and what else waits for a time to run out."""

import os
import signal
import sys

import pytest
from harness import PATIENCE, equal, eventually, is_running, next_line, require

from .clusters import ends


def hold(c, key, script, *flags):
    """The process, and the words of the first line that its command prints."""
    process = c.spawn("lock", key, *flags, "--", "sh", "-c", script)
    return process, next_line(process.stdout).split()


def test_lock_runs_the_command(c):
    fences = [int(c("lock", "/l", "--", "sh", "-c", "echo $CONFMAN_FENCE; exit 7", code=7).out) for _ in "12"]
    require(0 < fences[0] < fences[1], fences)
    equal(c("lock", "/l", "--", "cat", stdin="passed on").out, "passed on")
    c("lock", "/l", "--", "sh", "-c", "kill -USR1 $$", code=128 + signal.SIGUSR1)
    c("lock", "/l", "--", "./missing", code=127).says("can't run ./missing")
    c("lock", "/l", "ls", code=2).says("--")
    c("lock", "/l", code=1).says("nobody")
    guarded = "echo expect $CONFMAN_LOCK_KEY revision $CONFMAN_LOCK_REVISION >guard; confman txn guard"
    c("lock", "/l", "--", "sh", "-c", guarded)
    c("txn", "guard", code=1)


@pytest.mark.usual
def test_lock_has_one_holder(c):
    script = "trap 'exit 9' TERM; echo held; while :; do sleep 0.1; done"
    first, _ = hold(c, "/one/l", script, "--actor", "ann")
    c("lock", "/one/l").prints("ann")
    c("lock", "/one/l", "--wait", "0", "--", "touch", "ran", code=1).says("held by ann")
    c("erase", "/one/", "--yes").says("locks", "nothing to change")
    queue = "waiting for the lock", "lock", "/one/l", "--", "touch"
    impatient, second = c.begin(*queue, "ran"), c.begin(*queue, "second")
    equal(impatient.stop(), 128 + signal.SIGTERM)
    require(not os.path.exists(c.path("second")))
    first.terminate()
    equal((first.wait(PATIENCE), second.wait(PATIENCE)), (9, 0))
    require(os.path.exists(c.path("second")) and not os.path.exists(c.path("ran")))


def test_lock_leaves_the_terminal_to_the_command(c):
    shown = c.terminal("lock", "/t", "--", "sh", "-c", "echo ready; read x; echo got $x; exec sleep 60")
    shown.expect("ready").type("this\n").expect("got this").type("\x03").end(128 + signal.SIGINT)
    c("lock", "/t", code=1)


def test_a_hangup_of_the_terminal_ends_the_command(c):
    # confman leads the terminal's session, as under `ssh -t`, so the kernel signals no other process.
    for words in ("lock", "/hangup/l"), ("announce", "/hangup/k", "value"):
        shown = c.terminal(*words, "--", "sh", "-c", "(echo running; exec sleep 120); true").expect("running")
        os.close(shown.master)
        equal(shown.process.wait(PATIENCE), 128 + signal.SIGHUP)
    c("lock", "/hangup/l", code=1)
    eventually(lambda: c.value("/hangup/k") is None, "the key is withdrawn")


COUNT_HANGUPS = """
import os, signal, sys
wanted = {signal.SIGHUP, signal.SIGUSR1}
signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
if sys.argv[1] == "apart":
    os.setpgid(0, 0)
os.write(1, b"running")
count = 0
while signal.sigwait(wanted) == signal.SIGHUP:
    count += 1
    open(sys.argv[1], "w").close()
os._exit(count)
"""


def test_the_command_gets_a_hangup_once(c):
    for group in "together", "apart":
        shown = c.terminal("lock", "/once", "--", sys.executable, "-c", COUNT_HANGUPS, group)
        os.close(shown.expect("running").master)
        eventually(lambda group=group: os.path.exists(c.path(group)), "the hangup arrives")
        shown.process.send_signal(signal.SIGUSR1)
        equal(shown.process.wait(PATIENCE), 1)


def test_the_command_ends_with_confman(c):
    process, (command,) = hold(c, "/k", "echo $$; exec sleep 60")
    process.kill()
    eventually(lambda: not is_running(command), "the command's end")


def test_the_descendants_end_with_confman(c):
    """confman consists of two processes, and either one may be killed."""
    for key, kills_parent in ("/k1", False), ("/k2", True):
        process, (parent, step) = hold(c, key, "sleep 60 & echo $PPID $!; wait")
        os.kill(int(parent) if kills_parent else process.pid, signal.SIGKILL)
        eventually(lambda step=step: not is_running(step), "the end of the command's child")
        process.wait(PATIENCE)


def test_the_lock_stays_until_the_descendants_end(c):
    step = "sh -c 'echo $$; exec sleep 60'"
    for key, script in ("/d1", f"{step}; true"), ("/d2", f"setsid {step}; true"), ("/d3", f"{step} &"):
        process, (descendant,) = hold(c, key, script)
        if interrupted := not script.endswith("&"):
            process.terminate()
        require("keeping the lock" in next_line(process.stderr))
        c("lock", key, "--wait", "0", "--", "true", code=1)
        require(is_running(descendant))
        equal(process.stop(), 128 + signal.SIGTERM if interrupted else 0)
        require(not is_running(descendant))
        c("lock", key, code=1).says("nobody")


def test_the_terminal_can_end_a_background_job(c):
    c.terminal("lock", "/job", "--", "sh", "-c", "sleep 60 &").expect("keeping the lock").type("\x03").end(0)
    c("lock", "/job", code=1).says("nobody")


def test_a_daemon_does_not_keep_the_lock(c):
    process, (daemon,) = hold(c, "/daemon", "setsid sh -c 'echo $$; exec sleep 60' &")
    equal(process.wait(PATIENCE), 0)
    require(is_running(daemon))
    os.kill(int(daemon), signal.SIGKILL)
    c("lock", "/daemon", code=1).says("nobody")


def test_a_lost_lock_ends_the_command(c):
    polite, _ = hold(c, "/lost1", "trap 'echo told; exit 0' TERM; echo held; sleep 60 & wait", "--ttl", "5s")
    script = "trap '' TERM; orphan=$(sleep 60 >&2 & echo $!); echo $$ $orphan; sleep 60"
    stubborn, ids = hold(c, "/lost2", script, "--ttl", "5s")
    c.kill(1, 2, 3)
    equal(next_line(polite.stdout), "told\n")
    for process in polite, stubborn:
        ends(process, 4, "was lost")
    equal([i for i in ids if is_running(i)], [])
    c.start().wait_healthy()


def test_the_member_stands_still_during_an_import(c):
    with c.alone("alone") as alone:
        alone("leader", "any", code=1).says("no other voter")
        alone.file("many.env", "".join(f"k{i}=1\n" for i in range(20000)))
        importing = alone.terminal("import", "many.env", "--timeout", "4s").expect("[y/N]")
        # The terminal takes no output, so the import waits with its bar after the first step.
        with importing.output_held():
            importing.type("y\n")
            eventually(lambda: alone.value("/k0"), "the first step")
            alone.signal(signal.SIGSTOP, 1)
        importing.expect("run the same command again to apply the rest").end(4)
        alone.signal(signal.SIGCONT, 1)
        alone.wait_healthy("disk,spare")("import", "many.env", "--yes")
        alone("import", "many.env").says("nothing to change")
