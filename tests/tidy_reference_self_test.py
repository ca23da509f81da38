"""For each check of tidy_reference.py, a page that is right and pages that are wrong."""

import tidy_reference

Files = dict[str, str]


def lock_options(fields: str, rows: str) -> Files:
    return {
        'include/confman/api/node/lock_options.hpp': f'struct lock_options {{\n{fields}\n}};\n',
        tidy_reference.OPTIONS: f'## Locks\n{rows}\n',
    }


def limit(cell: str) -> Files:
    return {
        'include/confman/api/map/limits.hpp': 'inline constexpr std::size_t most = 3ull << 20;\n',
        tidy_reference.LIMITS: f'| size | {cell} <!-- api/map/limits.hpp most --> |\n',
    }


def json_field(text: str) -> Files:
    return {
        'tools/confman/a.cpp': 'json_line().number("age", 1);\n',
        tidy_reference.COMMAND_LINE: f'## JSON output\n{text}\n',
    }


def option_names(rows: str) -> Files:
    return {
        tidy_reference.OPTION_NAMES: '    {"id"},\n    {"http", of_confmand},\n',
        tidy_reference.OPTIONS: f'## Flags, variables and files\n{rows}\n',
    }


# (files, a part of the one expected message; None: no finding)
CASES = [
    (lock_options('std::chrono::seconds ttl{120};', '| `ttl` | 2 min | |'), None),
    (lock_options('std::chrono::seconds ttl{120};', '| `ttl` | 120 ms | |'), '120 ms here, but 120000'),
    (lock_options('bool a = true;\nbool b{};', '| `a` | true | |'), 'b is missing here'),
    (lock_options('', '| `a` | true | |'), 'a is true here, but missing'),
    (lock_options('char* a[2];', ''), 'not parsed'),
    (lock_options('bool a{};', '') | {tidy_reference.CONTENTS: 'x.hpp -lock_options::a'}, None),
    (option_names('| `id` | |'), None),
    (option_names(''), 'the name id is missing here'),
    (option_names('| `id`, `di` | |'), 'the name di is missing in'),
    (limit('3 MiB'), None),
    (limit('3 KiB'), 'most is 3 KiB here'),
    (json_field('`age`'), None),
    (json_field('`size`'), 'the JSON field age'),
]


def findings(files: Files) -> list[str]:
    checks = tidy_reference.checks(list(files), files.__getitem__)
    return [message for good, _, _, message in checks if not good]
