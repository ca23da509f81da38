"""Cases about connections: many, idle, slow, stuck and malformed ones, and the memory that they take."""
import concurrent.futures
import contextlib
import resource
import select
import time

from harness import Unavailable, equal, eventually, in_parallel, require
from .api import MAX_VALUE_BYTES, answer_on


def get(target):
    return f"GET {target} HTTP/1.1\r\nHost: x\r\n\r\n".encode()


def put(target, size, more=""):
    return f"PUT {target} HTTP/1.1\r\nHost: x\r\nContent-Length: {size}\r\n{more}\r\n".encode()


def read_until(connection, wanted):
    got = b""
    while wanted not in got:
        part = connection.recv(65536)
        require(part, "the connection ended without", wanted, "after", got[-300:])
        got += part
    return got


def read_all(connection):
    return b"".join(iter(lambda: connection.recv(65536), b""))


@contextlib.contextmanager
def many(c, count, sent=b""):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(c.connect(5, sent)) for _ in range(count)]


def test_ten_thousand_connections_shut_nobody_out(c):
    """Also: they don't hold up the end."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    count = min(10_000, most // 2)
    if count < 10_000:
        print(f"only {count} connections: a process may open {most} files here")
    with c.alone("--max-connections", str(count + 100), "--max-watches", "5000", "--http-threads", "2"):
        before = c.memory(5)
        with many(c, count - count // 5, get("/healthz")) as idle, \
                many(c, count // 5, get("/v1/watch?prefix=/all/")) as streams:
            for connection in idle:
                read_until(connection, b'{"alive":true}')
            for connection in streams:
                read_until(connection, b"\nid: ")
            grown = c.memory(5) - before
            require(grown < count * 8192, grown // count, "bytes for each connection")
            require(c.metric(5, "confmand_http_connections") > count, "connections were closed")
            c.ask(5, "GET", "/readyz").expect(200)
            c.ask(5, "PUT", "/v1/kv/all/a", b"to all").expect(201)
            for connection in streams:
                read_until(connection, b'"value":"to all"')
            for connection in streams[100:]:
                connection.close()
            eventually(lambda: c.metric(5, "confmand_http_watches") == 100, "clients that left are noticed")
            equal(c.stop(5), 0, "the exit status")
            for connection in streams[:100]:
                read_until(connection, b'"code":"stopped"')


def test_one_connection_too_many_is_told_so_and_health_has_its_own(c):
    with c.alone("--max-connections", "8"):
        eventually(lambda: c.metric(5, "confmand_http_connections") == 1, "no other connection")
        with many(c, 8) as held:
            c.ask(5, "PUT", "/v1/kv/a", b"x" * 100_000).expect_problem(503, "too_many_connections")
            with many(c, 150) as silent:  # more than there are spare ones
                for target in ("/healthz", "/readyz", "/metrics"):
                    c.ask(5, "GET", target).expect(200, Connection="close")
                answer_on(silent[0]).expect_problem(503, "too_many_connections")
            require(c.metric(5, "confmand_http_connections_refused_total") > 80, "refusals aren't counted")
            held[0].sendall(get("/v1/status"))
            answer_on(held[0]).expect(200)
        eventually(lambda: c.ask(5, "GET", "/v1/status").status == 200, "there is room again")


def test_time_is_limited_for_each_pause(c):
    """All that has to wait, at once. Node 5 has the default limits, node 4 short ones."""
    def idle_lives_long():
        with c.connect(5, get("/healthz")) as connection:
            answer_on(connection).expect(200)
            time.sleep(5.5)
            connection.sendall(get("/healthz"))
            answer_on(connection).expect(200)

    def slow_upload(i, pause, count):
        with c.connect(i, put("/v1/kv/slow", 1 + count) + b"a") as connection:
            for _ in range(count):
                time.sleep(pause)
                connection.sendall(b"x")
            answer_on(connection).expect(201)

    def stuck(sent, target):
        with c.connect(4, sent) as connection:
            answer_on(connection, target).expect_problem(408, "request_timeout")

    def idle_ends():
        with c.connect(4) as connection:
            equal(read_all(connection), b"", "what an idle connection gets")

    def heartbeat_has_an_id_that_moves_on():
        with c.watch(5, "/v1/watch?prefix=/quiet/") as events:
            revision = c.ask(5, "PUT", "/v1/kv/elsewhere", b"x").json()["revision"]
            beats = (events.block() for _ in range(3))
            require(any(list(b) == ["id"] and int(b["id"]) >= revision for b in beats), events.last_id)

    with c.alone(), c.alone("--pause-timeout-ms", "4000", "--idle-timeout-ms", "3000", i=4):
        in_parallel([idle_lives_long, idle_ends, heartbeat_has_an_id_that_moves_on,
                     lambda: slow_upload(5, pause=5.5, count=1), lambda: slow_upload(4, pause=0.5, count=10),
                     lambda: stuck(b"GET /heal", None),
                     lambda: stuck(put("/v1/kv/stuck", 2) + b"a", "/v1/kv/stuck")])
        c.ask(4, "GET", "/v1/kv/stuck").expect(404)


def test_a_body_over_the_limit_is_refused_before_it_is_read(c):
    for more in ("", "Expect: 100-continue\r\n"):
        with c.connect(1, put("/v1/kv/huge", 400 << 20, more)) as connection:
            require(read_all(connection).startswith(b"HTTP/1.1 413 "), "no 413 without the body")
    for _ in range(5):  # this client sends all before it reads
        c.ask(1, "PUT", "/v1/kv/huge", b"x" * (8 << 20)).expect_problem(413, "value_too_large")


def test_bodies_come_as_clients_send_them(c):
    with c.connect(1, put("/v1/kv/sent/a", 2, "Expect: 100-Continue\r\n")) as connection:
        equal(read_until(connection, b"\r\n\r\n"), b"HTTP/1.1 100 Continue\r\n\r\n", "before the body")
        connection.sendall(b"ab")
        answer_on(connection).expect(201)
    parts = [bytes([n]) * (MAX_VALUE_BYTES // 7) for n in range(7)]
    c.ask(1, "PUT", "/v1/kv/sent/b", iter(parts)).expect(201)
    require(c.ask(2, "GET", "/v1/kv/sent/b?consistency=linearizable").body == b"".join(parts), "chunks")
    chunked = (b"PUT /v1/kv/sent/c HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
               b'2;x=y\r\ncd\r\n0\r\nIf-Match: "1"\r\n\r\n')
    last = b"GET /v1/kv/sent/c?consistency=linearizable HTTP/1.0\r\n\r\n"
    with c.connect(1, put("/v1/kv/sent/a", 1) + b"x\r\n" + chunked + last) as connection:
        answers = read_all(connection).split(b"HTTP/1.1 ")[1:]
    equal(([a[:3] for a in answers], answers[-1][-4:]), ([b"200", b"201", b"200"], b"\r\ncd"), "in a row")


def test_malformed_requests_end_their_connection(c):
    start = b"PUT /v1/kv/malformed HTTP/1.1\r\nHost: x\r\n"
    chunked = start + b"Transfer-Encoding: chunked\r\n\r\n"
    for sent in (start + b"Transfer-Encoding: gzip\r\n\r\n", start + b"Content-Length: -1\r\n\r\n",
                 start + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\n",
                 start + b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
                 start + b"A: b\r\n" * 101 + b"\r\n", start + b"A: " + b"b" * 40_000, chunked + b"zz\r\n",
                 chunked + b"1;" + b"a" * 40_000, b"GET / HTTP/1.1\n\n", b"\x16\x03\x01"):
        with c.connect(1, sent + get("/healthz")) as connection:
            got = read_all(connection)
        require(got.startswith(b"HTTP/1.1 400 ") and b"alive" not in got, sent[:80], "got", got[:200])
    c.send(1, b"GET /" + b"k" * 40_000).expect_problem(414, "url_too_long")
    c.ask(1, "GET", "/v1/kv/malformed?consistency=linearizable").expect(404)


def test_the_sum_of_small_bodies_is_bounded(c):
    with c.alone():
        with many(c, 80, put("/v1/kv/a", 1 << 20)) as uploads:
            c.ask(5, "PUT", "/v1/kv/b", b"x" * 100_000).expect(201)  # announcing takes no room
            for connection in uploads:
                connection.sendall(b"x" * 1_000_000)
            refused = eventually(lambda: select.select(uploads, [], [], 0)[0], "an upload is refused")
            answer_on(refused[0], "/v1/kv/a").expect_problem(503, "busy")
            require(32 << 20 < c.metric(5, "confmand_http_body_bytes") <= 64 << 20, "bytes of bodies")
            c.ask(5, "PUT", "/v1/kv/b", b"x").expect(200)
        eventually(lambda: c.metric(5, "confmand_http_body_bytes") == 0, "the room is given back")


def test_slow_uploads_give_way_to_others(c):
    large = b"x" * MAX_VALUE_BYTES
    with c.alone():
        with many(c, 8, put("/v1/kv/slow", len(large)) + b"x" * 5000):
            eventually(lambda: c.metric(5, "confmand_http_body_bytes") == 8 * 5000, "only what came counts")
            c.ask(5, "PUT", "/v1/kv/a", large).expect(201)
        eventually(lambda: c.metric(5, "confmand_http_body_bytes") == 0, "the room is given back")
        with many(c, 4, put("/v1/kv/slow", len(large)) + large[1:]) as slow:
            eventually(lambda: c.metric(5, "confmand_http_body_bytes") == 4 * len(large) - 4, "all has come")
            c.ask(5, "PUT", "/v1/kv/small", b"x" * 100_000).expect(201)
            eventually(lambda: c.ask(5, "PUT", "/v1/kv/a", large).status == 200, "a slow upload gives way")
            refused = select.select(slow, [], [], 20)[0]
            equal(len(refused), 1, "uploads that had to give way")
            answer_on(refused[0], "/v1/kv/slow").expect_problem(503, "busy", "arriving too slowly")
            c.ask(5, "GET", "/v1/kv/slow").expect(404)
            other = next(each for each in slow if each not in refused)
            other.sendall(b"x")
            answer_on(other).expect(201)


def test_a_burst_of_slow_or_competing_requests_is_partly_refused(c):
    def refusals(target, request):
        with many(c, 100) as connections:
            with c.members[5].paused():  # It finds all requests waiting at once.
                for connection in connections:
                    connection.sendall(request)
            return [a for a in [answer_on(each, target) for each in connections] if a.status != 200]

    key, snapshot = "/v1/kv/a", "/v1/snapshot"
    with c.alone():
        c.ask(5, "PUT", key, b"x").expect(201)
        refused = eventually(lambda: refusals(key, put(key, 0, "If-Match: *\r\n")), "a write gives up")
        refused[0].expect_problem(503, "busy", "kept changing this key, so nothing was written")
        refused = eventually(lambda: refusals(snapshot, b"POST" + put(snapshot, 0)[3:]), "a refusal")
        refused[0].expect_problem(503, "busy", "too many slow requests", "nothing was done")


def test_a_lack_of_memory_fails_only_the_request(c):
    size = 128 << 20
    with c.alone("--max-value-bytes", str(size)):
        if not c.memory(5):
            raise Unavailable("a sanitizer cannot work with limited memory")
        mapped = int(c.read(f"/proc/{c.members[5].pid}/statm").split()[0]) * resource.getpagesize()
        resource.prlimit(c.members[5].pid, resource.RLIMIT_AS, (mapped + size * 7 // 4,) * 2)  # No copy fits.
        c.ask(5, "PUT", "/v1/kv/a", b"x" * size).expect_problem(503, "busy", "ran out of memory")
        c.ask(5, "GET", "/v1/kv/a?consistency=linearizable").expect(404)
        resource.prlimit(c.members[5].pid, resource.RLIMIT_AS, (mapped + size // 2,) * 2)  # No body fits.
        with c.connect(5, put("/v1/kv/a", size) + b"x" * (2 << 20)) as connection:
            answer_on(connection, "/v1/kv/a").expect_problem(503, "busy", "ran out of memory")
        c.ask(5, "PUT", "/v1/kv/a", b"x").expect(201)


def test_requests_that_would_be_misunderstood_are_refused(c):
    key = "/v1/kv/misunderstood"
    tag = c.ask(1, "PUT", key, b"0123456789", Content_Encoding="identity").expect(201).headers["ETag"]
    c.ask(1, "PUT", key, b"89", Content_Range="bytes 8-9/10").expect_bad_request()
    c.ask(1, "PUT", key, b"\x1f\x8b", Content_Encoding="gzip").expect_problem(415, "encoding_unsupported")
    c.ask(1, "GET", key + "?revision=1&revision=2").expect_bad_request()
    c.ask(1, "GET", key + "?" + "&".join(f"p{n}" for n in range(257))).expect_bad_request("at most 256")
    for more in ("Host: y\r\n", "Idempotency-Key: 1-1\r\nIdempotency-Key: 1-2\r\n"):
        c.send(1, put(key, 0, more)).expect(400)
    equal(c.send(1, get("http://x" + key)).expect(200).body, b"0123456789", "the value, asked as of a proxy")
    c.send(1, get(key)[:-2] + f'If-None-Match: "1"\r\nIf-None-Match: {tag}\r\n\r\n'.encode()).expect(304)
    require(b"--members" in c.send(1, b"CFMC\x11\0").expect(400).body, "a client of the other port")
    require(b"CR LF" in c.send(1, b"GET / HTTP/1.1\n\n").expect(400).body, "lines as nc ends them")
    c.send(1, b"GET /healthz HTTP/1.0\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n"
           b"0\r\n\r\n").expect(200, Connection="close")
    c.ask(1, "HEAD", "/v1/watch").expect(200, Content_Length=None, Content_Type="text/event-stream")


def test_clients_that_take_nothing_hold_little(c):
    size = 16 << 20
    flags = "--max-value-bytes", str(size), "--history-bytes", "0", "--pause-timeout-ms", "600000"
    with c.alone(*flags), contextlib.ExitStack() as stack:
        def stuck(target):
            return read_until(stack.enter_context(c.connect(5, get(target))), b"\r\n")[9:12]
        c.ask(5, "PUT", "/v1/kv/large", b"x" * size).expect(201)
        before = c.memory(5)
        equal({stuck("/v1/kv/large") for _ in range(30)}, {b"200"}, "readers of one value")
        require(c.memory(5) - before < 8 * size, "a value is copied for each reader")
        got = []
        for _ in range(4):
            c.ask(5, "PUT", "/v1/kv/large", b"y" * size).expect(200)
            got.append(stuck("/v1/kv/large"))
        equal(got, [b"200"] * 3 + [b"503"], "readers of values that are then replaced")
        for n in range(8):
            c.ask(5, "PUT", f"/v1/kv/list/{n}", b"x" * 1_000_000).expect(201)
        equal([stuck("/v1/kv?prefix=/list/") for _ in range(34)], [b"200"] * 33 + [b"503"], "lists of 8 MB")
        stack.close()
        eventually(lambda: c.metric(5, "confmand_http_answer_bytes") == 0, "the room is given back")
        c.ask(5, "GET", "/v1/kv/large").expect(200)


def test_health_is_answered_while_large_values_come_in(c):
    size, waits = 100 << 20, []
    with c.alone("--max-value-bytes", str(size)), concurrent.futures.ThreadPoolExecutor() as pool:
        upload = pool.submit(c.ask, 5, "PUT", "/v1/kv/large", b"x" * size)
        while not upload.done():
            began = time.monotonic()
            c.ask(5, "GET", "/healthz").expect(200)
            waits.append(time.monotonic() - began)
            time.sleep(0.002)
        upload.result().expect(201)
    print(f"       the longest of {len(waits)} /healthz beside an upload of 100 MiB: {max(waits):.3f} s")
    require(len(waits) > 2, "the upload held up the health checks")
