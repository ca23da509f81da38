"""Turns JSON, metrics and help texts into facts. Wording, and values that vary between runs, are left out."""

import json
import re

JSON_TYPES = {
    dict: "object",
    list: "array",
    str: "string",
    bool: "boolean",
    int: "integer",
    float: "fraction",
    type(None): "null",
}
# Scripts compare these fields with fixed words.
ENUMERATED_FIELDS = {"check", "code", "kind", "result", "role", "type"}
ENUMERATED_FIELDS |= {"condition", "liveness", "phase", "source", "state"}
FREE_LABELS = {"peer", "version"}


def value_facts(value, path):
    facts = {f"{path}: {JSON_TYPES[type(value)]}"} if path else set()
    if isinstance(value, dict):
        for name, inner in value.items():
            facts |= value_facts(inner, f"{path}.{'ID' if name.isdigit() else name}")
    elif isinstance(value, list):
        facts = facts.union(*(value_facts(inner, path + "[]") for inner in value))
    elif isinstance(value, str) and path.rpartition(".")[2] in ENUMERATED_FIELDS:
        facts = {f'{path}: "{value}"'}
    return facts


def json_facts(text):
    """Returns the paths and types in each line that is a JSON object."""
    facts = set()
    for line in text.splitlines():
        if line.startswith("{"):
            try:
                facts |= value_facts(json.loads(line), "")
            except ValueError:
                continue
    return facts


def metric_facts(text):
    facts = {f"{name}: {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.MULTILINE)}
    for name, text_of_labels in re.findall(r"^(\w+)\{(.*)\}", text, re.MULTILINE):
        for label, value in re.findall(r'(\w+)="([^"]*)"', text_of_labels):
            facts.add(f"{name}{{{label}}}" if label in FREE_LABELS else f'{name}{{{label}="{value}"}}')
    return facts


def flags_in_help(text):
    """Yields the letter, the name, the placeholder of the value, and the description of each flag."""
    entry = r"^ {2,6}(?:(-\w), )?(--[a-z-]+)(?: ([A-Z]\S*))?(.*(?:\n {7,}.*)*)"
    for letter, name, value, description in re.findall(entry, text, re.MULTILINE):
        yield letter, name, value, " ".join(description.split())


def help_facts(text, accepts):
    """Returns the flags with their letters, variables and defaults. `accepts` asks the program's parser."""
    facts = set()
    for letter, name, value, description in flags_in_help(text):
        if accepts(name, value):
            facts.add(f"{name}: {'takes a value' if value else 'is a switch'}")
        if letter and accepts(letter, value):
            facts.add(f"{letter}: means {name}")
        facts.update(f"{variable}: sets {name}" for variable in re.findall(r"\[(CONFMAN_\w+)\]", description))
        if default := re.search(r"; default (\S+)|\((\d+|[a-z]+(?=\)))[^()]*\)$", description):
            facts.add(f"{name} default: {default[1] or default[2]}")
    return facts
