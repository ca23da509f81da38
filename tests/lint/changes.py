"""Finds the files and lines that were added or changed since the release at which linting began."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BASE = 'e6218851'  # This is release 0.2.0.
# The changes of a whole release take clang-tidy over 20 minutes on two cores, which CI does not have.
MAX_NEW_COMMITS = 200


@dataclass
class Change:
    added: bool = False
    lines: set[int] = field(default_factory=set)  # These are line numbers in the current file.


def git(root, *arguments, env=None):
    command = ['git', '-C', root, '-c', 'core.quotePath=false', *arguments]
    return subprocess.run(command, env=env, stdout=subprocess.PIPE, check=True).stdout.decode(
        errors='replace'
    )


def require_history(root, base):
    probe = ['git', '-C', root, 'cat-file', '-e', base + '^{tree}']
    if not shutil.which('git') or subprocess.run(probe, capture_output=True, check=False).returncode != 0:
        sys.exit(
            f'error: cannot tell what has changed, because git does not find commit {base} in {root}. '
            'Install git and use a full clone; `git fetch --unshallow` completes a shallow one.'
        )


def last_release(root):
    """Returns the commit of the newest release that tests/promises records."""
    records = (root / 'tests/promises/data').glob('*/commit')
    return max(records, key=lambda path: [*map(int, path.parent.name.split('.'))]).read_text().strip()


def base_of_new_code(root, max_commits=MAX_NEW_COMMITS):
    """Returns the last release, or the commit `max_commits` before HEAD if that is later."""
    release = last_release(root)
    require_history(root, release)
    options = ['--first-parent', f'--skip={max_commits}', '--max-count=1']
    return git(root, 'rev-list', *options, f'{release}..HEAD').strip() or release


def current_files(root, suffixes):
    """Returns the tracked and untracked files, except for those that git ignores."""
    listed = git(root, 'ls-files', '-z', '--cached', '--others', '--exclude-standard').split('\0')
    return sorted({path for path in listed if path.endswith(suffixes) and (root / path).is_file()})


def changes_since(root, base, suffixes):
    """Maps each path that has new lines to its Change. A moved file has only the lines that differ."""
    require_history(root, base)
    patterns = ['*' + suffix for suffix in suffixes]
    with tempfile.TemporaryDirectory() as scratch:
        # A private index lets git see untracked files, also as the targets of renames.
        env = {**os.environ, 'GIT_INDEX_FILE': os.path.join(scratch, 'index')}
        git(root, 'read-tree', 'HEAD', env=env)
        git(root, 'add', '--intent-to-add', '.', env=env)
        options = (
            '--find-renames -l0 --unified=0 --inter-hunk-context=0 --no-color --no-ext-diff --text '
            '--no-prefix --relative --output-indicator-new=> --output-indicator-old=<'
        )
        diff = git(root, 'diff', *options.split(), base, '--', *patterns, env=env)
    changes = {}
    for line in diff.split('\n'):
        if line.startswith('--- '):
            change = Change(added=line == '--- /dev/null')
        elif line.startswith('+++ '):
            changes[line[4:].rstrip('\t')] = change
        elif hunk := re.match(r'@@ \S+ \+(\d+)(?:,(\d+))? @@', line):
            first = int(hunk[1])
            change.lines.update(range(first, first + int(hunk[2] or 1)))
    return {path: change for path, change in changes.items() if change.lines}
