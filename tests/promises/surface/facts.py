"""Reads, records and compares files of facts.

An unindented line is a probe, which says what to observe. The indented lines below it are the facts that the
release showed. Most facts have the form `subject: value`.
"""

import dataclasses
import textwrap

UNKNOWN = ": ?"  # This ending asks --record for the value of one subject.


@dataclasses.dataclass
class Probe:
    text: str
    line: int
    source: list  # These are the probe's own lines, with the comments above it.
    facts: list = dataclasses.field(default_factory=list)

    def is_recorded(self):
        return bool(self.facts) and not any(fact.endswith(UNKNOWN) for fact in self.facts)


@dataclasses.dataclass
class Observation:
    facts: set = dataclasses.field(default_factory=set)
    explanation: str = ""  # The report prints it only if a fact is missing.


class CannotObserve(Exception):
    """The remaining probes of a file cannot run."""


def subject(fact):
    return fact.partition(": ")[0]


def read(path):
    probes, above = [], []
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        if probes and probes[-1].text.endswith("\\"):
            probes[-1].text = probes[-1].text[:-1] + line.strip()
            probes[-1].source.append(line)
        elif not line or line.startswith("#"):
            above.append(line)
        elif line.startswith(" "):
            probes[-1].facts.append(line.strip())
        else:
            probes.append(Probe(line, number, [*above, line]))
            above = []
    return probes


def record(path, probes, observations):
    """Fills in the probes that lack facts. It never changes a fact that has been recorded."""
    lines = []
    for probe, seen in zip(probes, observations, strict=True):
        if not probe.is_recorded():
            known = {fact for fact in probe.facts if not fact.endswith(UNKNOWN)}
            asked = {subject(fact) for fact in probe.facts if fact.endswith(UNKNOWN)}
            probe.facts = sorted(known | {f for f in seen.facts if not probe.facts or subject(f) in asked})
        lines += probe.source + ["  " + fact for fact in probe.facts]
    path.write_text("\n".join(lines) + "\n", encoding="utf-8")


def compare(path, probe, seen):
    """Prints a line for each fact that no longer holds, and returns their number."""
    release = path.parent.name
    where = f"FAIL  {release}/{path.name}:{probe.line}: `{probe.text}`"
    if not probe.is_recorded():
        print(f"{where} has no recorded facts. Run check.py --record {release} with that release.")
        return 1
    lost = [fact for fact in probe.facts if fact not in seen.facts]
    for fact in lost:
        instead = sorted(f for f in seen.facts - set(probe.facts) if subject(f) == subject(fact))
        change = f"has changed to `{'`, `'.join(instead)}`" if instead else "is gone"
        print(f"{where}: `{fact}` {change}. Restore it in the product: users of {release} rely on it.")
    if lost and seen.explanation.strip():
        print(textwrap.indent(seen.explanation.strip()[-1500:], "      "))
    return len(lost)
