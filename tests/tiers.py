#!/usr/bin/env python3
"""Fails if a test belongs to no tier of tests/run.sh.

tests/tiers.py BUILD        BUILD is configured with all optional parts, as build/test is
tests/tiers.py --self-test  shows that each rule can fail
"""

import json
import re
import subprocess
import sys
from fnmatch import fnmatch
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
LABELS = {'features', 'compute', 'core', 'network', 'program', 'process'}  # The stages select these.
PYTEST = 'tests/net/system*/test_*.py'
NO_TIER = {
    'tests/promises/add_data.sh': 'it stores the data of a release',
    'tests/promises/tools/*': 'it prepares the data of a release',
    'tests/promises/surface/*/files/*': 'the recorded sessions of a release run it',
    'tests/files/round_trip.py': 'it needs a folder of configuration files from outside the repository',
}


def code_of(text):
    return re.sub(r'(?m)(^|\s)#.*', '', text)


def reachable(files):
    """Returns tests/run.sh, the CMake files, and the scripts that they name, directly or not."""
    pending = [path for path in files if path.endswith(('tests/run.sh', 'CMakeLists.txt', '.cmake'))]
    found = set(pending)
    while pending:
        caller = Path(pending.pop())
        for name in re.findall(r'[\w/]*\w\.(?:sh|py)\b', code_of(files[str(caller)])):
            for path in (name[max(name.find('tests/'), 0) :], str(caller.parent / Path(name).name)):
                if path in files and path not in found:
                    found.add(path)
                    pending += [path] if path.endswith('.sh') else []
    return found


def findings(files, executables, registered, compiled):
    """`registered` maps CTest's tests to their labels, and `compiled` has the sources of those tests."""
    stages = code_of('\n'.join(text for path, text in files.items() if path.startswith('tests/stages/')))
    declared = re.findall(r'(?m)^stage\((?:usual|ci|deep|all|quick) +(\w+)', stages)
    for name in re.findall(r'(?m)^stage_(\w+)\(\)', stages):
        if name not in declared:
            yield f'the stage {name} has no tier: declare it in tests/stages/CMakeLists.txt'
    for name, labels in registered.items():
        if not name.startswith('build_') and not (LABELS & {*labels} and {'usual', 'ci'} & {*labels}):
            yield f'the test {name} has no tier: register it with confman_test() and one of {LABELS}'
    called = reachable(files)
    for path, text in files.items():
        if not path.startswith('tests/') or any(fnmatch(path, pattern) for pattern in NO_TIER):
            continue
        if path.endswith('.cpp') and re.search(r'(?m)^TEST_CASE', text) and path not in compiled:
            yield f'{path} has no tier: add it to a suite in tests/CMakeLists.txt'
        if path.endswith('.py') and re.search(r'(?m)^def test_', text) and not fnmatch(path, PYTEST):
            yield f'{path} has no tier: CTest runs only {PYTEST}'
        if (path in executables or path.endswith('_test.sh')) and path not in called:
            yield f'{path} has no tier: call it from a stage in tests/stages'


def observe(build):
    paths = [
        path
        for folder in ('tests', 'examples')
        for path in (ROOT / folder).rglob('*')
        if path.name.endswith(('.sh', '.py', '.cpp', '.cmake', 'CMakeLists.txt'))
    ]
    files = {str(path.relative_to(ROOT)): path.read_text() for path in paths}
    executables = {path for path in files if (ROOT / path).stat().st_mode & 0o100}
    registered = {}
    for test in json.loads(subprocess.check_output(['ctest', '--show-only=json-v1'], cwd=build))['tests']:
        properties = {each['name']: each['value'] for each in test.get('properties', [])}
        registered[re.sub(r'\.\d+$', '', test['name'])] = properties.get('LABELS', [])
    sources = []
    for entry in json.loads((build / 'compile_commands.json').read_text()):
        if re.search(r' -o \S*CMakeFiles/([^/]+)\.dir/', entry['command'])[1] in registered:
            sources.append(entry['file'])
            if '/Unity/' in entry['file']:
                sources += re.findall(r'#include "(.*)"', Path(entry['file']).read_text())
    compiled = {str(Path(source).resolve()).removeprefix(f'{ROOT}/') for source in sources}
    return files, executables, registered, compiled


def self_test():
    good = {
        'tests/run.sh': 'source tests/stages/a.sh\n',
        'tests/stages/CMakeLists.txt': 'stage(ci one timed)\n',
        'tests/stages/a.sh': 'stage_one() { ./tests/old.sh other; }  # tests/new.sh\n',
        'tests/old.sh': '',
        'tests/net/system/test_a.py': 'def test_a(): ...',
        'tests/unit/a.cpp': 'TEST_CASE("a") {}\n',
    }
    for files, registered, expected in [
        ({}, {'example': ['ci', 'program']}, []),
        ({}, {'other': ['ci']}, ['the test other']),
        ({'tests/new.sh': ''}, {}, ['tests/new.sh']),
        ({'tests/net/sub/new_test.sh': ''}, {}, ['tests/net/sub/new_test.sh']),
        ({'tests/new/a.cpp': 'TEST_CASE("a") {}\n'}, {}, ['tests/new/a.cpp']),
        ({'tests/a_cases.py': 'def test_a(): ...'}, {}, ['tests/a_cases.py']),
        ({'tests/stages/b.sh': 'stage_two() { :; }\n'}, {}, ['the stage two']),
    ]:
        found = findings(good | files, {'tests/old.sh', 'tests/new.sh'}, registered, {'tests/unit/a.cpp'})
        if (named := [finding.split(' has no tier')[0] for finding in found]) != expected:
            yield f'the self-test expected {expected}, but found {named}'


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    errors = list(self_test() if sys.argv[1] == '--self-test' else findings(*observe(Path(sys.argv[1]))))
    for error in errors:
        print(f'error: {error}')
    print(f'tiers: {len(errors)} findings')
    return 1 if errors else 0


if __name__ == '__main__':
    sys.exit(main())
