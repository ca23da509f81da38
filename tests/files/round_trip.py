#!/usr/bin/env python3
"""Imports and exports each file below a directory, and judges the results by the format's reference parser.

README.md in this directory describes the method.
"""

import argparse
import collections
import contextlib
import dataclasses
import itertools
import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / 'net/system'))
from compare_data import difference, json_name, same_in_json, stored_difference, without_tags
from reference_parsers import format_of, read_expected, read_with_all

SAME = 'same'
DIFFERENT = 'DIFFERENT'
FLAG_WORKS = 'flag works'
FLAG_FAILS = 'FLAG FAILS'
NO_FLAG = 'NO FLAG'
LIMIT = 'limit'
CRASH = 'CRASH'
LEFT_OUT = 'left out'
VERDICTS = (SAME, DIFFERENT, FLAG_WORKS, FLAG_FAILS, NO_FLAG, LIMIT, CRASH, LEFT_OUT)
TIMEOUT = 60  # seconds for one command


class Refused(Exception):
    """The import has failed with this message."""


class Crashed(Exception):
    """A command has hung, or a signal has ended it."""


@dataclasses.dataclass
class Imported:
    stored: dict  # The keys lack the prefix.
    exported: bytes
    export_error: str | None


def run(command, **options):
    try:
        done = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT, check=False, **options
        )
    except subprocess.TimeoutExpired as error:
        raise Crashed(error) from error
    message = done.stderr.decode(errors='replace').strip()
    if done.returncode < 0:
        raise Crashed(f'signal {-done.returncode}: {message}')
    return done.stdout, message if done.returncode else None


class CommandLine:
    """Imports each file into a new directory of the map, and exports that directory."""

    def __init__(self, program, environment, typed):
        self.program, self.environment, self.typed = program, environment, typed
        self.numbers = itertools.count(1)

    def confman(self, *words, cwd=None):
        return run([self.program, *words], env=self.environment, cwd=cwd)

    def __call__(self, path, format_name, flags):
        prefix = f'/dir{next(self.numbers)}/'
        words = itertools.chain.from_iterable(flags.items())
        _, error = self.confman('import', f'./{path.name}', prefix, '--yes', *words, cwd=path.parent)
        if error is not None:
            raise Refused(error)
        dump, _ = self.confman('export', prefix, '--format', 'dump')
        rows = map(json.loads, dump.splitlines())
        stored = {row['key'].removeprefix(prefix): row['value'] for row in rows if 'key' in row}
        typed = ['--typed'] if self.typed else []
        return Imported(stored, *self.confman('export', prefix, '--format', format_name, *typed))


def chosen(documents, flags):
    """Returns the data that an import with these flags must keep. Empty documents do not count."""
    documents = [document for document in documents if document is not None]
    if '--document' in flags:
        documents = documents[int(flags['--document']) - 1 :][:1]
    if not documents:
        return None if '--root' in flags else {}
    return documents[0] if len(documents) == 1 else documents


class Case:
    """A file, with what its reference parsers and its test suite say that it contains."""

    def __init__(self, path, format_name):
        self.path, self.format = path, format_name
        self.readings, self.errors = read_with_all(path.read_bytes(), format_name)
        self.expected = read_expected(path, format_name)
        if self.expected:  # A parser that fails a test of the suite cannot judge that file.
            self.readings = {
                parser: documents
                for parser, documents in self.readings.items()
                if not self.difference_from_expected(documents)
            }

    def difference_from_expected(self, documents):
        if self.format == 'toml':
            return difference(self.expected, documents)
        return difference(without_tags(documents), self.expected, same_in_json, json_name)

    def stored_problem(self, stored, flags):
        problems = []
        for parser, documents in ({'the suite': self.expected} if self.expected else self.readings).items():
            data = without_tags(chosen(documents, flags))
            if not isinstance(data, dict):
                data = {flags.get('--root', ''): data}
            typed = not self.expected or self.format == 'toml'
            if not (found := stored_difference(data, stored, self.format, typed)):
                return None
            problems.append(f'stored, by {parser}: {found}')
        return '; '.join(problems)

    def export_problem(self, exported, flags):
        again, errors = read_with_all(exported, self.format)
        if not self.readings:
            found = [self.difference_from_expected(documents) for documents in again.values()]
            return None if None in found else f'export, compared with the suite: {found or errors}'
        problems = {}
        for parser, documents in self.readings.items():
            root = {'--root': ''} if '--root' in flags else {}
            found = errors.get(parser) or difference(chosen(documents, flags), chosen(again[parser], root))
            problems[parser] = found and f'export, by {parser}: {found}'
        if self.format == 'ini' and None in problems.values():
            return None  # INI files differ in whether they have comments after values.
        if self.format == 'env':
            return problems['python-dotenv']
        return next(filter(None, problems.values()), None)

    def problem(self, imported, flags):
        if found := self.stored_problem(imported.stored, flags):
            return found
        if imported.export_error is not None:
            return f'the export fails: {imported.export_error}'
        return self.export_problem(imported.exported, flags)

    def offered_flags(self, message):
        """Yields each flag that a message names, with each value that a user might give it."""
        values = {'--document': '1', '--root': 'root', '--format': self.format, '--encoding': 'latin1'}
        offers = [(flag, value) for flag, value in values.items() if flag in message]
        for rest in re.findall(r'--dialect\b(.*)', message):
            offers += [('--dialect', word) for word in re.findall(r'\w+(?:[-.]\w+)*', rest)]
        return list(dict.fromkeys(offers))

    def follow_advice(self, convert, message, flags):
        """Yields the flags and the problem, if any, of each import that the message's advice leads to."""
        for flag, value in self.offered_flags(message):
            if flag not in flags:
                more = {**flags, flag: value}
                try:
                    yield more, self.problem(convert(self.path, self.format, more), more)
                except Refused as refusal:
                    yield from self.follow_advice(convert, str(refusal), more)

    def problem_of_later_documents(self, convert, flags):
        count = max(sum(document is not None for document in found) for found in self.readings.values())
        for number in range(2, count + 1):
            more = {**flags, '--document': str(number)}
            try:
                problems = [self.problem(convert(self.path, self.format, more), more)]
            except Refused as refusal:
                advised = self.follow_advice(convert, str(refusal), more)
                problems = [found for _, found in advised] or [str(refusal)]
            if all(problems):
                return f'document {number}: {problems[0]}'
        return None

    def judge(self, convert, limits):
        """Returns the verdict and its explanation."""
        if not self.readings and not self.expected:
            return LEFT_OUT, next(iter(self.errors.values()))
        try:
            found = self.problem(convert(self.path, self.format, {}), {})
            return (DIFFERENT, found) if found else (SAME, '')
        except Refused as refusal:
            message = str(refusal)
        attempts = []
        for flags, found in self.follow_advice(convert, message, {}):
            words = ' '.join(itertools.chain.from_iterable(flags.items()))
            if not found and '--document' in flags and self.readings:
                found = self.problem_of_later_documents(convert, flags)
            if not found:
                return FLAG_WORKS, f'{words}, after: {message}'
            attempts.append(f'with {words}: {found}')
        if not attempts and any(re.search(limit, message) for limit in limits):
            return LIMIT, message
        return FLAG_FAILS if self.offered_flags(message) else NO_FLAG, '\n'.join([*attempts, message])


def print_table(counts):
    print(f'\n{"format":<11}' + ''.join(f'{verdict:>12}' for verdict in VERDICTS))
    for name, row in counts.items():
        print(f'{name:<11}' + ''.join(f'{row[verdict]:>12}' for verdict in VERDICTS))


def judge_directory(convert, options):
    """Prints the report, and returns the exit code."""
    counts = collections.defaultdict(collections.Counter)
    paths = [options.directory] if options.directory.is_file() else sorted(options.directory.rglob('*'))
    for path in filter(Path.is_file, paths):
        format_name = format_of(path.name, path.read_bytes())
        if not format_name or (options.only and format_name not in options.only):
            continue
        try:
            verdict, explanation = Case(path.absolute(), format_name).judge(convert, options.limit)
        except Crashed as crash:
            verdict, explanation = CRASH, str(crash)
        counts[format_name][verdict] += 1
        if verdict != SAME:
            print(f'{verdict}: {path}', *explanation.splitlines()[:5], sep='\n    ', flush=True)
    total = sum(counts.values(), collections.Counter())
    print_table({**dict(sorted(counts.items())), 'all': total})
    judged, imported = total.total() - total[LEFT_OUT], total[SAME] + total[DIFFERENT]
    if not judged:
        sys.exit(f'error: {options.directory} has no file that a reference parser accepts.')
    print(f'\n{imported} of {judged} files ({100 * imported / judged:.1f} %) import without a flag.')
    failures = sum(total[verdict] for verdict in (DIFFERENT, FLAG_FAILS, NO_FLAG, CRASH))
    passed = not failures and 100 * imported >= options.minimum * judged
    print('passed' if passed else f'FAILED: {failures} files fail, and {options.minimum:g} % must import.')
    return 0 if passed else 1


def argument_parser():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('program', type=Path, help='the program confman')
    parser.add_argument('directory', type=Path, help='a directory of configuration files, or one file')
    parser.add_argument('--build', type=Path, help="the build with confman_cli_host (default: the program's)")
    parser.add_argument('--only', action='append', metavar='FORMAT', help='judge only this format')
    parser.add_argument('--untyped', action='store_true', help='export without --typed')
    parser.add_argument(
        '--minimum', type=float, default=98, metavar='PERCENT', help='the share that must need no flag (98)'
    )
    parser.add_argument(
        '--limit', action='append', default=[], metavar='REGEX', help='accept refusals with this message'
    )
    return parser


@contextlib.contextmanager
def one_member(build):
    """Runs a cluster on loopback, and yields the environment that directs the command line to it."""
    from harness import HostCluster  # Importing it reserves ports.

    with tempfile.TemporaryDirectory() as scratch, HostCluster(build, scratch, nodes=(1,)) as cluster:
        yield cluster.start().environment


def main():
    options = argument_parser().parse_args()
    program = options.program.resolve()
    build = (options.build or program / '../../..').resolve()
    for needed in (program, build / 'tests/confman_cli_host'):
        if not needed.is_file():
            sys.exit(f'error: {needed} is missing. Build the targets confman_cli and confman_cli_host.')
    with one_member(build) as environment:
        command_line = CommandLine(program, environment, typed=not options.untyped)
        if (error := command_line.confman('put', '/started', 'true')[1]) is not None:
            sys.exit(f'error: the cluster has not started: {error}')
        return judge_directory(command_line, options)


if __name__ == '__main__':
    sys.exit(main())
