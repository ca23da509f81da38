"""Clusters of confman_cli_host, and the command line as scripts and people at a terminal run it."""
import contextlib
import json
import os
import pty
import select
import signal
import subprocess
import sys
import termios
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))
from ports import free_port  # noqa: E402

PATIENCE = 40  # seconds, for a busy machine


class Wrong(Exception):
    """The command line did not do what it must."""


def require(condition, *what):
    if not condition:
        raise Wrong(" ".join(str(w)[:600] for w in what))


def equal(got, wanted):
    require(got == wanted, repr(got), "instead of", repr(wanted))


def eventually(done, what):
    """The first true value of done()."""
    deadline = time.monotonic() + PATIENCE
    while not (value := done()):
        require(time.monotonic() < deadline, "not in time:", what)
        time.sleep(0.05)
    return value


class Outcome:
    def __init__(self, words, code, data, errors):
        self.words, self.code, self.data = words, code, data
        self.out, self.err = data.decode(errors="replace"), errors.decode(errors="replace")

    def json(self):
        equal(self.out.count("\n"), 1)
        return json.loads(self.data)

    def rows(self):
        return [line.split() for line in self.out.splitlines()]

    def says(self, *parts):
        for part in parts:
            require(part in self.err, self.words, "doesn't say", repr(part), "but", repr(self.err))
        return self

    def prints(self, *parts):
        for part in parts:
            require(part in self.out, self.words, "doesn't print", repr(part), "but", repr(self.out))
        return self


class Terminal:
    """A program on a pseudo-terminal."""

    def __init__(self, command, environment, directory):
        self.master, slave = pty.openpty()
        self.process = subprocess.Popen(["setsid", "--ctty", *command], stdin=slave, stdout=slave,
                                        stderr=slave,
                                        env=environment, cwd=directory)
        self.name = os.ttyname(slave)
        os.close(slave)
        self.seen, self.passed = b"", 0

    def read(self):
        require(select.select([self.master], [], [], PATIENCE)[0], "nothing more after", self.seen[-400:])
        try:
            part = os.read(self.master, 65536)
        except OSError:  # the program has ended
            part = b""
        self.seen += part
        return part

    def expect(self, text):
        while (at := self.seen.find(text.encode(), self.passed)) < 0:
            require(self.read(), "ended without", repr(text), "after", self.seen[-400:])
        self.passed = at + len(text.encode())
        return self

    def type(self, text):
        os.write(self.master, text.encode())
        return self

    @contextlib.contextmanager
    def output_held(self):
        """Meanwhile the program waits in each write, as after Ctrl-S."""
        slave = os.open(self.name, os.O_RDWR | os.O_NOCTTY)
        try:
            termios.tcflow(slave, termios.TCOOFF)
            yield
        finally:
            termios.tcflow(slave, termios.TCOON)
            os.close(slave)

    def end(self, code=0):
        while self.read():
            pass
        os.close(self.master)
        require(self.process.wait(PATIENCE) == code, "ended with", self.process.returncode, self.seen[-400:])
        return self.seen


class Cluster:
    def __init__(self, build, directory, nodes=(1, 2, 3), **options):
        self.build, self.directory, self.options = build, directory, options
        os.makedirs(directory, exist_ok=True)
        self.program = os.path.join(build, "tools/confman/confman")
        self.addresses = {i: f"127.0.0.1:{free_port()}" for i in nodes}
        self.members, self.started = {}, []
        self.member_prefix, self.prefix = [], []  # These words precede the members and the command line.
        self.environment = {k: v for k,
                            v in os.environ.items() if not k.startswith(("CONFMAN_", "SUDO_", "XDG_"))}
        self.environment.update(CONFMAN_ADDRESS=",".join(self.addresses.values()), CONFMAN_TIMEOUT="30s",
                                TERM="xterm", HOME=directory, LC_ALL="C.UTF-8",
                                PATH=os.path.dirname(self.program) + ":" + os.environ["PATH"])

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.started:
            if process.poll() is None:
                process.kill()
            process.wait()

    def another(self, name, nodes, **options):
        return Cluster(self.build, self.path(name), nodes, **options)

    def path(self, name):
        return os.path.join(self.directory, name)

    def file(self, name, content):
        os.makedirs(os.path.dirname(self.path(name)), exist_ok=True)
        with open(self.path(name), "wb") as file:
            file.write(content if isinstance(content, bytes) else content.encode())
        return name

    def make_certificates(self, folder, *who):
        """Makes a CA of the cluster `shop` in the folder, and certificates for these members and roles."""
        command = ["tools/make-certificates.sh", self.path(folder), "shop", *who]
        subprocess.run(command, check=True, capture_output=True, timeout=PATIENCE)

    def read(self, name):
        if not os.path.exists(self.path(name)):
            return b""
        with open(self.path(name), "rb") as file:
            return file.read()

    def start(self, *nodes, **options):
        for i in nodes or self.addresses:
            given = {"self": i, "directory": self.path(f"data{i}"), **self.addresses, **self.options,
                     **options}
            self.members[i] = self.host(f"node{i}.log", given)
        return self

    def host(self, output, given, environment=None):
        """Starts confman_cli_host, which appends what it prints to the file `output`."""
        with open(self.path(output), "ab") as log:
            self.started.append(subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *self.member_prefix,
                 os.path.join(self.build, "tests/confman_cli_host"), *(f"{k}={v}" for k, v in given.items())],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env={**os.environ, **(environment or {})}))
        return self.started[-1]

    def kill(self, *nodes):
        for i in nodes:
            self.members[i].send_signal(signal.SIGKILL)
            self.members[i].wait()

    def restart(self, node):
        self.members[node].terminate()
        equal(self.members[node].wait(PATIENCE), 0)
        return self.start(node)

    def spawn(self, *words, environment=None, **streams):
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE,
                   **streams}
        self.started.append(subprocess.Popen([*self.prefix, self.program,
                                              *(w if isinstance(w, bytes) else str(w) for w in words)],
                                             cwd=self.directory, bufsize=0,
                                             env={**self.environment, **(environment or {})}, **streams))
        return self.started[-1]

    def __call__(self, *words, code=0, stdin=b"", environment=None):
        """Runs the command line, which must end with `code` unless that is None."""
        process = self.spawn(*words, environment=environment, stdin=subprocess.PIPE)
        streams = process.communicate(stdin if isinstance(stdin, bytes) else stdin.encode(), PATIENCE + 20)
        ended = Outcome(words, process.returncode, *streams)
        require(code in (None, ended.code), words, "ended with", ended.code, "instead of", code, ended.err,
                ended.out)
        require(ended.code == 0 or ended.err or "--" in words, words, "fails without a word")
        require(not any(name in ended.err for name in ("client_options", "lock_options", "request_timeout")),
                words, "names an option of the library:", ended.err)
        return ended

    def terminal(self, *words, program=None):
        opened = Terminal([program or self.program, *map(str, words)], self.environment, self.directory)
        self.started.append(opened.process)
        return opened

    def put(self, key, value, *flags):
        return self("put", key, "-", "--json", *flags, stdin=value).json()["revision"]

    def value(self, key):
        found = self("get", key, code=None)
        require(found.code in (0, 1), found.err)
        return found.out if found.code == 0 else None

    def wait_healthy(self, skip="disk"):
        self("check", "--skip", skip, "--wait", f"{PATIENCE}s")
        return self

    def leader(self):
        return eventually(lambda: self("status", "--json").json()["leader"], "a leader")

    def followers(self):
        leader = self.leader()
        return [i for i in self.addresses if i != leader]


def next_line(stream):
    require(select.select([stream], [], [], PATIENCE)[0], "no further line came")
    return stream.readline().decode()
