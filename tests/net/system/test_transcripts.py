"""Follows the transcripts of README.md and the manual as a user would, with an installed confman.

TEST_PREFIX names the installation.

A block after <!-- file: NAME --> is saved as NAME in a folder beside it. The `$ ` lines of the
```console blocks run in one shell. Each must succeed, and must print the lines that follow it, if there are
any. A command whose output shows a refusal or a rollback must exit with 1 instead. In the output, `...`
stands for any text, or for any lines if it is alone. Revisions, ids, times and sizes may differ.

    <!-- files from: PAGE -->   also saves the files of PAGE
    <!-- run: COMMAND -->       runs a command that the page does not show; see transcripts/setup.bash
    <!-- numbers vary -->       lets all numbers differ in the output of the next block
    <!-- from: PAGE -->         marks the next block as a quotation: PAGE must run the same steps

All pages with a `$ ` line are followed. Such a line outside a ```console block fails.

The pages' 127.0.0.1 is replaced by another loopback address, so that a developer's own cluster is not used.
"""

import os
import re
import select
import shlex
import shutil
import socket
import subprocess
import time
import zlib
from pathlib import Path

import pytest
from harness import ROOT, Wrong

PORTS = [7401, 7402, 7403]
FILE = re.compile(r'^<!-- file: (\S+) -->\n```\w*\n(.*?)^```$', re.MULTILINE | re.DOTALL)
FILES_FROM = re.compile(r'^<!-- files from: (\S+) -->$', re.MULTILINE)
BLOCK = re.compile(
    r'^<!-- run: ([^\n]+) -->$|^(?:<!-- (?:from: (\S+)|(numbers vary)) -->\n)?```console\n(.*?)^```$',
    re.MULTILINE | re.DOTALL,
)
STEP = re.compile(r'^\$ (.*)\n((?:(?!\$ ).*\n)*)', re.MULTILINE)
VARIES = re.compile(
    r'(?<=^revision )\d+|(?<=rollout )\d+|^\d+(?=  )'  # The first column of a table is a revision, too.
    r'|\b[0-9a-f]{16}\b|\b[\d-]{10}T[\d:]{8}Z|\b[\d.]+ ?(?:[KM]i)?B\b',
    re.MULTILINE,
)
FAILS = re.compile(r'^confman: (refused|rollout \d+ rolled back)', re.MULTILINE)
BUILDS = re.compile(r'(cmake|g\+\+|compile\w*)( |$)')
READS = re.compile(r'(cat|tail|grep|confman (check|history|leases|status))\b')
BUILD_SECONDS = 900  # The stage runs at the lowest priority, concurrently with other tests.
STEP_SECONDS = 120
NOT_APPLIED = 3  # This exit code of the command line says that a retry is safe.


class Shell:
    """A bash in a process group of its own, which also contains the servers that the page starts."""

    def __init__(self, process, directory, environment):
        self.process = process(
            'bash',
            '--norc',
            cwd=directory,
            environment=environment,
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
                raise Wrong(f'$ {command}\ndid not finish in {seconds} s; it printed {output!r}')
            more = self.process.stdout.read(65536)
            if not more:
                raise Wrong(f'$ {command}\nended the shell; it printed {output!r}')
            output += more
        text, status, _ = output.split(b'\0', 2)
        return int(status), text.decode(errors='replace')


def matches(expected, output, numbers_vary):
    def normal(text):
        text = VARIES.sub('N', text)
        text = re.sub(r'\d+', 'N', text) if numbers_vary else text
        return [' '.join(line.split()) + '\n' for line in text.strip().splitlines()]

    pattern = ''.join(
        r'(?:.*\n)*' if line == '...\n' else re.escape(line).replace(re.escape('...'), '.+')
        for line in normal(expected)
    )
    return not expected or re.fullmatch(pattern, ''.join(normal(output)))


def run_step(shell, command, expected, numbers_vary):
    """Waits for the servers where a person would, by repeating a command that has changed nothing."""
    deadline = time.monotonic() + STEP_SECONDS
    while True:
        status, output = shell.run(command, BUILD_SECONDS if BUILDS.match(command) else STEP_SECONDS)
        if status == bool(FAILS.search(expected)) and matches(expected, output, numbers_vary):
            print(f'$ {command}\n{output}', end='', flush=True)
            return
        repeatable = READS.match(command) or (command.startswith('confman ') and status == NOT_APPLIED)
        if not repeatable or time.monotonic() > deadline:
            raise Wrong(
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
    raise Wrong(f'the ports {PORTS} are in use on all addresses; stop the program that listens there')


def environment_for(prefix, address):
    pkg_config = [folder for folder, _, files in os.walk(prefix) if 'confman.pc' in files]
    return dict(
        PATH=f'{prefix}/bin:{os.environ["PATH"]}',
        CMAKE_PREFIX_PATH=prefix,
        PKG_CONFIG_PATH=':'.join(pkg_config),
        CONFMAN_ADDRESS=f'{address}:{PORTS[0]}',
        CONFMAN_TIMEOUT='60s',
    )


def read(page):
    return (ROOT / page).read_text(encoding='utf-8')


def pages_with_transcripts():
    paths = [ROOT / 'README.md', *sorted(ROOT.glob('docs/**/*.md')), *sorted(ROOT.glob('examples/**/*.md'))]
    return [str(path.relative_to(ROOT)) for path in paths if STEP.search(read(path))]


def steps_of(text):
    """Returns (command, output, whether numbers vary) for each step that runs."""
    steps = []
    for hidden, source, numbers_vary, block in BLOCK.findall(text):
        if hidden:
            steps.append((hidden, '', False))
        elif not source:
            steps += [(*step, bool(numbers_vary)) for step in STEP.findall(block)]
    return steps


def check_steps_that_do_not_run(text):
    if stray := STEP.search(BLOCK.sub('', text)):
        raise Wrong(f'$ {stray[1]}\nis never run; put it into a ```console block')
    for _, source, _, block in BLOCK.findall(text):
        for step in STEP.findall(block) if source else ():
            if step not in [original[:2] for original in steps_of(read(source))]:
                raise Wrong(f'$ {step[0]}\ndoes not run with this output in {source}')


@pytest.mark.skipif('TEST_PREFIX' not in os.environ, reason='TEST_PREFIX names no installation')
@pytest.mark.parametrize('page', pages_with_transcripts())
def test_transcript(page, process):
    prefix = os.path.abspath(os.environ['TEST_PREFIX'])
    directory = f'{prefix}-transcripts/{Path(page).stem}'
    shutil.rmtree(directory, ignore_errors=True)
    os.makedirs(directory)
    address = free_address(directory)
    text = read(page)
    check_steps_that_do_not_run(text)
    text += ''.join(
        file[0] + '\n' for other in FILES_FROM.findall(text) for file in FILE.finditer(read(other))
    )
    text = text.replace('127.0.0.1', address)
    text = text.replace('--confman-dev', f'--confman-dev --confman-listen {address}:{PORTS[0]}')
    files = FILE.findall(text)
    steps = steps_of(text)
    if not files or not any(expected for _, expected, _ in steps):
        raise Wrong('the page has no program, or no command with output')
    for name, content in files:
        with open(os.path.join(directory, name), 'w', encoding='utf-8') as file:
            file.write(content)
    shell = Shell(process, directory, environment_for(prefix, address))
    shell.run(shlex.join(['source', str(ROOT / 'tests/transcripts/setup.bash')]), STEP_SECONDS)
    for step in steps:
        run_step(shell, *step)
