"""Reads docs/operate/runbooks.md: each section is a list of steps, in the order of the page.

  a table "where | what you see"    Signs
  a block ```console                Commands: "machine$ command", and below it lines that it must print
  a block ```diff                   Edit of the file that its first line names

A comment behind a command may say "until it passes" or "until it shows", and "exit code N".
"""
import re
from dataclasses import dataclass, field

from harness import require

STEP = re.compile(r"^```(\w*)\n(.*?)^```$|^\| where \| what you see \|\n\|---\|---\|\n((?:\|[^\n]*\n)+)",
                  re.MULTILINE | re.DOTALL)
PROMPT = re.compile(r"(workstation|node\d)[$#] (.*?)(?:  +# (.*))?")
BEGINNING = "runbooks"  # the section before the first runbook
HOSTS_BEGINNING = "partitioned_clusters"  # the section before the first runbook for hosts


@dataclass
class Command:
    machine: str
    line: str
    repeats: bool
    status: int
    prints: list = field(default_factory=list)


@dataclass
class Step:
    kind: str  # signs, console or diff
    text: str
    used: bool = False

    def for_node(self, node):
        """What the guide shows for node2 alone, for that node."""
        self.used = True
        if node is None:
            return self.text
        before = r"(node|member-|10\.0\.0\.|certs billing-2 |can-stop |host )"
        return re.sub(before + r"2\b", rf"\g<1>{node}", self.text)


def commands(text):
    found = []
    for line in text.replace("\\\n", "").splitlines():
        if typed := PROMPT.fullmatch(line):
            remark = typed[3] or ""
            status = re.search(r"exit code (\d+)", remark)
            found.append(Command(typed[1], typed[2], "until" in remark, int(status[1]) if status else 0))
        else:
            found[-1].prints.append(line)
    return found


def signs(text):
    """(where, what is quoted, the cell's other words)"""
    for row in text.splitlines():
        where, what = (cell.strip() for cell in row.strip("|").split("|"))
        quoted = re.findall(r"`([^`]+)`", what)
        require(quoted, "this row of the guide quotes nothing:", row)
        for sign in quoted:
            yield where.strip("`"), sign, what.rpartition("`")[2].strip()


def shows(output, quoted):
    """A line has that text. "..." is anything, and the width of a gap doesn't count."""
    parts = (r" +".join(map(re.escape, part.split())) for part in quoted.split("..."))
    return re.search(".*".join(parts), output) is not None


def edited(text, diff):
    """Added lines go behind the last line that the diff has found, or to the top."""
    lines, at = text.splitlines(), 0
    for change in diff:
        mark, line = change[0], change[1:]
        if mark != "+":
            bare = [have.partition("#")[0].strip() for have in lines]
            require(line in bare[at:], "the guide expects the line", repr(line), "in:\n" + text)
            at = bare.index(line, at)
            del lines[at]
        if mark != "-":
            lines.insert(at, line)
            at += 1
    return "\n".join(lines) + "\n"


def read(path):
    """{"member_lost": [Step, ...], ...}"""
    with open(path, encoding="utf-8") as page:
        parts = re.split(r"^##? (.*)\n", page.read(), flags=re.MULTILINE)
    return {re.sub("[ -]", "_", title.lower()):
            [Step(kind, block) if block else Step("signs", rows) for kind, block, rows in STEP.findall(body)]
            for title, body in zip(parts[1::2], parts[2::2])}
