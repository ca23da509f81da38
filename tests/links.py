#!/usr/bin/env python3
"""Checks that every relative link and anchor in the repository's Markdown files resolves, as on GitHub.

tests/links.py              prints file:line: message for each broken link, and then exits with 1
tests/links.py --self-test  shows that the check finds each kind of broken link
"""

import collections
import os
import re
import sys
import tempfile
import urllib.parse

sys.dont_write_bytecode = True  # The import must leave nothing in the source tree.
from tidy import ROOT, read, source_files  # noqa: E402

FENCED = re.compile(r'^ *```.*?^ *```$|<!--.*?-->', re.MULTILINE | re.DOTALL)
CODE = re.compile(r'(`+)(?:(?!\n\n).)+?\1', re.DOTALL)
LINK = re.compile(
    r'\]\(\s*([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)|<(?:a|img) [^>]*?(?:href|src)="([^"]+)"', re.MULTILINE
)


def without(pattern, text):
    """Keeps the line numbers."""
    return pattern.sub(lambda match: '\n' * match.group().count('\n'), text)


def anchors_of(text):
    text = without(FENCED, text)
    anchors = set(re.findall(r'<a (?:id|name)="([^"]+)"', text))
    seen = collections.Counter()
    for heading in re.findall(r'^#{1,6} +(.+)$', text, re.MULTILINE):
        slug = re.sub(r'[^\w -]', '', re.sub(r'\]\([^)]*\)', '', heading).lower()).replace(' ', '-')
        anchors.add(f'{slug}-{seen[slug]}' if seen[slug] else slug)
        seen[slug] += 1
    return anchors


def problem_of(root, page, link, anchors):
    path, _, anchor = map(urllib.parse.unquote, link.partition('#'))
    target = os.path.normpath(os.path.join(os.path.dirname(page), path)) if path else page
    if target.startswith(('/', '..')):
        return 'it leaves the repository'
    if not os.path.exists(os.path.join(root, target)):
        return f'{target} does not exist'
    if os.path.isdir(os.path.join(root, target)):
        target = os.path.normpath(os.path.join(target, 'README.md'))
    if anchor and target.endswith('.md') and anchor not in anchors.get(target, ()):
        return f'{target} has no such heading'
    return None


def check(root):
    """Returns the number of links and the findings."""
    pages = {path: read(root, path) for path in source_files(root) if path.endswith('.md')}
    anchors = {path: anchors_of(text) for path, text in pages.items()}
    count, findings = 0, []
    for page, text in pages.items():
        text = without(CODE, without(FENCED, text))
        for match in LINK.finditer(text):
            link = match.group(match.lastindex)
            if urllib.parse.urlsplit(link).scheme:
                continue
            count += 1
            if problem := problem_of(root, page, link, anchors):
                line = text.count('\n', 0, match.start()) + 1
                findings.append(f'{page}:{line}: the link {link} is broken: {problem}')
    return count, findings


def self_test():
    good = [
        '[a](b.md)',
        '[a](b.md#adr-1-a-b_c)',
        '[a](b.md#twice-1)',
        '[a](#top)',
        '[a](.)',
        '`[a](no.md)`',
        '```\n[a](no.md)\n```',
        '[a](https://example.org/no.md)',
    ]
    bad = [
        '[a](no.md)',
        '[a](b.md#no)',
        '[a](#twice)',
        '[a](b.md#comment)',
        '[a](b.md#twice-2)',
        '[a](..)',
        '![a](no.svg)',
        '[two\nlines](no.md)',
        '[`code`](no.md)',
        '[a]: no.md',
        '<img src="no.svg">',
    ]
    failed = 0
    with tempfile.TemporaryDirectory() as root:
        with open(os.path.join(root, 'b.md'), 'w', encoding='utf-8') as file:
            file.write('# ADR 1: A `b_c`\n## Twice\n## Twice\n```sh\n# comment\n```\n')
        for text in good + bad:
            with open(os.path.join(root, 'a.md'), 'w', encoding='utf-8') as file:
                file.write(f'# Top\n\n{text}\n')
            if len(check(root)[1]) != (text in bad):
                failed += 1
                print(f'error: the check is wrong about {text!r}')
    print(f'links: self-test of {len(good + bad)} cases, {failed} failed')
    return 1 if failed else 0


def main():
    if sys.argv[1:] == ['--self-test']:
        return self_test()
    count, findings = check(ROOT)
    print(*findings, f'links: {count} links, {len(findings)} findings', sep='\n')
    return 1 if findings else 0


if __name__ == '__main__':
    sys.exit(main())
