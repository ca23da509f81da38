"""Imports a file, puts arbitrary values, and gives the export to real readers.

Each reader must get each value as the same text, unless the export has refused its key. Readers of .env and
INI disagree on some values. For those the export may instead name the key and the reader in a warning.
"""

import json
import os
import random
import re
import subprocess
from pathlib import Path

import pytest
from harness import HostCluster, equal, require

PARSERS = pytest.importorskip('reference_parsers').PARSERS
PIECES = [
    *'\'"\\$`~#;&|<>(){}[]=:,%!*?@- \t\n',
    *['a', 'Z9', 'é', '日本', '\\\\', '\\n', "\\'", ' #'],
    *['$HOME', '${HOME}', '$[1]', '$(touch ran)', '`touch ran`'],
    *[';touch ran', '1.10', '123456', '-0', '1e3', '0x1F', '010', '1:30', '[1,2]', '2027-01-02', '.inf'],
]
WORDS = ['true', 'no', 'null', '', '\r', '\x01', '\x85']
NAMES = [f'k{i}' for i in range(120)]


def output_of(*command, **variables):
    environment = {'PATH': os.environ['PATH'], 'HOME': '/home/ann', **variables}
    done = subprocess.run(command, env=environment, capture_output=True, timeout=60, check=False)
    require(done.returncode == 0 and not done.stderr, command[0], done.stderr)
    return done.stdout.decode()


def shell(program):
    script = '. ./out; printf "%s\\0" ' + ' '.join(f'"${name}"' for name in NAMES)
    return lambda _: dict(zip(NAMES, output_of(program, '-c', script).split('\0'), strict=False))


def git(_):
    lines = output_of('git', 'config', '--file', 'out', '--list', '--null').split('\0')[:-1]
    return dict(line.removeprefix('s.').split('\n', 1) for line in lines)


def php(_):
    return json.loads(output_of('php', '-n', '-r', 'echo json_encode(parse_ini_file("out"));'))


def mysql(_):
    text = '\n' + output_of('my_print_defaults', '--defaults-file=out', 's').removesuffix('\n')
    parts = re.split(r'\n--(k\d+)=', text)
    return dict(zip(parts[1::2], parts[2::2], strict=True))


def gflags(_):
    if not Path('flags').exists():
        source = '#include <gflags/gflags.h>\n#include <cstdio>\n'
        source += ''.join(f'DEFINE_string({name}, "", "");\n' for name in NAMES)
        source += 'int main(int n, char** words) { gflags::ParseCommandLineFlags(&n, &words, true);\n'
        source += ''.join(f'std::printf("%s%c", FLAGS_{name}.c_str(), 0);\n' for name in NAMES)
        Path('flags.cpp').write_text(source + '}\n')
        output_of('c++', 'flags.cpp', '-o', 'flags', '-lgflags')
    return dict(zip(NAMES, output_of('./flags', '--flagfile=out').split('\0'), strict=False))


def library(format_name, *names):
    chosen = {name: PARSERS[format_name][name] for name in names or PARSERS[format_name]}
    return {name: lambda text, f=f: (data := f(text)[0]).get('s', data) for name, f in chosen.items()}


def lines(pattern, *values):
    return ''.join(pattern.format(name, values[i % len(values)]) + '\n' for i, name in enumerate(NAMES))


ENV = lines('{}={}', 'word', '~/data', '$HOME/a', '"${HOME} b"', '"$(echo c)"', "'d\\\\e'", '"\\$f"')
SHELLS = {'sh': shell('sh'), 'bash': shell('bash')}
INI = '[s]\n' + lines('{}={}', 'word')
FILES = [
    ('json', '', json.dumps(dict.fromkeys(NAMES, 'word')), library('json')),
    ('yaml', '', lines('{}: {}', 'word', '"word"', "'1'", '|\n  word'), library('yaml')),
    ('toml', '', lines('{} = {}', '"word"', "'1'"), library('toml')),
    ('env', '', ENV, SHELLS | library('env', 'python-dotenv')),
    ('properties', '', lines('{}={}', 'word'), library('properties')),
    ('gflags', '', lines('--{}={}', 'word'), {'gflags': gflags}),
    ('ini', '', INI, library('ini', 'configparser')),
    ('ini', 'python', INI, library('ini', 'configparser')),
    ('ini', 'git', '[s]\n' + lines('{}={}', 'word', '"a b"'), {'git': git}),
    ('ini', 'mysql', '[s]\n' + lines('{}={}', 'word', '"a b"'), {'mysql': mysql}),
    ('ini', 'php', '[s]\n' + lines('{}={}', '"word"', "'word'", '"${HOME}"'), {'php': php}),
]


def check_export(c, directory, values, flags, readers):
    while (done := c('export', '/app/', '--output', 'out', *flags, code=None)).code != 0:
        refused = re.search(r'/(k\d+)', done.err)
        require(done.code == 1 and refused and not values[refused[1]].isalnum(), done.err)
        values[refused[1]] = 'refused'
        c.put(directory + refused[1], 'refused')
    require(list(values.values()).count('refused') < len(values) / 4, 'too many values are refused')
    wrong = []
    for reader, read in readers.items():
        text = c.read('out').decode()
        if reader == 'python-dotenv':  # It takes the end of "C:\\" for an escaped quote.
            text = text.replace('\\\\"\n', '\\\\ "\n')
        found = read(text)
        equal(sorted(found), sorted(values))
        for name, value in values.items():
            warned = reader not in SHELLS and re.search(rf"/{name}' .*{reader}", done.err)
            if found[name] != value and not warned:
                wrong.append(f'{reader} reads {value!r} as {found[name]!r};')
    require(not Path('ran').exists(), 'a value has run as a command')
    require(not wrong, *wrong)


@pytest.mark.parametrize('format_name, dialect, text, readers', FILES, ids=[f[1] or f[0] for f in FILES])
def test_values_stay_text(cluster, monkeypatch, options, format_name, dialect, text, readers):
    c = cluster(kind=HostCluster, nodes=[1]).start().wait_healthy('disk,spare')
    monkeypatch.chdir(c.directory)
    draw = random.Random(options.seed if options.thorough else 1)
    flags = ['--format', format_name]
    spoken = ['--dialect', dialect] if dialect else []
    c('import', c.file('out', text), '/app/', '--yes', '--prune', *flags, *spoken)
    before = [read(text) for read in readers.values()]
    c('export', '/app/', '--output', 'out', '--typed', *flags)
    equal([read(c.read('out').decode()) for read in readers.values()], before)
    drawn = PIECES + WORDS
    drawn += [''.join(draw.choices(PIECES, k=draw.randint(2, 4))) for _ in NAMES[len(drawn) :]]
    # A value that equals the imported one would rightly expand.
    drawn = [value + '.' if value == '${HOME}' else value for value in draw.sample(drawn, len(NAMES))]
    values = dict(zip(NAMES, drawn, strict=True))
    directory = '/app/s/' if format_name == 'ini' else '/app/'
    # A dump without --typed changes the values, and leaves the layout alone.
    c('import', c.file('values.json', json.dumps(values)), '/staging/', '--yes', '--prune', '--no-layout')
    c('import', '-', directory, '--yes', stdin=c('export', '/staging/', '--format', 'dump').data)
    check_export(c, directory, values, [*flags, '--typed'], readers)
    if format_name == 'env':
        check_export(c, directory, values, flags, SHELLS)
    if dialect == 'php':
        check_repeated_php_key(c)


def check_repeated_php_key(c):
    c('import', c.file('php.ini', 'k[]=${HOME}/a\nk[]="b"\n'), '/list/', '--yes', '--dialect', 'php')
    (key,) = re.findall(r'/list/\S+', c('ls', '/list/').out)
    for items in ['${HOME}/a', '${HOME}/b'], ['1|2', 'b'], ['b', 'c', '${HOME}/a']:
        c.put(key, json.dumps(items))
        c('export', '/list/', '--output', 'out', '--typed', '--format', 'ini')
        equal(php(None), {'k': [item.replace('${HOME}/a', '/home/ann/a') for item in items]})
