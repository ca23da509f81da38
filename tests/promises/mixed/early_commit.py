"""This scenario delays the links, so that members commit early beside an older confmand."""

import collections
import contextlib
import itertools
import json
import socket
import struct
import subprocess
import threading
import time

import auto_join
from peers import equal, eventually, require

DELAY_S = 0.002  # Early commit needs a round trip of at least 1 ms.
FRAME_HEADER, MESSAGE_FRAME, DURABLE_NOTICE = struct.Struct("<IBI"), 4, 31  # See docs/format/protocol.md.


def endpoint(address):
    host, port = address.split(":")
    return host, int(port)


class SlowLink:
    """This proxy delays the frames for one member, and counts the types of the messages among them."""

    def __init__(self, entrance, target):
        self.listener, self.target = socket.create_server(endpoint(entrance)), endpoint(target)
        self.received = collections.Counter()
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, caller):
        with contextlib.suppress(OSError), caller, socket.create_connection(self.target) as called:
            called.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.forward, args=(called, caller), daemon=True).start()
            self.forward(caller, called)

    def forward(self, source, sink):
        with contextlib.suppress(OSError):
            unparsed = b""
            while data := source.recv(65536):
                time.sleep(DELAY_S)
                sink.sendall(data)
                unparsed = self.count_messages(unparsed + data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def count_messages(self, data):
        """Returns the start of an incomplete frame."""
        while len(data) >= FRAME_HEADER.size:
            length, kind, _ = FRAME_HEADER.unpack_from(data)
            if len(data) < FRAME_HEADER.size + length:
                break
            if kind == MESSAGE_FRAME:
                self.received[data[FRAME_HEADER.size]] += 1
            data = data[FRAME_HEADER.size + length :]
        return data


class Daemon(auto_join.Daemon):
    def __init__(self, site, number):
        super().__init__(site, number)
        self.listen = site.address(f"listen{number}")
        self.link = SlowLink(site.address(number), self.listen)

    def start(self, build):
        members = ",".join(f"{i}={self.site.address(i)}" for i in (1, 2, 3))
        command = [build.confmand, "--id", str(self.number), "--members", members, "--listen", self.listen]
        command += ["--http", self.http, "--directory", self.directory, "--election-ms", "1000"]
        command += [] if build.before_0_3 else ["--keep-format"]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def kill(self):
        self.process.kill()
        self.process.wait()
        return self


class Writers:
    """Each member writes new keys, which the next member must then find in a linearizable read."""

    def __init__(self, nodes):
        self.nodes, self.acknowledged = nodes, {number: [] for number in nodes}
        self.missed, self.closing = [], threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(number,)) for number in nodes]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.closing.set()
        for thread in self.threads:
            thread.join()

    def work(self, number):
        for serial in itertools.count():
            if self.closing.wait(0.02):
                return
            key = f"/{number}/{serial}"
            if self.nodes[number]("PUT", "/v1/kv" + key, "done") is not None:
                self.acknowledged[number].append(key)
                found = keys_at(self.nodes[number % 3 + 1], f"/{number}/")
                if found is not None and key not in found:
                    self.missed.append(key)

    def progress(self, *numbers):
        goals = {number: len(self.acknowledged[number]) + 10 for number in numbers}
        eventually(lambda: all(len(self.acknowledged[n]) >= goals[n] for n in goals), "the members write")


def keys_at(node, prefix):
    """Returns None if the member cannot serve a linearizable read."""
    listed = node("GET", f"/v1/kv?prefix={prefix}&consistency=linearizable&limit=10000")
    return listed and {entry["key"] for entry in json.loads(listed)["entries"]}


def beside_an_old_member(site, old, new):
    nodes = {i: Daemon(site, i).start(build) for i, build in enumerate((new, new, old), 1)}

    def commit_early(leader=1, follower=2):
        goal = nodes[follower].link.received[DURABLE_NOTICE] + 10

        def has_notices():
            auto_join.lead(nodes, leader)
            return nodes[follower].link.received[DURABLE_NOTICE] >= goal

        eventually(has_notices, f"node {follower} receives notices")
        writers.progress(1, 2, 3)

    with Writers(nodes) as writers:
        commit_early()
        if not old.before_0_3:
            commit_early(follower=3)
            commit_early(leader=3)
        auto_join.lead(nodes, 3)
        writers.progress(1, 2, 3)
        commit_early()
        # The old member and the one that has committed early must keep every write without the leader.
        nodes[1].kill()
        writers.progress(2, 3)
        nodes[1].start(new)
        commit_early()
        nodes[2].kill().start(old)
        writers.progress(1, 2, 3)

    equal(writers.missed, [])
    if old.before_0_3:
        require(
            nodes[3].link.received and DURABLE_NOTICE not in nodes[3].link.received, "node 3 got a notice"
        )
    written = set(itertools.chain(*writers.acknowledged.values()))
    for node in nodes.values():
        eventually(lambda node=node: written <= (keys_at(node, "/") or set()), "no write is lost")
    for node in nodes.values():
        node.stop().link.close()
