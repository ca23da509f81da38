#!/usr/bin/env python3
"""Shows on a small header, through filter and Doxygen, that text stays text and each rule can fail."""

import os
import re
import subprocess
import sys
import tempfile
from xml.etree import ElementTree

sys.dont_write_bytecode = True  # before the imports: nothing is left in the source tree
from check import check  # noqa: E402
from filter import HERE, Filter  # noqa: E402

TEXT = r'A cell<T> & @a \b #c 5% $d "e" /* f */ --g ::h.'
HEADER = '''// A file.
#pragma once

namespace confman {
namespace detail {
class hidden {};
}

// Cancellation: any type. Threads: any. Lifetime: as long as you like.
class NAME {
 public:
  // --- writes ---

  // Signature of each: void(std::error_code).

  // TEXT Errors: busy.
  template <class CompletionToken>
  auto async_put(CompletionToken&& token) { return '}'; }
  template <class CompletionToken>
  auto async_put(int number, CompletionToken&& token);
  void put();

  // --- reads ---

  // How many there are.
  int size() const;

  int limit = 10'000;  // of keys

 private:
  void hidden();
  CONFMAN_NEXT(int marker = 7;)
};

// A sized type.
template <class T>
concept NAME_like = requires(T& t) {
  // Removes the keys.
  t.clear();
  // Counts the keys.
  { t.size() } -> std::same_as<int>;
};
}  // namespace confman
'''.replace('TEXT', TEXT)

# Name of the class -> what is taken out of the header, and what must be said then.
CASES = {
    'good': ('', None),
    'no_signature': ('Signature of each: void(std::error_code).', 'async_put does not state its completion'),
    'no_type': (' void(std::error_code).', 'async_put does not state its completion'),
    'no_errors': (' Errors: busy.', 'async_put does not state its errors'),
    'no_cancellation': (' Cancellation: any type.', 'async_put does not state its cancellation'),
    'no_threads': (' Threads: any.', 'no_threads does not state its threads'),
    'no_lifetime': (' Lifetime: as long as you like.', 'async_put does not state its lifetime'),
    'no_comment': ('  // How many there are.\n', 'size() const (function) of class confman::no_comment'),
    'no_class_comment': (HEADER.split('\n')[8], 'Compound confman::no_class_comment is not documented'),
    'no_link': ('', 'async_put does not state its threads'),
}


def run_doxygen(folder):
    for name, (left_out, _) in CASES.items():
        text = Filter(HEADER.replace(left_out, '').replace('NAME', name).replace('// \n', '\n')).result()
        with open(os.path.join(folder, name + '.hpp'), 'w', encoding='utf-8') as file:
            file.write(re.sub(r'\\ref \S+', '', text) if name == 'no_link' else text)
    settings = (f'@INCLUDE = "{HERE}/Doxyfile"\nINPUT = .\nOUTPUT_DIRECTORY = .\nGENERATE_HTML = NO\n'
                'LAYOUT_FILE =\nHTML_EXTRA_STYLESHEET =\nSTRIP_FROM_PATH =\nSTRIP_FROM_INC_PATH =\n')
    return subprocess.run(['doxygen', '-'], input=settings, cwd=folder, capture_output=True, text=True,
                          check=True).stderr.splitlines()


def expectations(folder):
    said = run_doxygen(folder) + check(os.path.join(folder, 'xml'))[0]
    for name, (_, wanted) in CASES.items():
        own = [line for line in said if f'/{name}.hpp:' in line]
        yield f'{name}: {wanted}, not {own}', any(wanted in line for line in own) if wanted else not own
    good = ElementTree.parse(os.path.join(folder, 'xml/classconfman_1_1good.xml'))
    members = sorted(good.iter('memberdef'), key=lambda member: int(member.find('location').get('line')))
    texts = [' '.join(''.join(member.itertext()).split()) for member in members]
    places = [(member.findtext('name'), int(member.find('location').get('line'))) for member in members]
    yield (f'what is public is there, on its line: {places}',
           places == [('async_put', 18), ('async_put', 20), ('put', 21), ('size', 26), ('limit', 28)])
    yield f'text stays text, for all overloads: {texts}', all(TEXT in text for text in texts[:3])
    yield 'a comment serves no more than it should', 'Signature' not in texts[3] and 'busy' not in texts[3]
    yield 'a field has the comment behind it', 'of keys' in texts[4]
    concept = ElementTree.parse(os.path.join(folder, 'xml/conceptconfman_1_1good__like.xml'))
    described = ' '.join(''.join(concept.find('.//detaileddescription').itertext()).split())
    yield (f'each requirement has its comment: {described}',
           't.clear() Removes the keys. t.size() Counts the keys.' in described)
    yield 'titles are groups', {header.text for header in good.iter('header')} == {'Writes', 'Reads'}
    yield 'detail is left out', not any('hidden' in name for name in os.listdir(os.path.join(folder, 'xml')))
    yield 'no operation at all is a finding', bool(check(folder)[0])


def main():
    with tempfile.TemporaryDirectory() as folder:
        results = list(expectations(folder))
    failed = [what for what, good in results if not good]
    for what in failed:
        print('failed:', what)
    print(f'reference self-test: {len(results) - len(failed)} passed, {len(failed)} failed')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
