"""The harness imitates what Kubernetes, Compose and systemd do with the samples. None of them runs here."""

import os
import re

from harness import ROOT
from harness.servers import ServerCluster, shows

VALUES = "16 workers, values, ready, "


def variables_of(sample, pattern):
    """Returns the sample's variables as options. Each machine has its own directory instead."""
    found = dict(re.findall(pattern, (ROOT / "examples/deploy" / sample).read_text()))
    assert found.pop("DIRECTORY")
    assert found.pop("SECRET_FILE")  # The harness gives the secret in a variable.
    return {name.lower(): value for name, value in found.items()}


def begin(c, members):
    c.start().change(16)
    for i, server in c.members.items():
        shows(server, VALUES + ("voting" if i <= members else "unlisted"))


def test_stateful_set(machine, network, cluster):
    """Each pod gets a new address, which the other pods' name server learns only later."""
    options = variables_of("statefulset.yaml", r'name: CONFMAN_(\w+), value: "?([^"}]+)')
    pods = [machine(f"billing-{i}") for i in range(5)]
    for pod in pods:
        network.resolve(pod.name, None)
        pod.name += ".billing"
        network.resolve(pod.name, pod.address)
    c = cluster(*pods, kind=ServerCluster, **options)
    begin(c.relist(1, 2, 3).start(4, 5), 3)

    def update(*ordinals):
        for i in ordinals:
            c.stop(i)
            pod = c.machines[i]
            pod.move(f"10.0.0.{int(pod.address.split('.')[-1]) + 10}")
            pod.resolve(pod.name, pod.address)
            c.deploy(i)
            network.resolve(pod.name, pod.address)

    c.relist(1, 2, 3, 4, 5)
    update(5, 4, 3, 2, 1)
    c.await_voters()
    c.stop(5), c.stop(4)  # Fewer replicas end before the update begins.
    c.relist(1, 2, 3)
    update(3, 2, 1)
    c.await_voters()


def test_compose(machine, cluster):
    """A container gets a random host name whenever it is created, and `up` recreates all at once."""
    options = variables_of("compose.yaml", r"CONFMAN_(\w+): (\S+)")
    names = *options["members"].split(","), "worker"
    c = cluster(*map(machine, names), kind=ServerCluster, **options)
    for _ in range(2):
        for container in c.machines.values():
            container.run("hostname", os.urandom(6).hex())
        begin(c, 3)
        c.kill(*c.nodes)


def test_systemd(machine, cluster):
    """The unit forbids AF_NETLINK. The machines know their entries only by their addresses."""
    options = variables_of("billing.service", r"Environment=CONFMAN_(\w+)=(\S+)")
    c = cluster(*map(machine, options["members"].split(",")), kind=ServerCluster, **options)
    c.options["steps"] = "no-netlink start"
    for i, each in c.machines.items():
        each.run("hostname", f"vm-{i}")
    begin(c, 3)
