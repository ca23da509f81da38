"""The places of the sources, the built programs and the tests' data."""

import os
from pathlib import Path

ROOT = Path(__file__).resolve().parents[4]
FOLDERS = {
    "boost_server": "examples/c",
    "confman": "tools/confman",
    "confman_check": "examples/check",
    "confmand": "tools/confmand",
    "follow_c": "examples/c",
}


def built(build, name):
    """Returns the path of a program. A variable such as TEST_CONFMAND names an installed one instead."""
    return os.path.abspath(os.getenv(f"TEST_{name.upper()}") or Path(build, FOLDERS.get(name, "tests"), name))


def place():
    """Returns the folder for data, or None for the default. A shared disk stalls and causes elections."""
    memory = "/dev/shm"
    if "TMPDIR" in os.environ or not os.path.isdir(memory):
        return None
    about = os.statvfs(memory)
    # Some tests run scripts from their folder.
    return memory if about.f_bavail * about.f_frsize >= 4 << 30 and not about.f_flag & os.ST_NOEXEC else None
