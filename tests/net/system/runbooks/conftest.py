"""Runs the runbooks side by side, each in a process of its own: see ../runbooks_test.sh."""
import argparse
import concurrent.futures
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import time
import traceback

sys.path += [os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", d) for d in ("faults", "http")]
import guide  # noqa: E402
import host_runbooks  # noqa: E402
import runbooks  # noqa: E402
from cluster import equal, eventually, require  # noqa: E402
from hosts import HostSite, HostWriter  # noqa: E402
from machines import PATIENCE, ROOT, Site  # noqa: E402
from operator_on_call import Operator  # noqa: E402
from place import place  # noqa: E402
from writer import Writer  # noqa: E402

GUIDE = os.path.join(ROOT, "docs/operate/runbooks.md")
RUNBOOKS = {function.__name__: function for function in runbooks.ALL + host_runbooks.ALL}
SIDE_BY_SIDE = 4
SKIPPED = 77


class Skipped(Exception):
    """This machine can't bring the failure about."""


class Drill(Operator):
    """An operator, the machines, and a client that writes."""

    site_type, writer_type = Site, Writer

    def __init__(self, arguments, directory, closing):
        super().__init__(self.site_type(os.path.abspath(arguments.build), directory), arguments.verbose)
        self.old, self.cannot_mount = os.path.abspath(arguments.old), arguments.cannot_mount
        self.sections, self.closing = guide.read(GUIDE), closing
        self.nodes, self.writer = self.site.nodes, self.writer_type(self.site)
        self.voters = runbooks.FIRST  # in the end

    def keep(self, thing):
        """Closed after the members have ended."""
        self.closing.callback(thing.close)
        return thing

    @staticmethod
    def skip(why):
        raise Skipped(why)

    def begin(self, leader=None, tls=False, speaks_to_clients=True):
        """A healthy cluster that has taken some writes."""
        if tls:
            make, copy, accept, _, clients, dial, only, _ = self.sections["plain_text_to_tls"]
            self.follow(make, clients)
            for n in runbooks.FIRST:
                self.follow(copy, accept, dial, only, node=n)
        for n in runbooks.FIRST:
            self.nodes[n].launch()
        for n in runbooks.FIRST:
            self.nodes[n].start()
        eventually(lambda: self.nodes[1].ask("PUT", "/v1/kv/billing/rate", "5")[0] in (200, 201),
                   "the first write", PATIENCE)
        export, check = guide.commands(self.sections[guide.BEGINNING][0].text)
        self.type(export)
        self.writer.start()
        self.writer.goes_on()
        if speaks_to_clients:
            self.type(check)
        if leader:
            self.site.let_lead(leader)
        self.all_is_well(with_metrics=speaks_to_clients)

    def restart(self, number):
        self.nodes[number].stop()
        self.nodes[number].start()

    def end(self):
        equal(tuple(node.number for node in self.site.running()), self.voters, "the members that run")
        kept = self.writer.nothing_is_lost()
        equal(self.site.leader().metrics()['confman_members{kind="voter"}'], len(self.voters), "voters")
        for node in self.site.running():
            node.stop()
        return "; ".join([kept, *sorted(self.remarks)])


class HostDrill(Drill):
    """The same for a partitioned cluster."""

    site_type, writer_type = HostSite, HostWriter
    hosts = ()  # in the end

    def begin(self, founders=host_runbooks.FOUNDERS):
        self.hosts = self.site.founders = founders
        for n in founders:
            self.nodes[n].launch()
        for n in founders:
            self.nodes[n].start()
        self.follow(*self.sections[guide.HOSTS_BEGINNING])
        self.writer.start()
        self.writer.goes_on()
        self.all_is_well(with_metrics=True)

    def run(self, line):
        """Runs a command that is not in the guide, and must succeed."""
        status, output = self.site.desk.run(line)
        require(status == 0, line[:100], "has failed:", output)
        return output

    def end(self):
        equal(tuple(node.number for node in self.site.running()), self.hosts, "the hosts that run")
        kept = self.writer.nothing_is_lost()
        for node in self.site.running():
            eventually(lambda node=node: node.metrics().get('confman_partitions{kind="healthy"}') == 8,
                       f"{node.name} sees only healthy partitions", PATIENCE)
        for node in self.site.running():
            node.stop()
        return "; ".join([kept, *sorted(self.remarks)])


def run_here(arguments):
    """Prints the result, and returns the exit status."""
    name = arguments.here
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by SIGTERM"))
    with tempfile.TemporaryDirectory(prefix="confman-runbook-", dir=place()) as directory, \
            contextlib.ExitStack() as closing:
        drill = (HostDrill if RUNBOOKS[name] in host_runbooks.ALL else Drill)(arguments, directory, closing)
        try:
            steps = drill.sections[name.partition("__")[0]]
            RUNBOOKS[name](drill, *steps)
            require(all(step.used for step in steps), "not followed:", [s.text for s in steps if not s.used])
            print(drill.end())
            return 0
        except Skipped as why:
            print(why)
            return SKIPPED
        except Exception:
            traceback.print_exc(file=sys.stdout)
            for node in drill.nodes.values():
                print(f"== the end of the log of {node.name}\n{node.log()[-2500:]}")
            return 1
        finally:
            drill.site.close()
            drill.writer.close()


def mount_namespace():
    """What a command line begins with so that its mounts end with it, and why there is no such thing."""
    if os.geteuid() != 0:
        return [], "a small file system needs root"
    prefix = ["unshare", "--mount"]
    probe = [*prefix, "mount", "-t", "tmpfs", "tmpfs", tempfile.gettempdir()]
    if subprocess.run(probe, capture_output=True, check=False).returncode != 0:
        return [], "root can't mount a file system here"
    return prefix, ""


def run_all(arguments):
    sections = set(guide.read(GUIDE)) - {guide.BEGINNING, guide.HOSTS_BEGINNING}
    equal(sorted({name.partition("__")[0] for name in RUNBOOKS}), sorted(sections), "the guide's runbooks")
    prefix, cannot_mount = mount_namespace()

    def run_apart(name):
        began = time.monotonic()
        done = subprocess.run([*prefix, sys.executable, "-B", __file__, "--build", arguments.build,
                               "--old", arguments.old, "--cannot-mount", cannot_mount, "--here", name,
                               *(["--verbose"] if arguments.verbose else [])], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        result = {0: "passed", SKIPPED: "skipped"}.get(done.returncode, "failed")
        print(f"{result} {name} ({time.monotonic() - began:.0f} s): {done.stdout.strip()}", flush=True)
        return result

    with concurrent.futures.ThreadPoolExecutor(SIDE_BY_SIDE) as pool:
        results = list(pool.map(run_apart, arguments.names or RUNBOOKS))
    print(", ".join(f"{results.count(result)} {result}" for result in ("passed", "failed", "skipped")))
    return 1 if "failed" in results else 0


def main():
    parser = argparse.ArgumentParser(prog="runbooks_test.sh")
    parser.add_argument("names", nargs="*", metavar="RUNBOOK", help=", ".join(RUNBOOKS))
    parser.add_argument("--verbose", action="store_true", help="show commands and answers")
    for internal in ("--build", "--old", "--here", "--cannot-mount"):
        parser.add_argument(internal, help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    for name in set(arguments.names) - set(RUNBOOKS):
        parser.error(f"there is no runbook {name}: they are {', '.join(RUNBOOKS)}")
    return run_here(arguments) if arguments.here else run_all(arguments)


if __name__ == "__main__":
    sys.exit(main())
