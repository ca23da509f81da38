"""Where tests of processes keep their data."""
import os


def place(for_programs=False):
    """TMPDIR if it is set, else memory if there is enough of it: a machine's disk is slow and shared, and
    what a process or a file system of its own loses does not depend on it. A test that
    runs programs from there sets `for_programs`, because a container may forbid that in memory."""
    memory = "/dev/shm"
    if "TMPDIR" in os.environ or not os.path.isdir(memory):
        return None
    about = os.statvfs(memory)
    if for_programs and about.f_flag & os.ST_NOEXEC:
        return None
    return memory if about.f_bavail * about.f_frsize >= 4 << 30 else None
