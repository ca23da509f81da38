"""What must hold when the faults are over."""

import json
import re
import time
from pathlib import Path

from .clients import PREFIX, Wire, list_answer
from harness import attempt, require, until

FIRST_READER = 1000  # number of the client that reads node 1 in the end
VIOLATION = 1  # exit status of confman_check


def wait_equal(cluster, seconds=60):
    """All nodes have applied the same entries and have the same state."""

    def observe():
        cluster.require_running()
        said = [cluster.status(i) for i in cluster.nodes]
        ends = {(s["applied"], s["state_hash"]) for s in said if s}
        require(len(dict(ends)) == len(ends), "the nodes have applied the same entries and differ:", ends)
        return said, ends

    def judge(seen):
        said, ends = seen
        require(all(said) and len(ends) == 1, f"the nodes are not equal after {seconds} s:", said)
        return ends.pop()

    return until(observe, judge, seconds, pause=0.1)


def last_read(wire, node):
    """All that the node has, as a line of a history. It sees all that was acknowledged before."""
    target = f"/v1/kv?prefix={PREFIX}&limit=10000&consistency=linearizable"

    def judge(seen):
        call, (status, headers, body) = seen
        require(status == 200, f"the last read of node {node} gets {status}")
        return {
            "client": FIRST_READER + node,
            "op": "list",
            "key": PREFIX,
            "in": {"mode": "linearizable"},
            "out": list_answer(headers, body),
            "ok": True,
            "call_ns": call,
            "return_ns": time.monotonic_ns(),
        }

    return until(lambda: (time.monotonic_ns(), wire.request(node, "GET", target)), judge, 60)


class Judge:
    def __init__(self, confman_check, directory):
        self.program, self.directory = confman_check, directory
        self.final = Path(directory, "final.jsonl")

    def read_all(self, cluster, nodes=None):
        """Writes down what each of these nodes (all) has in the end, for the next verdict."""
        wire = Wire({i: cluster.http_address(i) for i in cluster.nodes})
        self.final.write_text("".join(json.dumps(last_read(wire, i)) + "\n" for i in nodes or cluster.nodes))

    def verdict(self, files, *flags):
        """(exit code, output) of confman_check."""
        done = attempt(self.program, *files, "--final", self.final, *flags, seconds=600)
        Path(self.directory, "verdict.txt").write_text(done.stdout + done.stderr)
        return done.returncode, done.stdout + done.stderr

    def gather(self, cluster, load):
        """Ends the clients. Returns the files of their history, and words about the nodes' last state."""
        files = load.stop()
        applied, state = wait_equal(cluster)
        self.read_all(cluster)
        counts = load.counts()
        idle = [name for name in load.required if not counts[name]]
        require(not idle, f"that was no load: none {', none '.join(idle)}")
        return files, f"all nodes equal at {applied} ({state})"

    def check(self, cluster, load, *flags):
        """Ends the clients and judges all that they were answered. Returns figures."""
        files, equal = self.gather(cluster, load)
        began = time.monotonic()
        code, said = self.verdict(files, *flags)
        require(code == 0, f"confman_check ends with {code}:\n", said)
        judged = re.findall(r"^([a-z ]+): good, (\d+) operations", said, re.MULTILINE)
        require(judged and all(int(number) for _, number in judged), "confman_check judged nothing:\n", said)
        counts = load.counts()
        figures = ", ".join(f"{counts[name]} {name}" for name in sorted(counts))
        checkers = ", ".join(f"{name} {number}" for name, number in judged)
        return f"{figures}; {equal}; judged in {time.monotonic() - began:.0f} s: {checkers}"

    def must_refuse(self, files, rule, *flags):
        """For histories that are wrong: the judge must name this rule, whatever else it finds. That it didn't
        run, or couldn't read them, is no refusal. Without the search, which takes its time before it gives
        up."""
        code, said = self.verdict(files, "--witness", *flags)
        found = re.findall(rf"^  {rule}: .*", said, re.MULTILINE)
        require(code == VIOLATION and found, f"wrong by {rule}, and confman_check ends with {code}:\n", said)
        return "refused, as it must be: " + " ".join(found[0].split())[:300]
