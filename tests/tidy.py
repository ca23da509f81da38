#!/usr/bin/env python3
"""Checks the tree for what the compiler does not: layering, sizes, format, habits, reference pages.

    tests/tidy.py              checks the repository; prints file:line: message; exits 1 on a finding
    tests/tidy.py --self-test  proves on small bad inputs that every rule can fail

A function may be longer than the limit if a comment on it says why: // tidy: long-function <reason>
"""

import os
import re
import shutil
import subprocess
import sys

sys.dont_write_bytecode = True  # before the import: the checks leave nothing in the source tree
import tidy_functions  # noqa: E402
import tidy_reference  # noqa: E402

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
MAX_FILE_LINES = 600
MAX_FUNCTION_LINES = 70

# Exceptions that can't stand in the file itself: path -> reason.
LONG_FILES = {
    'include/confman/config_map.hpp': 'it declares one class, and the comments are its reference',
    'include/confman/partitioned_map.hpp': 'it declares one class, and the comments are its reference',
}

# These programs and data stand for those of users. Only their format and paths of this machine are checked.
KEPT_AS_WRITTEN = 'tests/promises/'
# These files were released without formatting, and released files do not change. Add none.
UNFORMATTED = {KEPT_AS_WRITTEN + name for name in '''
api/0.2.0/alone.hpp api/0.2.0/bindings.cpp api/0.2.0/clocks.cpp api/0.2.0/errors.cpp
api/0.2.0/exactly_once.cpp api/0.2.0/files.cpp api/0.2.0/headers_alone.cpp api/0.2.0/monitoring.cpp
api/0.2.0/notes.cpp api/0.2.0/partitions.cpp api/0.2.0/partitions_data.cpp api/0.2.0/reader.cpp
api/0.2.0/settings.cpp api/0.2.0/settings_alone.cpp api/0.2.0/tls.cpp api/0.2.0/transactions.cpp
api/0.2.0/updating.cpp api/bindings.cpp api/blocking.cpp api/errors.cpp api/job.hpp api/judged_history.cpp
api/membership.cpp api/options.cpp api/own_storage.cpp api/own_transport.cpp api/quickstart.cpp
api/reading.cpp api/sessions.cpp api/simulated_application.cpp api/simulated_world.cpp api/snapshots.cpp
api/tokens.cpp api/typed_values.cpp api/watching.cpp tools/client.cpp tools/json.hpp tools/open_data.cpp
tools/write_data.cpp
'''.split()}

# A file belongs to the layer that its folder names: map/, api/map/ and detail/map/ are all the layer `map`.
# An include goes to the same layer or to one in an earlier group of this list.
ORDER = ['core clock platform', 'wire', 'storage', 'transport', 'gossip', 'map', 'group settings fleet',
         'catalog', 'rollout', 'async conformance', 'monitor', 'control', 'disk', 'node',
         'node/member watch reader partition', 'protocol locks',
         'client service', 'process', 'config_map', 'restore',
         'node/reader node/host', 'startup', 'c', 'impl']
RANKS = {layer: rank for rank, layers in enumerate(ORDER) for layer in layers.split()}
# The top-level headers have no folder, so this table states their layers. Every layer may include `base`.
FRONTS = {
    'base': 'config error event', 'transport': 'tls', 'map': 'edit transaction', 'settings': 'setting',
    'monitor': 'metrics prometheus', 'node': 'client_access options', 'client': 'client partitioned_client',
    'config_map': 'config_map live_session local_cluster lock scope', 'restore': 'confman restore',
    'node/reader': 'reader', 'node/host': 'partitioned_map', 'startup': 'node node_config',
}
FRONT_LAYERS = {name + '.hpp': layer for layer, names in FRONTS.items() for name in names.split()}
FRONT_LAYERS['confman.h'] = 'base'
TOP_FOLDERS = {'api', 'detail', 'check', 'clock', 'conformance', 'files', 'impl', 'settings', 'sim',
               'storage', 'transport', 'wire'}
# Three parts stand apart: sim sees what it drives, check sees nothing of confman, since it judges it, and
# files needs only the map.
SIM_SEES = {'core', 'clock', 'platform', 'wire', 'storage', 'transport', 'gossip', 'map', 'group', 'settings',
            'disk', 'node', 'reader', 'partition', 'locks'}
STANDING_APART = {'sim': SIM_SEES, 'check': set(), 'files': {'platform', 'wire', 'map'}}
CHECK_LIBRARIES = {'fmt', 'rapidjson', 'cereal'}
ASIO_LAYERS = {'transport', 'conformance', 'async', 'monitor', 'disk', 'node', 'node/member', 'watch',
               'locks', 'client', 'process', 'config_map', 'restore', 'node/reader', 'node/host'}
# Of the top-level headers only these may include Asio themselves, because it takes seconds to compile.
ASIO_FRONTS = {'client', 'config_map', 'lock', 'options', 'partitioned_map', 'reader'}

STANDARD_HEADERS = set('''
algorithm any array atomic barrier bit bitset cassert cctype cerrno cfenv cfloat charconv chrono cinttypes
climits cmath codecvt compare complex concepts condition_variable coroutine csetjmp csignal cstdarg cstddef
cstdint cstdio cstdlib cstring ctime cuchar cwchar cwctype deque exception filesystem forward_list fstream
functional future initializer_list iomanip ios iosfwd iostream istream iterator latch limits list locale map
memory memory_resource mutex new numbers numeric optional ostream queue random ratio regex scoped_allocator
semaphore set shared_mutex span sstream stack stdexcept stop_token streambuf string string_view strstream
syncstream system_error thread tuple type_traits typeindex typeinfo unordered_map unordered_set utility
valarray variant vector version stddef.h stdint.h
'''.split())

TEXT = ('.hpp', '.ipp', '.cpp', '.h', '.c', '.cmake', '.txt', '.sh', '.py', '.json', '.md', '.yml', '.in',
        '.js', '.css', '.html')
CPP = ('.hpp', '.ipp', '.cpp', '.h', '.c')
SKIPPED_DIRECTORIES = {'.git', 'build', '.cache', '__pycache__', 'third_party'}

# Split so that this file does not find itself.
PRIVATE_PATHS = re.compile(r'(?<![\w.$}/-])/wo' r'rk(?=[/\s"\'),.:]|$)|\.\./sha' r'red\b')
UNFINISHED = re.compile(r'\b(TO' r'DO|FIX' r'ME)\b')
SLEEPS = re.compile(r'\b(sleep_for|sleep_until|usleep|nanosleep|system_clock)\b')
INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
DEFINITION = re.compile(r'(class|struct|enum class|enum) \w+( .*)? \{|'
                        r'(using|concept|inline constexpr .*) \w+ =')


class Report:
    def __init__(self):
        self.findings = []
        self.checks = 0

    def check(self, good, path, line, message):
        self.checks += 1
        if not good:
            self.findings.append(f'{path}:{line}: {message}')


def source_files(root):
    found = []
    for directory, names, files in os.walk(root):
        names[:] = sorted(n for n in names if n not in SKIPPED_DIRECTORIES and not n.startswith('build'))
        for name in sorted(set(files) - {'CMakeUserPresets.json'}):  # Conan's, ignored by git
            path = os.path.relpath(os.path.join(directory, name), root)
            if name.endswith(TEXT) or name.startswith('.clang-') or path == os.path.join('.ci', 'run'):
                found.append(path)
    return found


def layer_of(path):
    """Returns the layer of a path below include/confman, or None for `base`."""
    path = path.replace('api/features/', 'api/config_map/')  # The released headers keep their path.
    folders = re.sub(r'^(api|detail)/', '', path).split('/')[:-1]
    if not folders:
        layer = FRONT_LAYERS.get(path, path)
    else:
        layer = '/'.join(folders[:2]) if '/'.join(folders[:2]) in RANKS else folders[0]
    return None if layer == 'base' else layer


def may_include(layer, target):
    if target is None or target == layer:
        return True
    if layer is None or target in STANDING_APART:
        return False
    if layer in STANDING_APART:
        return target in STANDING_APART[layer]
    return layer in RANKS and target in RANKS and RANKS[target] < RANKS[layer]


def check_foreign_include(report, path, number, layer, target):
    if target == 'asio/version.hpp':  # It defines one macro.
        return
    library = target.split('/')[0].removesuffix('.hpp')
    if layer in ('core', 'clock', None):
        report.check(target in STANDARD_HEADERS, path, number,
                     f'{layer or "config and error"} may include only the standard library, not <{target}>')
    if layer == 'check':
        good = target in STANDARD_HEADERS or library in CHECK_LIBRARIES
        report.check(good, path, number,
                     f'check may include only the standard library, fmt and RapidJSON, not <{target}>')
    rapidjson = target.startswith('cereal/external/rapidjson/')
    if rapidjson or library == 'rapidjson':
        report.check(layer in ('check', 'files'), path, number,
                     'only check/ and files/ may include RapidJSON')
    elif library == 'cereal':
        report.check(layer == 'wire', path, number, 'only wire/ may include cereal')
    if library == 'asio':
        report.check(layer in ASIO_LAYERS, path, number, f'{layer} may not include Asio: it does no I/O')
        if front := re.fullmatch(r'include/confman/(\w+)\.hpp', path):
            report.check(front[1] in ASIO_FRONTS, path, number, 'this top-level header may not include Asio')


def includes_of(lines):
    """Returns (line number, opening delimiter, header) for each #include."""
    return [(number, *match.groups()) for number, match in enumerate(map(INCLUDE.match, lines), 1) if match]


def check_includes(report, path, lines):
    includes = includes_of(lines)
    for number, _, target in includes:
        report.check(target != 'fmt/core.h', path, number,
                     'include <fmt/format.h>: since fmt 12.2, <fmt/core.h> lacks fmt::format')
    if not path.startswith('tests/promises/') and all(target != 'fmt/ranges.h' for *_, target in includes):
        for number, line in enumerate(lines, 1):
            if 'fmt::join(' in line:
                report.check(False, path, number, 'include <fmt/ranges.h>: fmt::join is there since fmt 11')
    found = re.match(r'include/confman/(.+)|src/((?:sim|check|files|startup|c)/.+)', path)
    if not found:
        return
    inside = found.group(1) or found.group(2)
    report.check(found.group(2) or '/' not in inside or inside.split('/')[0] in TOP_FOLDERS, path, 1,
                 'only public headers have a top-level folder: put internal files below detail/')
    layer = layer_of(inside)
    if layer is not None:
        report.check(layer in RANKS or layer in STANDING_APART, path, 1,
                     f'{layer} is not a layer in tests/tidy.py')
    for number, delimiter, target in includes:
        if target.startswith('confman/'):
            target = target.removeprefix('confman/')
            report.check(may_include(layer, layer_of(target)), path, number,
                         f'{layer or "a shared header"} may not include {target}: '
                         'includes go down the layers only')
        elif found.group(1) or delimiter == '<':
            report.check(delimiter == '<', path, number,
                         f'"{target}": write confman/... in full, and <> for other libraries')
            check_foreign_include(report, path, number, layer, target)


def check_namespaces(report, path, lines):
    """An internal header declares no public type or constant. clang-format does not indent namespaces."""
    if not re.match(r'include/confman/(.*/)?detail/', path):
        return
    names = []
    for number, line in enumerate(lines, 1):
        if opened := re.fullmatch(r'namespace ([\w:]*) ?\{', line):
            names.append(opened.group(1))
        elif line.startswith('}  // namespace'):
            del names[-1:]
        elif names and DEFINITION.match(line):
            report.check('detail' in '::'.join(names).split('::'), path, number,
                         'an internal header defines a public name: put it into a detail namespace')


def check_lines(report, path, lines, columns):
    is_test = path.startswith('tests/') and path.endswith(CPP)
    for number, line in enumerate(lines, 1):
        if not path.endswith('.md'):
            report.check(len(line) <= columns, path, number, f'{len(line)} columns; the limit is {columns}')
        report.check('\t' not in line, path, number, 'a tab')
        report.check(line == line.rstrip(), path, number, 'trailing whitespace')
        report.check(not UNFINISHED.search(line), path, number, 'unfinished business: do it or file an issue')
        if is_test and not path.startswith('tests/net/'):
            report.check(not SLEEPS.search(line), path, number, 'a test sleeps or reads the wall clock')


def check_private_paths(report, path, lines):
    for number, line in enumerate(lines, 1):
        report.check(not PRIVATE_PATHS.search(line), path, number, 'names a path outside the repository')


def check_functions(report, path, text):
    for function in tidy_functions.find_functions(text):
        good = function.lines <= MAX_FUNCTION_LINES or function.excused
        report.check(good, path, function.first_line,
                     f'function {function.name} has {function.lines} lines; '
                     f'the limit is {MAX_FUNCTION_LINES}')


def check_bodies_are_compiled(report, root, paths):
    """The library and the implementation headers must each compile every body exactly once."""
    units = [path for path in paths if path.startswith('include/confman/impl/detail/')]
    sources = [path for path in paths if path.startswith('src/') and path.endswith('.cpp')]
    fronts = [path for path in paths if os.path.dirname(path) == 'include/confman/impl']
    bodies = [path for path in paths if path.startswith('include/') and path.endswith('.ipp')]
    checkers = [path for path in sources if path.startswith('src/check/')]
    for included, users, name in [(bodies, units + checkers, 'units in impl/detail/'),
                                  (units, sources, 'files in src/'), (units, fronts, 'headers in impl/')]:
        lines = [line for user in users for line in read(root, user).splitlines()]
        targets = ['include/' + target for _, _, target in includes_of(lines)]
        for path in included:
            count = targets.count(path)
            report.check(count == 1, path, 1, f'included by {count} {name}, must be exactly one')


def check_versions(report, root, paths):
    """A port of vcpkg has to repeat the version."""
    if 'include/confman/config.hpp' not in paths:
        return
    home = re.search(r'CONFMAN_VERSION_STRING "(.*)"', read(root, 'include/confman/config.hpp'))
    for path in paths:
        if path.startswith('packaging/') and path.endswith('/vcpkg.json'):
            port = re.search(r'"version": "(.*)"', read(root, path))
            report.check(home and port and home.group(1) == port.group(1), path, 1,
                         'not the version of include/confman/config.hpp')


def check_overlay(report, root, paths):
    """The overlay repeats the port's manifest, since a checkout on Windows has no links."""
    port, overlay = (f'packaging/vcpkg/{folder}/confman/vcpkg.json' for folder in ('ports', 'overlay'))
    if port in paths and overlay in paths:
        report.check(read(root, port) == read(root, overlay), overlay, 1, f'differs from {port}')


def check_format(report, root, paths):
    """clang-format's output changes between versions, so only the version of Debian 12 is asked."""
    tool = shutil.which('clang-format-14') or shutil.which('clang-format')
    version = 'none'
    if tool is not None:
        run = subprocess.run([tool, '--version'], capture_output=True, text=True, check=True)
        version = run.stdout.strip()
    good = re.search(r'version 14\.', version)
    report.check(good, '.clang-format', 1, f'format not checked: install clang-format-14 (found: {version})')
    if not good:
        return
    sources = [path for path in paths if path.endswith(CPP) and path not in UNFORMATTED]
    if not sources:
        return
    run = subprocess.run([tool, '--dry-run', *sources], cwd=root, capture_output=True, text=True, check=False)
    first = {}
    for path, line in re.findall(r'^(\S+?):(\d+):\d+: (?:warning|error):', run.stderr, re.MULTILINE):
        first.setdefault(path, line)
    for path in sources:
        report.check(path not in first, path, first.get(path, 1), 'not formatted: run clang-format -i')


def read(root, path):
    with open(os.path.join(root, path), encoding='utf-8', newline='') as file:
        return file.read()


def check_tree(root):
    report = Report()
    paths = source_files(root)
    columns = int(re.search(r'^ColumnLimit:\s*(\d+)', read(root, '.clang-format'), re.MULTILINE)[1])
    for path in paths:
        try:
            text = read(root, path)
        except UnicodeDecodeError:
            report.check(False, path, 1, 'not UTF-8')
            continue
        lines = text.split('\n')
        check_private_paths(report, path, lines[:-1])
        if path.startswith(KEPT_AS_WRITTEN):
            continue
        report.check(text.endswith('\n') and not text.endswith('\n\n'), path, len(lines),
                     'a file ends with exactly one newline')
        stem = os.path.splitext(os.path.basename(path))[0]
        report.check(stem.lower() not in ('util', 'utils'), path, 1, 'name the file after what it does')
        count = len(lines) - 1
        if not path.endswith('.md'):
            report.check(count <= MAX_FILE_LINES or path in LONG_FILES, path, count,
                         f'{count} lines; the limit is {MAX_FILE_LINES}')
        check_lines(report, path, lines[:-1], columns)
        if path.endswith(('.hpp', '.ipp', '.h')):
            report.check('#pragma once' in lines, path, 1, '#pragma once is missing')
        if path.endswith(CPP):
            check_includes(report, path, lines)
            check_namespaces(report, path, lines)
            check_functions(report, path, text)
    check_bodies_are_compiled(report, root, paths)
    check_versions(report, root, paths)
    check_overlay(report, root, paths)
    for finding in tidy_reference.checks(paths, lambda path: read(root, path)):
        report.check(*finding)
    check_format(report, root, paths)
    return report, len(paths)


def main():
    if sys.argv[1:] == ['--self-test']:
        import tidy_self_test
        return tidy_self_test.run(check_tree)
    report, files = check_tree(ROOT)
    for finding in report.findings:
        print(finding)
    print(f'tidy: {report.checks} checks over {files} files, {len(report.findings)} findings')
    return 1 if report.findings else 0


if __name__ == '__main__':
    sys.exit(main())
