"""The machines and the writing client of the runbooks for partitioned clusters.

The tests' own host program stands in for the server `billing`. It writes its metrics to a file.
"""

import os
import signal
import threading

from harness import built, require
from .machines import PEER_PORT, Node, Site
from .writer import Writer

DATA = "/var/lib/billing/data"


class Host(Node):
    unit, data = "billing", DATA

    def __init__(self, site, number, id_in_file):
        super().__init__(site, number, id_in_file)
        self.flags, self.frozen = [], False
        os.makedirs(self.path("/etc/billing"))
        os.makedirs(self.path("/var/lib/billing"))

    def command(self):
        members = {*self.site.founders, self.number}
        flags = zip(self.flags[::2], self.flags[1::2], strict=True)
        return [
            self.site.server,
            f"self={self.number}",
            f"directory={self.path(DATA)}",
            "cluster=billing",
            "partitions=8",
            "election_ms=400",
            "max_config=65536",
            f"metrics={self.path('/metrics')}",
            *(f"{n}={self.site.address(n)}:{PEER_PORT}" for n in members),
            *(["join=1"] if os.path.exists(self.path("/etc/billing/join")) else []),
            *(f"{flag[2:]}={value}" for flag, value in flags),
        ]

    def launch(self):
        if os.path.exists(self.path("/metrics")):
            os.remove(self.path("/metrics"))
        super().launch()

    def ask(self, method, target, body=None):
        require(target in ("/healthz", "/metrics"), "a host has no HTTP port:", method, target, body)
        with open(self.path("/metrics"), encoding="utf-8") as file:
            return 200, file.read()

    def freeze(self):
        self.frozen = True
        self.process.send_signal(signal.SIGSTOP)

    def stop(self):
        """systemd kills a process that does not react."""
        if self.frozen:
            self.kill()
        self.frozen = False
        super().stop()


class HostSite(Site):
    """The founders, spare machines up to node6, and the workstation."""

    machine_type, numbers = Host, range(1, 7)

    def __init__(self, build, directory):
        super().__init__(build, directory)
        self.server, self.founders = built(build, "confman_cli_host"), ()

    def running(self):
        return [node for node in super().running() if not node.frozen]


class HostWriter(Writer):
    """Writes partitioned keys with the command line, each key once, and notes the acknowledged ones."""

    def __init__(self, site):
        super().__init__(site)
        self.writing = threading.Lock()
        self.threads = [threading.Thread(target=self.write, daemon=True)]

    def write(self):
        for number in self.numbers:
            if self.ended.wait(0.2):
                return
            with self.writing:
                if self.site.workstation.run(f"confman put '/written/{number}' x --timeout 2s")[0] == 0:
                    self.acknowledged.append(f"/written/{number}")

    def missing_on(self, node, flags=""):
        address = f"10.0.0.{node.number}:{PEER_PORT}"
        status, listed = self.site.workstation.run(f"confman ls '/written/' -a {address} {flags}")
        require(status == 0, node.name, "does not list the keys:", listed)
        return sorted(set(self.acknowledged) - set(listed.split()))

    def nothing_is_lost(self):
        self.goes_on()
        self.close()
        for node in self.site.running():
            require(not (missing := self.missing_on(node)), node.name, "lacks acknowledged writes:", missing)
        return f"{len(self.acknowledged)} acknowledged writes are read through each host"
