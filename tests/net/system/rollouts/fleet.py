"""A supervisor for three members and many readers of process.cpp, and a record of what they print."""

import collections
import os
import subprocess
import threading

from harness import PATIENCE, built, eventually, free_port, require

Line = collections.namedtuple("Line", "name kind text")
Death = collections.namedtuple("Death", "name status")


class Fleet:
    """It supervises within a `with` block. Any thread may call the methods."""

    def __init__(self, cluster, size):
        self.confman = cluster
        self.program = built(cluster.build, "confman_rollout_process")
        self.members = [f"member-{i}" for i in self.confman.addresses]
        self.relays = [f"relay-{i}" for i in range(max(2, size // 10))]
        self.readers = [f"reader-{i}" for i in range(size - len(self.members) - len(self.relays))]
        self.names = self.members + self.relays + self.readers
        # The members have room for a quarter of the readers, so the others need relays.
        shared = {"members": ",".join(self.confman.addresses.values()), "fanout": max(2, size // 12)}
        self.options = {name: {"name": name, **shared} for name in self.names}
        for i, name in enumerate(self.members, 1):
            self.options[name].update(self=i, cluster="shop")
        for name in self.relays:
            self.options[name]["listen"] = f"127.0.0.1:{free_port()}"
        for name in self.members + self.relays[::2] + self.readers[::2]:
            self.options[name]["directory"] = self.confman.path(name)

        self.deaths = []  # These processes have ended although the test did not end them.
        self._supervised, self._lines, self._unread = {}, [], b""
        self._starts = collections.Counter()
        self._turn, self._over = threading.RLock(), threading.Event()
        self._output = os.open(self.confman.path("output"), os.O_WRONLY | os.O_CREAT | os.O_APPEND)
        self._input = os.open(self.confman.path("output"), os.O_RDONLY)
        self._supervisor = threading.Thread(target=self._supervise)

    def __enter__(self):
        self._supervisor.start()
        return self

    def __exit__(self, *_):
        self._over.set()
        self._supervisor.join()
        os.close(self._output)
        os.close(self._input)

    def _supervise(self):
        while not self._over.wait(0.1):
            with self._turn:
                for name, process in list(self._supervised.items()):
                    if process.poll() is not None:
                        self.deaths.append(Death(name, process.returncode))
                        process.stdin.close()
                        self.start(name)

    def start(self, name, **once):
        words = [f"{option}={value}" for option, value in {**self.options[name], **once}.items()]
        with self._turn:
            self._starts[name] = len(self.lines())
            self._supervised[name] = self.confman.launch(
                self.program, *words, log=f"{name}.log", stdin=subprocess.PIPE, stdout=self._output, bufsize=0
            )

    def ready(self, name):
        """Returns the mode and the limit that the process had when its map became ready."""
        return eventually(lambda: self.said("ready", self._starts[name]).get(name), f"{name} is ready")

    def start_all(self):
        for names in (self.members, self.relays, self.readers):
            for first in range(0, len(names), 20):
                for name in names[first : first + 20]:
                    self.start(name)
                for name in names[first : first + 20]:
                    self.ready(name)

    def stop(self, name, kill=False):
        with self._turn:
            process = self._supervised.pop(name)
        if kill:
            process.kill()
        process.stdin.close()
        status = process.wait(PATIENCE)
        require(kill or status == 0, name, "exited with status", status)

    def restart(self, name, kill=False):
        self.stop(name, kill)
        self.start(name)
        return self.ready(name)

    def lines(self):
        with self._turn:
            while part := os.read(self._input, 1 << 20):
                *whole, self._unread = (self._unread + part).split(b"\n")
                self._lines += [Line(*line.decode().split(" ", 2)) for line in whole]
            return self._lines

    def said(self, kind, since):
        """Returns the last text of this kind that each process has printed, from line `since` on."""
        return {line.name: line.text for line in self.lines()[since:] if line.kind == kind}

    def users(self, mode):
        """Returns a process's name for each time that it has taken this mode."""
        return [line.name for line in self.lines() if line[1:] == ("uses", f"/shop/mode {mode}")]

    def ask(self, names, question):
        since = len(self.lines())
        for name in names:
            self._supervised[name].stdin.write(f"{question}\n".encode())
        eventually(lambda: set(names) <= set(self.said("answers", since)), f"all answer '{question}'")
        return self.said("answers", since)

    def agree(self, mode, limit):
        """Waits until all processes say themselves that they use these values."""
        eventually(
            lambda: set(self.ask(self.names, "values").values()) == {f"{mode} {limit}"},
            f"all processes use the mode {mode} and the limit {limit}",
        )

    def settle(self):
        """Waits until the cluster knows each running process, and all are healthy and up to date."""
        for name in self.names:
            self.ready(name)

        def settled():
            shown = self.confman("fleet", "/shop/mode", "--all", "--json", code=None)
            rows = shown.json()["processes"] if shown.code == 0 else []
            live = [(row["name"], row["healthy"], row["source"]) for row in rows if row["state"] == "live"]
            if sorted(row[0] for row in live) == sorted(self.names):
                if all(healthy and source in ("key", "default") for _, healthy, source in live):
                    return True
            self._over.wait(0.3)  # Each look costs a process and a listing.
            return False

        eventually(settled, f"{len(self.names)} processes are live, healthy and up to date")

    def leader(self):
        return self.members[self.confman.leader() - 1]

    def save_status(self):
        """Stores what the cluster knows beside the logs."""
        for command in ("status", "rollout", "fleet --all"):
            shown = self.confman(*command.split(), "--timeout", "5s", code=None)
            self.confman.file(f"{command.split()[0]}.txt", shown.out + shown.err)
