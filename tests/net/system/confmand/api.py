"""Three confmand processes, requests to them, and what must hold for every answer."""
import contextlib
import http.client
import json
import os
import re
import socket
import subprocess
import time

from harness import DaemonCluster, built, equal, eventually, free_address, free_port, require

NODES = (1, 2, 3)
GUESTS = (4, 5)  # ids of members that join later
MAX_VALUE_BYTES = (3 << 20) + 17  # more than one entry of the log, more than stands in JSON
MAX_WATCHES = 4
VERSION = re.compile(r"\d+:\d+")


def answer_on(connection, target=None):
    """The next answer on a socket."""
    response = http.client.HTTPResponse(connection)
    response.begin()
    return Answer(f"a request for {target}", target, response)


class Answer:
    def __init__(self, request, target, response):
        self.request, self.target = request, target
        self.status, self.headers, self.body = response.status, response.headers, response.read()
        self.version = self.headers["X-Confman-Version"] or ""
        require(VERSION.fullmatch(self.version), request, "has X-Confman-Version", repr(self.version))
        equal(self.headers["X-Content-Type-Options"], "nosniff", f"{request}: X-Content-Type-Options")

    def json(self):
        equal(self.headers["Content-Type"], "application/json", f"{self.request}: Content-Type")
        return json.loads(self.body)

    def expect(self, status, **headers):
        """The answer has this status and these headers ('_' stands for '-'; None: it hasn't the header)."""
        require(self.status == status, f"{self.request}: {self.status}, not {status}: {self.body[:300]}")
        for name, wanted in headers.items():
            equal(self.headers[name.replace("_", "-")], wanted, f"{self.request}: {name}")
        return self

    def expect_problem(self, status, code, *words):
        """All that RFC 9457 defines, `code`, and words of the detail. Returns the problem object."""
        self.expect(status, Content_Type="application/problem+json")
        problem = json.loads(self.body)
        equal(problem["type"], "urn:confman:problem:" + code, f"{self.request}: type")
        equal(problem["status"], status, f"{self.request}: status in the body")
        equal(problem["code"], code, f"{self.request}: code")
        equal(problem.get("instance"), self.target, f"{self.request}: instance")
        for member in ("title", "detail"):
            require(isinstance(problem[member], str) and problem[member], self.request, "has no", member)
        require(all(w in problem["detail"] for w in words), self.request, "lacks", words, "in", problem)
        retry = self.headers["Retry-After"]
        if status == 503:
            require(retry and retry.isdigit() and int(retry) > 0, self.request, "503 with Retry-After", retry)
        else:
            equal(retry, None, f"{self.request}: Retry-After")
        return problem

    def expect_bad_request(self, *words):
        return self.expect_problem(400, "bad_request", *words)


class Events:
    """A watch, read event by event."""

    def __init__(self, port, target, headers=None):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
        self.connection.request("GET", target, headers=headers or {})
        self.response = self.connection.getresponse()
        self.refusal = self.response.status != 200 and Answer(f"GET {target}", target, self.response)
        if self.refusal:
            return
        equal(self.response.headers["Content-Type"], "text/event-stream", "the watch's Content-Type")
        equal(self.response.headers["Cache-Control"], "no-store", "the watch's Cache-Control")
        require(VERSION.fullmatch(self.response.headers["X-Confman-Version"] or ""), "the watch's version")
        first = self.response.readline().decode()
        require(first.startswith(": changes after revision "), "a watch begins with", repr(first))
        self.after = int(first.split()[-1])
        self.last_id = None  # as a browser keeps it
        equal(self.block(), {"id": str(self.after)}, "the opening of a watch")

    def next(self):
        """(id, event, data) of the next event; heartbeats are passed over."""
        deadline = time.monotonic() + 20
        while "data" not in (fields := self.block()):
            require(time.monotonic() < deadline, "a watch has nothing but heartbeats")
        return fields.get("id"), fields["event"], json.loads(fields["data"])

    def block(self):
        """The fields up to the next empty line."""
        require(not self.refusal, "the watch was refused:", self.refusal and self.refusal.body)
        fields = {}
        while True:
            line = self.response.readline().decode()
            require(line, "the watch's connection ended")
            if line.startswith(":"):
                continue
            if line := line.rstrip("\n"):
                name, _, value = line.partition(": ")
                fields[name] = value
            elif fields:
                self.last_id = fields.get("id", self.last_id)
                return fields

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()


class ApiCluster(DaemonCluster):
    def __init__(self, build, directory):
        super().__init__(build, directory, NODES)
        self.addresses |= {i: free_address() for i in GUESTS}
        self.http |= {i: free_port() for i in GUESTS}
        self.lone = 0

    def command(self, i, members=NODES, redirects=True, **options):
        given = {"request_timeout_ms": 1200, "election_ms": 800}  # calm on busy machines
        if len(members) == 1:  # it starts sooner, and nobody can depose it
            given = {"request_timeout_ms": 20000, "election_ms": 200}
        given |= {"cluster": "http-test", "max_value_bytes": MAX_VALUE_BYTES, "max_watches": MAX_WATCHES}
        if redirects:
            given["http_peers"] = ",".join(f"{n}={self.http_address(n)}" for n in self.http)
        if i == NODES[0]:
            given["backup_dir"] = self.backups()
        return super().command(i, members, **given | options)

    def stop(self, i):
        return self.members[i].stop(15)

    def start_with(self, i, *flags, **options):
        self.start(i, flags=flags, **options)

    def bring_up(self, i, *flags, **options):
        self.start(i, flags=flags, **options).wait_ready(i)

    @contextlib.contextmanager
    def alone(self, *flags, i=GUESTS[1]):
        """A new cluster of node i alone. Gives a function that starts it again."""
        self.lone += 1
        where = {"members": (i,), "cluster": "alone", "directory": f"alone-{self.lone}-{i}"}

        def start(*more):
            self.bring_up(i, *flags, *more, redirects=False, **where)
        try:
            start()
            yield start
            equal(self.stop(i), 0, f"the exit status ({self.log_of(i)})")
        finally:
            self.kill(i)

    @contextlib.contextmanager
    def shop(self, i):
        """A reader of node i that has settings (shop.cpp). That of node 3 takes one from its environment."""
        with self.launch(built(self.build, "confmand_test_shop"), self.addresses[i], f"host-{i}",
                         stdin=subprocess.PIPE, environment={"SHOP_BANNER": "Hi"} if i == 3 else {}) as shop:
            try:
                yield shop
            finally:  # An orderly stop keeps it from counting as lost in later cases.
                with contextlib.suppress(subprocess.TimeoutExpired):
                    shop.communicate(timeout=20)
                shop.kill()

    @contextlib.contextmanager
    def shops(self):
        """One for each node."""
        with contextlib.ExitStack() as running:
            for i in NODES:
                running.enter_context(self.shop(i))

            def known(i):
                keys = self.ask(i, "GET", "/v1/fleet?key=/shop/timeout").json()["keys"]
                groups = [(g["source"], g["processes"]) for key in keys for g in key["groups"]]
                return groups in ([("key", 3)], [("default", 3)])
            eventually(lambda: all(map(known, NODES)), "all members know the shops")
            yield

    def connect(self, i, sent=b""):
        connection = socket.create_connection(("127.0.0.1", self.http[i]), timeout=20)
        connection.sendall(sent)
        return connection

    def metric(self, i, name):
        text = self.ask(i, "GET", "/metrics").expect(200).body.decode()
        found = re.search(f"^{re.escape(name)} (.*)$", text, re.MULTILINE)
        require(found, "/metrics has no", name)
        return float(found.group(1))

    def memory(self, i):
        """Resident bytes; always 0 under a sanitizer, which has a memory of its own."""
        if b"__sanitizer_" in self.read(self.confmand):
            return 0
        return int(self.read(f"/proc/{self.members[i].pid}/statm").split()[1]) * os.sysconf("SC_PAGE_SIZE")

    def backups(self):
        os.makedirs(self.path("backups"), exist_ok=True)
        return self.path("backups")

    def refused(self, i, *flags, **where):
        """What confmand says that does not start."""
        ended = self.launch(*self.command(i, redirects=False, **where), *flags, stdout=subprocess.DEVNULL)
        equal(ended.wait(20), 2, f"the exit status of a start that is refused ({ended.output()})")
        return ended.output()

    def wait_ready(self, *nodes):
        for i in nodes or NODES:
            eventually(lambda i=i: self.require_running(i) or self.ask(i, "GET", "/readyz").status == 200,
                       f"node {i} is ready")

    def ask(self, i, method, target, body=None, **headers):
        """One request on a connection of its own ('_' in the names of headers stands for '-')."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.http[i], timeout=20)) as to:
            to.request(method, target, body, {n.replace("_", "-"): v for n, v in headers.items()})
            return Answer(f"{method} {target[:80]} of node {i}", target, to.getresponse())

    def put_and_read(self, i, key, value, query=""):
        """Returns the answer to the write when node i has applied it."""
        answer = self.ask(i, "PUT", f"/v1/kv{key}{query}", value)
        self.ask(i, "GET", f"/v1/kv{key}?at_least={answer.version}").expect(200)
        return answer

    def send(self, i, request):
        """Bytes as they are; which target they name is not known."""
        with self.connect(i, request) as connection:
            return answer_on(connection)

    def watch(self, i, target, **headers):
        return Events(self.http[i], target, {n.replace("_", "-"): v for n, v in headers.items()})

    def first_event(self, i, target, **headers):
        with self.watch(i, target, **headers) as events:
            return events.next()

    def refused_watch(self, i, target, **headers):
        with self.watch(i, target, **headers) as events:
            require(events.refusal, target, "with", headers, "gets a stream")
            return events.refusal

    def wait_without_watches(self):
        """Closed ones count until the server notices."""
        for i in NODES:
            eventually(lambda i=i: self.ask(i, "GET", "/v1/status").json()["watches"] == 0, "no watches")

    def leader(self):
        """As every running node sees it."""
        def agreed():
            running = [i for i in NODES if self.running(i)]
            seen = {self.ask(i, "GET", "/v1/status").json()["leader"] for i in running}
            return len(seen) == 1 and seen.pop()
        return eventually(agreed, "all nodes know the same leader")
