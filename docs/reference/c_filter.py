#!/usr/bin/env python3
"""Doxygen's input filter for the C header: c_filter.py HEADER. Every declaration stays on its line.

A comment documents the declaration after it, or the one on its own line. A function without a comment shares
that of the function before it. The first comment documents the file.
"""

import re
import sys

sys.dont_write_bytecode = True  # The import must leave nothing in the source tree.
from filter import first_sentence, markup


def documentation(lines: list[str], opening: str = '/**') -> str:
    brief, details = first_sentence(lines), markup(lines)  # type: ignore[no-untyped-call]
    return rf'{opening} \brief {brief} \details {details} */ '


def filtered(text: str) -> str:
    out: list[str] = []
    pending: list[str] = []
    last: list[str] = []
    # The lines for C++ only open and close the linkage block.
    text = re.sub(r'(?m)^#ifdef __cplusplus\n.*\n#endif$', '\n\n', text)
    for line in text.split('\n'):
        code, slashes, comment = line.partition('//')
        if slashes and not code.strip():
            pending.append(comment.removeprefix(' '))
            out.append('')
            continue
        if line == '#pragma once':
            out.append(documentation(pending, r'/** \file \ilinebr'))
        elif macro := re.fullmatch(r'#define (\w+) (UINT64_.*)', line):
            out.append(f'{documentation(pending)}const uint64_t {macro[1]} = {macro[2]};')
        elif line.startswith('#') or not line:
            out.append('')
        else:
            last = pending or last
            before = documentation(last) if pending or line.startswith('CONFMAN_API ') else ''
            after = documentation([comment.strip()], '/**<') if slashes else ''
            out.append(before + code.removeprefix('CONFMAN_API ') + after)
        pending = []
    return '\n'.join(out)


if __name__ == '__main__':
    with open(sys.argv[1], encoding='utf-8') as header:
        sys.stdout.write(filtered(header.read()))
