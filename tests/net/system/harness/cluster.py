"""A cluster of real processes. Calling it runs the command line against its members."""

import hashlib
import os
import shutil
import signal
import subprocess

from .checks import PATIENCE, equal, eventually, require
from .command_line import Outcome, Terminal
from .paths import ROOT, built
from .ports import free_address
from .process import ENVIRONMENT, Processes, run


def secret_of(seed):
    """Returns a secret in the format of `confman secret`."""
    key = hashlib.sha256(seed.encode()).digest()
    return f"confman1_{key.hex()}{hashlib.sha256(key).hexdigest()[:8]}"


class Cluster(Processes):
    """The members run the README's program. An option such as election_ms=500 becomes a CONFMAN_ variable.

    Member i runs on the i-th machine, counted from 1, or on loopback if there are no machines. A subclass
    runs another program by overriding command(). On machines, all clusters of strict programs share a secret.
    """

    is_strict = True

    def __init__(self, build, directory, nodes=(1, 2, 3), machines=(), **options):
        super().__init__(directory)
        self.build, self.options, self.machines = build, options, dict(enumerate(machines, 1))
        self.nodes = tuple(self.machines or nodes)
        self.addresses = {
            i: f"{self.machines[i].name}:7401" if machines else free_address() for i in self.nodes
        }
        self.members = {}  # It has the latest Process of each member.
        self.program = built(build, "confman")
        self.member_prefix, self.prefix = [], []  # These words precede the members and the command line.
        self.environment = ENVIRONMENT | {
            "CONFMAN_ADDRESS": ",".join(self.addresses.values()),
            "CONFMAN_TIMEOUT": "30s",
            "TERM": "xterm",
            "HOME": self.directory,
            "LC_ALL": "C.UTF-8",
            "PATH": os.path.dirname(self.program) + ":" + os.environ["PATH"],
        }
        if machines and self.is_strict and "allow_open_port" not in options:
            self.use_secret(secret_of("machines"))

    def use_secret(self, secret):
        """Processes that start from now on have this secret, and so does the command line."""
        self.options["secret"] = self.environment["CONFMAN_SECRET"] = secret
        return self

    def another(self, name, nodes, **options):
        return type(self)(self.build, self.path(name), nodes, **options)

    def make_certificates(self, folder, *who, cluster="shop", flags=()):
        """Makes a CA in the folder, and certificates for these members and roles."""
        run(ROOT / "tools/make-certificates.sh", *flags, self.path(folder), cluster, *map(str, who))

    def credentials(self, role, folder="certs"):
        """Returns the flags with which the command line acts in this role."""
        own = self.path(f"{folder}/client-{role}")
        return "--ca", self.path(f"{folder}/ca.crt"), "--cert", own + ".crt", "--key", own + ".key"

    # --- the members

    def data(self, i):
        return os.path.join(self.machines[i].home, "data") if self.machines else self.path(f"data{i}")

    def command(self, i, **options):
        listed = [machine.name for machine in self.machines.values()] or self.addresses.values()
        given = {"members": ",".join(listed), "directory": self.data(i), **options}
        variables = (f"CONFMAN_{name.upper()}={value}" for name, value in given.items() if value is not None)
        return [
            "env",
            *variables,
            built(self.build, "billing"),
            *([] if self.machines else [f"--confman-id={i}"]),
        ]

    def start(self, *nodes, flags=(), streams=None, **options):
        """Starts these members, or all of them, and does not wait."""
        for i in nodes or self.addresses:
            prefix = [*(self.machines[i].prefix if self.machines else []), *self.member_prefix]
            command = self.command(i, **self.options | options)
            self.members[i] = self.launch(*prefix, *command, *flags, log=f"node{i}.log", **streams or {})
        return self

    def signal(self, number, *nodes):
        for i in nodes:
            self.members[i].send_signal(number)

    def kill(self, *nodes):
        self.signal(signal.SIGKILL, *nodes)
        for i in nodes:
            self.members[i].wait()

    def wipe(self, *nodes):
        """Kills these members and removes their data."""
        self.kill(*nodes)
        for i in nodes:
            shutil.rmtree(self.data(i))

    def stop(self, i):
        return self.members[i].stop()

    def restart(self, i):
        self.stop(i)
        return self.start(i)

    def running(self, i):
        return self.members[i].runs()

    def require_running(self, *nodes):
        for i in nodes or self.nodes:
            self.members[i].require_running()

    def log_of(self, i, most=1500):
        """Returns the end of what the member has printed since its last start."""
        return self.members[i].output()[-most:]

    # --- the command line

    def spawn(self, *words, environment=None, **streams):
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "cwd": self.directory, "bufsize": 0}
        variables = self.environment | (environment or {})
        return self.launch(
            *self.prefix, self.program, *words, log=os.devnull, environment=variables, **options | streams
        )

    def __call__(self, *words, code=0, stdin=b"", environment=None):
        """Runs the command line, which must end with `code` unless that is None."""
        process = self.spawn(*words, environment=environment, stdin=subprocess.PIPE)
        streams = process.communicate(stdin if isinstance(stdin, bytes) else stdin.encode(), PATIENCE + 20)
        ended = Outcome(words, process.returncode, *streams)
        require(
            code in (None, ended.code),
            words,
            "ended with",
            ended.code,
            "instead of",
            code,
            ended.err,
            ended.out,
        )
        require(ended.code == 0 or ended.err or "--" in words, words, "fails without a word")
        require(
            not any(name in ended.err for name in ("client_options", "lock_options", "request_timeout")),
            words,
            "names an option of the library:",
            ended.err,
        )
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
        def known():
            status = self("status", "--json", code=None)
            require(status.code in (0, 3, 4), status.err)  # A member may still be starting.
            return status.code == 0 and status.json()["leader"]

        return eventually(known, "a leader")

    def followers(self):
        leader = self.leader()
        return [i for i in self.addresses if i != leader]


class HostCluster(Cluster):
    """The members run cli/host.cpp, which has many settings and can host partitions."""

    is_strict = False

    def words(self, given):
        return [built(self.build, "confman_cli_host"), *(f"{name}={value}" for name, value in given.items())]

    def command(self, i, **options):
        return self.words({"self": i, "directory": self.data(i), **self.addresses, **options})

    def host(self, log, given, environment=None):
        """Starts a process that is not a member."""
        return self.launch(*self.member_prefix, *self.words(given), log=log, environment=environment)

    def stop(self, i):
        equal(super().stop(i), 0, "the exit status")
        return 0
