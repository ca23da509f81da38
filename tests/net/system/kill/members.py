"""Members of node.cpp, which answer numbered questions on their standard input."""

import itertools
import subprocess
import threading

from harness import Cluster, built, equal, eventually

NODES = (1, 2, 3)
LEADER = "3"  # confman::role::leader


class Gone(Exception):
    """The process ended before it answered."""


class Console:
    """One process and the questions it has not answered yet."""

    def __init__(self, identity, process):
        self.identity = identity
        self.lock = threading.Lock()
        self.waiting = {}
        self.alive = True
        self.numbers = itertools.count(1)
        self.process = process
        equal(process.stdout.readline().strip(), "started", f"node {identity}")
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            number, _, answer = line.rstrip("\n").partition(" ")
            with self.lock:
                question = self.waiting.get(number)
            if question is None:
                continue
            question[0].append(answer)
            if not answer.startswith("entry "):
                question[1].set()
        with self.lock:
            self.alive = False
            waiting, self.waiting = self.waiting, {}
        for _, event in waiting.values():
            event.set()

    def ask(self, command, patience=20):
        """All lines of the answer; raises Gone."""
        question = ([], threading.Event())
        with self.lock:
            if not self.alive:
                raise Gone
            number = str(next(self.numbers))
            self.waiting[number] = question
            try:
                self.process.stdin.write(f"{number} {command}\n")
                self.process.stdin.flush()
            except OSError:
                raise Gone from None
        if not question[1].wait(patience):
            raise RuntimeError(f"node {self.identity} did not answer '{command[:60]}' within {patience} s")
        with self.lock:
            self.waiting.pop(number, None)
        if not question[0] or question[0][-1].startswith("entry "):
            raise Gone
        return question[0]

    def kill(self):
        self.process.end()
        self.reader.join()


class KillCluster(Cluster):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.consoles = {}

    def command(self, i, before=()):
        return [built(self.build, "confman_kill"), *before, i, self.data(i), *self.addresses.values()]

    def start(self, *nodes):
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "errors": "surrogateescape"}
        for i in nodes or self.nodes:
            self.consoles[i] = Console(i, super().start(i, streams=streams).members[i])
        return self

    def leading(self):
        return [i for i in self.nodes if self.consoles[i].ask("status")[-1].split()[1] == LEADER]

    def leader(self):
        return eventually(lambda: len(found := self.leading()) == 1 and found[0], "one member leads", 15)

    def finish(self):
        for member in self.members.values():
            member.stdin.close()
        equal([member.wait(20) for member in self.members.values()], [0, 0, 0], "the exit statuses")
