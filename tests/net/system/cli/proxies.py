"""A single member behind a proxy, so that a case can act between the requests of one command."""

import contextlib
import select
import socket
import socketserver
import threading

from harness import PATIENCE, free_port


@contextlib.contextmanager
def behind_proxy(c, name, on_upload, **options):
    """Yields a new cluster that is not started yet, and its member's direct address.

    The proxy calls on_upload() with the bytes that a client sends, before it forwards them.
    """
    port = free_port()

    class Forward(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as member:
                while ready := select.select([self.request, member], [], [], PATIENCE)[0]:
                    if not (data := ready[0].recv(65536)):
                        return
                    if ready[0] is self.request:
                        on_upload(data)
                    (member if ready[0] is self.request else self.request).sendall(data)

    with (
        c.another(name, [1], listen=f"127.0.0.1:{port}", **options) as one,
        socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forward) as forward,
    ):
        forward.daemon_threads = True
        threading.Thread(target=forward.serve_forever, daemon=True).start()
        one.addresses[1] = one.environment["CONFMAN_ADDRESS"] = f"127.0.0.1:{forward.server_address[1]}"
        try:
            yield one, f"127.0.0.1:{port}"
        finally:
            forward.shutdown()
