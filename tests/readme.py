#!/usr/bin/env python3
"""Extracts the C++ blocks of README.md and of all other Markdown files, so that the tests can compile them.

    tests/readme.py DIRECTORY

A block with a main() is written to DIRECTORY/NAME_N.cpp, to be compiled. In README.md any other block must be
a part of a file that the build compiles, named in a comment before it: <!-- from: examples/quickstart.cpp -->
In a guide it may also be the body of a function that has a `map` and `options` (all of those of one guide are
written to one file), a file without main() if it begins with #include, or a sketch, if the comment before it
says so: <!-- sketch -->
docs/reference/errors.md lists every errc, with its number and text as they are in the sources.
"""

import os
import re
import sys
from pathlib import Path

sys.dont_write_bytecode = True  # The import must leave nothing in the source tree.
from tidy import KEPT_AS_WRITTEN, ROOT, read, source_files  # noqa: E402

BLOCK = re.compile(r'(?:<!--\s*(?:from:\s*(\S+)|(sketch))\s*-->\s*\n)?^```(?:cpp|c\+\+)\n(.*?)^```$',
                   re.MULTILINE | re.DOTALL)

BEFORE_BODIES = '''#include <confman/client.hpp>
#include <confman/confman.hpp>
#include <confman/lock.hpp>
#include <confman/partitioned_client.hpp>

#include <asio.hpp>
#include <chrono>
#include <cstdio>
#include <string>
#include <system_error>
'''


def normal(text):
    """Indentation and empty lines don't count: a snippet may be cut out of a function."""
    return [line.strip() for line in text.splitlines() if line.strip()]


def is_part_of(part, whole):
    wanted, lines = normal(part), normal(whole)
    return any(lines[i:i + len(wanted)] == wanted for i in range(len(lines) - len(wanted) + 1))


def body(number, line, page, code):
    """A function nobody calls: that it compiles is what counts."""
    return (f'void body_{number}([[maybe_unused]] confman::config_map& map,\n'
            f'            [[maybe_unused]] confman::options& options) {{\n#line {line} "{page}"\n{code}}}\n')


class Page:
    def __init__(self, name, target):
        self.name, self.target = name, target
        self.stem = re.sub(r'\W', '_', os.path.splitext(name)[0]).lower()
        self.programs = self.quotes = self.failed = 0
        self.bodies = []

    def write(self, text):
        self.programs += 1
        Path(self.target, f'{self.stem}_{self.programs}.cpp').write_text(text, encoding='utf-8')

    def finding(self, line, text):
        self.failed += 1
        print(f'{self.name}:{line}: {text}')

    def extract(self):
        guide = self.name != 'README.md'
        page = read(ROOT, self.name)
        for match in BLOCK.finditer(page):
            line = page.count('\n', 0, match.start(3)) + 1
            source, sketch, code = match.groups()
            if sketch and guide:
                continue
            if source:
                self.quotes += 1
                if not is_part_of(code, read(ROOT, source)):
                    self.finding(line, f'this block is not (or no longer) a part of {source}')
            elif re.search(r'\bint main\(', code):
                self.write(f'#line {line} "{self.name}"\n{code}')
            elif guide and code.startswith('#include'):
                self.write(f'#line {line} "{self.name}"\n{code}int main() {{}}\n')
            elif guide:
                self.bodies.append(body(len(self.bodies), line, self.name, code))
            else:
                self.finding(line, 'neither a program nor marked with <!-- from: FILE -->: never compiled')
        if self.bodies:
            self.write(BEFORE_BODIES + '\n' + '\n'.join(self.bodies) + '\nint main() {}\n')
        if self.programs == 0 and not guide:
            self.finding(1, 'shows no program, a ```cpp block with int main(: nothing would be compiled')
        if self.programs or self.quotes or self.failed:
            print(f'{self.name}: {self.programs} programs, {len(self.bodies)} bodies, {self.quotes} quotes, '
                  f'{self.failed} findings')
        return self.failed


def errors():
    """(number, name, text) of every errc."""
    enum = re.search(r'(?ms)enum class errc \{(.*?)^\};', read(ROOT, 'include/confman/error.hpp')).group(1)
    source = read(ROOT, 'include/confman/detail/base/impl/error.ipp')
    source = source.replace('[[', '').replace(']]', '')  # C++ has the codes as its words.
    text = r'((?:"(?:[^"\\]|\\.)*"\s*)+);'
    # A text that differs between systems is a constant NAME_text. Its last definition is that of Linux.
    cases = re.findall(r'case errc::(\w+):\s*return ' + text, source)
    cases += re.findall(r'(\w+)_text =\s*' + text, source)
    texts = {name: ''.join(re.findall(r'"((?:[^"\\]|\\.)*)"', literals)) for name, literals in cases}
    names = re.findall(r'^  (\w+)(?: = 1)?,', enum, re.MULTILINE)
    return [(str(number), name, texts.get(name)) for number, name in enumerate(names, 1)]


def check_errors():
    """How many rows of docs/reference/errors.md are missing, wrong or of an error that there isn't."""
    rows = re.findall(r'(?m)^\| (\d+) \| `(\w+)` \|[^|]*\| (.*) \|$', read(ROOT, 'docs/reference/errors.md'))
    wrong = set(rows) ^ set(errors())
    for number, name, text in sorted(wrong, key=str):
        print(f'docs/reference/errors.md: {number} {name}: not the same here and in the sources: {text}')
    return len(wrong)


def main():
    target = sys.argv[1]
    os.makedirs(target, exist_ok=True)
    pages = [path for path in source_files(ROOT)
             if path.endswith('.md') and not path.startswith(KEPT_AS_WRITTEN)]
    failed = sum(Page(name, target).extract() for name in pages) + check_errors()
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
