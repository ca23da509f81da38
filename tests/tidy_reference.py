"""Compares the reference pages with the sources: options and their defaults, limits, and JSON fields."""

import re
from collections.abc import Callable, Iterator

Read = Callable[[str], str]
Check = tuple[bool, str, int, str]  # whether it holds, path, line, message
Value = int | str

INCLUDE = 'include/confman/'
OPTIONS, LIMITS = 'docs/reference/options.md', 'docs/reference/limits.md'
COMMAND_LINE = 'docs/reference/command-line.md'
CONTENTS = 'docs/reference/contents.txt'
OPTION_NAMES = INCLUDE + 'detail/startup/option_table.hpp'

# (header, struct, the section of the options page that lists its fields)
STRUCTS = [
    ('options.hpp', 'options', 'Member'),
    ('client_access.hpp', 'client_access', 'Client access'),
    ('client_access.hpp', 'client_role', 'Role'),
    ('settings/process_options.hpp', 'process_options', 'Process'),
    ('tls.hpp', 'tls_options', 'TLS'),
    ('api/client/options.hpp', 'client_options', 'Client'),
    ('api/reader/options.hpp', 'reader_options', 'Reader'),
    ('node_config.hpp', 'option_sources', 'Option sources'),
    ('node_config.hpp', 'node_config', 'Node'),
    ('api/partition/partitioned_results.hpp', 'partitioning', 'Partitions'),
    ('api/node/lock_options.hpp', 'lock_options', 'Locks'),
    ('api/map/watch_options.hpp', 'watch_options', 'Watches'),
    ('api/partition/partitioned_batch.hpp', 'partitioned_watch_options', 'Partitioned watches'),
    ('api/client/arguments.hpp', 'list_options', 'Lists'),
    ('files/read_file.hpp', 'read_options', 'Reading files'),
    ('files/file_document.hpp', 'document_options', 'Reading documents'),
    ('files/write_file.hpp', 'write_options', 'Writing files'),
]
# The headers whose constants a default or a limit may use.
CONSTANTS = ['api/map/limits.hpp']

# Sizes are compared in bytes, and durations in milliseconds.
UNITS = {
    '': 1,
    'bytes': 1,
    'KiB': 1 << 10,
    'MiB': 1 << 20,
    'GiB': 1 << 30,
    'ms': 1,
    's': 1000,
    'min': 60_000,
    'days': 86_400_000,
}
DURATIONS = {'milliseconds': 1, 'seconds': 1000, 'minutes': 60_000, 'hours': 3_600_000}
DECLARATION = re.compile(r'([\w:<>,&() ]+?) (\w+)(?: = (.+)|\{(.*)\})?')
JSON_FIELD = re.compile(r'\b(?:(?:number|boolean|text|bytes)\(|add_findings\(\w+, )"(\w+)",|\.array\("(\w+)"')


def without_comments(source: str) -> str:
    return re.sub(r'//.*', '', source)


def evaluate(expression: str, constants: str) -> Value:
    """Returns the number that a C++ expression stands for, or its text if it is not a number."""

    def constant(name: re.Match[str]) -> str:
        found = re.search(rf'constexpr [^=;]* {name[0]} =([^;]+);', constants)
        return f'({evaluate(found[1], constants)})' if found else name[0]

    text = re.sub(r"(?<=\d)'|(?<=\d)u?l{0,2}\b", '', expression.strip())
    text = re.sub(r'std::\w+_t\{(\d+)\}', r'\1', text)
    text = re.sub(r'std::chrono::(\w+)(\(.*\))', lambda m: f'{DURATIONS[m[1]]} * {m[2]}', text)
    text = re.sub(r'\b[a-z_]+\b', constant, text)
    return int(eval(text)) if re.fullmatch(r'[\d\s()*+<-]+', text) else text


def default_of(kind: str, initializer: str, constants: str) -> Value:
    unit = re.fullmatch(r'std::chrono::(\w+)', kind)
    if not initializer:
        return 'false' if kind == 'bool' else 0 if unit or re.fullmatch(r'std::\w+_t', kind) else 'empty'
    value = evaluate(initializer, constants)
    if unit and isinstance(value, int) and 'chrono' not in initializer:
        return value * DURATIONS[unit[1]]
    return value


def fields_of(source: str, struct: str, constants: str) -> dict[str, Value]:
    """Returns the default of each field. A declaration that can't be parsed appears as an unknown field."""
    body = re.search(rf'^struct {struct} \{{(.*?)^\}};', without_comments(source), re.MULTILINE | re.DOTALL)
    if not body:
        return {f'struct {struct}': 'not found'}
    fields: dict[str, Value] = {}
    for statement in re.sub(r'^ *\[\[nodiscard\]\].*[;}]$', '', body[1], flags=re.MULTILINE).split(';'):
        text = ' '.join(statement.split())
        if found := DECLARATION.fullmatch(text):
            fields[found[2]] = default_of(found[1], found[3] or found[4] or '', constants)
        elif text:
            fields[text] = 'not parsed'
    return fields


def documented(cell: str) -> Value:
    """Returns the value of a table cell such as `64 MiB`."""
    found = re.fullmatch(r'([\d,]+) ?(\w*)', cell)
    if found and found[2] in UNITS:
        return int(found[1].replace(',', '')) * UNITS[found[2]]
    return cell.strip('`')


def section(page: str, title: str) -> tuple[int, str]:
    """Returns the first line number and the text of a section, including its subsections."""
    found = re.search(rf'^## {title}\n(.*?)(?=^## |\Z)', page, re.MULTILINE | re.DOTALL)
    return (page.count('\n', 0, found.start()) + 1, found[1]) if found else (1, '')


def check_options(read: Read, constants: str) -> Iterator[Check]:
    for header, struct, title in STRUCTS:
        source = read(INCLUDE + header)
        line, text = section(read(OPTIONS), title)
        rows = dict(re.findall(r'^\| `(\w+)` \| (.*?) \|', text, re.MULTILINE))
        fields = fields_of(source, struct, constants) if source else {}
        for internal in re.findall(rf' -{struct}::(\w+)', read(CONTENTS)):
            fields.pop(internal, None)
        for name in sorted({*fields, *rows}):
            good = name in rows and documented(rows[name]) == fields.get(name)
            yield (
                good,
                OPTIONS,
                line,
                (
                    f'{struct}::{name} is {rows.get(name, "missing")} here, '
                    f'but {fields.get(name, "missing")} in {header}'
                ),
            )


def check_option_names(read: Read) -> Iterator[Check]:
    """The page lists the names that a program takes from outside. `confmand --help` lists its own."""
    line, text = section(read(OPTIONS), 'Flags, variables and files')
    rows = re.findall(r'^\| (`.*?`) \|', text, re.MULTILINE)
    listed = set(re.findall(r'`([a-z-]+)`', ' '.join(rows)))
    entries = re.findall(r'^    \{"([a-z-]+)"([^"}]*)', read(OPTION_NAMES), re.MULTILINE)
    known = {name for name, traits in entries if 'of_confmand' not in traits}
    for name in sorted(listed | known):
        where = 'here' if name in known else f'in {OPTION_NAMES}'
        yield name in listed and name in known, OPTIONS, line, f'the name {name} is missing {where}'


def check_limits(read: Read, constants: str) -> Iterator[Check]:
    """Each limit names its header and its constant or field in a comment."""
    for line, text in enumerate(read(LIMITS).splitlines(), 1):
        for cell, header, name in re.findall(r'\| ([^|]*) <!-- (\S+) (\w+) -->', text):
            found = re.search(rf' {name}(?: =([^;]+)|\{{(.*)\}});', without_comments(read(INCLUDE + header)))
            value = evaluate(found[1] or found[2], constants) if found else 'missing'
            yield documented(cell) == value, LIMITS, line, f'{name} is {cell} here, but {value} in {header}'


def check_json_fields(read: Read, paths: list[str]) -> Iterator[Check]:
    line, text = section(read(COMMAND_LINE), 'JSON output')
    for path in paths:
        if path.startswith('tools/confman/') and path.endswith('.cpp'):
            for name in sorted({value or array for value, array in JSON_FIELD.findall(read(path))}):
                yield f'`{name}`' in text, COMMAND_LINE, line, f'the JSON field {name} of {path} is missing'


def checks(paths: list[str], read_existing: Read) -> Iterator[Check]:
    def read(path: str) -> str:
        return read_existing(path) if path in paths else ''

    constants = without_comments(''.join(read(INCLUDE + header) for header in CONSTANTS))
    yield from check_options(read, constants)
    yield from check_option_names(read)
    yield from check_limits(read, constants)
    yield from check_json_fields(read, paths)
