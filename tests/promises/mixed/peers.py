"""Starts and controls the processes of peer.cpp, which each belong to one version of confman."""

import collections
import os
import queue
import subprocess
import sys
import threading

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "net", "system"))
from harness import PATIENCE, Cluster, Wrong, equal, eventually, free_port, next_line, require  # noqa: E402

__all__ = ["Build", "Peer", "Refused", "Site", "Wrong", "equal", "eventually", "lead", "next_line", "require"]

Build = collections.namedtuple("Build", "name prefix peer")
Entry = collections.namedtuple("Entry", "revision value")
Change = collections.namedtuple("Change", "partition revision key value")


class Refused(Wrong):
    """The library answered a command with an error."""

    def __init__(self, code, text):
        super().__init__(text)
        self.code = code


class Peer:
    """A member, host, client or reader. It keeps its options, directory and watch across restarts."""

    def __init__(self, site, role, name, options):
        self.role, self.name, self.log = role, name, site.path(name + ".log")
        self.options = {"cluster": "mixed", "directory": site.path(name), **options}
        self.build = self.process = self.answers = self.listener = self.watched = None
        self.changes, self.watch_problems = [], []
        self.turn = threading.RLock()  # A restart holds it, so that other threads wait for the new process.

    def __str__(self):
        return f"{self.name} ({self.build.name})"

    def start(self, build, **options):
        self.build, self.answers = build, queue.SimpleQueue()
        words = [f"{name}={value}" for name, value in {**self.options, **options}.items()]
        with open(self.log, "a") as log:
            print(f"--- {self} starts", file=log, flush=True)
            self.process = subprocess.Popen(
                [build.peer, self.role, *words],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
                errors="replace",
            )
        self.listener = threading.Thread(target=self.listen, daemon=True)
        self.listener.start()
        self.answer("start")
        return self

    def listen(self):
        for line in self.process.stdout:
            if not line.endswith("\n"):  # The process was killed while it wrote.
                break
            if line.startswith("watch change "):
                partition, revision, key, value = line.split()[2:]
                self.changes.append(Change(int(partition), int(revision), key, value))
            elif not line.startswith("watch "):
                self.answers.put(line)
            elif not line.startswith("watch ended stopped"):
                self.watch_problems.append(line.strip())
        self.answers.put("error exited the process has exited")

    def answer(self, command):
        try:
            status, *words = self.answers.get(timeout=PATIENCE).split()
        except queue.Empty:
            raise Wrong(f"{self} did not answer '{command}' within {PATIENCE} s") from None
        if status != "ok":
            raise Refused(words[0], f"{self} answered '{command}' with {' '.join(words)}")
        return words

    def __call__(self, *words):
        command = " ".join(map(str, words))
        with self.turn:
            print(command, file=self.process.stdin, flush=True)
            return self.answer(command[:100])

    def number(self, *words):
        return int(self(*words)[0])

    def refuses(self, code, *words):
        try:
            self(*words)
        except Refused as refused:
            require(refused.code == code, refused, "instead of", code)
        else:
            raise Wrong(f"{self} accepted {words}, but must answer {code}")

    def ready(self):
        self("ready")
        return self

    def status(self):
        return dict(word.split("=") for word in self("status"))

    def entries(self, *command):
        words = self(*command)
        return {words[i]: Entry(int(words[i + 1]), words[i + 2]) for i in range(0, len(words), 3)}

    def watch(self, prefix, after):
        """`after` has one revision for each partition."""
        self.watched = prefix, after
        self("watch", prefix, *after)

    def stop(self, kill=False):
        if kill:
            self.process.kill()
        self.process.stdin.close()
        status = self.process.wait(PATIENCE)
        self.listener.join()
        require(kill or status == 0, self, "exited with status", status)

    def restart(self, build, kill=False):
        """The watch resumes with the last revision that it delivered, which a kill may have cut short."""
        with self.turn:
            self.stop(kill)
            self.start(build).ready()
            if self.watched:
                prefix, after = self.watched
                last = {change.partition: change.revision for change in self.changes}
                self.changes = [change for change in self.changes if change.revision < last[change.partition]]
                self.watch(prefix, [last[p] - 1 if p in last else at for p, at in enumerate(after)])


class Site:
    """The processes and files of one scenario. Leaving the `with` block ends the processes."""

    def __init__(self, directory):
        self.directory, self.peers, self.shells, self.addresses = directory, [], [], {}
        os.makedirs(directory)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for shell in self.shells:
            shell.__exit__()
        for peer in self.peers:
            if peer.process:
                peer.process.kill()
                peer.process.wait()

    def path(self, name):
        return os.path.join(self.directory, name)

    def address(self, name):
        if name not in self.addresses:
            self.addresses[name] = f"127.0.0.1:{free_port()}"
        return self.addresses[name]

    def peer(self, role, name, **options):
        self.peers.append(Peer(self, role, name, options))
        return self.peers[-1]

    def node(self, role, number, count, **options):
        """Returns a member or host, not yet started, that knows the nodes 1 to `count`."""
        members = " ".join(self.address(i) for i in range(1, count + 1))
        return self.peer(role, f"{role}{number}", id=number, members=members, **options)

    def cluster(self, role, builds, **options):
        nodes = {
            i: self.node(role, i, len(builds), **options).start(build) for i, build in enumerate(builds, 1)
        }
        return {i: node.ready() for i, node in nodes.items()}

    def user(self, role, name, build, nodes, **options):
        """Starts a client or reader that knows the addresses of these nodes."""
        addresses = " ".join(map(self.address, nodes))
        return self.peer(role, name, addresses=addresses, **options).start(build).ready()

    def command_line(self, build, nodes, **environment):
        shell = Cluster(build.prefix, self.directory, nodes=())
        shell.program = os.path.join(build.prefix, "bin", "confman")
        shell.environment.update(
            CONFMAN_ADDRESS=",".join(map(self.address, nodes)), CONFMAN_CLUSTER="mixed", **environment
        )
        self.shells.append(shell)
        return shell


def lead(members, wanted):
    """Transfers leadership, and waits until all members know their leader."""

    def leads():
        known = {i: int(member.status()["leader"]) for i, member in members.items()}
        for i, leader in known.items():
            if i == leader != wanted:
                try:
                    members[i]("transfer", wanted)
                except Refused:  # An election can interrupt the transfer.
                    pass
        return set(known.values()) == {wanted}

    eventually(leads, f"{members[wanted]} becomes the leader")


def there_and_back(old, new):
    """Returns the restarts that upgrade and downgrade three nodes, as (number, build, whether to kill it)."""
    return [(number, build, number == 2) for build in (new, old) for number in (1, 2, 3)]
