"""Five machines run the README's program through seeded events, gated only by node.ready().

No administrative command runs.
"""

import contextlib
import itertools
import random
import re
import shutil
import threading
import time
from pathlib import Path

import pytest
from harness import equal, eventually
from harness.servers import ServerCluster, shows, states

LIST_STANDS = 15  # Each list stands for this many seconds.


class ReadmeCluster(ServerCluster):
    server = "billing_with_probes"


class Team:
    """Each event ends when every server is ready again, so a fault never hits more than one machine."""

    def __init__(self, c, machine, network, seed):
        self.c, self.machine, self.network, self.random = c, machine, network, random.Random(seed)
        self.names, self.addresses = itertools.count(len(c.nodes)), itertools.cycle(range(200, 250))
        self.listed_at, self.written, self.acknowledged = time.monotonic(), 16, []

    def one(self):
        return self.random.choice(self.c.nodes)

    def shuffled(self, nodes):
        return self.random.sample(list(nodes), len(nodes))

    def new_machine(self):
        return self.c.add(self.machine(f"billing-{next(self.names)}", disk_mib=48))

    def end(self, i):
        self.check(i)
        self.random.choice([self.c.stop, self.c.kill])(i)
        self.check(i, runs=False)

    def restart(self, *nodes):
        for i in nodes:
            if i in self.c.members and self.c.running(i):
                self.end(i)
            self.c.deploy(i)

    def retire(self, i):
        if self.c.running(i):
            self.end(i)
        del self.c.members[i]
        shutil.rmtree(self.c.data(i))
        self.network.resolve(self.c.machines[i].name, None)
        self.c.machines[i].move(None)

    def await_list(self):
        time.sleep(max(0, self.listed_at + LIST_STANDS - time.monotonic()))

    def relist(self, nodes, first=()):
        self.c.relist(*nodes)
        self.restart(*first, *self.shuffled(set(nodes) - set(first)))
        self.listed_at = time.monotonic()

    def check(self, i, runs=True):
        """No server has exited by itself, has shown the default, or has gone back."""
        server = self.c.members[i]
        if runs:
            server.require_running()
        seen = [int(state.split()[0]) for state in states(server)]
        assert seen == sorted(seen), f"machine {i} has gone back: {seen}"
        assert min(seen, default=16) >= 16, f"machine {i} has used the default: {server.output()[-3000:]}"

    # --- the events

    def deployment(self):
        self.restart(*self.shuffled(self.c.nodes))

    def kill(self):
        self.end(i := self.one())
        time.sleep(self.random.uniform(0, 2))
        self.restart(i)

    def full_disk(self):
        disk = self.c.machines[i := self.one()].disk
        disk.fill()
        for _ in range(6):  # The log has space for about 4 MiB in advance.
            self.c("put", "/large", "-", stdin=bytes(1 << 20), code=None)
        self.c.change(written := self.next_value())
        shows(self.c.members[i], f"^{written} workers, values")
        disk.free()
        self.c("erase", "/large", code=None)
        self.restart(i)

    def damaged_disk(self):
        self.end(i := self.one())
        for log in Path(self.c.data(i)).glob("log-*"):
            with log.open("r+b") as file:
                file.write(b"\xff" * 8192)
        self.restart(i)

    def lost_disk(self):
        self.end(i := self.one())
        shutil.rmtree(self.c.data(i))
        self.restart(i)

    def new_address(self):
        self.end(i := self.one())
        taken = {machine.address for machine in self.network.machines}
        self.c.machines[i].move(next(a for n in self.addresses if (a := f"10.0.0.{n}") not in taken))
        self.network.resolve(self.c.machines[i].name, self.c.machines[i].address)
        self.restart(i)

    def clone(self):
        original, twin = self.one(), self.new_machine()
        self.c.machines[twin].run("hostname", self.c.machines[original].name)
        self.c.copy_disk(original, self.c.data(twin))
        self.c.deploy(twin)
        assert not any("voting" in state for state in states(self.c.members[twin]))
        self.retire(twin)

    def new_name(self):
        self.await_list()
        self.end(old := self.one())
        new = self.new_machine()
        if self.random.random() < 0.5:
            self.c.copy_disk(old, self.c.data(new))
        self.retire(old)
        self.relist([new if i == old else i for i in self.c.nodes], first=[new])

    def scaling(self):
        self.await_list()
        before = self.c.nodes
        if len(before) == 3:
            self.relist(self.shuffled([*before, self.new_machine(), self.new_machine()]))
        else:
            self.relist(self.shuffled(before)[:3])
            for i in set(before) - set(self.c.nodes):
                self.retire(i)
            self.listed_at = time.monotonic() + 5  # The two may have listed themselves until now.
        self.await_list()

    # --- the writes

    def next_value(self):
        self.written += 1
        return self.written

    @contextlib.contextmanager
    def writing(self):
        def write():
            for number in itertools.count():
                if done.wait(0.5):
                    return
                if self.c("put", f"/log/{number}", number, "--timeout", "3s", code=None).code == 0:
                    self.acknowledged.append(number)

        done, writer = threading.Event(), threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            done.set()
            writer.join()


@pytest.mark.thorough
def test_endurance(machine, network, cluster, options):
    c = cluster(*(machine(f"billing-{i}", disk_mib=48) for i in range(5)), kind=ReadmeCluster).begin()
    c.deploy(*c.nodes)  # The first servers started before the setting had a value.
    team = Team(c, machine, network, options.seed)
    weights = {"deployment": 2, "kill": 4, "full_disk": 2, "damaged_disk": 2, "lost_disk": 2}
    weights |= {"new_address": 2, "clone": 2, "new_name": 1, "scaling": 1}
    with team.writing():
        for number in range(options.rounds or 200):
            (event,) = team.random.choices(list(weights), weights.values())
            print(number, event, c.list_of(c.nodes), flush=True)
            getattr(team, event)()
            if event == "new_name":
                team.await_list()  # Until its removal, the dead voter is this moment's one fault.
            c.change(written := team.next_value())
            for i in c.nodes:
                shows(c.members[i], f"^{written} workers, values, ready")
                team.check(i)
    c.await_voters()
    eventually(lambda: all("voting" in states(c.members[i])[-1] for i in c.nodes), "all machines vote")
    stored = {int(number) for number in re.findall(r"/log/(\d+)", c("ls", "/log/").out)}
    assert team.acknowledged
    equal(sorted(set(team.acknowledged) - stored), [], "the lost writes")
