"""Observes a session: shell commands and HTTP requests that run in order. README.md describes the steps."""

import http.client
import json
import re
import shlex
import shutil
import string

import outputs
from facts import CannotObserve, Observation
from processes import Processes

METHODS = {"GET", "HEAD", "PUT", "POST", "DELETE", "PATCH", "OPTIONS"}
PROMISED_HEADERS = re.compile(r"(x-)?confman-.*|etag|location|allow|retry-after")


def shell_step(processes, command, read_output):
    code, output, errors = processes.run("bash", "-o", "pipefail", "-c", command)
    return Observation({f"exit: {code}"} | read_output(output), errors), output


def help_step(processes, command):
    words = command.split()

    def accepts(flag, value):
        # confman rejects an unknown flag before it prints its help. For confmand, steps with --check do so.
        given = [flag, "1"] if value else [flag]
        return words == ["confmand"] or processes.run(*words, *given, "--help")[0] == 0

    return shell_step(processes, command + " --help", lambda text: outputs.help_facts(text, accepts))


def read_events(response, count):
    """Returns the lines of the first server-sent events that have data."""
    lines = []
    while count and (line := response.readline().decode()):
        lines.append(line)
        count -= line.startswith("data:")
    return "".join(lines)


def http_step(processes, step):
    method, target, *rest = shlex.split(string.Template(step).safe_substitute(processes.variables))
    headers = dict(word.split(": ", 1) for word in rest if ": " in word)
    given = dict(word.split("=", 1) for word in rest if ": " not in word)
    body = (processes.directory / given["file"]).read_bytes() if "file" in given else given.get("body")
    with processes.request(int(given.get("member", 1)), method, target, body, headers) as response:
        media_type = response.getheader("Content-Type", "none").partition(";")[0]
        facts = {f"status: {response.status}", f"content type: {media_type}"}
        facts |= {
            f"header {name}" for name in map(str.lower, response.headers) if PROMISED_HEADERS.fullmatch(name)
        }
        if media_type == "text/event-stream":
            text = read_events(response, int(given.get("events", 0)))
            facts |= set(re.findall(r"^event: .*|^id(?=: )", text, re.MULTILINE))
            text = re.sub(r"^data: ?", "", text, flags=re.MULTILINE)
        else:
            text = response.read().decode(errors="replace")
    facts |= outputs.metric_facts(text) if target == "/metrics" else outputs.json_facts(text)
    return Observation(facts, text[:300]), text


def run_step(processes, step):
    """Returns the observation and the output."""
    verb, _, rest = step.partition(" ")
    if verb in METHODS:
        return http_step(processes, step)
    if verb == "help":
        return help_step(processes, rest)
    if verb == "print":
        return shell_step(processes, rest, lambda text: {f"prints {line}" for line in text.splitlines()})
    if verb == "metrics":
        return shell_step(processes, rest, outputs.metric_facts)
    if verb == "repeat":
        output = processes.repeat(rest)
        return Observation({"succeeds"} | outputs.json_facts(output)), output
    if verb == "start-cluster":
        processes.start_cluster(rest)
    elif verb == "start-alone":
        processes.start_alone(rest)
    elif verb == "start":
        member, _, flags = rest.partition(" ")
        processes.start(int(member), flags)
    elif verb == "background":
        number, _, command = rest.partition(" ")
        processes.run_in_background(int(number), command)
    elif verb == "await":
        processes.wait_for(int(rest), "/readyz")
    else:
        return shell_step(processes, step, outputs.json_facts)
    return Observation({"succeeds"}), ""


def observe(installation, probes, folder, scratch):
    if (folder / "files").is_dir():
        shutil.copytree(folder / "files", scratch, dirs_exist_ok=True)
    with Processes(installation, scratch) as processes:
        for probe in probes:
            step, _, kept = probe.text.partition(" => ")
            try:
                seen, output = run_step(processes, step)
            except (OSError, http.client.HTTPException) as error:
                raise CannotObserve(f"The step got no answer: {error!r}") from error
            yield seen
            if kept:
                variable, field = kept.split("=.")
                try:
                    processes.variables[variable] = str(json.loads(output)[field])
                except (ValueError, KeyError) as error:
                    raise CannotObserve(f"It needs the field `{field}` of the step before it.") from error
