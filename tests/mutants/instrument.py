#!/usr/bin/env python3
"""Writes a copy of the library in which the environment variable CONFMAN_MUTANT breaks one rule.

  instrument.py --check           every row of the tables stands for one place of the sources
  instrument.py --write FOLDER    the copy: include/ and src/; files that would be the same stay untouched
                                  with --fleet, --rollouts or --partitions it has that table's mutants instead
  instrument.py --marks FOLDER    another: the files of the core that count the marks of tests/sim/marks.toml

The tables are the *.toml beside this file. A row names a file below include/confman or in src/, a `text` that
stands in it exactly once, and what is `wrong` in its place; white space and comments don't count. Several
rows of one name are one mutant that breaks several places. tests/mutants/README.md says more.
"""
import argparse
import sys
import tomllib
from collections import namedtuple
from pathlib import Path

import tokens

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TABLES = ['elections', 'replication', 'membership', 'snapshots', 'reads', 'writes', 'files', 'map',
          'transactions', 'default_sessions', 'looking_back', 'notes', 'settings', 'live', 'early_commit']
FLEET_TABLES = ['fleet', 'nodes', 'lists']  # Their program is the simulation of tests/fleet.
ROLLOUT_TABLES = ['rollouts']  # Their program is the simulation of readers in tests/scale.
PARTITION_TABLES = ['partitions']  # Their program is the simulation of partitions in tests/scale.
# Where an expression may begin and end: what stands before it, and after it.
BEFORE = {'(', '[', '{', ',', ';', '=', 'return', '?', ':', '&&', '||'}
AFTER = {')', ']', '}', ',', ';', '?', ':', '&&', '||'}
NEVER_IN_EXPRESSION = {';', ',', '=', 'return', 'if', 'else', 'for', 'while', 'const', 'auto', '{'}

Mutant = namedtuple('Mutant', 'name what falls rows')
# The tokens [begin, end) of a file. `wrong` maps the name of each mutant to its tokens there.
Place = namedtuple('Place', 'begin end wrong')


def read(path):
    return (ROOT / path).read_text(encoding='utf-8')


def read_tables(tables):
    """All mutants, in the order of the tables."""
    mutants = []
    for table in tables:
        path = HERE / f'{table}.toml'
        for name, rows in tomllib.loads(read(path)).items():
            for number, row in enumerate(rows):
                needed = {'file', 'text', 'wrong'} | ({'what', 'falls'} if number == 0 else set())
                if set(row) != needed:
                    sys.exit(f'error: {path}: a row of {name} has {", ".join(row)}; '
                             f'it needs {", ".join(sorted(needed))}')
            if name in (m.name for m in mutants):
                sys.exit(f'error: {path}: there is another mutant {name}')
            mutants.append(Mutant(name, rows[0]['what'], rows[0]['falls'].split(), rows))
    return mutants


def find(source, row, name):
    """Where the row's text begins among the tokens of its file."""
    text = tokens.texts_of(row['text'])
    places = [i for i in range(len(source) - len(text) + 1)
              if source[i] == text[0] and source[i:i + len(text)] == text]
    if len(places) != 1:
        sys.exit(f'error: {row["file"]} has {len(places)} times what the mutant {name} breaks there, and it '
                 f'must be once: {" ".join(row["text"].split())}')
    return places[0], text


def is_expression(source, begin, end, part):
    """Whether `part` may stand in the place of source[begin:end] as a whole expression."""
    before, after = source[begin - 1], source[end]
    outside = tokens.top_level(part)
    if not part or outside is None or before not in BEFORE or after not in AFTER:
        return False
    if any(text in NEVER_IN_EXPRESSION for text in outside) or part[0] == '{':
        return False
    looser = {'?', '||'} if '&&' in (before, after) else {'?'} if '||' in (before, after) else set()
    return not looser.intersection(outside)


def ends_head(source, end):
    """Whether the `)` before source[end] ends what an if, a loop or a switch asks."""
    depth = 0
    for i in range(end - 1, 0, -1):
        depth += (source[i] == ')') - (source[i] == '(')
        if depth == 0:
            return source[i - 1] in ('if', 'constexpr', 'for', 'while', 'switch')
    return False


def is_inner(source, begin):
    """Whether the statement that begins there belongs to an if, an else or a loop, without braces."""
    return source[begin - 1] == 'else' or (source[begin - 1] == ')' and ends_head(source, begin))


def are_statements(source, begin, end, part):
    """The same for any number of whole statements."""
    before, after = source[begin - 1], source[end]
    if is_inner(source, begin):
        if end != tokens.statement_end(source, begin):
            return False
    elif before not in (';', '{', '}', ':') or after == 'else':
        return False
    if part and (part[0] == 'else' or part[-1] not in (';', '}')):
        return False
    return tokens.top_level(part) is not None


def narrow(source, place):
    """The least of the place that can be switched: an expression, or statements."""
    versions = [source[place.begin:place.end], *place.wrong.values()]
    least = min(map(len, versions))
    head = next((i for i in range(least) if len({v[i] for v in versions}) > 1), least)
    tail = next((i for i in range(least) if len({v[-1 - i] for v in versions}) > 1), least)
    for kept in range(min(least, head + tail), -1, -1):
        for first in range(max(0, kept - tail), min(kept, head) + 1):
            last = kept - first
            parts = [v[first:len(v) - last] for v in versions]
            begin, end = place.begin + first, place.end - last
            for fits in (is_expression, are_statements):
                if all(fits(source, begin, end, part) for part in parts):
                    return fits, Place(begin, end, dict(zip(place.wrong, parts[1:])))
    return None, place


def places_in(source, rows):
    """What is switched in one file, in the order of the file. Mutants of the same place share a switch."""
    places = []
    for name, row in rows:
        begin, text = find(source, row, name)
        _, new = narrow(source, Place(begin, begin + len(text), {name: tokens.texts_of(row['wrong'])}))
        while overlapping := [p for p in places if p.begin < new.end and new.begin < p.end]:
            other = overlapping[0]
            places.remove(other)
            whole = Place(min(new.begin, other.begin), max(new.end, other.end), {})
            for part in (other, new):
                for each, wrong in part.wrong.items():
                    if each in whole.wrong:
                        sys.exit(f'error: two rows of the mutant {each} break one place; make them one row')
                    whole.wrong[each] = (source[whole.begin:part.begin] + wrong +
                                         source[part.end:whole.end])
            new = whole
        places.append(new)
    return sorted(places, key=lambda p: (p.begin, p.end))


def is_condition(source, place):
    """What is asked for its truth may be of any type that can tell it."""
    before, after = source[place.begin - 1], source[place.end]
    return (before in ('&&', '||') or after in ('&&', '||', '?') or (before == ';' and after == ')') or
            source[place.begin - 2:place.begin] == ['if', '('])


def switch(source, place):
    fits, place = narrow(source, place)
    right = ' '.join(source[place.begin:place.end])
    if fits is None:
        sys.exit(f'error: neither a whole expression nor whole statements: {right} (mutants '
                 f'{", ".join(place.wrong)}); give more of what stands around it')
    if fits is is_expression:
        cast = 'bool' if is_condition(source, place) else ''
        text = ''.join(f'CONFMAN_MUTANT({name}) ? {cast}({" ".join(wrong)}) : '
                       for name, wrong in place.wrong.items())
        return place, f'({text}{cast}({right}))'
    text = ''.join(f'if (CONFMAN_MUTANT({name})) {{ {" ".join(wrong)} }} else '
                   for name, wrong in place.wrong.items())
    return place, f'{text}{{ {right} }}'


def instrument(text, rows):
    """The file with a switch at each place."""
    found = tokens.tokens_of(text)
    source = [token.text for token in found]
    parts, done = ['#include "mutant_switch.hpp"\n'], 0
    for place in places_in(source, rows):
        place, code = switch(source, place)
        begin = found[place.begin].begin
        parts += [text[done:begin], code, ' ']
        done = found[place.end - 1].end if place.end > place.begin else begin
    return ''.join(parts) + text[done:]


def files_below(folder):
    return [path for path in folder.rglob('*') if path.is_file()]


def all_files(mutants):
    """The path below the root, and the text, of each file of the copy."""
    rows = {}
    for mutant in mutants:
        for row in mutant.rows:
            path = row['file'] if row['file'].startswith('src/') else f'include/confman/{row["file"]}'
            rows.setdefault(path, []).append((mutant.name, row))
    for file in files_below(ROOT / 'include') + files_below(ROOT / 'src'):
        path = file.relative_to(ROOT).as_posix()
        yield path, instrument(read(path), rows.pop(path)) if path in rows else read(path)
    if rows:
        sys.exit(f'error: there is no {", ".join(rows)}, which mutants are to break')
    names = ''.join(f'MUTANT({mutant.name})\n' for mutant in mutants)
    yield 'include/mutant_names.inc', names
    yield 'include/marks_table.inc', ''  # a run of mutants counts no marks


def count_marks(text, marks):
    """The file with a count before the statements that the marks name."""
    found = tokens.tokens_of(text)
    source = [token.text for token in found]
    new = []  # where, and what
    for name, mark in marks:
        begin, _ = find(source, {'file': mark['file'], 'text': mark['before']}, name)
        count = f'marks::came_by(marks::mark::{name}); '
        if 'when' in mark:
            count = f'if ({mark["when"]}) {{ {count}}} '
        if is_inner(source, begin):
            last = tokens.statement_end(source, begin) - 1
            new += [(found[begin].begin, '{ ' + count), (found[last].end, ' }')]
        else:
            new.append((found[begin].begin, count))
    for where, code in sorted(new, key=lambda n: n[0], reverse=True):
        text = text[:where] + code + text[where:]
    return '#include "sim/marks.hpp"\n' + text


def marked_files(marks):
    files = {}
    for name, mark in marks.items():
        files.setdefault(mark['file'], []).append((name, mark))
    for path, rows in files.items():
        yield f'confman/{path}', count_marks(read(f'include/confman/{path}'), rows)
    yield 'marks_table.inc', ''.join(f'MARK({name}, {mark["within"]}, "{mark["what"]}")\n'
                                     for name, mark in marks.items())


def write(folder, files):
    wanted = {folder / path: text for path, text in files}
    for target, text in wanted.items():
        if not target.exists() or target.read_text(encoding='utf-8') != text:
            target.parent.mkdir(parents=True, exist_ok=True)
            target.write_text(text, encoding='utf-8')
    for stale in set(files_below(folder)) - wanted.keys():
        stale.unlink()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument('--check', action='store_true')
    parser.add_argument('--write', metavar='FOLDER')
    parser.add_argument('--marks', metavar='FOLDER')
    parser.add_argument('--fleet', dest='tables', action='store_const', const=FLEET_TABLES, default=TABLES)
    parser.add_argument('--rollouts', dest='tables', action='store_const', const=ROLLOUT_TABLES)
    parser.add_argument('--partitions', dest='tables', action='store_const', const=PARTITION_TABLES)
    options = parser.parse_args()
    if not options.check and not options.write and not options.marks:
        parser.error('give --check, --write FOLDER or --marks FOLDER')
    if options.check or options.marks:
        marks = tomllib.loads(read('tests/sim/marks.toml'))
        files = list(marked_files(marks))
        if options.marks:
            write(Path(options.marks), files)
        print(f'{len(marks)} marks, each at its place')
    for tables in (TABLES, FLEET_TABLES, ROLLOUT_TABLES, PARTITION_TABLES):
        written = options.write and tables is options.tables
        if not options.check and not written:
            continue
        mutants = read_tables(tables)
        files = list(all_files(mutants))
        if written:
            write(Path(options.write), files)
        print(f'{len(mutants)} mutants, each at its place')
    return 0


if __name__ == '__main__':
    sys.exit(main())
