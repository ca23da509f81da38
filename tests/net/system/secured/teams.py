"""A team has only the README's installation: its own server, and the command line."""

import contextlib
import http.client
import itertools
import json
import re
import shutil
import threading
from urllib.parse import urlsplit

from harness import Cluster, built, eventually, next_line, require


class Team(Cluster):
    """The command line has the servers' variables instead of an address."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.environment["CONFMAN_MEMBERS"] = self.environment.pop("CONFMAN_ADDRESS")

    def new_secret(self):
        return self("secret").out.strip()

    def start_reader(self, log="reader.log", **options):
        """Starts the README's program on a machine that is not listed."""
        own = {"host_name": "elsewhere", "directory": self.path(log + ".data")}
        variables = [w for w in self.command(1, **self.options | own | options) if w.startswith("CONFMAN_")]
        return self.launch("env", *variables, built(self.build, "billing"), log=log)

    def change(self, workers, *others):
        """Writes the setting, and waits until the running members and the other processes use it."""
        eventually(lambda: self("put", "/billing/workers", workers, code=None).code == 0, "the write")
        for process in (*filter(lambda member: member.runs(), self.members.values()), *others):
            uses(process, workers)

    def roll(self, *nodes, **options):
        """Restarts these members one at a time."""
        for i in nodes:
            self.stop(i)
            self.start(i, **options).members[i].wait_for(r"\d+ workers")
            self.wait_healthy()

    def on(self, i, *words, **given):
        """Runs the command line on the machine of member i."""
        return self(*words, environment={"CONFMAN_DIRECTORY": self.data(i), "CONFMAN_ID": str(i)}, **given)

    def lose_disks(self, *nodes):
        """Stops all servers, and removes the data of these."""
        self.kill(*self.nodes)
        for i in nodes:
            shutil.rmtree(self.data(i))

    def await_voters(self):
        eventually(lambda: self("members", code=None).out.count("voter") == len(self.nodes), "all vote")
        return self.wait_healthy()

    def serve(self, *words, **given):
        """Starts `ui` or `metrics --http`, and returns the URL."""
        command = self.spawn(*words, **given)
        return next_line(command.stdout).strip() or require(False, command.stderr.read())

    @contextlib.contextmanager
    def under_load(self):
        """Meanwhile one command holds a lock, and others write. None may fail."""
        holder = self.spawn("lock", "/job", "--", "sh", "-c", "echo held; exec sleep 600")
        next_line(holder.stdout)
        ends, outcomes = threading.Event(), []

        def write():
            for count in itertools.takewhile(lambda _: not ends.wait(0.05), itertools.count()):
                outcomes.append(self("put", "/load", count, code=None))

        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            ends.set()
            writer.join()
            was_held = holder.runs()
            holder.terminate()
        require(was_held, "the lock was lost:", holder.communicate()[1])
        failed = [outcome.err for outcome in outcomes if outcome.code != 0]
        require(len(outcomes) > 10 and not failed, len(outcomes), "writes, of which these failed:", failed)


def uses(process, workers):
    def is_latest():
        process.require_running()
        return re.findall(r"(\d+) workers", process.output())[-1:] == [str(workers)]

    eventually(is_latest, f"{process.log.stem} uses {workers} workers")


def fetch(url, method="GET", body=None, **headers):
    """Returns the status, and the body as text or as parsed JSON."""
    parts = urlsplit(url)
    with contextlib.closing(http.client.HTTPConnection(parts.netloc, timeout=30)) as connection:
        connection.request(method, f"{parts.path}?{parts.query}".rstrip("?"), body, headers)
        answer = connection.getresponse()
        text = answer.read().decode()
        return answer.status, json.loads(text) if "json" in answer.getheader("Content-Type", "") else text


class Page:
    """It makes the requests that the page of `confman ui` makes."""

    def __init__(self, url):
        self.root, self.token = url.split("?token=")

    def __call__(self, target, *arguments, **headers):
        return fetch(self.root + target, *arguments, Authorization=f"Bearer {self.token}", **headers)
