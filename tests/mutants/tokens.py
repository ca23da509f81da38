"""C++ as a list of tokens, as far as tests/mutants needs it: comments and white space don't count."""
import re
from collections import namedtuple

_TOKEN = re.compile(r'''
    (?P<blank>\s+|//[^\n]*|/\*.*?\*/)
  | (?P<token>
      R"(?P<end>[^(]*)\(.*?\)(?P=end)"
    | "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])+'
    | [A-Za-z_]\w* | \d(?:[eE][-+]|[\w.'])* | \#[^\n]*
    | <=> | <<= | >>= | \.\.\. | :: | -> | \+\+ | -- | << | >> | <= | >= | == | != | && | \|\|
    | [-+*/%&|^]= | .
    )''', re.DOTALL | re.VERBOSE)
CLOSING = {'(': ')', '[': ']', '{': '}'}
Token = namedtuple('Token', 'text begin end')


def tokens_of(source):
    return [Token(found.group('token'), found.start(), found.end())
            for found in _TOKEN.finditer(source) if found.group('token')]


def texts_of(source):
    return [token.text for token in tokens_of(source)]


def top_level(texts):
    """The tokens outside of all brackets; None where these don't match."""
    outside, expected = [], []
    for text in texts:
        if text in CLOSING:
            expected.append(CLOSING[text])
        elif text in CLOSING.values():
            if not expected or expected.pop() != text:
                return None
            if not expected:
                outside.append(text)
        elif not expected:
            outside.append(text)
    return None if expected else outside


def closing(texts, begin):
    """Where the bracket ends that begins at texts[begin]."""
    depth = 0
    for i in range(begin, len(texts)):
        depth += (texts[i] in CLOSING) - (texts[i] in CLOSING.values())
        if depth == 0:
            return i
    raise ValueError(f'no end of {texts[begin]}')


def statement_end(texts, begin):
    """Behind the statement that begins at texts[begin]."""
    if texts[begin] == '{':
        return closing(texts, begin) + 1
    if texts[begin] in ('if', 'for', 'while', 'switch'):
        end = statement_end(texts, closing(texts, texts.index('(', begin)) + 1)
        return statement_end(texts, end + 1) if texts[begin] == 'if' and texts[end] == 'else' else end
    i = begin
    while texts[i] != ';':
        i = closing(texts, i) + 1 if texts[i] in CLOSING else i + 1
    return i + 1
