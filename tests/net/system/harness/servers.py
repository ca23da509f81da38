"""A cluster of node_server.cpp, whose processes print their probes and their members' states."""

import contextlib
import os
import re
import shutil
import signal

from .checks import equal, eventually, until
from .cluster import Cluster
from .paths import built


class ServerCluster(Cluster):
    """The option `steps` has the server's arguments. Forked processes end with the test."""

    server = "confman_node_server"

    def command(self, i, steps="start", **options):
        variables = [word for word in super().command(i, **options) if word.startswith("CONFMAN_")]
        own = [f"CONFMAN_ID={i}"] if not self.machines and i in self.nodes else []
        trigger = f"FAIL_SYNC={self.path(f'fail{i}')}"
        return ["env", trigger, *variables, *own, built(self.build, self.server), *steps.split()]

    def launch(self, *command, **options):
        return super().launch(*command, start_new_session=True, **options)

    def __exit__(self, *details):
        for process in self.started:  # A daemon outlives the leader of its group.
            for found in re.findall(r"daemon has the id (\d+)", process.output()):
                with contextlib.suppress(ProcessLookupError):
                    if os.getpgid(int(found)) == process.pid:
                        os.kill(int(found), signal.SIGKILL)
        super().__exit__(*details)

    def another_process(self, i, **options):
        """Starts a further process with the variables of machine i. An unknown i is not listed."""
        prefix = self.machines[i].prefix if self.machines else []
        unlisted = {} if i in self.nodes else {"host_name": "elsewhere"}
        return self.launch(*prefix, *self.command(i, **self.options | unlisted | options))

    def change(self, workers):
        put = ("put", "/billing/workers", workers, "--timeout", "5s")
        eventually(lambda: self(*put, code=None).code == 0, "the write")

    def begin(self, **options):
        """Starts all members, and waits until each votes and uses 16 workers."""
        self.start(**options).change(16)
        for member in self.members.values():
            shows(member, "16 workers, values, ready, voting")
        return self

    # --- a list that changes

    def add(self, machine):
        """Returns the number of a further machine, which is not listed yet."""
        self.machines[i := max(self.machines) + 1] = machine
        self.options.setdefault("members", self.list_of(self.nodes))
        return i

    def list_of(self, nodes):
        return ",".join(self.machines[i].name for i in nodes)

    def relist(self, *nodes):
        """Processes that start from now on list these machines, and so does the command line."""
        self.nodes, self.addresses = nodes, {i: f"{self.machines[i].name}:7401" for i in nodes}
        self.options["members"] = self.environment["CONFMAN_ADDRESS"] = self.list_of(nodes)
        return self

    def deploy(self, *nodes, **options):
        """Restarts these machines one at a time, gated only by node.ready()."""
        for i in nodes:
            if i in self.members and self.running(i):
                self.stop(i)
            shows(self.start(i, **options).members[i], "values, ready")

    def copy_disk(self, source, target):
        """Copies the data as a snapshot of the disk does."""
        with self.members[source].paused() if self.running(source) else contextlib.nullcontext():
            shutil.copytree(self.data(source), target, dirs_exist_ok=True)

    def voters(self):
        """Returns the host names of the voters. A learner has the suffix ' learner'."""
        found = self("members", "--json", "--timeout", "3s", code=None)
        members = found.json()["members"] if found.code == 0 else []
        return sorted(m["address"].rpartition(":")[0] + ("" if m["voter"] else " learner") for m in members)

    def await_voters(self, *nodes):
        wanted = sorted(self.machines[i].name for i in nodes or self.nodes)
        until(self.voters, lambda seen: equal(seen, wanted, "the voters"), 60, pause=0.3)


def states(process, name="server"):
    return re.findall(rf"^{name}: (.*)$", process.output(), re.MULTILINE)


def shows(process, pattern, name="server", seconds=60):
    """Waits until the latest state of the process, or of one that it has forked, matches."""

    def judge(seen):
        assert seen and re.search(pattern, seen[-1]), f"{name} is not {pattern}: {process.output()[-3000:]}"

    until(lambda: states(process, name), judge, seconds)
