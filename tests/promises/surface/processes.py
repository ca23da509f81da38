"""Runs confmand processes and shell commands in one scratch directory, on free loopback ports."""

import contextlib
import http.client
import json
import os
import pathlib
import shlex
import signal
import socket
import subprocess
import sys

from facts import CannotObserve

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "net" / "system"))
from harness import PATIENCE, Wrong, eventually, free_port  # noqa: E402

FOUNDERS = (1, 2, 3)
IDS = range(1, 6)
STEP_SECONDS = 3 * PATIENCE


def followers_are_healthy(lag):
    return [follower.get("healthy") for follower in lag.get("followers", {}).values()] == [True, True]


class Processes:
    def __init__(self, installation, directory):
        self.directory, self.servers = directory, {}
        (directory / "bin").mkdir()
        (directory / "bin" / "confmand").symlink_to(installation.confmand)
        path = [str(directory / "bin"), str(installation.prefix / "bin"), os.environ["PATH"]]
        self.variables = {f"{kind}{i}": f"127.0.0.1:{free_port()}" for kind in ("PEER", "HTTP") for i in IDS}
        # These ports are bound but never listen, so they refuse connections and no other test can take them.
        self.reserved = [socket.socket(), socket.socket()]
        for number, reserved in enumerate(self.reserved, 1):
            reserved.bind(("127.0.0.1", 0))
            self.variables[f"NOWHERE{number}"] = f"127.0.0.1:{reserved.getsockname()[1]}"
        self.variables = (
            installation.environment
            | self.variables
            | {
                "PATH": os.pathsep.join(path),
                "PREFIX": str(installation.prefix),
                "CHECKOUT": str(installation.checkout),
                "CONFMAN_ADDRESS": ",".join(self.variables[f"PEER{i}"] for i in FOUNDERS),
                "CONFMAN_TIMEOUT": f"{PATIENCE}s",
            }
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for server in self.servers.values():
            server.kill()
            server.wait()
        for reserved in self.reserved:
            reserved.close()

    def spawn(self, words, **options):
        return subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *words],
            cwd=self.directory,
            env=self.variables,
            stdin=subprocess.DEVNULL,
            **options,
        )

    def run(self, *words):
        """Returns the exit code, the output and the errors."""
        with self.spawn(
            words,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
            encoding="utf-8",
            errors="backslashreplace",
        ) as process:
            try:
                output, errors = process.communicate(timeout=STEP_SECONDS)
            except subprocess.TimeoutExpired as error:
                os.killpg(process.pid, signal.SIGKILL)
                raise CannotObserve(f"`{shlex.join(words)}` did not end in {STEP_SECONDS} s.") from error
        return process.returncode, output, errors

    @contextlib.contextmanager
    def request(self, member, method, target, body=None, headers=None):
        connection = http.client.HTTPConnection(self.variables[f"HTTP{member}"], timeout=STEP_SECONDS)
        with contextlib.closing(connection):
            connection.request(method, target, body, headers or {})
            yield connection.getresponse()

    def wait_for(self, member, target, holds=lambda _: True):
        """Waits until the member answers with 200 and with JSON that satisfies `holds`."""

        def done():
            if self.servers[member].poll() is not None:
                raise Wrong("it has ended")
            with contextlib.suppress(OSError), self.request(member, "GET", target) as response:
                return response.status == 200 and holds(json.load(response))
            return False

        try:
            eventually(done, target)
        except Wrong as error:
            log = (self.directory / f"{member}.log").read_text(errors="replace")[-1500:]
            raise CannotObserve(f"Member {member} does not serve ({error}). Its log says:\n{log}") from error

    def run_in_background(self, number, command):
        with open(self.directory / f"{number}.log", "ab") as log:
            server = self.spawn(["bash", "-c", f"exec {command}"], stdout=log, stderr=log)
        self.servers[number], self.variables[f"PID{number}"] = server, str(server.pid)

    def repeat(self, command):
        """Repeats the command until it succeeds, and returns its last output."""
        last = []

        def succeeds():
            last[:] = self.run("bash", "-c", command)
            return last[0] == 0

        try:
            eventually(succeeds, command)
        except Wrong as error:
            raise CannotObserve(f"It never succeeded. Its last output was:\n{last[1]}{last[2]}") from error
        return last[1]

    def start(self, member, flags):
        self.run_in_background(member, f"confmand {flags}")
        self.wait_for(member, "/healthz")

    def start_alone(self, flags):
        """Reads of a cluster with one member never lag behind its writes."""
        self.start(
            1,
            "--id 1 --members 1=$PEER1 --http $HTTP1 --directory data1 --cluster surface "
            f"--election-ms 4000 --request-timeout-ms {PATIENCE}000 {flags}",
        )
        self.wait_for(1, "/readyz")
        self.variables["CONFMAN_ADDRESS"] = self.variables["PEER1"]

    def start_cluster(self, flags):
        """Member 1 leads. The long election timeout keeps it so on a busy machine."""
        members, peers = (",".join(f"{i}=${kind}{i}" for i in FOUNDERS) for kind in ("PEER", "HTTP"))
        for i in FOUNDERS:
            self.start(
                i,
                f"--id {i} --members {members} --http $HTTP{i} --http-peers {peers} "
                f"--directory data{i} --cluster surface --priority 1=2 --election-ms 4000 "
                f"--request-timeout-ms {PATIENCE}000 {flags}",
            )
        for i in FOUNDERS:
            self.wait_for(i, "/readyz")
        # Another member may win the first election, and would hand over only after ten election timeouts.
        code, _, errors = self.run("confman", "leader", "1")
        if code != 0:
            raise CannotObserve(f"Member 1 did not become the leader: {errors}")
        for i in FOUNDERS:
            self.wait_for(i, "/readyz", lambda ready: ready.get("leader") == 1)
        self.wait_for(1, "/v1/lag", followers_are_healthy)
