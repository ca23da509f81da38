"""The clusters of the guide, whose commands run as written on the harness's machines.

systemctl, journalctl, scp and chown have stand-ins, so neither the unit file nor the rights of its user are
tested here.
"""

import os
import re
import shlex
import signal
import tomllib
from pathlib import Path

from harness import ROOT, DaemonCluster, alerts, attempt, built, equal, eventually, require, until

CONFIG, HOME, PROGRAM = "/etc/confmand/confmand.toml", "/var/lib/confmand", "/usr/local/bin/confmand"
PRIVATE = ("/etc/confmand", HOME, "/etc/billing", "/var/lib/billing", "/usr/local/bin")
PEER_PORT, HTTP_PORT = 7401, 8401
PATIENCE = 60  # seconds, for whatever must happen
CALM = ["--election-ms", "1000", "--request-timeout-ms", "2000"]  # on a busy machine, too
STAND_INS = """set -o pipefail; cd "$HOME" || exit
scp() { local to=${!#}; cp "${@:1:$#-1}" "../${to/:/}"; }
chown() { test -e "$2"; }
"""


class Site(DaemonCluster):
    """node1 to node3, a spare node4 with the file of node2, and the workstation."""

    unit, size = "confmand", 4

    def __init__(self, build, directory, network):
        names = [*(f"node{i}" for i in range(1, self.size + 1)), "workstation"]
        self.named = {name: network.machine(name, private=PRIVATE) for name in names}
        *machines, self.workstation = self.named.values()
        super().__init__(build, directory, machines=machines)
        self.network, self.http = network, dict.fromkeys(self.nodes, HTTP_PORT)
        self.flags, self.preload = list(CALM), {i: [] for i in self.nodes}
        self.reads_file = True  # false: the unit has the file's settings as flags, as 0.1.0 needs them
        path = "PATH=/usr/local/bin:" + os.environ["PATH"]
        self.exported = {name: [path, f"HOME={machine.home}"] for name, machine in self.named.items()}
        os.symlink(self.program, self.workstation.path("/usr/local/bin/confman"))
        script = ROOT / "tools/make-certificates.sh"
        os.symlink(script, self.workstation.path("/usr/local/bin/confman-make-certificates"))
        # The test reaches the HTTP port from outside the machine.
        sample = (ROOT / "tools/confmand/confmand.toml").read_text().replace("127.0.0.1:", "0.0.0.0:")
        for i, machine in self.machines.items():
            os.symlink(self.confmand, machine.path(PROGRAM))
            # The runbooks set the id and `join` themselves, and older releases must read the file.
            text = re.sub(r"(?m)^auto-join = .*", f"id = {2 if i == 4 else i}", sample)
            Path(machine.path(CONFIG)).write_text(text)

    def shell(self, line, on="workstation"):
        """Returns the exit status and all that the line has printed."""
        if line.startswith("export "):
            self.exported[on] += shlex.split(line)[1:]
            return 0, ""
        if line.startswith(f"journalctl -u {self.unit}"):
            return 0, self.journal(number_of(on))
        if line.startswith("systemctl "):
            self.systemctl(line.removeprefix("systemctl ").removesuffix(" " + self.unit), number_of(on))
            return 0, ""
        # The disk beneath the test may really be slow, and then no runbook would ever be over.
        line = line.replace("confman check --wait", "confman check --skip disk --wait")
        # Root runs this: a new line of the guide must not reach beyond the machine's private directories.
        allowed = tuple(f"{folder}/" for folder in (*PRIVATE, "/billing"))  # The keys begin with /billing/.
        for path in re.findall(r"(?:^|[\s:=])(/\S*)", re.sub(r"'[^']*'", "", line)):
            require(f"{os.path.normpath(path)}/".startswith(allowed), "the test has no place for", path)
        bash = ["env", *self.exported[on], "bash", "-c", f"exec 2>&1; {STAND_INS}{line}"]
        done = attempt(*self.named[on].prefix, *bash, seconds=2 * PATIENCE)
        return done.returncode, done.stdout + done.stderr

    def systemctl(self, verb, i):
        start, stop = [self.serve], [self.stop]
        verbs = {"start": start, "enable --now": start, "stop": stop, "disable --now": stop}
        for action in (verbs | {"restart": stop + start, "reload": [self.reload]})[verb]:
            action(i)

    def data(self, i):
        return self.machines[i].path(f"/var/lib/{self.unit}/data")

    def command(self, i):
        settings = ["--config", CONFIG]
        if not self.reads_file:
            file = tomllib.loads(Path(self.machines[i].path(CONFIG)).read_text())
            file["members"] = ",".join(f"{n}={address}" for n, address in file["members"].items())
            names = ("id", "cluster", "directory", "http", "members")
            settings = [word for name in names for word in ("--" + name, file[name])]
        return ["env", *self.preload[i], PROGRAM, *settings, *self.flags]

    def serve(self, *nodes):
        """Starts those that do not run, and returns when they answer, as systemctl does with the unit."""
        for i in nodes:
            if not self.running(i):
                self.start(i)
        for i in nodes:
            until(lambda i=i: self.require_running(i) or self.get(i, "/healthz"), str, PATIENCE)

    def stop(self, i):
        if self.running(i):
            equal(super().stop(i), 0, f"the exit status of node{i}")

    def reload(self, i):
        self.require_running(i)
        self.signal(signal.SIGHUP, i)

    def running(self, i):
        return i in self.members and super().running(i)

    def up(self):
        return tuple(filter(self.running, self.nodes))

    def journal(self, i):
        return self.read(f"node{i}.log").decode(errors="replace")

    def get(self, i, target):
        status, text = self.request(i, "GET", target)
        if status != 200:
            raise ConnectionError(f"{target} of node{i}: {status} {text}")
        return text

    def metrics(self, i):
        return alerts.metrics_in(self.get(i, "/metrics"))

    def let_lead(self, i):
        def leads():
            if (leader := self.leader()) != i:
                self.request(leader, "POST", f"/v1/leader?to={i}")
            return all(status and status["leader"] == i for status in map(self.status, self.up()))

        eventually(leads, f"node {i} leads", PATIENCE)

    def cut(self, i, others):
        """Breaks the links between i and the others in both directions, and repairs all other links."""
        pairs = [(self.machines[i], self.machines[other]) for other in others if other != i]
        self.network.cut(pairs + [pair[::-1] for pair in pairs])


class HostSite(Site):
    """The tests' own host program stands in for the server `billing`. It writes its metrics to a file."""

    unit, size = "billing", 6
    founders, frozen = (), None

    def command(self, i):
        return [
            "env",
            *self.preload[i],
            built(self.build, "confman_cli_host"),
            f"self={i}",
            "directory=/var/lib/billing/data",
            *"cluster=billing partitions=8 election_ms=400 max_config=65536".split(),
            f"metrics={self.path(f'metrics{i}')}",
            *(f"{n}={self.machines[n].address}:{PEER_PORT}" for n in {*self.founders, i}),
            *(["join=1"] if os.path.exists(self.machines[i].path("/etc/billing/join")) else []),
        ]

    def start(self, i):
        Path(self.path(f"metrics{i}")).unlink(missing_ok=True)
        return super().start(i)

    def get(self, i, target):
        require(target in ("/healthz", "/metrics"), "a host has no HTTP port:", target)
        return Path(self.path(f"metrics{i}")).read_text()

    def freeze(self, i):
        self.frozen = i
        self.signal(signal.SIGSTOP, i)

    def stop(self, i):
        if i == self.frozen:  # systemd kills a process that does not react.
            self.kill(i)
            self.frozen = None
        super().stop(i)


def number_of(name):
    return int(name.removeprefix("node"))
