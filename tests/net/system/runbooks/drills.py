"""A drill follows one section of the guide, and then looks for lost writes."""

from harness import ROOT, equal, eventually, require

from . import guide
from .hosts import HostSite, HostWriter
from .machines import PATIENCE, Site
from .operator_on_call import Operator
from .writer import Writer

GUIDE = ROOT / "docs/operate/runbooks.md"
FIRST, FOUNDERS = (1, 2, 3), (1, 2, 3, 4, 5)


class Drill(Operator):
    """An operator, the machines, and a client that writes."""

    site_type, writer_type = Site, Writer

    def __init__(self, build, directory, cleanup):
        super().__init__(self.site_type(build, directory))
        self.cleanup, self.nodes, self.writer = cleanup, self.site.nodes, self.writer_type(self.site)
        self.sections = guide.read(GUIDE)
        self.voters = FIRST  # in the end

    def perform(self, runbook):
        steps = self.sections[runbook.__name__.partition("__")[0]]
        self.cleanup.callback(self.writer.close)
        with self.site:
            runbook(self, *steps)
            equal([step.text for step in steps if not step.used], [], "the steps that were not followed")
            kept = self.end()
            for node in self.site.running():
                node.stop()
            print("; ".join([kept, *sorted(self.remarks)]))

    def begin(self, leader=None, tls=False, speaks_to_clients=True):
        """A healthy cluster that has taken some writes."""
        if tls:
            make, copy, accept, _, clients, dial, only, _ = self.sections["plain_text_to_tls"]
            self.follow(make, clients)
            for n in FIRST:
                self.follow(copy, accept, dial, only, node=n)
        self.start_together(FIRST)
        eventually(
            lambda: self.nodes[1].ask("PUT", "/v1/kv/billing/rate", "5")[0] in (200, 201),
            "the first write",
            PATIENCE,
        )
        export, check = guide.commands(self.sections[guide.BEGINNING][0].text)
        self.type(export)
        self.writer.start()
        self.writer.goes_on()
        if speaks_to_clients:
            self.type(check)
        if leader:
            self.site.let_lead(leader)
        self.all_is_well(with_metrics=speaks_to_clients)

    def start_together(self, numbers):
        for n in numbers:
            self.nodes[n].launch()
        for n in numbers:
            self.nodes[n].start()

    def restart(self, number):
        self.nodes[number].stop()
        self.nodes[number].start()

    def end(self):
        equal(tuple(node.number for node in self.site.running()), self.voters, "the members that run")
        kept = self.writer.nothing_is_lost()
        equal(self.site.leader().metrics()['confman_members{kind="voter"}'], len(self.voters), "voters")
        return kept


class HostDrill(Drill):
    """The same for a partitioned cluster."""

    site_type, writer_type = HostSite, HostWriter
    hosts = ()  # in the end

    def begin(self, founders=FOUNDERS):
        self.hosts = self.site.founders = founders
        self.start_together(founders)
        self.follow(*self.sections[guide.HOSTS_BEGINNING])
        self.writer.start()
        self.writer.goes_on()
        self.all_is_well(with_metrics=True)

    def run(self, line):
        """Runs a command that is not in the guide, and must succeed."""
        status, output = self.site.workstation.run(line)
        require(status == 0, line[:100], "has failed:", output)
        return output

    def end(self):
        equal(tuple(node.number for node in self.site.running()), self.hosts, "the hosts that run")
        kept = self.writer.nothing_is_lost()
        for node in self.site.running():
            eventually(
                lambda node=node: node.metrics().get('confman_partitions{kind="healthy"}') == 8,
                f"{node.name} sees only healthy partitions",
                PATIENCE,
            )
        return kept
