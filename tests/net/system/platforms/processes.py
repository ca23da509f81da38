"""The processes of test_mixed.py: how they are started, asked and ended."""

import itertools
import queue
import shlex
import subprocess
import threading
import time
import urllib.parse

from harness import Wrong, eventually
from harness import free_address as new_address  # noqa: F401
from harness import require as expect

PATIENCE = 60  # seconds, as in member.cpp


class Refused(Wrong):
    """A call has ended with an error."""

    def __init__(self, code, text):
        super().__init__(text)
        self.code = code


def expect_equal(found, wanted, what):
    if found == wanted:
        return
    if isinstance(found, dict):
        key = min(k for k in {*found, *wanted} if found.get(k) != wanted.get(k))
        what, found, wanted = f"{what}, key {key[:60]}", found.get(key), wanted.get(key)
    elif isinstance(found, list):
        found, wanted = next(pair for pair in itertools.zip_longest(found, wanted) if pair[0] != pair[1])
    raise Wrong(f"{what}: {found!r:.300} instead of {wanted!r:.300}")


def expect_refusal(code, call, *words):
    try:
        call(*words)
    except Refused as error:
        expect(error.code == code, f"{error}, instead of {code}")
    else:
        raise Wrong(f"{words!r:.200} succeeded, instead of {code}")


def wait_for(what, ready):
    return eventually(ready, what, PATIENCE)


def again_after(codes, call, *words):
    """Repeats a call for as long as it ends with one of these errors."""
    end = time.monotonic() + PATIENCE
    while True:
        try:
            return call(*words)
        except Refused as error:
            if error.code not in codes or time.monotonic() > end:
                raise
            time.sleep(0.1)


class Platform:
    def __init__(self, argument):
        self.name, _, command = argument.partition("=")
        self.command = shlex.split(command)
        self.system = self.zstd = None  # its member tells them
        if not self.command:
            raise ValueError(argument)

    def path(self, path):
        """As a user of that platform writes it. Wine has this machine's root as the drive Z."""
        return "Z:" + path.replace("/", "\\") if self.system == "windows" else path


def last_line(name):
    with open(name, encoding="utf-8", errors="replace") as file:
        return (file.read().strip().splitlines() or [""])[-1][:300]


def encode(word):
    word = word if isinstance(word, bytes) else str(word).encode()
    return urllib.parse.quote_from_bytes(word) or "%"


class Process:
    """A confman_platform_member. Its parts are called as process.member("put", key, value)."""

    def __init__(self, run, platform):
        self.platform = platform
        self.child, self.log = run.start(platform.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.lock = threading.Lock()
        self.lines = queue.SimpleQueue()
        threading.Thread(target=self.read, daemon=True).start()
        self.member, self.host = Part(self, "member"), Part(self, "host")
        self.client, self.reader = Part(self, "client"), Part(self, "reader")

    def read(self):
        with self.child.stdout as lines:
            for line in lines:
                self.lines.put(line if line.endswith(b"\n") else b"")
        self.lines.put(b"")

    def ask(self, *words):
        """Returns the words of the answer, as bytes."""
        what = f"{self.platform.name}: " + " ".join(map(encode, words[:2]))
        with self.lock:
            try:
                self.child.stdin.write(" ".join(map(encode, words)).encode() + b"\n")
                self.child.stdin.flush()
                line = self.lines.get(timeout=2 * PATIENCE)
            except queue.Empty:
                raise Wrong(f"{what}: no answer; its last event: {last_line(self.log)}") from None
            except OSError:
                line = b""
        if not line:
            self.lines.put(b"")  # for the next thread that waits
            raise Wrong(f"{what}: it has ended with status {self.child.wait()}: {last_line(self.log)}")
        first, *rest = (b"" if w == b"%" else urllib.parse.unquote_to_bytes(w) for w in line.split())
        if first == b"error":
            raise Refused(rest[0].decode(), f"{what}: {rest[1].decode(errors='replace')}")
        expect(first == b"ok", f"{what}: the answer is {line[:200]}")
        return rest

    def kill(self):
        self.child.end()

    def finish(self):
        """Ends its input: it destroys what is open, and returns from main()."""
        self.child.stdin.close()
        wait_for(f"the end of a process on {self.platform.name}", lambda: self.child.poll() is not None)
        expect(self.child.returncode == 0,
               f"{self.platform.name} has ended with status {self.child.returncode}: {last_line(self.log)}")


class Part:
    def __init__(self, process, kind):
        self.process, self.kind = process, kind

    def __call__(self, *words):
        return self.process.ask(self.kind, *words)

    def __str__(self):
        return f"the {self.kind} on {self.process.platform.name}"

    def number(self, *words):
        return int(self(*words)[0])

    def open(self, *words):
        # Wine's server frees the locks and ports of a killed process a moment after its end.
        again_after({"directory_in_use", "address_in_use"}, self, "open", *words)


def member_words(platform, cluster, self, directory, addresses, election_ms, join=False, compress=False):
    """The words that options_of() in member.cpp reads."""
    return [cluster, self, platform.path(directory), int(join), int(compress), election_ms,
            *itertools.chain(*addresses.items())]
