"""An operator who follows the advice of a storage error loses no acknowledged write."""

import os
from pathlib import Path

from harness import PATIENCE, equal, eventually, require

DAMAGE = {
    "no-identity": lambda data: (data / "identity").unlink(),
    "bad-identity": lambda data: (data / "identity").write_bytes(bytes(64)),
    "short-log": lambda data: os.truncate(min(data.glob("log-*")), 100),
}


def test_a_damaged_member_rejoins_by_the_advice(c):
    for name, damage in DAMAGE.items():
        c.wait_healthy().put(f"/{name}", "kept")
        c.kill(2, 3)
        damage(Path(c.data(3)))
        require(c.start(3).members[3].wait(PATIENCE) != 0, name, "is not refused")
        for step in ("start those that are stopped", "confman members remove ID", "options.join"):
            require(step in c.members[3].output(), name, c.members[3].output())
        c.start(2)
        eventually(lambda: c("members", "remove", 3, "--yes", code=None).code == 0, "the removal")
        os.rename(c.data(3), c.path(name))
        c.start(3, join=1)
        eventually(lambda: c("members", "list").out.count("voter") == 3, "the promotion")
        equal(c("get", f"/{name}", "--address", c.addresses[3]).out, "kept")
