#!/usr/bin/env python3
"""Runs ruff on the Python files that are new since release 0.2.0, and mypy on those outside tests/.

pyproject.toml pins and configures both tools. The first run installs them into build/python.
"""

import argparse
import subprocess
import sys

sys.dont_write_bytecode = True
from changes import BASE, ROOT, changes_since

PYTHON = [ROOT / 'tests/lib/python.sh', 'lint', '-m']


def commands(root, base, fix=False):
    added = sorted(path for path, change in changes_since(root, base, ('.py',)).items() if change.added)
    if added:
        yield ['ruff', 'format', *([] if fix else ['--diff']), *added]
        yield ['ruff', 'check', *(['--fix'] if fix else []), *added]
    # Scripts in different directories may have the same name, which one run of mypy refuses.
    yield from (['mypy', path] for path in added if not path.startswith('tests/'))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--fix', action='store_true', help='format the files and apply the safe fixes')
    planned = list(commands(ROOT, BASE, parser.parse_args().fix))
    failed = 0
    for tool, *arguments in planned:
        if subprocess.run([*PYTHON, tool, *arguments], cwd=ROOT, check=False).returncode != 0:
            print(f'error: {tool} {arguments[0]} has failed', flush=True)
            failed += 1
    if failed:
        print('`tests/lint/python.py --fix` corrects the format and some of the other findings.')
    print(f'{len(planned) - failed} passed, {failed} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
