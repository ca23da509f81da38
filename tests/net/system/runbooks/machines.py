"""The machines of the guide, as folders and loopback addresses of this one.

A machine's /etc, /var and /usr/local lie in its folder, and 10.0.0.N is 127.x.y.N. Commands and files are
translated on their way in, and what programs say on its way out. systemctl, journalctl, scp and chown have
stand-ins, so neither the unit file nor the rights of its user are tested here.
"""
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tomllib

from harness import ENVIRONMENT, ROOT, Processes, alerts, built, equal, eventually, request, require

from . import guide

CONFIG, HOME, PROGRAM = "/etc/confmand/confmand.toml", "/var/lib/confmand", "/usr/local/bin/confmand"
PEER_PORT, HTTP_PORT = 7401, 8401
PATIENCE = 60  # seconds, for whatever must happen
CALM = ["--election-ms", "1000", "--request-timeout-ms", "2000"]  # on a busy machine, too
STAND_INS = 'scp() { cp "$@"; }; chown() { test -e "$2"; }; set -o pipefail\n'


class Machine:
    def __init__(self, site, name):
        self.site, self.name = site, name
        self.folder = os.path.join(site.directory, name)
        os.makedirs(self.path("/usr/local/bin"))
        self.environment = dict(ENVIRONMENT)
        self.environment["PATH"] = self.path("/usr/local/bin") + ":" + os.environ["PATH"]

    def path(self, absolute):
        return self.folder + absolute

    def translate(self, text):
        def moved(found):
            return os.path.join(self.site.directory, found[1] or self.name) + found[2]
        text = re.sub(r"(?<![\w/.])(?:(node\d):)?(/(?:etc|var|usr/local)/)", moved, text)
        return text.replace("10.0.0.", self.site.base + ".")

    def run(self, line):
        """(exit status, all that it printed)"""
        if line.startswith("export "):
            self.environment.update(word.split("=", 1) for word in shlex.split(self.translate(line))[1:])
            return 0, ""
        # The disk beneath the test may really be slow, and then no runbook would ever be over.
        line = line.replace("confman check --wait", "confman check --skip disk --wait")
        # Root may run this: a new line of the guide must not reach beyond the machine's folder.
        for path in re.findall(r"(?:^|[\s:=])(/\S*)", re.sub(r"'[^']*'", "", line)):
            require(re.match(r"/(etc|var|usr/local|billing)/", path), "the test has no place for", path)
        done = subprocess.run(["bash", "-c", STAND_INS + self.translate(line)], cwd=self.folder,
                              env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=2 * PATIENCE, check=False)
        return done.returncode, self.site.as_in_guide(done.stdout)


class Node(Machine):
    unit, data = "confmand", HOME + "/data"

    def __init__(self, site, number, id_in_file):
        super().__init__(site, f"node{number}")
        self.number, self.host = number, site.address(number)
        self.process = None
        self.flags, self.preload = list(CALM), {}
        self.reads_file = True  # false: its unit has the file's settings as flags, as 0.1.0 needs them
        os.makedirs(self.path("/etc/confmand"))
        os.makedirs(self.path(HOME))
        os.symlink(site.confmand, self.path(PROGRAM))
        example = (ROOT / "tools/confmand/confmand.toml").read_text()
        # The runbooks set the id and `join` themselves, and older releases must read the file.
        text = re.sub(r"(?m)^auto-join = .*", f"id = {id_in_file}", example)
        self.write_config(self.translate(text))

    def translate(self, text):
        return re.sub(r"(localhost|127\.0\.0\.1):", self.host + ":", super().translate(text))

    def config(self):
        return self.site.read(self.path(CONFIG)).decode()

    def write_config(self, text):
        self.site.file(self.path(CONFIG), text)

    def edit(self, diff):
        self.write_config(guide.edited(self.config(), [self.translate(line) for line in diff]))

    def run(self, line):
        if line.startswith(f"journalctl -u {self.unit}"):
            return 0, self.log()
        if not line.startswith("systemctl "):
            return super().run(line)
        verbs = {"start": [self.start], "enable --now": [self.start], "restart": [self.stop, self.start],
                 "stop": [self.stop], "disable --now": [self.stop], "reload": [self.reload]}
        for action in verbs[line.removeprefix("systemctl ").removesuffix(" " + self.unit)]:
            action()
        return 0, ""

    def settings(self):
        if self.reads_file:
            return ["--config", self.path(CONFIG)]
        file = tomllib.loads(self.config())
        file["members"] = ",".join(f"{i}={address}" for i, address in file["members"].items())
        return [f"{word}" for name in ("id", "cluster", "directory", "http", "members")
                for word in ("--" + name, file[name])]

    def command(self):
        return [self.path(PROGRAM), *self.settings(), *self.flags]

    def launch(self):
        self.process = self.site.launch(*self.command(), log=f"{self.name}.log",
                                        environment=self.environment | self.preload)

    def start(self):
        """Returns when it answers HTTP, as systemctl does with the unit."""
        def answers():
            self.process.require_running()
            return self.ask("GET", "/healthz")[0] == 200
        if not self.runs():
            self.launch()
        eventually(answers, f"{self.name} answers", PATIENCE)

    def stop(self):
        if self.runs():
            equal(self.process.stop(), 0, f"the exit status of {self.name}")

    def reload(self):
        require(self.runs(), self.name, "doesn't run")
        self.process.send_signal(signal.SIGHUP)

    def kill(self):
        if self.process:
            self.process.end()

    def wipe(self):
        self.kill()
        shutil.rmtree(self.path(self.data))

    def runs(self):
        return self.process is not None and self.process.runs()

    def log(self):
        return self.site.as_in_guide(self.site.read(f"{self.name}.log").decode(errors="replace"))

    def ask(self, method, target, body=None):
        return request(f"{self.host}:{HTTP_PORT}", method, target, body)

    def get(self, target):
        status, text = self.ask("GET", target)
        if status != 200:
            raise ConnectionError(f"{target} of {self.name}: {status} {text}")
        return text

    def status(self):
        return json.loads(self.get("/v1/status"))

    def metrics(self):
        """{series: value}"""
        return alerts.metrics_in(self.get("/metrics"))


class Site(Processes):
    """node1 to node3, a spare node4 with the file of node2, and the workstation."""

    machine_type, numbers = Node, (1, 2, 3, 4)

    def __init__(self, build, directory):
        super().__init__(directory)
        self.base = f"127.{64 + os.getpid() // 250 % 128}.{1 + os.getpid() % 250}"  # Other runs differ.
        self.confmand = built(build, "confmand")
        self.nodes = {n: self.machine_type(self, n, 2 if n == 4 else n) for n in self.numbers}
        self.workstation = Machine(self, "workstation")
        self.workstation.environment["CONFMAN_ADDRESS"] = f"{self.address(1)}:{PEER_PORT}"
        os.symlink(built(build, "confman"), self.workstation.path("/usr/local/bin/confman"))
        os.symlink(os.path.join(ROOT, "tools/make-certificates.sh"),
                   self.workstation.path("/usr/local/bin/confman-make-certificates"))

    def address(self, number):
        return f"{self.base}.{number}"

    def machine(self, name):
        return self.workstation if name == "workstation" else self.nodes[int(name.removeprefix("node"))]

    def as_in_guide(self, text):
        text = re.sub(re.escape(self.directory) + r"/(node\d|workstation)", "", text)
        return text.replace(self.base + ".", "10.0.0.")

    def running(self):
        return [node for node in self.nodes.values() if node.runs()]

    def leader(self):
        def leading():
            seen = [(s["term"], s["id"]) for s in map(Node.status, self.running()) if s["role"] == "leader"]
            return seen and self.nodes[max(seen)[1]]
        return eventually(leading, "a member leads", PATIENCE)

    def let_lead(self, number):
        def leads():
            leader = self.leader()
            if leader.number != number:
                leader.ask("POST", f"/v1/leader?to={number}")
            return all(node.status()["leader"] == number for node in self.running())
        eventually(leads, f"node {number} leads", PATIENCE)
