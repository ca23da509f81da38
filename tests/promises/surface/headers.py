"""Observes the documented include paths, and the names that each of them declares.

Compiling each header alone would take minutes. One translation unit therefore includes all headers, uses all
names, and makes the compiler say in which file each name is declared. The preprocessor then shows whether the
promised header includes that file. A header is compiled alone only if this leaves a doubt, as overloads can.
"""

import os
import re

from facts import CannotObserve, Observation
from installation import includes

EXISTS = "the header can be included"
NAMESPACE_KINDS = ("type", "function", "variable")


def name_of(fact):
    return fact.split(" ", 1)[1]


def use(number, fact):
    """Returns one line of C++ that compiles only if the name exists."""
    kind, name = fact.split(" ", 1)
    return {
        "enumerator": f"static_assert(sizeof({name}));",
        "field": f"using use{number} = decltype({name});",
        "member-type": f"using use{number} = {name};",
        "member-function": f"struct use{number} : {name.rpartition('::')[0]} {{ using {name}; }};",
    }.get(kind, f"namespace use{number} {{ using {name}; }}")


def redeclare(name):
    """Returns one line of C++ whose error has a note that points to the name's declaration."""
    scope, _, last = name.rpartition("::")
    return f"namespace {scope} {{ namespace {last} {{}} }}"


def outermost(fact, namespace_names):
    """Returns the type that a member belongs to, or the name itself."""
    parts = re.sub(r"<.*>", "", name_of(fact)).split("::")
    prefixes = ["::".join(parts[:length]) for length in range(2, len(parts) + 1)]
    return next((prefix for prefix in prefixes if prefix in namespace_names), prefixes[-1])


def compile_names(installation, headers, facts, to_locate=()):
    """Returns the facts that hold after these includes, and the file that declares each of `to_locate`."""
    source = includes(headers)
    source += '#line 1 "uses"\n' + "".join(use(n, fact) + "\n" for n, fact in enumerate(facts))
    source += '#line 1 "places"\n' + "".join(redeclare(name) + "\n" for name in to_locate)
    done = installation.compile(source, "-fsyntax-only")
    failed, files, located = set(), {}, None
    diagnostics = re.findall(r"^(.+?):(\d+):\d+: (?:fatal )?(error|note): (.*)", done.stderr, re.MULTILINE)
    for file, line, level, message in diagnostics:
        if level == "note":
            if located:
                files.setdefault(located, os.path.realpath(file))
        elif file == "places":
            located = to_locate[int(line) - 1]
        elif file == "uses":
            failed.add(facts[int(line) - 1])
            located = None
        else:
            raise CannotObserve(f"A documented header does not compile. Fix {file}:{line}: {message}")
    # The errors that were asked for prove that the compiler has reached the end of the source.
    if not files if to_locate else done.returncode and not failed:
        raise CannotObserve("The compiler failed:\n" + done.stderr[-1500:])
    return set(facts) - failed, files


def included_files(installation, header):
    """Returns the installed files that the header reads. Skipping system headers makes this quick."""
    path = installation.prefix / "include" / header
    if not path.is_file():
        return set(), f"{path} does not exist. If the header has moved, leave a forwarding header."
    done = installation.compile(includes([header]), "-M", "-MG", "-nostdinc")
    words = [word.replace("\\ ", " ") for word in re.findall(r"(?:\\ |\S)+", done.stdout)]
    if missing := [word for word in words if word.startswith("confman/")]:
        return set(), f"It includes {missing[0]}, which is not installed."
    return (set() if done.returncode else {os.path.realpath(word) for word in words}), done.stderr


def observe(installation, probes, _folder, _scratch):
    read = {probe.text: included_files(installation, probe.text) for probe in probes}
    names = {probe.text: [fact for fact in probe.facts if fact != EXISTS] for probe in probes}
    present = [header for header in names if read[header][0]]
    facts = sorted({fact for header in present for fact in names[header]})
    namespace_names = {name_of(fact) for fact in facts if fact.split()[0] in NAMESPACE_KINDS}
    owners = {fact: outermost(fact, namespace_names) for fact in facts}
    existing, declared_in = compile_names(installation, present, facts, sorted(set(owners.values())))
    for probe in probes:
        files, explanation = read[probe.text]
        if not files:
            yield Observation(explanation=explanation)
            continue
        found = existing.intersection(names[probe.text])
        doubtful = sorted(fact for fact in found if declared_in.get(owners[fact]) not in files)
        # A template argument of confman may need another header. The template itself is still checked.
        doubtful = [fact for fact in doubtful if "<confman::" not in fact]
        if doubtful:
            found -= set(doubtful) - compile_names(installation, [probe.text], doubtful)[0]
        yield Observation(found | {EXISTS})
