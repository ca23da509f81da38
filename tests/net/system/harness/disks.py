"""File systems that lose power, fill up or fail. They need root."""
import ctypes
import errno
import fcntl
import functools
import os
import struct
import tempfile

from .checks import Unavailable, until
from .process import run

CLONE_NEWNS = 0x20000
EXT4_IOC_SHUTDOWN = 0x8004587D
NO_LOG_FLUSH = 2  # what the journal had not yet written is lost, as when the power fails
MIB = 1 << 20


@functools.cache
def private_mounts():
    """Gives this thread a mount namespace, so that its mounts are invisible to others and end with it."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise Unavailable(f"machines and disks need root with namespaces: {os.strerror(ctypes.get_errno())}")
    run("mount", "--make-rprivate", "/")
    run("mount", "--make-rshared", "/")  # Only namespaces that are made from this one are its peers now.


@functools.cache
def require_ext4():
    """Skips the test if a small image cannot be mounted. An error of a later image fails the test."""
    private_mounts()
    with tempfile.TemporaryDirectory() as probe:
        try:
            run("mkfs.ext4", "-q", "-F", f"{probe}/image", "16m")
            run("mount", "-o", "loop", f"{probe}/image", probe)
        except OSError as error:
            raise Unavailable(f"there is no ext4 on a loop device: {error}") from None
        unmount(probe)


class Tmpfs:
    def __init__(self, path, mib):
        self.path = path
        private_mounts()
        os.makedirs(path, exist_ok=True)
        run("mount", "-t", "tmpfs", "-o", f"size={mib}m", "tmpfs", path)

    def fill(self):
        fill(self.path)

    def free(self):
        os.remove(os.path.join(self.path, "ballast"))

    def close(self):
        unmount(self.path)


class Image:
    """An ext4 file system on a sparse file, mounted where a node has its directory."""

    def __init__(self, path, mounted_at, mib, journal=True):
        self.path, self.mounted_at = path, mounted_at
        require_ext4()
        with open(path, "wb") as file:
            file.truncate(mib * MIB)
        options = [] if journal else ["-O", "^has_journal"]
        os.makedirs(mounted_at, exist_ok=True)
        run("mkfs.ext4", "-q", "-F", "-m", "0", *options, path)
        self.mount()

    def mount(self):
        run("mount", "-o", "loop", self.path, self.mounted_at)

    def power_off(self):
        """From this moment on nothing more reaches the image; every write and sync fails."""
        directory = os.open(self.mounted_at, os.O_RDONLY)
        try:
            fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(directory)

    def power_on(self):
        """After its processes were killed: what the caches held is forgotten, the journal is replayed."""
        unmount(self.mounted_at)
        self.mount()

    def close(self):
        if os.path.ismount(self.mounted_at):
            unmount(self.mounted_at)


def unmount(path):
    until(lambda: run("umount", path), str, 10)


def fill(directory):
    """Leaves no free block. Returns the path of the file that takes the room."""
    path = os.path.join(directory, "ballast")
    with open(path, "ab", buffering=0) as file:
        for size in (4 * MIB, 4096):
            try:
                while True:
                    file.write(b"\xa5" * size)
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
        try:
            os.fsync(file.fileno())
        except OSError:
            pass  # it may be the one that finds out
    return path
