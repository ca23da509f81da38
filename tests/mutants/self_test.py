#!/usr/bin/env python3
"""What instrument.py makes of small pieces of C++, and what it refuses."""
import sys

import instrument

SOURCE = '''
bool may(int a, bool b) {
  // A comment; between: tokens.
  if (a > 1 && b) return false;
  const int c = a ? 1 : 2;
  if (failure f = sync()) return f;
  call(c, a);
  return a > 2;
}
'''
# text, wrong, what the copy then has
CASES = [
    ('a > 1 && b', 'b', '(CONFMAN_MUTANT(m) ? bool(b) : bool(a > 1 && b))'),
    ('if (a > 1\n    && b)', 'if (a > 1)', 'if ((CONFMAN_MUTANT(m) ? bool(a > 1) : bool(a > 1 && b)) )'),
    ('const int c = a ? 1 : 2;', 'const int c = 2;', 'c = (CONFMAN_MUTANT(m) ? (2) : (a ? 1 : 2)) ;'),
    ('if (failure f = sync()) return f;', '',
     'if (CONFMAN_MUTANT(m)) {  } else { if ( failure f = sync ( ) ) return f ; }'),
    ('call(c, a);', 'a = 3; call(c, a);', 'if (CONFMAN_MUTANT(m)) { a = 3 ; } else {  } call(c, a);'),
    ('call(c, a);', 'call(c, 0);', 'call(c, (CONFMAN_MUTANT(m) ? (0) : (a)) );'),
    ('return a > 2;', 'return true;', 'return (CONFMAN_MUTANT(m) ? (true) : (a > 2)) ;'),
]
REFUSED = [
    ('return', 'goto', '3 times'),
    ('return a > 3;', '', '0 times'),
    ('> 1 &&', '||', 'neither a whole expression nor whole statements'),
]


def instrumented(text, *wrongs):
    """The source with the mutant m, and with n for a second replacement of the same text."""
    rows = [(name, {'file': 'f', 'text': text, 'wrong': wrong}) for name, wrong in zip('mn', wrongs)]
    return instrument.instrument(SOURCE, rows)


def refusal(text, wrong):
    try:
        instrumented(text, wrong)
    except SystemExit as end:
        return str(end)
    return 'taken'


def main():
    failed = []
    for text, wrong, expected in CASES:
        got = instrumented(text, wrong)
        if expected not in got:
            failed.append(f'{text} -> {wrong}: {expected!r} is not in {got}')
    both = instrumented('a > 1 && b', 'b', 'a > 1')
    if '(CONFMAN_MUTANT(m) ? bool(b) : CONFMAN_MUTANT(n) ? bool(a > 1) : bool(a > 1 && b))' not in both:
        failed.append(f'two mutants of one place: {both}')
    both = instrumented('call(c, a);', '', 'a = 3; call(c, a);')
    if both.count('call') != 1:
        failed.append(f'one leaves out what the other puts something before: {both}')
    for text, wrong, why in REFUSED:
        said = refusal(text, wrong)
        if why not in said:
            failed.append(f'{text} -> {wrong} must be refused ({why}): {said}')
    print('\n'.join(failed) or f'instrument.py: {len(CASES) + len(REFUSED) + 2} cases pass')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
