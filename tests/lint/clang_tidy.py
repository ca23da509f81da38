#!/usr/bin/env python3
"""Runs clang-tidy on the whole library, and on the other C++ lines that are new since release 0.2.0.

BUILD must be configured with all optional parts, as the presets do, but it need not be built. The script
writes its translation units to BUILD/clang-tidy. JOBS sets the number of processes.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path

sys.dont_write_bytecode = True
from changes import BASE, MAX_NEW_COMMITS, ROOT, base_of_new_code, changes_since, current_files
from units import Database, Unit, plan_units

CLANG_TIDY, CLANG = 'clang-tidy-22', 'clang++-22'
CPP = ('.cpp', '.hpp', '.ipp', '.h', '.c')
LIBRARY = ('src/', 'include/')
# With its default of 225,000 nodes for each function, the analyzer takes three hours on two cores.
SHALLOW_ANALYSIS, DEEP_ANALYSIS = 'mode=shallow,max-nodes=1000', 'mode=deep,max-nodes=15000'
# On long paths, the analyzer loses track of std::function's storage and of atomic reference counts, and
# reports them as leaks. The shallow analysis and LeakSanitizer still look for leaks.
DEEP_CHECKS = '--checks=-clang-analyzer-cplusplus.NewDeleteLeaks'
SHIMS = Path(__file__).resolve().parent / 'shims'
UNIT_TIMEOUT_S = 3600

# Every other selected file must compile in some unit.
NOT_CHECKED = {
    'tests/lint/shims/*': 'it stands in for a header of another library',
    'compat/*': 'it only includes another header',
    '*_windows.?pp': 'it needs the headers of Windows',
    'include/*/windows*.?pp': 'it needs the headers of Windows',
    'tests/net/threads/exit*.cpp': 'it is part of a test of a Windows DLL',
    '*_macos.?pp': 'it needs the headers of macOS',
    'examples/metrics/with_opentelemetry.cpp': 'Debian 12 has no package of OpenTelemetry',
    'tests/consumer/packaged/fmt_library.cpp': 'it needs a newer fmt than that of Debian 12',
    'tests/mutants/mutant_switch.hpp': 'it includes a file that only tests/mutants.sh generates',
}

# The analyzer skips headers, unless a file named UnifiedSource* includes them directly and their names end
# like those of sources. A virtual file system therefore gives headers a second name with a suffix.
# .clang-tidy still counts .cc as a header. An .ipp file is none, because it may define functions.
ALIASES = {'.h': '.cc', '.hpp': '.cc', '.ipp': '.cxx'}

# Since version 19, clang rejects this unused line of RapidJSON 1.1.0, so the virtual file system omits it.
RAPIDJSON = Path('/usr/include/rapidjson/document.h')
RAPIDJSON_FAULT = re.compile(r'GenericStringRef& operator=\(.*length = rhs.length; \}')

CODE = re.compile(r'^(?!$|//|#include|#pragma once)', re.MULTILINE)
DIAGNOSTIC = re.compile(r'^(?:(\S.*?):(\d+):\d+: )?(warning|error|note): (.*)$', re.MULTILINE)


@dataclass
class Diagnostic:
    message: str
    is_error: bool  # The compiler has rejected the code.
    places: list  # These are the (path, line) of the message and its notes, as far as they are ours.
    text: str


def select(root, base):
    """Maps each file to check to the lines whose findings count. None stands for all lines."""
    changed = changes_since(root, base, CPP)
    selected = {path: None if change.added else change.lines for path, change in changed.items()}
    return selected | {path: None for path in current_files(root, CPP) if path.startswith(LIBRARY)}


def select_new(root, base):
    """Selects the files that have changed since `base`, except for those that only include others."""
    changed = changes_since(root, base, CPP)
    return {
        path: None if change.added or path.startswith(LIBRARY) else change.lines
        for path, change in changed.items()
        if CODE.search((root / path).read_text())
    }


def is_selected(selected, path, line):
    return path in selected and (selected[path] is None or line in selected[path])


class Linter:
    def __init__(self, root, build, deep):
        self.root, self.deep = root, deep
        self.database = Database(root, build)
        self.work = build / 'clang-tidy'
        shutil.rmtree(self.work, ignore_errors=True)
        self.work.mkdir()
        self.replacements = {}
        if RAPIDJSON.exists():
            self.replacements[RAPIDJSON] = self.work / RAPIDJSON.name
            self.replacements[RAPIDJSON].write_text(RAPIDJSON_FAULT.sub('', RAPIDJSON.read_text()))

    def flags(self, unit):
        flags = ['-std=c++20', '-w', '-ferror-limit=0', f'-isystem{SHIMS}', *unit.macros]
        # Asio 1.22 does not detect that clang has coroutines.
        flags += ['-DASIO_HAS_CO_AWAIT=1', '-DASIO_HAS_STD_COROUTINE=1']
        if not unit.sources[0].path.startswith(LIBRARY):
            # clang-tidy skips system headers, and the library's own units check these.
            flags += ['--system-header-prefix=confman/', f'--system-header-prefix={self.root}/include/']
        return [*flags, *self.database.directories]

    def own_path(self, name):
        path = Path(os.path.normpath(re.sub(r'\.(cc|cxx)$', '', name)))
        return str(path.relative_to(self.root)) if path.is_relative_to(self.root) else None

    def find_headers(self, unit):
        """Lists our headers in the order in which the preprocessor finishes them."""
        command = [CLANG, *self.flags(unit), '-M', '-MG', '-H', '-xc++', '-']
        run = subprocess.run(command, input=unit.text()[0], capture_output=True, text=True, check=False)
        unfinished = []
        for dots, name in [*re.findall(r'^(\.+) (.*)$', run.stderr, re.MULTILINE), ('.', '')]:
            while len(unfinished) >= len(dots):
                if (path := unfinished.pop()) and path not in unit.headers:
                    unit.headers.append(path)
            unfinished.append(self.own_path(name))

    def prepare(self, units, headers, apply=map):
        """Moves each of the headers to the first unit that includes it, for analysis."""
        list(apply(self.find_headers, units))
        for unit in units:
            unit.analyzed = [path for path in unit.headers if path in headers]
            headers.difference_update(unit.analyzed)
        return units

    def plan(self, paths, pool):
        """Returns units that contain all paths. One unit analyzes each header."""
        units, library = [], {path for path in paths if path.startswith(LIBRARY)}
        for part in (library, set(paths) - library):
            headers = {path for path in part if not path.endswith('.cpp')}
            units += self.prepare(plan_units(self.root, self.database, part - headers), headers, pool.map)
            # No selected source includes the remaining headers.
            units += self.prepare(plan_units(self.root, self.database, headers), headers, pool.map)
        return sorted(units, key=lambda unit: -unit.size() - 150 * len(unit.analyzed))

    def run(self, *arguments):
        command = [CLANG_TIDY, '--quiet', f'--config-file={self.root}/.clang-tidy', '--warnings-as-errors=-*']
        command += ['--use-color=false', *arguments]
        return subprocess.run(command, capture_output=True, text=True, check=False, timeout=UNIT_TIMEOUT_S)

    def run_tool(self, unit):
        directory = Path(tempfile.mkdtemp(dir=self.work))
        main, overlay = directory / 'UnifiedSource.cpp', directory / 'overlay.json'
        aliases = {
            self.root / (path + ALIASES[Path(path).suffix]): self.root / path for path in unit.analyzed
        }
        files = [
            {'type': 'file', 'name': str(name), 'external-contents': str(path)}
            for name, path in (aliases | self.replacements).items()
        ]
        overlay.write_text(json.dumps({'version': 0, 'use-external-names': False, 'roots': files}))
        text, origins = unit.text(aliases)
        main.write_text(text)
        checks, analysis = ([DEEP_CHECKS], DEEP_ANALYSIS) if self.deep else ([], SHALLOW_ANALYSIS)
        flags = [*self.flags(unit), '-Xclang', '-analyzer-config', '-Xclang', analysis]
        run = self.run(*checks, f'--vfsoverlay={overlay}', str(main), '--', *flags)
        diagnostics = self.parse(run.stdout, str(main), origins)
        if run.returncode != 0 and not any(diagnostic.is_error for diagnostic in diagnostics):
            message = f'error: {CLANG_TIDY} ended with status {run.returncode}:\n{run.stderr[-2000:]}'
            diagnostics.append(Diagnostic(message, True, [], message))
        return diagnostics

    def check_c(self, path):
        """Returns the diagnostics and the covered files of a C source, which is quick to check alone."""
        run = self.run(str(self.root / path), '--', '-std=c99', f'-I{self.root}/include')
        return self.parse(run.stdout, '', []), {path} if run.returncode == 0 else set()

    def parse(self, output, main, origins):
        diagnostics = []
        for name, line, kind, message in DIAGNOSTIC.findall(output):
            if name == main:
                place = origins[min(int(line), len(origins)) - 1]
            else:
                place = (path, int(line)) if (path := self.own_path(name)) else None
            text = '{}:{}: '.format(*(place or (name, line)))
            if kind != 'note':
                diagnostics.append(Diagnostic(message, kind == 'error', [], f'{text}error: {message}'))
            else:
                diagnostics[-1].text += f'\n  {text}note: {message}'
            diagnostics[-1].places += [place] if place else []
        return diagnostics

    def check(self, unit):
        """Returns the diagnostics and the covered files. A unit that does not compile is split."""
        start = time.monotonic()
        diagnostics = self.run_tool(unit)
        print(f'{time.monotonic() - start:4.0f} s  {unit.name()}', flush=True)
        errors = [diagnostic for diagnostic in diagnostics if diagnostic.is_error]
        if not errors:
            return diagnostics, {source.path for source in unit.sources} | set(unit.headers)
        if len(unit.sources) == 1:
            return errors, set()
        blamed = {error.places[0][0] for error in errors if error.places}
        first = [source for source in unit.sources if source.path in blamed]
        if len(first) in (0, len(unit.sources)):
            first = unit.sources[: len(unit.sources) // 2]
        print(f'The unit is split, which takes longer, because of: {errors[0].text.replace("error: ", "")}')
        rest = [source for source in unit.sources if source not in first]
        diagnostics, covered = [], set()
        for part in self.prepare([Unit(unit.macros, rest), Unit(unit.macros, first)], set(unit.analyzed)):
            more_diagnostics, more_covered = self.check(part)
            diagnostics += more_diagnostics
            covered |= more_covered
        return diagnostics, covered


def lint(root, build, selected, deep=False):
    """Returns the messages about each selected file. A file that has passed has none."""
    messages = {}
    for path in sorted(selected):
        if reason := next((why for pattern, why in NOT_CHECKED.items() if fnmatch(path, pattern)), None):
            print(f'{path} is not checked, because {reason}')
        else:
            messages[path] = {}
    linter, uncovered = Linter(root, build, deep), set(messages)
    with ThreadPoolExecutor(int(os.environ.get('JOBS') or os.cpu_count())) as pool:
        in_c = [path for path in messages if path.endswith('.c')]
        units = linter.plan([path for path in messages if path not in in_c], pool)
        for diagnostics, covered in [*pool.map(linter.check, units), *pool.map(linter.check_c, in_c)]:
            uncovered -= covered
            for diagnostic in diagnostics:
                path, line = diagnostic.places[0] if diagnostic.places else ('', 0)
                if diagnostic.is_error or is_selected(selected, path, line):
                    messages.setdefault(path, {}).setdefault((line, diagnostic.message), diagnostic.text)
    for path in uncovered:
        messages[path][0, ''] = (
            f'{path}:1: error: no translation unit that compiles contains this file. Fix the errors, '
            'or add the file to NOT_CHECKED in tests/lint/clang_tidy.py if it is for another platform.'
        )
    return {path: [found[key] for key in sorted(found)] for path, found in messages.items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', metavar='BUILD', type=Path, help='the directory of compile_commands.json')
    parser.add_argument('paths', metavar='PATH', nargs='*', type=Path, help='check only files at these paths')
    parser.add_argument('--deep', action='store_true', help='let the static analyzer follow longer paths')
    parser.add_argument(
        '--new', action='store_true', help=f'check only the last {MAX_NEW_COMMITS} commits since the release'
    )
    parser.add_argument('--since', metavar='COMMIT', help='compare with this commit instead')
    arguments = parser.parse_intermixed_args()
    if arguments.new:
        selected = select_new(ROOT, arguments.since or base_of_new_code(ROOT))
    else:
        selected = select(ROOT, arguments.since or BASE)
    for tool in (CLANG_TIDY, CLANG):
        if not shutil.which(tool):
            sys.exit(f'error: {tool} is missing. On Debian 12, run: apt-get install clang-tidy-22 clang-22')
    if arguments.paths:
        wanted = [path.resolve() for path in arguments.paths]
        selected = {
            path: selected[path] for path in selected if any(map((ROOT / path).is_relative_to, wanted))
        }
        if not selected:
            sys.exit('error: these paths contain neither library files nor changed C++ files')
    messages = lint(ROOT, arguments.build.resolve(), selected, arguments.deep)
    for path in sorted(messages):
        for message in messages[path]:
            print(message)
    failed = sum(bool(found) for found in messages.values())
    print(f'clang-tidy took {os.times().children_user + os.times().children_system:.0f} s of processor time')
    print(f'{len(messages) - failed} passed, {failed} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
