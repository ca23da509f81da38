"""Joins sources into large translation units, because most of clang-tidy's time goes into shared headers.

A unit contains the text of its sources, because several checks look only at the main file. The sources of
different programs declare the same names, so each source gets a namespace of its own where that is possible.
Sources whose names may still conflict go into different units. That is only an estimate, which saves time:
clang_tidy.py splits a unit that does not compile.
"""

import json
import os
import re
import shlex
import sys
from collections import defaultdict, namedtuple
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path

MAX_LINES = 16000  # Smaller units parse the headers more often; larger ones leave processors idle.

# The projects in these places have no entry in the compilation database. None removes a macro there. Other
# macros are defined everywhere, so that they do not separate units.
MACROS_OF_OTHER_PROJECTS = {
    'tests/consumer/header_only/*': {'CONFMAN_COMPILED': None},
    'tests/fuzz/engine/*': {'FUZZ_NAME': '"message"'},
    'tests/promises/api/headers_alone.cpp': {'CONFMAN_COMPILED': None},
    'tests/promises/*_data.cpp': {'THIS_FILE': '__FILE__'},
}

QUOTED_INCLUDE = re.compile(r'^#\s*include\s*"([^"]+)"', re.MULTILINE)
# clang-format starts every declaration at namespace scope in the first column.
DECLARED_NAME = re.compile(
    r'(?:\[\[\w+\]\] )?(?!(?:using )?namespace|[A-Z_]+\()'
    r'\w[^=({;]*?(?<![:\w])(?!final)(\w+) ?(?:[=({;\[]|: |final )'
)
# These constructs change their meaning or do not compile inside another namespace.
NEEDS_GLOBAL_SCOPE = re.compile(
    r'^(namespace [\w:]+ \{|template <>|template (class|struct)|extern "C"|(struct|class) \w+(::|<)'
    r'|\w[^=(\n]*::~?\w+\(.*[^;]$'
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


Declaration = namedtuple('Declaration', 'path scope is_function')


class Source:
    def __init__(self, root, path):
        self.path = path
        self.text = (root / path).read_text()
        self.words = set(re.findall(r'\w+', re.sub(r'//.*|"(?:[^"\\\n]|\\.)*"', '', self.text)))
        self.includes = set()

        def absolute(include):
            places = [(root / path).parent, root / 'include', root / path.split('/')[0]]
            found = next((place / include[1] for place in places if (place / include[1]).is_file()), None)
            if found is None:
                return include[0]
            self.includes.add(os.path.relpath(found, root))
            return f'#include "{os.path.normpath(found)}"'

        self.lines = QUOTED_INCLUDE.sub(absolute, self.text).split('\n')
        self.names = self.declared_names()
        if not path.endswith('.cpp'):
            self.lines = [f'#include "{root / path}"']
        self.body = self.end_of_includes()
        # A macro that configures a header has no effect if another source has included that header.
        # Boost.Asio must come before confman's Asio.
        self.alone = any(line.startswith(('#define', '#include <boost/')) for line in self.lines[: self.body])
        self.wrapped = path.endswith('.cpp') and not NEEDS_GLOBAL_SCOPE.search(self.text)
        self.brings, self.avoids = set(), set()  # find_conflicts() fills these sets of paths.

    def end_of_includes(self):
        end, depth, pending = 0, 0, False
        for number, line in enumerate(self.lines, 1):
            depth += line.startswith('#if') - line.startswith('#endif')
            pending |= line.startswith('#include')
            if pending and depth == 0:
                end, pending = number, False
        return end

    def declared_names(self):
        """Returns (name, enclosing namespaces, is a function) for each declaration at namespace scope."""
        names, scopes = set(), [frozenset()]
        # clang-format adds no comment to the end of a namespace of one line.
        text = re.sub(r'(?m)^(namespace .*\{\n.*\n\})$', r'\1  // namespace', self.text)
        for line in text.split('\n'):
            if opened := re.fullmatch(r'namespace ?([\w:]*) \{', line):
                scopes.append(scopes[-1].union(re.findall(r'\w+', opened[1])))
            elif line.startswith('}  // namespace') and len(scopes) > 1:
                scopes.pop()
            elif declared := DECLARED_NAME.match(line):
                names.add((declared[1], scopes[-1], declared[0].endswith('(')))
        return names

    def confuses(self, own, other):
        """Tells whether another declaration of a name can break this source's use of its own declaration."""
        if other.path.startswith('include/'):
            hidden = not self.wrapped and own.scope > other.scope
            return not (own.path.startswith('include/') or hidden or (own.is_function and other.is_function))
        return not (self.wrapped and other.path.endswith('.cpp'))  # Wrapped sources come first in a unit.


def find_conflicts(root, paths):
    """Returns a Source for each path. Each one avoids the files that would make its names ambiguous."""
    files, declarations = {}, defaultdict(set)

    def gather(path, found):
        if path not in found:
            found.add(path)
            files[path] = files.get(path) or Source(root, path)
            for included in files[path].includes:
                gather(included, found)
        return found

    for path in paths:
        brings = gather(path, set())
        source = files[path]
        source.brings = brings - {path} if source.wrapped else brings
        if path.endswith('.cpp'):  # The definition of what a header declares adds no name.
            source.names -= set().union(*(files[header].names for header in brings - {path}))
    for path, file in files.items():
        for name, scope, is_function in () if file.wrapped else file.names:
            declarations[name].add(Declaration(path, scope, is_function))
    for source in map(files.get, paths):
        own = [files[path] for path in source.brings if not path.startswith('include/')]
        words = source.words.union(*(file.words for file in own))
        for name in words & declarations.keys():
            visible = [found for found in declarations[name] if found.scope <= words]
            known = [found for found in visible if found.path in source.brings]
            source.avoids.update(
                other.path
                for other in visible
                if other.path not in source.brings and any(source.confuses(own, other) for own in known)
            )
    return [files[path] for path in paths]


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
            source.alone or other.alone or source.avoids & other.brings or source.brings & other.avoids
            for other in self.sources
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
    for source in find_conflicts(root, sorted(paths)):
        macros = database.macro_flags(source.path)
        units = groups.setdefault((source.path.split('/')[0], macros), [])
        unit = next((unit for unit in units if unit.accepts(source)), None)
        if unit is None:
            units.append(unit := Unit(macros))
        unit.sources.append(source)
    return [unit for units in groups.values() for unit in units]
