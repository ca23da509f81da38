"""Machines with their own address, host name, name resolution and disk, on a private network."""

import ctypes
import os
import shutil

from .checks import Unavailable
from .disks import Tmpfs, private_mounts
from .process import Processes, run

CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


class Machine:
    """A command runs on it if `prefix` comes first. Its data belongs into the folder `home`."""

    def __init__(self, network, name, disk_mib):
        number = len(network.machines) + 1
        self.network, self.name, self.address = network, name, f"10.77.0.{number}"
        self.home, self.hosts, self.names = network.path(f"disk{number}"), f"hosts{number}", {}
        os.mkdir(self.home)
        self.disk = Tmpfs(self.home, disk_mib) if disk_mib else None
        script = 'hostname "$0" && mount --bind "$1" /etc/hosts && echo booted && exec sleep infinity'
        # The machine's mounts follow those of the test, so a disk can be replaced later.
        namespaces = ["unshare", "--net", "--uts", "--mount", "--propagation=slave"]
        holder = network.launch(
            *namespaces, "sh", "-c", script, name, network.path(network.file(self.hosts, ""))
        )
        holder.wait_for("booted")
        self.prefix = ["nsenter", f"--target={holder.pid}", "--net", "--uts", "--mount", "--wd", "--"]
        port = f"link add port{number} type veth peer name eth0 netns {holder.pid}\n"
        run("ip", "-batch", "-", text=f"{port}link set port{number} master hub up\n")
        setup = f"link set lo up\naddress add {self.address}/24 dev eth0\nlink set eth0 up\n"
        run(*self.prefix, "ip", "-batch", "-", text=setup)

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
        hub = "link add hub address 02:00:00:00:00:fe up type bridge\naddress add 10.77.0.254/24 dev hub\n"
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

    def machine(self, name, disk_mib=0):
        """Adds a machine, to which its name then resolves everywhere."""
        self.machines.append(Machine(self, name, disk_mib))
        self.resolve(name, self.machines[-1].address)
        return self.machines[-1]

    def resolve(self, name, address):
        """Changes a name everywhere. With None, the name does not resolve."""
        self.names[name] = address
        self.publish_names()

    def publish_names(self):
        for hosts, own in [("hosts", {}), *((machine.hosts, machine.names) for machine in self.machines)]:
            text = "".join(f"{address} {name}\n" for name, address in (self.names | own).items() if address)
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
