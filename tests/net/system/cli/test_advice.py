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
    with c.another("advice", (1, 2, 3)).start() as s:
        for name, damage in DAMAGE.items():
            s.wait_healthy().put(f"/{name}", "kept")
            s.kill(2, 3)
            damage(Path(s.data(3)))
            require(s.start(3).members[3].wait(PATIENCE) != 0, name, "is not refused")
            for step in ("start those that are stopped", "confman members remove ID", "options.join"):
                require(step in s.members[3].output(), name, s.members[3].output())
            s.start(2)
            eventually(lambda: s("members", "remove", 3, "--yes", code=None).code == 0, "the removal")
            os.rename(s.data(3), s.path(name))
            s.start(3, join=1)
            eventually(lambda: s("members", "list").out.count("voter") == 3, "the promotion")
            equal(s("get", f"/{name}", "--address", s.addresses[3]).out, "kept")
