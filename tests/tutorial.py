#!/usr/bin/env python3
"""Follows README.md and the tutorial as a user would, with an installed confman.

    tests/tutorial.py PREFIX DIRECTORY [PAGE...]

A block after <!-- file: NAME --> is saved as NAME in a folder below DIRECTORY. The `$ ` lines of the
```console blocks run in one shell. Each must succeed, and must print the lines that follow it, if there are
any. A command whose output begins with a refusal must exit with 1 instead. In the output
`...` stands for any text, and a revision stands for any revision.

The pages' 127.0.0.1 is replaced by another loopback address, so that a developer's own cluster is not used.
"""

import os
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import time
import zlib

PAGES = ['README.md', 'docs/start/tutorial.md']
PORTS = [7401, 7402, 7403]
FILE = re.compile(r'^<!-- file: (\S+) -->\n```\w*\n(.*?)^```$', re.MULTILINE | re.DOTALL)
CONSOLE = re.compile(r'^```console\n(.*?)^```$', re.MULTILINE | re.DOTALL)
STEP = re.compile(r'^\$ (.*)\n((?:(?!\$ ).*\n)*)', re.MULTILINE)
REVISION = re.compile(r'(?<=^revision )\d+|^\d+(?=  )', re.MULTILINE)  # also the first column of a table
BUILDS = re.compile(r'(cmake|g\+\+) ')
READS = re.compile(r'(cat|tail|grep|confman (check|history)) ')
BUILD_SECONDS = 900  # The stage runs at the lowest priority, concurrently with other tests.
STEP_SECONDS = 120
NOT_APPLIED = 3  # This exit code of the command line says that a retry is safe.


class Failure(Exception):
    pass


class Shell:
    """A bash in a process group of its own, which also contains the servers that the page starts."""

    def __init__(self, directory, environment):
        self.process = subprocess.Popen(
            ['bash', '--norc'],
            cwd=directory,
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            bufsize=0,
            start_new_session=True,
        )

    def run(self, command, seconds):
        """Returns the exit status and the output."""
        self.process.stdin.write(f'{{ {command}\n}} </dev/null; printf "\\0%d\\0" $?\n'.encode())
        deadline, output = time.monotonic() + seconds, b''
        while output.count(b'\0') < 2:
            if not select.select([self.process.stdout], [], [], max(0, deadline - time.monotonic()))[0]:
                raise Failure(f'$ {command}\ndid not finish in {seconds} s; it printed {output!r}')
            more = self.process.stdout.read(65536)
            if not more:
                raise Failure(f'$ {command}\nended the shell; it printed {output!r}')
            output += more
        text, status, _ = output.split(b'\0', 2)
        return int(status), text.decode(errors='replace')

    def close(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


def matches(expected, output):
    def normal(text):
        text = REVISION.sub('N', text)
        return [' '.join(line.split()) for line in text.strip().splitlines()]

    pattern = '\n'.join(re.escape(line).replace(re.escape('...'), '.+') for line in normal(expected))
    return not expected or re.fullmatch(pattern, '\n'.join(normal(output)))


def run_step(shell, command, expected):
    """Waits for the servers where a person would, by repeating a command that has changed nothing."""
    deadline = time.monotonic() + STEP_SECONDS
    while True:
        status, output = shell.run(command, BUILD_SECONDS if BUILDS.match(command) else STEP_SECONDS)
        if status == int(expected.startswith('confman: refused')) and matches(expected, output):
            print(f'$ {command}\n{output}', end='', flush=True)
            return
        repeatable = READS.match(command) or (command.startswith('confman ') and status == NOT_APPLIED)
        if not repeatable or time.monotonic() > deadline:
            raise Failure(
                f'$ {command}\nexited with {status} and printed:\n{output}The page shows:\n{expected}'
            )
        time.sleep(0.1)


def free_address(directory):
    """Prefers the same address in each run, so that ccache can reuse the compiled programs."""
    first = zlib.crc32(directory.encode())
    for number in range(first, first + 10):
        address = f'127.74.{number // 250 % 250}.{number % 250 + 1}'
        try:
            for port in PORTS:
                socket.create_server((address, port)).close()
            return address
        except OSError:
            continue
    raise Failure(f'the ports {PORTS} are in use on all addresses; stop the program that listens there')


def environment_for(prefix, address):
    environment = {name: value for name, value in os.environ.items() if not name.startswith('CONFMAN_')}
    pkg_config = [folder for folder, _, files in os.walk(prefix) if 'confman.pc' in files]
    environment.update(
        PATH=f'{prefix}/bin:{environment["PATH"]}',
        CMAKE_PREFIX_PATH=prefix,
        PKG_CONFIG_PATH=':'.join(pkg_config),
        CONFMAN_ADDRESS=f'{address}:{PORTS[0]}',
        CONFMAN_TIMEOUT='60s',
    )
    return environment


def follow(page, prefix, directory):
    shutil.rmtree(directory, ignore_errors=True)
    os.makedirs(directory)
    address = free_address(directory)
    with open(page, encoding='utf-8') as file:
        text = file.read().replace('127.0.0.1', address)
    text = text.replace('--confman-dev', f'--confman-dev --confman-listen {address}:{PORTS[0]}')
    files = FILE.findall(text)
    steps = [step for block in CONSOLE.findall(text) for step in STEP.findall(block)]
    if not files or not any(expected for _, expected in steps):
        raise Failure('the page has no program, or no command with output')
    for name, content in files:
        with open(os.path.join(directory, name), 'w', encoding='utf-8') as file:
            file.write(content)
    shell = Shell(directory, environment_for(prefix, address))
    try:
        for command, expected in steps:
            run_step(shell, command, expected)
    finally:
        shell.close()


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # The `finally` above then stops the servers.
    root = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    prefix, work = map(os.path.abspath, sys.argv[1:3])
    pages, failed = sys.argv[3:] or PAGES, 0
    for page in pages:
        directory = os.path.join(work, os.path.splitext(os.path.basename(page))[0])
        try:
            follow(os.path.join(root, page), prefix, directory)
        except Failure as failure:
            failed += 1
            print(f'error: {page}: {failure}\nThe files are in {directory}.')
    print(f'{len(pages) - failed} passed, {failed} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
