"""A client that writes all the time, each key once, and knows which writes were acknowledged."""
import itertools
import json
import threading

from harness import eventually, require
from .sites import PATIENCE, PEER_PORT


class Writer:
    def __init__(self, site):
        self.site, self.acknowledged = site, []
        self.ended = threading.Event()
        self.numbers = itertools.count()
        # One for each member: a write that waits on one of them must not hold up the others.
        self.threads = [threading.Thread(target=self.write_through, args=(site, node), daemon=True)
                        for node in site.nodes]

    def start(self):
        for thread in self.threads:
            thread.start()

    def write_through(self, site, node):
        while not self.ended.wait(0.1):
            key = f"/written/{next(self.numbers)}"
            try:
                if site.running(node) and site.request(node, "PUT", "/v1/kv" + key, key)[0] in (200, 201):
                    self.acknowledged.append(key)
            except OSError:
                pass

    def goes_on(self, writes=6):
        """More writes are acknowledged than can have been under way."""
        goal = len(self.acknowledged) + writes
        eventually(lambda: len(self.acknowledged) >= goal, "writes are acknowledged", PATIENCE)

    def close(self):
        self.ended.set()
        for thread in self.threads:
            if thread.is_alive():
                thread.join()

    def may_lose_all_but(self, kept, acknowledged_until):
        """Of the first writes only those in `kept` have to last."""
        self.acknowledged[:acknowledged_until] = [k for k in self.acknowledged[:acknowledged_until]
                                                  if k in kept]

    def nothing_is_lost(self):
        self.goes_on()
        self.close()
        for node in self.site.up():
            require(not (missing := self.missing_on(node)), f"node{node} lacks writes:", missing)
        return f"{len(self.acknowledged)} acknowledged writes are on each of {len(self.site.up())}"

    def missing_on(self, node):
        return sorted(set(self.acknowledged) - keys_of(self.site, node))


class HostWriter(Writer):
    """Writes partitioned keys with the command line."""

    def __init__(self, site):
        super().__init__(site)
        self.writing = threading.Lock()
        self.threads = [threading.Thread(target=self.write, daemon=True)]

    def write(self):
        while not self.ended.wait(0.2):
            key = f"/written/{next(self.numbers)}"
            with self.writing:
                if self.site.shell(f"confman put '{key}' x --timeout 2s")[0] == 0:
                    self.acknowledged.append(key)

    def missing_on(self, node, flags=""):
        address = f"{self.site.machines[node].address}:{PEER_PORT}"
        status, listed = self.site.shell(f"confman ls '/written/' -a {address} {flags}")
        require(status == 0, "node", node, "does not list the keys:", listed)
        return sorted(set(self.acknowledged) - set(listed.split()))


def keys_of(site, node):
    """Those that have the value which the writer gave them."""
    target = "/v1/kv?prefix=/written/&limit=10000&consistency=linearizable"
    listed = json.loads(eventually(lambda: site.get(node, target), f"node{node} lists its keys", PATIENCE))
    require(not listed["more"], "more keys than one page holds")
    return {entry["key"] for entry in listed["entries"] if entry["value"] == entry["key"]}
