#!/usr/bin/env python3
"""Shows on small repositories that the linters select the right files and lines, and report findings."""

import contextlib
import io
import json
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
import clang_tidy
import python
from changes import ROOT, base_of_new_code, git

TEN_LINES = ''.join(f'int variable_{number};\n' for number in range(10))
REDUNDANT = 'inline bool {}(int a) {{ return a == a; }}\n'
NULL_READ = 'inline int {}() {{ int* p = nullptr; return *p; }}\n'


class Repository(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        git(self.root, 'init', '--quiet')
        self.write({'.gitignore': '/build/\n'})

    def write(self, files):
        for path, text in files.items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(text)

    def commit(self, files):
        self.write(files)
        git(self.root, 'add', '.')
        identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.org', '-c', 'commit.gpgsign=false']
        git(self.root, *identity, 'commit', '--quiet', '--no-verify', '--message=test')
        return git(self.root, 'rev-parse', 'HEAD').strip()


class Selection(Repository):
    def test_committed_and_uncommitted_lines_count(self):
        base = self.commit({'tests/a.cpp': TEN_LINES, 'tests/same.cpp': 'int a;\n'})
        self.commit({'tests/a.cpp': TEN_LINES.replace('_4', '_four')})
        self.write({'tests/a.cpp': '++ a;\n-- b;\n' + TEN_LINES.replace('_4', '_four')})
        self.assertEqual(clang_tidy.select(self.root, base), {'tests/a.cpp': {1, 2, 7}})

    def test_new_files_and_the_library_count_whole(self):
        base = self.commit({'src/a.cpp': 'int a;\n', 'include/a.ipp': 'int b;\n'})
        self.commit({'tools/b.hpp': 'int c;\n'})
        self.write({'tests/new é.cpp': 'int d;\n', 'build/ignored.cpp': 'int e;\n', 'tests/a.txt': 'f\n'})
        expected = dict.fromkeys(['src/a.cpp', 'include/a.ipp', 'tools/b.hpp', 'tests/new é.cpp'])
        self.assertEqual(clang_tidy.select(self.root, base), expected)
        self.assertIn('?? ', git(self.root, 'status', '--short', 'tests/new é.cpp'))

    def test_new_code_omits_the_unchanged_library_and_lists_of_includes(self):
        base = self.commit({'src/a.cpp': 'int a;\n', 'src/b.cpp': TEN_LINES, 'tests/a.cpp': 'long a;\n'})
        self.write({'src/b.cpp': TEN_LINES + 'int b;\n', 'tests/a.cpp': 'long a;\nlong b;\n'})
        self.write({'src/list.cpp': '// A list.\n\n#include "a.ipp"\n'})
        self.assertEqual(clang_tidy.select_new(self.root, base), {'src/b.cpp': None, 'tests/a.cpp': {2}})

    def test_new_code_starts_at_the_release_or_at_the_limit_of_commits(self):
        release = self.commit({})
        first = self.commit({'tests/promises/data/0.1.0/commit': release})
        second, _ = self.commit({'src/a.cpp': 'int a;\n'}), self.commit({'src/b.cpp': 'int b;\n'})
        bases = [base_of_new_code(self.root, limit) for limit in (1, 2, 3, 4)]
        self.assertEqual(bases, [second, first, release, release])

    def test_a_moved_file_has_only_its_changed_lines(self):
        base = self.commit({'tests/a.cpp': TEN_LINES, 'tests/b.cpp': 'long b;\n'})
        git(self.root, 'mv', 'tests/b.cpp', 'tests/moved.cpp')
        (self.root / 'tests/a.cpp').unlink()
        self.write({'tools/untracked.cpp': TEN_LINES + 'int more;\n'})
        self.assertEqual(clang_tidy.select(self.root, base), {'tools/untracked.cpp': {11}})

    def test_deletions_select_nothing(self):
        base = self.commit({'tests/a.cpp': TEN_LINES, 'src/b.cpp': 'long b;\n'})
        (self.root / 'src/b.cpp').unlink()
        self.write({'tests/a.cpp': TEN_LINES.replace('int variable_4;\n', '')})
        self.assertEqual(clang_tidy.select(self.root, base), {})

    def test_a_missing_history_is_an_error(self):
        self.commit({})
        with self.assertRaisesRegex(SystemExit, 'git fetch --unshallow'):
            clang_tidy.select(self.root, '1' * 40)

    def test_only_new_python_files_are_checked(self):
        base = self.commit({'docs/old.py': 'a = 1\n', 'docs/moves.py': 'b = 2\n'})
        git(self.root, 'mv', 'docs/moves.py', 'docs/moved.py')
        self.write({'docs/old.py': 'a = 3\n', 'docs/new.py': 'c = 4\n', 'tests/new.py': 'd = 5\n'})
        new = ['docs/new.py', 'tests/new.py']
        expected = [['ruff', 'format', '--diff', *new], ['ruff', 'check', *new], ['mypy', 'docs/new.py']]
        self.assertEqual(list(python.commands(self.root, base)), expected)


class Findings(Repository):
    def setUp(self):
        super().setUp()
        shutil.copy(ROOT / '.clang-tidy', self.root)
        command = 'g++ -DIN_BATCH -fno-semantic-interposition -Winvalid-pch -include absent.hxx -c batch.cxx'
        entry = {'directory': str(self.root / 'build'), 'file': 'batch.cxx', 'command': command}
        self.write({'build/compile_commands.json': json.dumps([entry])})
        self.write({'build/batch.cxx': f'#include "{self.root}/src/a.cpp"\n'})
        self.base = self.commit(
            {'src/a.cpp': 'int a = IN_BATCH;\n', 'tests/old.cpp': REDUNDANT.format('old')}
        )

    def findings(self, files):
        """Returns 'path:line check' for each finding. An error without a check has its first two words."""
        self.write(files)
        messages = clang_tidy.lint(self.root, self.root / 'build', clang_tidy.select(self.root, self.base))
        pattern = re.compile(r'(\S+): error: (?:.*\[(.*)\]|(\w+ \w+))')
        found = [pattern.match(message) for texts in messages.values() for message in texts]
        return sorted(f'{match[1]} {match[2] or match[3]}' for match in found)

    def test_an_old_line_has_no_findings(self):
        files = {'tests/old.cpp': REDUNDANT.format('old') + REDUNDANT.format('added')}
        self.assertEqual(self.findings(files), ['tests/old.cpp:2 misc-redundant-expression'])

    def test_programs_share_a_unit_and_count_as_main_files(self):
        program = 'namespace n { int b(); }\nusing n::b;\nint main() {}\n'
        files = {'tests/a.cpp': NULL_READ.format('a') + 'int main() {}\n', 'tests/b.cpp': program}
        expected = [
            'tests/a.cpp:1 clang-analyzer-core.NullDereference',
            'tests/b.cpp:2 misc-unused-using-decls',
        ]
        self.assertEqual(self.findings(files), expected)
        self.assertIn('tests/a.cpp and 1 more', self.output.getvalue())

    def test_headers_are_analyzed_with_and_without_a_source(self):
        files = {
            'src/b.cpp': '#include "a.hpp"\n',
            'include/a.hpp': '#pragma once\n#include "a.ipp"\nint defined_here;\n',
            'include/a.ipp': '#pragma once\n' + NULL_READ.format('a'),
            'tests/unused.hpp': '#pragma once\n' + NULL_READ.format('b'),
        }
        expected = [
            'include/a.hpp:3 misc-definitions-in-headers',
            'include/a.ipp:2 clang-analyzer-core.NullDereference',
            'tests/unused.hpp:2 clang-analyzer-core.NullDereference',
        ]
        self.assertEqual(self.findings(files), expected)

    def test_sources_that_conflict_are_checked_apart(self):
        files = {f'tests/{name}.cpp': f'#include "{name}.hpp"\n' for name in 'ab'}
        files |= {f'tests/{name}.hpp': '#pragma once\n' + NULL_READ.format('same') for name in 'ab'}
        expected = [f'tests/{name}.hpp:2 clang-analyzer-core.NullDereference' for name in 'ab']
        self.assertEqual(self.findings(files), expected)

    def test_a_file_that_does_not_compile_fails_unless_it_is_listed(self):
        files = dict.fromkeys(['tests/a.cpp', 'tests/a_windows.cpp'], '#include <absent.h>\n')
        expected = ['tests/a.cpp:1 clang-diagnostic-error', 'tests/a.cpp:1 no translation']
        self.assertEqual(self.findings(files | {'tests/b.cpp': 'int b;\n'}), expected)


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    failed = len(result.failures) + len(result.errors)
    print(f'{result.testsRun - failed} passed, {failed} failed')
    sys.exit(1 if failed else 0)
