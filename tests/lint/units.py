"""Joins sources into large translation units, because most of clang-tidy's time goes into shared headers.

A unit contains the text of its sources, because several checks look only at the main file. The sources of
different programs declare the same names, so each source gets a namespace of its own where that is possible.
Other sources share a unit only if their names differ.
"""

import json
import os
import re
import shlex
import sys
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path

MAX_LINES = 16000  # Smaller units parse the headers more often; larger ones leave processors idle.

# The projects in these places have no entry in the compilation database. None removes a macro.
MACROS_OF_OTHER_PROJECTS = {
    'tests/consumer/header_only/*': {'CONFMAN_COMPILED': None},
    'tests/promises/api/headers_alone.cpp': {'CONFMAN_COMPILED': None},
    'tests/promises/*_data.cpp': {'THIS_FILE': '__FILE__'},
}

QUOTED_INCLUDE = re.compile(r'^#\s*include\s*"([^"]+)"', re.MULTILINE)
# clang-format starts every declaration at namespace scope in the first column.
DECLARED_NAME = re.compile(r'(?!using namespace|[A-Z_]+\()\w[^=({;]*?(?<![:\w])(\w+) ?(?:[=({;\[]|: |final )')
# These constructs change their meaning or do not compile inside another namespace.
NEEDS_GLOBAL_SCOPE = re.compile(
    r'^(namespace [\w:]+ \{|template <>|template (class|struct)|extern "C"|\w[^=(\n]*::~?\w+\(.*[^;]$'
    r'|\w[^=(\n]*operator (new|delete))',
    re.MULTILINE,
)


class Database:
    """Holds the macros and include directories of a build. It drops all other compiler flags."""

    def __init__(self, root, build):
        self.root = root
        self.macros, self.directories, self.entries = {}, {f'-I{root}/include': None}, {}
        try:
            entries = json.loads((build / 'compile_commands.json').read_text())
        except FileNotFoundError:
            sys.exit(f'error: {build} has no compile_commands.json. Configure it: cmake --preset release')
        for entry in entries:
            self.add(entry, build)
        # Macros that configure the library must agree within a unit. All others can be defined everywhere.
        library = ''.join(path.read_text() for path in (root / 'include').rglob('*pp'))
        self.switches = set(re.findall(r'\bCONFMAN_\w+', library)) | {'FMT_HEADER_ONLY'}
        self.default = next(
            (macros for path, macros in self.entries.items() if path.startswith('src/')), None
        )
        if self.default is None:
            sys.exit(f'error: {build} is not a build of {root}. Configure one: cmake --preset release')

    def add(self, entry, build):
        macros = {}
        words = iter(entry.get('arguments') or shlex.split(entry['command']))
        for word in words:
            if word.startswith('-D') and word != '-DNDEBUG':
                name, _, value = word[2:].partition('=')
                macros[name] = value or '1'
            elif option := re.match(r'-I|-isystem', word):
                directory = Path(entry['directory'], word[option.end() :] or next(words)).resolve()
                self.directories[f'{option[0]}{directory}'] = None
        self.macros = macros | self.macros
        sources = [Path(entry['directory'], entry['file']).resolve()]
        if sources[0].is_relative_to(build) and sources[0].exists():  # It may be a unity batch.
            sources = [sources[0].parent / name for name in QUOTED_INCLUDE.findall(sources[0].read_text())]
        for source in sources:
            self.entries.setdefault(os.path.relpath(source.resolve(), self.root), macros)

    def macro_flags(self, path):
        own = self.entries.get(path, self.default)
        macros = {name: value for name, value in self.macros.items() if name not in self.switches}
        macros |= {name: value for name, value in own.items() if name in self.switches}
        for pattern, more in MACROS_OF_OTHER_PROJECTS.items():
            macros |= {name: value for name, value in more.items() if value or fnmatch(path, pattern)}
        return tuple(f'-D{name}={value}' for name, value in sorted(macros.items()) if value is not None)


class Source:
    def __init__(self, root, path):
        self.path = path
        self.is_header = not path.endswith('.cpp')
        file = root / path

        def absolute(include):
            beside = file.parent / include[1]
            return f'#include "{beside.resolve()}"' if beside.is_file() else include[0]

        text = f'#include "{file}"' if self.is_header else file.read_text()
        self.lines = QUOTED_INCLUDE.sub(absolute, text).split('\n')
        self.body = self.end_of_includes()
        # A macro that configures a header has no effect if another source has included that header.
        self.alone = any(line.startswith('#define') for line in self.lines[: self.body])
        self.wrapped = not NEEDS_GLOBAL_SCOPE.search(text)
        self.names = set() if self.wrapped else self.declared_names()

    def end_of_includes(self):
        end, depth, pending = 0, 0, False
        for number, line in enumerate(self.lines, 1):
            depth += line.startswith('#if') - line.startswith('#endif')
            pending |= line.startswith('#include')
            if pending and depth == 0:
                end, pending = number, False
        return end

    def declared_names(self):
        names, scopes = set(), []
        for line in self.lines:
            if opened := re.fullmatch(r'namespace ?([\w:]*) \{', line):
                scopes.append(opened[1])
            elif line.startswith('}  // namespace'):
                scopes = scopes[:-1]
            elif declared := DECLARED_NAME.match(line):
                names.add('::'.join([*filter(None, scopes), declared[1]]))
        return names


@dataclass
class Unit:
    macros: tuple
    sources: list = field(default_factory=list)
    headers: list = field(default_factory=list)  # The unit includes these, each after its own includes.
    analyzed: list = field(default_factory=list)  # The analyzer starts at the functions of these headers.

    def size(self):
        return sum(len(source.lines) for source in self.sources)

    def accepts(self, source):
        return self.size() + len(source.lines) <= MAX_LINES and not any(
            source.alone or other.alone or source.names & other.names for other in self.sources
        )

    def name(self):
        more = len(self.sources) - 1
        return self.sources[0].path + (f' and {more} more' if more else '')

    def text(self, first_includes=()):
        """Returns the unit's text, and the (path, line) from which each of its lines comes, or None."""
        lines = [(f'#include "{path}"', None) for path in first_includes]
        # The wrapped sources come first, so that they do not see the names of the others.
        for index, source in enumerate(sorted(self.sources, key=lambda source: not source.wrapped)):
            own = [(line, (source.path, number)) for number, line in enumerate(source.lines, 1)]
            if source.wrapped and len(self.sources) > 1:
                own.insert(source.body, (f'namespace source_{index} {{', None))
                own.append(('}', None))
            lines += own
        return ''.join(line + '\n' for line, _ in lines), [origin for _, origin in lines]


def plan_units(root, database, paths):
    groups = {}
    for path in paths:
        source, macros = Source(root, path), database.macro_flags(path)
        units = groups.setdefault((path.split('/')[0], macros), [])
        unit = next((unit for unit in units if unit.accepts(source)), None)
        if unit is None:
            units.append(unit := Unit(macros))
        unit.sources.append(source)
    return [unit for units in groups.values() for unit in units]
