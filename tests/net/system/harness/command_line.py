"""The command line, as scripts and people at a terminal run it."""

import contextlib
import json
import os
import pty
import select
import termios

from .checks import PATIENCE, equal, require
from .process import Process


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
        streams = {"stdin": slave, "stdout": slave, "stderr": slave}
        self.process = Process(
            ["setsid", "--ctty", *command], environment=environment, cwd=directory, **streams
        )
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
