#!/usr/bin/env python3
"""Three etcd processes on loopback. As a program, `etcd_members.py DIRECTORY` keeps them running until its
standard input ends, and answers a line with a line:

  ports      the ports for clients, the leader's first
  endpoints  their addresses, as etcdctl takes them
  failover   kills the leader, and gives the milliseconds until a survivor completes a write
  usage      processor seconds and context switches of all three together
"""
import contextlib
import glob
import http.client
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time

LISTEN_HOST = os.environ.get("BENCH_LISTEN_HOST", "127.0.0.1")
DIAL_HOST = os.environ.get("BENCH_DIAL_HOST", "127.0.0.1")


def free_ports(count):
    sockets = [socket.socket() for _ in range(count)]
    for s in sockets:
        s.bind(("127.0.0.1", 0))
    ports = [s.getsockname()[1] for s in sockets]
    for s in sockets:
        s.close()
    return ports


class Client:
    """One connection to etcd's gateway for JSON."""

    def __init__(self, port, timeout=20):
        self.connection = http.client.HTTPConnection(DIAL_HOST, port, timeout=timeout)

    def ask(self, path, *questions):
        """All answers: keep-alives are a stream."""
        self.connection.request("POST", "/v3/" + path, "\n".join(json.dumps(q) for q in questions))
        answer = self.connection.getresponse()
        said = answer.read().decode()
        if answer.status != 200:
            raise RuntimeError(f"{path}: {said}")
        return [json.loads(line) for line in said.splitlines()]


class Etcds:
    def __init__(self, parent):
        self.directory = tempfile.mkdtemp(prefix="etcd-", dir=parent)
        ports = free_ports(6)
        self.ports = ports[:3]
        peers = ",".join(f"m{i}=http://{DIAL_HOST}:{port}" for i, port in enumerate(ports[3:]))
        self.processes = []
        for i, (port, peer) in enumerate(zip(ports[:3], ports[3:])):
            self.processes.append(subprocess.Popen(
                ["etcd", "--name", f"m{i}", "--data-dir", os.path.join(self.directory, str(i)),
                 "--log-level", "error", "--listen-client-urls", f"http://{LISTEN_HOST}:{port}",
                 "--advertise-client-urls", f"http://{DIAL_HOST}:{port}",
                 "--listen-peer-urls", f"http://{LISTEN_HOST}:{peer}",
                 "--initial-advertise-peer-urls", f"http://{DIAL_HOST}:{peer}",
                 "--initial-cluster", peers, "--quota-backend-bytes", str(8 << 30)],
                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))

    def close(self):
        for process in self.processes:  # nothing of it is needed any more
            process.kill()
        for process in self.processes:
            process.wait()
        shutil.rmtree(self.directory)

    def wait_for_leader(self):
        deadline = time.monotonic() + 30
        while True:
            try:
                said = [Client(port).ask("maintenance/status", {})[0] for port in self.ports]
                leaders = [s["leader"] == s["header"]["member_id"] for s in said]
                if sum(leaders) == 1:
                    break
            except (OSError, KeyError, RuntimeError, http.client.HTTPException):
                pass
            if time.monotonic() > deadline:
                raise RuntimeError("etcd has no leader within 30 s")
            time.sleep(0.1)
        leader = leaders.index(True)
        self.processes.insert(0, self.processes.pop(leader))
        self.ports.insert(0, self.ports.pop(leader))

    def failover(self):
        self.wait_for_leader()
        write = {"key": "YQ==", "value": "YQ=="}
        Client(self.ports[0]).ask("kv/put", write)
        killed = time.monotonic()
        self.processes[0].kill()
        while time.monotonic() < killed + 30:
            # A write that was forwarded to the dead leader gets no answer for seconds.
            with contextlib.suppress(OSError, RuntimeError, http.client.HTTPException):
                Client(self.ports[1], timeout=0.03).ask("kv/put", write)
                return (time.monotonic() - killed) * 1000
        raise RuntimeError("etcd completes no write within 30 s")

    def usage(self):
        """Of each process, in seconds."""
        seconds = []
        for process in self.processes:
            with open(f"/proc/{process.pid}/stat", encoding="ascii") as file:
                fields = file.read().rsplit(")", 1)[1].split()
            seconds.append((int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"))
        return seconds

    def switches(self):
        """Of all processes. Go keeps its threads, so those that live now have made them all."""
        count = 0
        for process in self.processes:
            for path in glob.glob(f"/proc/{process.pid}/task/*/status"):
                with open(path, encoding="ascii") as file:
                    count += sum(int(line.split()[1]) for line in file if "ctxt_switches" in line)
        return count


def main():
    with contextlib.closing(Etcds(sys.argv[1])) as etcds:
        for line in sys.stdin:
            if line.strip() == "ports":
                etcds.wait_for_leader()
                print(*etcds.ports, flush=True)
            elif line.strip() == "endpoints":
                etcds.wait_for_leader()
                print(",".join(f"{DIAL_HOST}:{port}" for port in sorted(etcds.ports)), flush=True)
            elif line.strip() == "failover":
                print(etcds.failover(), flush=True)
            else:
                print(sum(etcds.usage()), etcds.switches(), flush=True)


if __name__ == "__main__":
    main()
