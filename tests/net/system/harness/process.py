"""Processes that have a log, and that end with their test."""

import contextlib
import os
import re
import select
import shutil
import signal
import subprocess
import threading
from pathlib import Path

from .checks import PATIENCE, Unavailable, eventually, require

# The variables of a developer's shell could name a real cluster.
FOREIGN = re.compile(r"CONFMAN_|SUDO_|XDG_|NOTIFY_SOCKET|JOURNAL_STREAM|(?i:.*_proxy)")
ENVIRONMENT = {name: value for name, value in os.environ.items() if not FOREIGN.match(name)}


def attempt(*command, text="", seconds=PATIENCE):
    """Runs a program with `text` as its input, and returns the CompletedProcess even if it fails."""
    return subprocess.run(
        command, input=text, env=ENVIRONMENT, capture_output=True, text=True, timeout=seconds, check=False
    )


def run(*command, text="", seconds=300):
    """Runs a system tool with `text` as its input, and returns its output. A failure raises OSError."""
    done = attempt(*command, text=text, seconds=seconds)
    if done.returncode != 0:
        raise OSError(f"{command} ended with {done.returncode}: {done.stderr or done.stdout}")
    return done.stdout


def unshared(*words, probe=("true",)):
    """Returns the prefix that runs a command under unshare(1). Skips the test if the probe fails there."""
    prefix = ["unshare", "--map-root-user", *words]
    if (done := attempt(*prefix, *probe)).returncode != 0:
        raise Unavailable(f"the test needs namespaces: {done.stderr.strip()}")
    return prefix


def is_running(process_id):
    """The process need not be a child. A zombie does not count as running."""
    try:
        return Path(f"/proc/{process_id}/stat").read_text().rsplit(") ", 1)[1][0] != "Z"
    except FileNotFoundError, ProcessLookupError:
        return False


def next_line(stream):
    require(select.select([stream], [], [], PATIENCE)[0], "no further line came")
    return stream.readline().decode()


class Process(subprocess.Popen):
    """It appends its output to the file `log`. The other options are those of Popen."""

    def __init__(self, command, log=os.devnull, environment=None, **options):
        words = [word if isinstance(word, bytes) else str(word) for word in command]
        require(not os.path.isabs(words[0]) or os.path.exists(words[0]), words[0], "is missing: build it")
        # The kernel sends this signal when the starting thread ends, even if its process continues.
        if threading.current_thread() is threading.main_thread():
            words = [shutil.which("setpriv"), "--pdeathsig", "KILL", *words]
        self.log, self.leads_group = Path(log), options.get("start_new_session")
        with open(log, "ab") as file:
            self.log_began = file.tell()
            streams = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file}
            super().__init__(words, env=ENVIRONMENT | (environment or {}), **streams | options)

    def runs(self):
        return self.poll() is None

    def require_running(self):
        assert self.runs(), f"{self.log.stem} ended with {self.returncode}: {self.output()[-1500:]}"

    def output(self):
        """Returns what this process has added to its log."""
        return self.log.read_bytes()[self.log_began :].decode(errors="replace")

    def wait_for(self, pattern):
        """Returns the first match in the output. The process must not end before it."""
        return eventually(lambda: re.search(pattern, self.output()) or self.require_running(), pattern)

    @contextlib.contextmanager
    def paused(self):
        self.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.send_signal(signal.SIGCONT)

    def stop(self, seconds=PATIENCE):
        """Sends SIGTERM, and returns the exit status."""
        self.terminate()
        return self.wait(seconds)

    def end(self):
        """Sends SIGKILL, also to its process group if it has its own, and waits."""
        if self.leads_group and self.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)
        self.kill()
        self.wait()


class Processes:
    """A folder with files and logs. Leaving the `with` block ends the processes."""

    def __init__(self, directory):
        self.directory, self.started = str(directory), []
        os.makedirs(directory, exist_ok=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.started:
            process.end()

    def launch(self, *command, log=None, **options):
        process = Process(command, self.path(log or f"process{len(self.started)}.log"), **options)
        self.started.append(process)
        return process

    def path(self, name):
        return os.path.join(self.directory, name)

    def file(self, name, content):
        os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
        Path(self.path(name)).write_bytes(content if isinstance(content, bytes) else content.encode())
        return name

    def read(self, name):
        return Path(self.path(name)).read_bytes() if os.path.exists(self.path(name)) else b""
