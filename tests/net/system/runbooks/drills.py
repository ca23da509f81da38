"""A drill follows one section of the guide, and then looks for lost writes."""

from harness import ROOT, equal, eventually, require

from . import guide
from .operator_on_call import Operator
from .sites import PATIENCE, HostSite, Site
from .writer import HostWriter, Writer

GUIDE = ROOT / "docs/operate/runbooks.md"
FIRST, FOUNDERS = (1, 2, 3), (1, 2, 3, 4, 5)


class Drill(Operator):
    """An operator, the machines, and a client that writes."""

    site_type, writer_type = Site, Writer

    def __init__(self, build, directory, network, cleanup):
        super().__init__(self.site_type(build, directory, network))
        self.cleanup, self.writer = cleanup, self.writer_type(self.site)
        self.sections = guide.read(GUIDE)
        self.voters = FIRST  # in the end

    def perform(self, runbook):
        steps = self.sections[runbook.__name__.partition("__")[0]]
        self.cleanup.callback(self.writer.close)
        with self.site:
            runbook(self, *steps)
            equal([step.text for step in steps if not step.used], [], "the steps that were not followed")
            kept = self.end()
            for n in self.site.up():
                self.site.stop(n)
            print("; ".join([kept, *sorted(self.remarks)]))

    def begin(self, leader=None, tls=False, speaks_to_clients=True):
        """A healthy cluster that has taken some writes."""
        if tls:
            make, copy, accept, _, clients, dial, only, _ = self.sections["plain_text_to_tls"]
            self.follow(make, clients)
            for n in FIRST:
                self.follow(copy, accept, dial, only, node=n)
        self.site.serve(*FIRST)
        eventually(
            lambda: self.site.request(1, "PUT", "/v1/kv/billing/rate", "5")[0] in (200, 201),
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

    def end(self):
        equal(self.site.up(), self.voters, "the members that run")
        kept = self.writer.nothing_is_lost()
        voters = self.site.metrics(self.site.leader())['confman_members{kind="voter"}']
        equal(voters, len(self.voters), "voters")
        return kept


class HostDrill(Drill):
    """The same for a partitioned cluster."""

    site_type, writer_type = HostSite, HostWriter
    hosts = ()  # in the end

    def begin(self, founders=FOUNDERS):
        self.hosts = self.site.founders = founders
        self.site.serve(*founders)
        self.follow(*self.sections[guide.HOSTS_BEGINNING])
        self.writer.start()
        self.writer.goes_on()
        self.all_is_well(with_metrics=True)

    def run(self, line):
        """Runs a command that is not in the guide, and must succeed."""
        status, output = self.site.shell(line)
        require(status == 0, line[:100], "has failed:", output)
        return output

    def end(self):
        equal(self.site.up(), self.hosts, "the hosts that run")
        kept = self.writer.nothing_is_lost()
        for n in self.site.up():
            eventually(
                lambda n=n: self.site.metrics(n).get('confman_partitions{kind="healthy"}') == 8,
                f"node{n} sees only healthy partitions",
                PATIENCE,
            )
        return kept
