"""Machines with their own address, host name, name resolution, disk and directories, on a private network."""

import ctypes
import os
import shutil

from .checks import Unavailable
from .disks import Tmpfs, private_mounts
from .process import Processes, run

CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


class Machine:
    """A command runs on it if `prefix` comes first. Its data belongs into the folder `home`.

    The n-th machine has the address 10.0.0.n, as in the guides.
    """

    def __init__(self, network, name, disk_mib, private):
        number = len(network.machines) + 1
        self.network, self.name, self.address = network, name, f"10.0.0.{number}"
        self.home, self.hosts, self.names = network.path(name), f"hosts{number}", {}
        os.mkdir(self.home)
        self.disk = Tmpfs(self.home, disk_mib) if disk_mib else None
        # The machine's mounts follow those of the test, so a disk can be replaced later.
        namespaces = ["unshare", "--net", "--uts", "--mount", "--propagation=slave"]
        holder = network.launch(*namespaces, "sh", "-c", "echo booted && exec sleep infinity")
        holder.wait_for("booted")
        self.prefix = ["nsenter", f"--target={holder.pid}", "--net", "--uts", "--mount", "--wd", "--"]
        self.run("hostname", name)
        self.mount(private)
        port = f"link add port{number} type veth peer name eth0 netns {holder.pid}\n"
        run("ip", "-batch", "-", text=f"{port}link set port{number} master hub up\n")
        setup = f"link set lo up\naddress add {self.address}/24 dev eth0\nlink set eth0 up\n"
        run(*self.prefix, "ip", "-batch", "-", text=setup)

    def mount(self, private):
        """Gives the machine its name resolution, and these directories, which are empty at first."""
        for directory in private:
            os.makedirs(self.path(directory))
        # A read-only overlay supplies the mount points, so that none is made in the real directories.
        for parent in sorted({os.path.dirname(directory) for directory in private}):
            try:
                self.run(
                    "mount", "-t", "overlay", "-o", f"lowerdir={self.path(parent)}:{parent}", "none", parent
                )
            except OSError as error:
                raise Unavailable(f"private directories need overlayfs: {error}") from None
        files = {"/etc/hosts": self.network.file(self.hosts, ""), "/etc/nsswitch.conf": "nsswitch.conf"}
        for target, source in (files | {directory: self.path(directory) for directory in private}).items():
            self.run("mount", "--bind", self.network.path(source), target)

    def move(self, address):
        """Gives the machine another address, or none."""
        self.run("ip", "address", "flush", "dev", "eth0")
        if address:
            bits, flags = (64, ["nodad"]) if ":" in address else (24, [])
            self.run("ip", "address", "add", f"{address}/{bits}", "dev", "eth0", *flags)
        self.address = address

    def path(self, absolute):
        """Returns where the test finds a file of the machine's private directories."""
        return self.home + absolute

    def run(self, *command):
        return run(*self.prefix, *command)

    def resolve(self, name, address):
        """Changes a name on this machine only. With None, the name does not resolve here."""
        self.names[name] = address
        self.network.publish_names()


class Network(Processes):
    """Within the `with` block, the test's thread and its new threads and processes are on this network."""

    def __enter__(self):
        if missing := [tool for tool in ("ip", "nsenter", "nft") if not shutil.which(tool)]:
            raise Unavailable(f"machines need {missing} (Debian: iproute2, util-linux, nftables)")
        private_mounts()
        self.outside = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self.machines, self.names = [], {"localhost": "127.0.0.1"}
        if LIBC.unshare(CLONE_NEWNET) != 0:
            raise Unavailable(f"there are no network namespaces: {os.strerror(ctypes.get_errno())}")
        for name, content in ("hosts", ""), ("nsswitch.conf", "hosts: files\n"):
            run("mount", "--bind", self.path(self.file(name, content)), f"/etc/{name}")
        hub = "link add hub address 02:00:00:00:00:fe up type bridge\naddress add 10.0.0.254/24 dev hub\n"
        try:
            run("ip", "-batch", "-", text="link set lo up\n" + hub)
        except OSError as error:
            self.__exit__()
            raise Unavailable(f"the kernel has no bridges: {error}") from None
        return self

    def __exit__(self, *_):
        super().__exit__()
        run("umount", "--lazy", "/etc/hosts", "/etc/nsswitch.conf")
        assert LIBC.setns(self.outside, CLONE_NEWNET) == 0
        os.close(self.outside)
        for machine in self.machines:
            if machine.disk:
                machine.disk.close()

    def machine(self, name, disk_mib=0, private=()):
        """Adds a machine, to which its name then resolves everywhere."""
        self.machines.append(Machine(self, name, disk_mib, private))
        self.resolve(name, self.machines[-1].address)
        return self.machines[-1]

    def resolve(self, name, address):
        """Changes a name everywhere. Spaces separate several addresses. With None, it does not resolve."""
        self.names[name] = address
        self.publish_names()

    def publish_names(self):
        for hosts, own in [("hosts", {}), *((machine.hosts, machine.names) for machine in self.machines)]:
            names = (self.names | own).items()
            text = "".join(f"{one} {name}\n" for name, found in names for one in (found or "").split())
            with open(self.path(hosts), "r+") as file:  # Truncating it would hide all names for a moment.
                file.write(text.ljust(4096, "\n"))

    def cut(self, pairs):
        """Drops the packets of these pairs (sender, receiver) of machines, and of no others."""
        rules = "".join(f"ip saddr {a.address} ip daddr {b.address} drop\n" for a, b in pairs)
        chain = "chain cut {\ntype filter hook forward priority 0\n" + rules + "}\n"
        run(
            "nft",
            "-f",
            "-",
            text="add table bridge faults\ndelete table bridge faults\ntable bridge faults {\n"
            + chain
            + "}\n",
        )

    def heal(self):
        self.cut([])
