#!/usr/bin/env python3
"""Doxygen's input filter: prints what users see of a header, with its plain comments as documentation.

    filter.py HEADER   every declaration stays on its line
    filter.py --list   the headers of the reference: contents.txt

What a comment documents:
  - at the top of a file: the file;
  - right before a declaration, or at the end of its last line: that declaration;
  - `// --- title ---` in a class begins a group; a comment that stands alone right after it holds for each
    function of the group;
  - a function without a comment has that of the overload before it, or else of its asynchronous form;
  - a comment inside a concept: the requirement on the next line;
  - a comment that begins with "These" serves all functions up to the next comment or blank line;
  - `using Base::function;` refers to the base, and has the comment above its run of such lines.
Asynchronous operations link to their class, as do all functions of a class that is "a base class of" another.
Lines that are indented keep their layout. Everything else is text, with `code` in backticks.
"""

import glob
import os
import re
import sys

sys.dont_write_bytecode = True  # before the import: nothing is left in the source tree
from declarations import DIRECTIVE, Header, blank  # noqa: E402

HERE = os.path.dirname(os.path.realpath(__file__))
HEADERS = os.path.normpath(os.path.join(HERE, '../../include/confman'))

# A sentence that begins with one of these begins a paragraph, with the word in bold: check.py looks for that.
LABEL = re.compile(r'(?:^|(?<=[.:] )|(?<=\.\) ))(Signature|Errors|Further errors?|Cancellation|Cancelling|'
                   r'Threads and lifetime|Threads|Thread safety|Lifetime|Completion|Precondition)\b')
TITLE = re.compile(r'--- (.*?)\s---', re.DOTALL)
NO_PARAMETERS = {'std', 'CompletionToken', 'token', 'error_code', 'error_out', 'error'}  # of one form alone
NOTHING = r'/** \brief &zwj; */ '  # for what needs no comment: Doxygen warns of all else that has none
ESCAPES = {'&': '&amp;', '<': '&lt;', '>': '&gt;', '/*': '/<!-- -->*', '*/': '*<!-- -->/', '--': r'\--',
           **{c: '\\' + c for c in '\\@#%$"'}}


def escape(text):
    text = re.sub(r'/\*(?!/)|\*/|--|[&<>\\@#%$"]|(?<![\w>)])::', lambda c: ESCAPES.get(c[0], r'\::'), text)
    return text.replace('/*', ESCAPES['/*'])


def inline(text):
    return re.sub(r'`([^`]+)`', r'<tt>\1</tt>', escape(text))


def paragraphs(lines):
    """Runs of lines as (whether they keep their layout, lines)."""
    runs = []
    for before, line in zip([''] + lines, lines):
        laid_out = line.startswith('  ')
        if line and runs and runs[-1][0] == laid_out and (before or laid_out):
            runs[-1][1].extend([line] if before else ['', line])
        elif line:
            runs.append((laid_out, [line]))
    return runs


def markup(lines):
    out = ''
    for laid_out, run in paragraphs(lines):
        if laid_out:
            out += '<pre>' + '<br>'.join(escape(line[2:]) for line in run) + '</pre>'
        else:
            out += '<p>' + LABEL.sub(r'</p><p><b>\1</b>', inline(' '.join(run))) + '</p>'
    return out.replace('<p></p>', '')


def first_sentence(lines):
    text = ' '.join(paragraphs(lines)[0][1])
    return inline(re.split(r'(?<=\.) (?=[A-Z`"]|[a-z_]+[.(:])', text)[0])


def stem(name):
    return name.split('::')[-1].removeprefix('async_').removeprefix('take_')  # take_snapshot()


def is_async(name):
    return name.split('::')[-1].startswith('async_')


class Entry:
    """What is said of a function: the entry that it refers to, its own comment, and that of its group."""

    def __init__(self, name, words, shared):
        self.name, self.words, self.shared = name, words, shared  # words: those of its parameters
        self.lines, self.base = [], None

    def own_text(self):
        is_quoted = self.base and self.base.shared == self.shared
        return markup(self.lines) + markup([] if is_quoted else self.shared)

    def text(self):
        if not self.base:
            return self.own_text()
        heading = f'<p><em>Of {self.base.name.split("::")[-1]}():</em></p>'
        return f'<blockquote>{heading}{self.base.own_text()}</blockquote>{self.own_text()}'


class Functions:
    """The functions of one scope, in their order."""

    def __init__(self):
        self.entries = []
        self.run = None  # the last comment, as long as nothing has come between

    def asynchronous_form(self, entry):
        """The last of this function's earlier asynchronous forms whose parameters are most like its own."""
        forms = [e for e in self.entries[::-1] if stem(e.name) == stem(entry.name) and is_async(e.name)]
        return min(forms, key=lambda form: len(form.words ^ entry.words), default=None)

    def describe(self, entry, lines):
        """Fills the entry in; False: nothing is said of it."""
        run = self.run = lines or self.run
        before = self.entries[-1] if self.entries else None
        if lines:
            entry.lines = lines
        elif run and before.name == entry.name:
            entry.lines = before.lines
        elif not is_async(entry.name) and (relative := self.asynchronous_form(entry)):
            entry.lines, entry.base = [f'The blocking form of {relative.name}().'], relative
            self.run = None
        elif run and run[0].startswith('These '):
            entry.lines = run
        else:
            self.run = None
            return False
        self.entries.append(entry)
        return True


class Filter:
    def __init__(self, text, names=()):
        self.header = Header(text)
        self.only = {name for name in names if not name.startswith('-')}
        self.hidden = {name[1:] for name in names if name.startswith('-')}
        # Code with its literals, but without comments and directives.
        self.out = list(re.sub(DIRECTIVE, lambda found: blank(found[0]), self.header.text))
        for place in [*self.header.comments, *(f.start() for f in re.finditer('// NOLINT', text))]:
            self.erase(place, text.index('\n', place))
        self.before = {}
        self.namespace = ''
        self.parts = set()  # classes whose functions are shown on another's page, away from their own comment
        top = self.header.blocks(0, text.find('#pragma once'))
        if top:
            self.insert(0, rf'/** \file \ilinebr \brief {first_sentence(top[0][1])} '
                           rf'\details {markup(top[0][1])} */')
        self.scope(self.header.declarations, max(0, text.find('#pragma once')), None)

    def result(self):
        return ''.join(self.before.get(place, '') + c for place, c in enumerate(self.out))

    def insert(self, place, text):
        self.before[place] = self.before.get(place, '') + text

    def erase(self, start, end):
        self.out[start:end] = blank(self.header.text[start:end])

    def signature(self, declaration):
        return self.header.code[declaration.start:declaration.body or declaration.end]

    def shown(self, d, owner):
        signature = self.signature(d)
        if d.kind == 'namespace':
            return 'detail' not in d.name
        if not d.public or d.kind == 'other' or (d.kind == 'class' and not d.name.isidentifier()):
            return False
        if owner is None:
            is_guide = d.kind == 'function' and re.match(r'\w+\(.*\)->', signature)
            return not is_guide and d.name not in self.hidden and (not self.only or d.name in self.only)
        made_inside = d.name == owner.name and 'detail::' in signature
        inherited = re.match(r'using \w+<', signature)
        return not (made_inside or inherited or f'{owner.name}::{d.name}' in self.hidden)

    def is_trivial(self, d, owner):
        """Whether the compiler writes the function or refuses it, or it copies or moves."""
        copies = owner and rf'\b{owner.name}\((const {owner.name}&|{owner.name}&&)'
        return any(re.search(sign, self.signature(d)) for sign in (r'= (default|delete);', copies) if sign)

    def needs_comment(self, d, owner):
        return not (d.name in ('operator', 'serialize') or d.name[0] == '~' or self.is_trivial(d, owner))

    def scope(self, declarations, at, owner):
        functions, shared, in_group = Functions(), [], False
        for d in declarations:
            lines, after_title = [], False
            if '\n\n' in self.header.text[at:d.start]:
                functions.run = None
            for place, block, alone in self.header.blocks(at, d.start):
                title = TITLE.match('\n'.join(block))
                if title and owner and d.public:
                    name = escape(title[1][0].upper() + title[1][1:].replace('\n', ' '))
                    self.insert(place, r'/** @} */ ' * in_group + rf'/** \name {name} */ /** @{{ */')
                    in_group, after_title, shared = True, True, []
                    block = block[title[0].count('\n') + 1:]
                if not alone:
                    lines = block
                elif after_title:
                    shared = shared + block + ['']
            at = d.end
            if self.shown(d, owner):
                self.document(d, owner, lines, functions, shared)
            else:
                self.erase(d.start, d.end)
                functions.run = None
        if in_group:
            self.insert(at, ' /** @} */')

    def document(self, d, owner, lines, functions, shared):
        behind = self.header.behind(d) if d.kind in ('value', 'function') else []
        if d.body:
            self.erase(d.body, d.end)
            self.out[d.body] = ';' if '::' not in d.name else '{}'
        if d.kind == 'function':
            words = set(re.findall(r'\w+', self.signature(d).partition('(')[2])) - NO_PARAMETERS
            entry = Entry(d.name, words, shared)
            lines = lines + behind
            if (lines or not self.is_trivial(d, owner)) and functions.describe(entry, lines):
                self.insert(d.start, self.function(d, owner, entry))
            elif '::' in d.name:  # the definition of a member, which adds nothing to its declaration
                self.erase(d.start, d.end)
            elif not self.needs_comment(d, owner):
                self.insert(d.start, NOTHING)
            return
        if borrowed := owner and re.fullmatch(r'using (\w+)::\w+;', self.signature(d).strip()):
            functions.run = lines or functions.run
            link = rf'\ref {self.namespace}::{borrowed[1]} "{borrowed[1]}"'
            self.insert(d.start, rf'/** \brief As in {borrowed[1]}. \details {markup(functions.run or [])}'
                                 f'<p><em>Described in {link}.</em></p> */ ')
            return
        functions.run = None
        if d.kind == 'value' and owner and owner.kind == 'enum' and lines and behind:
            self.insert(d.start, f'/** <p><em>{inline(" ".join(lines))}</em></p>{markup(behind)} */ ')
        elif lines and re.search(r'\bconcept\b', self.signature(d)):
            self.insert(d.start, rf'/** \brief {first_sentence(lines)} '
                                 rf'\details {markup(lines)}{self.requirements(d)} */ ')
        elif d.kind == 'value' and lines + behind:
            text = rf'/** \brief {inline(" ".join(lines + behind))} */ '
            self.insert(d.start, text)
            for further in re.finditer(r'(?<=\{\}, )\w+\{\}', self.signature(d)):  # int min{}, max{};
                self.insert(d.start + further.start(), text)
        elif lines and d.kind != 'namespace':
            self.insert(d.start, rf'/** \brief {first_sentence(lines)} \details {markup(lines)} */ ')
        elif d.kind in ('value', 'enum'):
            self.insert(d.start, NOTHING)
        if d.kind == 'namespace':
            self.namespace = d.name
        if lines and ' is a base class of ' in lines[0]:
            self.parts.add(d.name)
        if d.members:
            inside = self.header.code.index('{', d.start)
            self.scope(d.members, inside, None if d.kind == 'namespace' else d)

    def requirements(self, concept):
        """The expressions of a concept that have a comment, each with that comment."""
        text = ''
        for place, lines, _ in self.header.blocks(concept.start, concept.end):
            expression = re.compile(r'[\s{]*([^};]*)').match(self.header.code, place)[1].strip()
            text += f'<li><p><tt>{escape(expression)}</tt></p>{markup(lines)}</li>'
        return f'<ul>{text}</ul>' if text else ''

    def function(self, d, owner, entry):
        text = entry.text()
        of = owner.name if owner else d.name.rpartition('::')[0]
        if of in self.parts or (of and (is_async(d.name) or 'CompletionToken' in self.signature(d))):
            link = rf'\ref {self.namespace}::{of} "{of}"'
            text += f'<p><em>For threads, lifetime and what else is not said here, see {link}.</em></p>'
        return rf'/** \brief {first_sentence(entry.lines)} \details {text} */ '


def contents():
    """Header -> the names that contents.txt gives with it."""
    found = {}
    with open(os.path.join(HERE, 'contents.txt'), encoding='utf-8') as file:
        for words in filter(None, (line.partition('#')[0].split() for line in file)):
            paths = sorted(glob.glob(os.path.join(glob.escape(HEADERS), words[0])))
            if not paths:
                sys.exit(f'docs/reference/contents.txt: there is no header {words[0]}')
            for path in paths:
                found.setdefault(path, []).extend(words[1:])
    return found


def main(argument):
    if argument == '--list':
        print(' '.join(os.path.relpath(path) for path in contents()))
        return
    with open(argument, encoding='utf-8') as file:
        names = contents().get(os.path.realpath(argument), ())
        sys.stdout.buffer.write(Filter(file.read(), names).result().encode())


if __name__ == '__main__':
    main(sys.argv[1])
