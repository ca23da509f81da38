"""A TCP proxy that can delay, limit, inspect and cut connections."""

import collections
import contextlib
import random
import select
import socket
import socketserver
import threading
import time


def endpoint(address):
    host, _, port = address.rpartition(":")
    return host, int(port)


class Proxy(socketserver.ThreadingTCPServer):
    """It forwards from its `address` to `target`, until the `with` block ends.

    on_upload(data) sees a caller's bytes before they are forwarded, and may raise OSError to cut the
    connection. A connection is also cut when blocks(hello) is true for the first bytes of its caller.
    """

    daemon_threads = allow_reuse_address = True
    request_queue_size = 128

    def __init__(self, target, address="127.0.0.1:0", on_upload=lambda _: None, blocks=lambda _: False):
        super().__init__(endpoint(address), None)
        self.target, self.on_upload, self.blocks = endpoint(target), on_upload, blocks
        self.address = "{}:{}".format(*self.server_address)
        self.slow_down()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def slow_down(self, delay=0, jitter=0, bytes_per_second=0):
        """The times are in seconds, and 0 means no limit. They apply to each direction of a connection."""
        self.delay, self.jitter, self.bytes_per_second = delay, jitter, bytes_per_second

    def finish_request(self, caller, _):
        with contextlib.suppress(OSError), socket.create_connection(self.target) as callee:
            for end in caller, callee:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.forward(caller, callee)

    def forward(self, caller, callee):
        pending, hello = {caller: collections.deque(), callee: collections.deque()}, b""
        while True:
            waits = [max(0, pieces[0][0] - time.monotonic()) for pieces in pending.values() if pieces]
            sources = [end for end, pieces in pending.items() if len(pieces) < 16]  # The others must wait.
            for source in select.select(sources, [], [], min(waits, default=None))[0]:
                data = source.recv(65536)
                if data and source is caller:
                    hello = hello or data
                    self.on_upload(data)
                if self.blocks(hello):
                    return
                pending[source].append((self.due(pending[source], len(data)), data))
            for source, pieces in pending.items():
                while pieces and pieces[0][0] <= time.monotonic():
                    if not (data := pieces.popleft()[1]):
                        return
                    (callee if source is caller else caller).sendall(data)

    def due(self, earlier, size):
        start = time.monotonic() + self.delay + random.uniform(0, self.jitter)
        return max(start, earlier[-1][0] if earlier else 0) + size / (self.bytes_per_second or float("inf"))
