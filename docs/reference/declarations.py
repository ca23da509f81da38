"""Finds the declarations of a header that clang-format has laid out, and the comments that belong to them."""

import re

DIRECTIVE = r'(?m:^) *#(?:.*\\\n)*.*'
NO_CODE = re.compile('|'.join([r'//.*', r'/\*(?s:.*?)\*/', DIRECTIVE, r'"(?:\\.|[^"\\\n])*"',
                               r"(?<!\w)'(?:\\.|[^'\\])+'"]))
NOISE = re.compile(r'\[\[(?:nodiscard|noreturn)[^\]]*\]\]|\bCONFMAN_\w+\b(?!\()|\binline\b')
SPACE = re.compile(r'\s*')
ACCESS = re.compile(r'(public|protected|private):')
SCOPE = re.compile(r'(namespace|class|struct|enum class|enum)\b\s*([\w:]*<?)[^;{(]*([;{])')
MACRO = re.compile(r'CEREAL_|CONFMAN_NEXT\b')  # a call that needs no semicolon
OPERATOR = re.compile(r'\boperator\b\s*(?:\(\)|[^(]+)')
NAME = re.compile(r'([\w:~]+)\s*$')
CLOSING = {'(': ')', '{': '}', '[': ']', '<': '>'}


class Declaration:
    def __init__(self, kind, name, start, end, body=0, members=()):
        self.kind = kind  # namespace, class, enum, function, value (field, alias, enumerator ...), other
        self.name = name
        self.start, self.end = start, end  # places in the text
        self.body = body  # of a function: where its initializers or its body begin; 0: it has none
        self.members = members
        self.public = True


def blank(text):
    return re.sub(r'[^\n]', ' ', text)


class Header:
    def __init__(self, text):
        self.text = NOISE.sub(lambda found: found[0] if in_comment(text, found) else blank(found[0]), text)
        self.comments = {}  # place -> what follows the //
        self.code = NO_CODE.sub(self.hide, self.text)
        self.declarations, _ = self.scope(0, True)

    def hide(self, found):
        if found[0].startswith('//') and not found[0].startswith('// NOLINT'):
            self.comments[found.start()] = found[0][2:].removeprefix(' ')
        return blank(found[0])

    def line_of(self, place):
        return self.text.count('\n', 0, place) + 1

    def behind_pair(self, at):
        """The place behind the bracket that closes the one at `at`."""
        opening, depth = self.code[at], 0
        for place in range(at, len(self.code)):
            depth += (self.code[place] == opening) - (self.code[place] == CLOSING[opening])
            if depth == 0:
                return place + 1
        raise ValueError(f'line {self.line_of(at)}: this {opening} is never closed')

    def find(self, at, wanted, skipped='({['):
        """The next of the characters `wanted` that is outside of brackets."""
        while self.code[at] not in wanted:
            at = self.behind_pair(at) if self.code[at] in skipped else at + 1
        return at

    def skip_space(self, at):
        return SPACE.match(self.code, at).end()

    def scope(self, at, public):
        found = []
        while (at := self.skip_space(at)) < len(self.code) and self.code[at] != '}':
            if label := ACCESS.match(self.code, at):
                public = label[1] == 'public'
                at = label.end()
                continue
            found.append(self.declaration(at))
            found[-1].public = public
            at = found[-1].end
        return found, at

    def enumerators(self, at):
        found = []
        while self.code[at := self.skip_space(at)] != '}':
            end = self.find(at, ',}')
            end = end + 1 if self.code[end] == ',' else len(self.code[:end].rstrip())
            found.append(Declaration('value', re.match(r'\w+', self.code[at:end])[0], at, end))
            at = end
        return found, at

    def declaration(self, start):
        at = start
        while re.match(r'template\s*<', self.code[at:at + 20]):
            at = self.skip_space(self.behind_pair(self.code.index('<', at)))
        if self.code.startswith('requires ', at):
            at = self.skip_space(self.find(at, '\n'))
        head = SCOPE.match(self.code, at)
        if head and head[3] == '{':
            kind = {'struct': 'class', 'enum class': 'enum'}.get(head[1], head[1])
            members, end = (self.enumerators(head.end()) if kind == 'enum' else
                            self.scope(head.end(), head[1] != 'class'))
            end = end if kind == 'namespace' else self.find(end + 1, ';')
            return Declaration(kind, head[2], start, end + 1, members=members)
        if macro := MACRO.match(self.code, at):
            return Declaration('other', '', start, self.find(macro.end(), '\n') + 1)
        if head or re.match(r'static_assert|friend class|extern template', self.code[at:at + 20]):
            return Declaration('other', '', start, self.find(at, ';') + 1)
        stop = self.find_parameters(at)
        operator = OPERATOR.search(self.code, at, stop + 1)
        if self.code.startswith('using ', at) or not (operator or self.code[stop] == '('):
            name = NAME.search(self.code, at, stop)
            return Declaration('value', name[1] if name else '', start, self.find(at, ';') + 1)
        if operator:
            return self.function('operator', start, OPERATOR.match(self.code, operator.start()).end())
        return self.function(NAME.search(self.code, at, stop)[1], start, stop)

    def find_parameters(self, at):
        """The bracket behind a function's name, or what ends the name of something else."""
        while self.code[at] not in '(={;' and not self.code.startswith('operator', at - 8):
            at = self.behind_pair(at) if self.code[at] == '<' else at + 1
        return at

    def function(self, name, start, parameters):
        at = self.find(self.behind_pair(parameters), ';{:', '(')
        while self.code.startswith('::', at):
            at = self.find(at + 2, ';{:', '(')
        if self.code[at] == ';':
            return Declaration('function', name, start, at + 1)
        end = self.behind_pair(self.find(at, '{', '('))
        while self.code[self.skip_space(end)] in ',{':  # those were the braces of an initializer
            end = self.behind_pair(self.find(end, '{', '('))
        return Declaration('function', name, start, end, body=at)

    def own_line(self, place):
        return not self.text[self.text.rfind('\n', 0, place) + 1:place].strip()

    def blocks(self, start, end):
        """The runs of comment lines between two places, as (place, lines, whether a blank line follows)."""
        runs = []
        for place in (p for p in self.comments if start <= p < end and self.own_line(p)):
            if not runs or '\n\n' in self.text[runs[-1][2]:place] or self.code[runs[-1][2]:place].strip():
                runs.append([place, [], place])
            runs[-1][1].append(self.comments[place])
            runs[-1][2] = place
        return [(place, lines, '\n\n' in self.text[last:end]) for place, lines, last in runs]

    def behind(self, declaration):
        """The comment at the end of a declaration's last line."""
        place = re.compile(' *').match(self.text, declaration.end).end()
        return [self.comments[place]] if place in self.comments else []


def in_comment(text, found):
    return '//' in text[text.rfind('\n', 0, found.start()) + 1:found.start()]
