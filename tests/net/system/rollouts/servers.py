"""Strict servers on numbered machines, with a supervisor."""

import threading
import time

from harness import Cluster, built, equal, eventually


class Servers(Cluster):
    """Processes 1 to 3 are the members. With `supervises`, a process that ends is started again."""

    server, first_write = "confman_ending_server", ("/billing/mode", "calm")
    supervises, start_limit = False, None

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, election_ms=1000, **options)
        self.own, self.starts, self.deaths, self.watched = {}, {}, [], set()
        self.turn, self.over = threading.RLock(), threading.Event()
        self.supervisor = threading.Thread(target=self.supervise)

    def __exit__(self, *details):
        self.over.set()
        if self.supervisor.is_alive():
            self.supervisor.join()
        super().__exit__(*details)

    def command(self, i, **options):
        variables = [word for word in super().command(i, **options) if word.startswith("CONFMAN_")]
        identity = [f"CONFMAN_ID={i}"] if i in self.nodes else []
        own = [f"CONFMAN_HOST_NAME=host-{i}", *self.own.get(i, ())]
        return ["env", *variables, *identity, *own, built(self.build, self.server)]

    def run(self, *numbers, **options):
        with self.turn:
            for i in numbers:
                self.starts.setdefault(i, []).append(time.monotonic())
                self.start(i, **options).watched.add(i)

    def begin(self, size):
        self.supervisor.start()
        for first in range(1, size + 1, 20):
            self.run(*(batch := range(first, min(first + 20, size + 1))))
            for i in batch:
                self.members[i].wait_for("started")
        self("put", *self.first_write, "--wait", "30s")
        eventually(lambda: self("fleet", "--json").json()["live"] == size, "all processes report")
        return self

    def supervise(self):
        while not self.over.wait(0.1):
            with self.turn:
                for i in [i for i in self.watched if not self.running(i)]:
                    self.watched.remove(i)
                    self.deaths.append(i)
                    recent = [at for at in self.starts[i] if at > time.monotonic() - 10]
                    if self.supervises and len(recent) < (self.start_limit or len(recent) + 1):
                        self.run(i)

    def deploy(self, i):
        with self.turn:
            self.watched.remove(i)
        equal(self.stop(i), 0, "the exit status after SIGTERM")
        self.run(i)
        self.members[i].wait_for("started")

    def roll_out(self, mode, stages="1,25%,100%", bake="2s"):
        command = self.spawn("put", "/billing/mode", mode, "--stages", stages, "--bake", bake)
        said = command.communicate(timeout=150)[1].decode()
        return command.returncode, said
