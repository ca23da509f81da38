"""What brings failures about, beside a signal or a cut network: a slow disk, an old certificate."""

import os
import time
from pathlib import Path

from harness import run

YEAR = 365 * 86400
CA = """[ca]\ndefault_ca=old
[old]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\ncopy_extensions=copy\npolicy=any
[any]\nCN=supplied
"""


class SlowDisk:
    def __init__(self, site, node):
        library, self.path = site.path("slow_sync.so"), site.path(f"slow_sync{node}")
        source = os.path.join(os.path.dirname(__file__), "slow_sync.cpp")
        run("g++", "-shared", "-fPIC", "-o", library, source)
        site.preload[node] = [f"LD_PRELOAD={library}", f"SLOW_SYNC={self.path}"]

    def takes(self, milliseconds):
        with open(self.path, "ab") as file:
            file.truncate(milliseconds)


def age_certificate(site, node, seconds_left):
    """The member's certificate becomes one that was made a year ago. Only `openssl ca` can set both dates."""
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + s)) for s in (-YEAR, seconds_left))
    certs, stem = Path(site.workstation.path("/certs")), f"member-{node}"
    (certs / "index").write_text("")
    (certs / "ca.cnf").write_text(CA)
    request = f"x509 -x509toreq -in {stem}.crt -key {stem}.key -copy_extensions copy -out old.csr"
    run("env", "-C", certs, "openssl", *request.split(), "-ext", "subjectAltName,keyUsage,extendedKeyUsage")
    sign = f"ca -batch -notext -config ca.cnf -cert ca.crt -keyfile ca.key -startdate {start} -enddate {end}"
    target = site.machines[node].path(f"/etc/confmand/{stem}.crt")
    run("env", "-C", certs, "openssl", *sign.split(), "-in", "old.csr", "-out", target)
    site.reload(node)
