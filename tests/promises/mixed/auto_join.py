"""This scenario runs confmand with the sample configuration, which has auto-join, beside an older one."""

import collections
import http.client
import json
import re
import shutil
import subprocess
from pathlib import Path

from peers import PATIENCE, equal, eventually

# Release 0.3.0 added auto-join, early commit and --keep-format.
Release = collections.namedtuple("Release", "name confmand before_0_3")
SAMPLE = Path(__file__).resolve().parents[3] / "tools/confmand/confmand.toml"


class Daemon:
    def __init__(self, site, number):
        self.site, self.number, self.process = site, number, None
        self.http, self.directory = site.address(f"http{number}"), site.path(f"data{number}")
        self.log = Path(site.path(f"confmand{number}.log"))
        site.peers.append(self)  # The site ends the process.

    def start(self, build, listed):
        members = "".join(f'{i} = "{self.site.address(i)}"\n' for i in range(1, listed + 1))
        text = SAMPLE.read_text().split("\n[members]\n")[0] + "\n[members]\n" + members
        config = Path(self.site.path(f"confmand{self.number}.toml"))
        config.write_text(re.sub(r"(?m)^auto-join.*", "", text) if build.before_0_3 else text)
        flags = {"config": config, "id": self.number, "directory": self.directory, "http": self.http}
        command = [build.confmand, "--election-ms", "1000"]
        command += [word for name, value in flags.items() for word in (f"--{name}", str(value))]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def stop(self):
        self.process.terminate()
        equal(self.process.wait(PATIENCE), 0)
        return self

    def __call__(self, method, path, body=None):
        """Returns the body of a successful response, or else None."""
        connection = http.client.HTTPConnection(self.http, timeout=PATIENCE)
        try:
            connection.request(method, path, body)
            response = connection.getresponse()
            return response.read() if response.status < 300 else None
        except OSError, http.client.HTTPException:
            return None
        finally:
            connection.close()

    def voters(self):
        members = json.loads(self("GET", "/v1/members") or '{"members": {}}')["members"]
        return {int(number) for number, member in members.items() if member["kind"] == "voter"}

    def leader(self):
        return json.loads(self("GET", "/v1/status") or "{}").get("leader")


def lead(nodes, wanted):
    def leads():
        for node in nodes.values():
            if node.leader() == node.number != wanted:
                node("POST", f"/v1/leader?to={wanted}", "")
        return all(node.leader() == wanted for node in nodes.values())

    eventually(leads, f"node {wanted} leads")


def wipe_under_a_leader_without_auto_join(nodes, new):
    # An old leader does not replace a directory. A new one does, and its old follower accepts that.
    shutil.rmtree(nodes[3].stop().directory)
    nodes[3].start(new, 3)
    eventually(lambda: "remove node 3 from the cluster" in nodes[3].log.read_text(), "node 3 explains")
    nodes[2].stop().start(new, 3)

    def replaced():
        nodes[1]("POST", "/v1/leader?to=2", "")  # It does nothing unless node 1 leads.
        return "has lost its data directory" in nodes[2].log.read_text() and nodes[3]("GET", "/readyz")

    eventually(replaced, "node 2 replaces the directory")


def wipe_and_scale_up_during_an_upgrade(site, old, new):
    nodes = {i: Daemon(site, i).start(old, 3) for i in (1, 2, 3)}
    keys = []

    def all_vote_and_have_every_key():
        eventually(lambda: all(node("GET", "/readyz") for node in nodes.values()), "all are ready")
        keys.append(f"/v1/kv/step{len(keys)}")
        eventually(lambda: nodes[1]("PUT", keys[-1], "done"), "a write succeeds")
        for node in nodes.values():
            eventually(lambda node=node: all(node("GET", key) == b"done" for key in keys), "all keys arrive")
            eventually(lambda node=node: node.voters() == set(nodes), "all members vote")

    all_vote_and_have_every_key()
    nodes[3].stop().start(new, 3)
    all_vote_and_have_every_key()

    def wipe(number, build, leader):
        lead(nodes, leader)
        shutil.rmtree(nodes[number].stop().directory)
        nodes[number].start(build, len(nodes))
        all_vote_and_have_every_key()

    if old.before_0_3:
        wipe_under_a_leader_without_auto_join(nodes, new)
    else:
        wipe(3, new, leader=1)
        wipe(2, old, leader=3)
        nodes[2].stop().start(new, 3)
    all_vote_and_have_every_key()

    nodes[4] = Daemon(site, 4).start(new, 4)
    all_vote_and_have_every_key()
    for number in (4, 3, 2):
        nodes[number].stop().start(old, 4)
        all_vote_and_have_every_key()
