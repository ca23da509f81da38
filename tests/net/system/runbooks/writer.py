"""A client that writes all the time, each key once, and knows which writes were acknowledged."""
import itertools
import json
import threading

from harness import eventually, require
from .machines import PATIENCE


class Writer:
    def __init__(self, site):
        self.site, self.acknowledged = site, []
        self.ended = threading.Event()
        self.numbers = itertools.count()
        # One for each member: a write that waits on one of them must not hold up the others.
        self.threads = [threading.Thread(target=self.write_through, args=(node,), daemon=True)
                        for node in site.nodes.values()]

    def start(self):
        for thread in self.threads:
            thread.start()

    def write_through(self, node):
        while not self.ended.wait(0.1):
            key = f"/written/{next(self.numbers)}"
            try:
                if node.runs() and node.ask("PUT", "/v1/kv" + key, key)[0] in (200, 201):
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
        for node in self.site.running():
            missing = set(self.acknowledged) - keys_of(node)
            require(not missing, node.name, "lacks acknowledged writes:", sorted(missing))
        return f"{len(self.acknowledged)} acknowledged writes are on each of {len(self.site.running())}"


def keys_of(node, consistency="linearizable"):
    """Those that have the value which the writer gave them."""
    target = f"/v1/kv?prefix=/written/&limit=10000&consistency={consistency}"
    listed = json.loads(eventually(lambda: node.get(target), f"{node.name} lists its keys", PATIENCE))
    require(not listed["more"], "more keys than one page holds")
    return {entry["key"] for entry in listed["entries"] if entry["value"] == entry["key"]}
