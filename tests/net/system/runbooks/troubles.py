"""What brings failures about, beside a signal: a cut network, a slow disk, an old certificate."""
import functools
import os
import subprocess
import time

from harness import Proxy, run

from .machines import PEER_PORT

BEHIND_RELAY = 7402


class Relays:
    """In front of each member's port. On loopback all connections come from one address, so a relay tells a
    member by the address in its hello, and the workstation by the lack of one."""

    def __init__(self, drill, numbers):
        self.nodes, self.cut_off = [drill.nodes[n] for n in numbers], None
        self.broken_link = set()  # two nodes
        for node in self.nodes:
            behind, blocks = f"{node.host}:{BEHIND_RELAY}", functools.partial(self.blocks, node)
            node.flags += ["--listen", behind]
            drill.cleanup.enter_context(Proxy(behind, f"{node.host}:{PEER_PORT}", blocks=blocks))

    def blocks(self, callee, hello):
        callers = [node for node in self.nodes if f"{node.host}:{PEER_PORT}".encode() in hello]
        return callers and (self.cut_off in (callee, *callers) or self.broken_link == {callee, *callers})


class SlowDisk:
    def __init__(self, node):
        library, self.path = node.path("/slow_sync.so"), node.path("/slow_sync")
        source = os.path.join(os.path.dirname(__file__), "slow_sync.cpp")
        run("g++", "-shared", "-fPIC", "-o", library, source)
        node.preload = {"LD_PRELOAD": library, "SLOW_SYNC": self.path}

    def takes(self, milliseconds):
        with open(self.path, "ab") as file:
            file.truncate(milliseconds)


def age_certificate(site, node, seconds_left):
    """The member's certificate becomes one that was made a year ago. Only `openssl ca` can set both dates."""
    def date(from_now):
        return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + from_now))

    def openssl(*arguments):
        subprocess.run(["openssl", *arguments], cwd=certs, capture_output=True, check=True)

    certs, stem = site.workstation.path("/certs"), f"member-{node.number}"
    files = {"index": "", "ca.cnf": "[ca]\ndefault_ca=old\n[old]\ndatabase=index\nnew_certs_dir=.\n"
             "rand_serial=yes\ndefault_md=sha256\ncopy_extensions=copy\npolicy=any\n[any]\nCN=supplied\n"}
    for name, text in files.items():
        with open(os.path.join(certs, name), "w", encoding="ascii") as file:
            file.write(text)
    openssl("x509", "-x509toreq", "-in", stem + ".crt", "-key", stem + ".key", "-copy_extensions", "copy",
            "-ext", "subjectAltName,keyUsage,extendedKeyUsage", "-out", "old.csr")
    openssl("ca", "-batch", "-notext", "-config", "ca.cnf", "-cert", "ca.crt", "-keyfile", "ca.key",
            "-in", "old.csr", "-startdate", date(-365 * 86400), "-enddate", date(seconds_left),
            "-out", node.path(f"/etc/confmand/{stem}.crt"))
    node.reload()
