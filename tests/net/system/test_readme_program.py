#!/usr/bin/env python3
"""Runs a program as three members, and changes its setting before and after the leader is killed.

    tests/net/three_processes.py CONFMAN PROGRAM

CONFMAN is the command line. PROGRAM takes the flags --confman-NAME, declares /billing/workers with the
default 4, and prints "N workers" at its start and after each change.
"""

import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / 'lib'))
sys.path.append(str(Path(__file__).resolve().parent / 'faults'))
from place import place
from ports import free_ports

PATIENCE = 60  # seconds for each step
RETRY = (3, 4)  # With these exit codes the request was not done, or its outcome is unknown.
# The variables of a developer's shell could name a real cluster.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith('CONFMAN_')}


class Cluster:
    def __init__(self, confman, folder):
        self.confman, self.folder = confman, folder
        self.addresses = ','.join(f'127.0.0.1:{port}' for port in free_ports(3))
        self.running = {}

    def log(self, member):
        return self.folder / f'{member}.log'

    def start(self, program, member):
        flags = {'members': self.addresses, 'id': member, 'directory': self.folder / f'data-{member}'}
        with self.log(member).open('wb') as log:
            self.running[member] = subprocess.Popen(
                [program, *(f'--confman-{name}={value}' for name, value in flags.items())],
                env=ENVIRONMENT,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def wait_until(self, what, condition):
        deadline = time.monotonic() + PATIENCE
        while not (result := condition()):
            for member, process in self.running.items():
                if process.poll() is not None:
                    sys.exit(f'error: member {member} ended with status {process.returncode}')
            if time.monotonic() > deadline:
                sys.exit(f'error: waited {PATIENCE} s for {what}')
            time.sleep(0.05)
        return result

    def command(self, *words):
        """Returns the JSON output of the command line."""

        def attempt():
            run = subprocess.run(
                [self.confman, *words, '--json', '--address', self.addresses],
                env=ENVIRONMENT,
                stdout=subprocess.PIPE,
                timeout=PATIENCE,
                check=False,
            )
            if run.returncode not in (0, *RETRY):
                sys.exit(f'error: confman {" ".join(words)} ended with status {run.returncode}: {run.stdout}')
            return run.returncode == 0 and json.loads(run.stdout)

        return self.wait_until(f'confman {" ".join(words)}', attempt)

    def leader(self):
        return self.wait_until('a leader', lambda: self.command('status')['leader'])

    def expect(self, workers):
        def printed(member):
            return re.search(rf'\b{workers} workers\b', self.log(member).read_text(errors='replace'))

        self.wait_until(f'"{workers} workers"', lambda: all(map(printed, self.running)))
        print(f'members {list(self.running)} printed "{workers} workers"')

    def change(self, workers):
        self.command('put', '/billing/workers', str(workers))
        self.expect(workers)

    def end(self, member, how):
        self.running[member].send_signal(how)
        status = self.running[member].wait(PATIENCE)
        del self.running[member]
        return status


def exercise(cluster, program):
    for member in (1, 2, 3):
        cluster.start(program, member)
    cluster.expect(4)
    cluster.change(16)
    cluster.end(cluster.leader(), signal.SIGKILL)
    cluster.change(9)
    for member in list(cluster.running):
        if (status := cluster.end(member, signal.SIGTERM)) not in (0, -signal.SIGTERM):
            sys.exit(f'error: member {member} ended with status {status} after SIGTERM')


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit('error: terminated'))  # The members must end too.
    with tempfile.TemporaryDirectory(dir=place()) as folder:
        cluster = Cluster(sys.argv[1], Path(folder))
        try:
            exercise(cluster, sys.argv[2])
        finally:
            for member in list(cluster.running):
                cluster.end(member, signal.SIGKILL)
            for log in sorted(cluster.folder.glob('*.log')):
                print(f'--- member {log.stem}\n{log.read_text(errors="replace")}', end='')


if __name__ == '__main__':
    main()
