"""Names, addresses and paths of the lab, and its exception class."""

import json
import os
import re
import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path

STATE_DIR = Path("/var/lib/webha-lab")  # persistent images, packages and keys; node disks while the lab is up
RUN_DIR = Path("/run/webha-lab")  # exists only while the lab is up
READY_FILE = RUN_DIR / "suite"  # names the running suite; written as the last step of `up`

VARIANT_FILE = RUN_DIR / "variant"  # names the nodes' variant (lab/variant.py)

HUB_NAMESPACE = "webha-lab"  # network namespace of the bridge; each node's namespace is named after the node
GATEWAY = "10.0.0.1"
EXTERNAL_GATEWAY = "172.22.0.1"  # the hub in the network of the cloud's floating IPs
VIP = "10.0.0.250"
DOMAIN = "gonzalonazareno.com"
SUITES = ("trixie", "bookworm")


class LabError(Exception):
    """A lab failure, with a one-line message that says what is wrong and what to do."""


@dataclass(frozen=True)
class Instance:
    """The Neutron port that a node is plugged into. ``address`` has a prefix length."""

    port: str
    mac: str
    address: str
    gateway: str
    mtu: int


@dataclass(frozen=True)
class Node:
    name: str
    address: str
    mac: str  # fixed, so that the peers' ARP caches stay valid when the node comes back

    @property
    def disk(self) -> Path:
        return STATE_DIR / "nodes" / self.name

    @property
    def root(self) -> Path:
        return self.disk / "root"

    @property
    def disk_image(self) -> Path:
        """The image of a container's own disk, which is mounted at ``root`` (lab/disk.py)."""
        return self.disk / "own.img"

    @property
    def has_own_disk(self) -> bool:
        return self.disk_image.exists()

    @property
    def new_disk_mount(self) -> Path:
        """The mount point of a new disk while the node's files are copied to it."""
        return self.disk / "new"

    @property
    def brick(self) -> Path:
        """The host's mount point of the node's /gluster, if that is a separate disk (lab/disk.py)."""
        return self.disk / "brick"

    @property
    def vm_kind_file(self) -> Path:
        """The file that records the node's VM kind. It exists only for VM nodes (lab/vm.py)."""
        return RUN_DIR / f"{self.name}.vm"

    @property
    def vm_kind(self) -> str | None:
        """The kind of virtual machine, or None for a container."""
        return self.vm_kind_file.read_text() if os.access(self.vm_kind_file, os.R_OK) else None

    @property
    def vm_disk(self) -> Path:
        return self.disk / "disk.raw"

    @property
    def instance_file(self) -> Path:
        return self.disk / "instance.json"

    @property
    def instance(self) -> Instance | None:
        """The node's port in the cloud, or None if the node is on the hub's bridge."""
        is_instance = os.access(self.instance_file, os.R_OK)
        return Instance(**json.loads(self.instance_file.read_text())) if is_instance else None

    @property
    def cable_namespace(self) -> str:
        """The network namespace that has the other end of the node's link."""
        return CLOUD.name if self.instance else HUB_NAMESPACE

    @property
    def console(self) -> Path:
        return RUN_DIR / f"{self.name}.console"

    @property
    def disk_fault_script(self) -> Path:
        """The script that lifts the fault of the node's disk. It exists only during one (lab/disk_faults.py)."""
        return RUN_DIR / f"{self.name}.disk-fault"

    @property
    def isolation_marker(self) -> Path:
        """A marker file that keeps the node's network cable unplugged across reboots."""
        return RUN_DIR / f"{self.name}.isolated"


# Mounted at /srv/share on all nodes, like a file server; survives a reset, deleted by `down`
SHARE_DIR = STATE_DIR / "share"

NODES = (
    Node("nodoha", "10.0.0.133", "02:00:0a:00:00:85"),
    Node("nodoha2", "10.0.0.134", "02:00:0a:00:00:86"),
    Node("nodoha3", "10.0.0.135", "02:00:0a:00:00:87"),
)

# Spare nodes for growing the cluster. They are off and have no disk until `script/lab renew` creates one.
SPARES = (
    Node("nodoha4", "10.0.0.136", "02:00:0a:00:00:88"),
    Node("nodoha5", "10.0.0.137", "02:00:0a:00:00:89"),
)

CLOUD = Node("cloud", "10.0.0.2", "02:00:0a:00:00:02")  # Keystone, Neutron and OVN; needs `up --cloud`


@cache
def has_kvm() -> bool:
    """Return True if VM nodes can use hardware virtualisation.

    /dev/kvm alone is not enough: the PVM module provides it without the vmx or svm CPU flag, and cannot boot Debian's
    kernel.
    """
    flags = Path("/proc/cpuinfo").read_text()
    return os.access("/dev/kvm", os.R_OK | os.W_OK) and re.search(r"\b(vmx|svm)\b", flags) is not None


def run_command(*command: str, stdin: str | None = None) -> str:
    """Run a command and return its standard output.

    If the command fails, raise LabError with the last line of its output.
    """
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        last_line = (result.stderr.strip() or result.stdout.strip() or f"exit code {result.returncode}").splitlines()[
            -1
        ]
        raise LabError(f"`{' '.join(command)}` failed: {last_line}")
    return result.stdout


def unmount(path: Path | str) -> None:
    """Unmount a file system. It may be busy for a moment, as when gevent has deferred closing a descriptor."""
    for _ in range(20):
        with suppress(LabError):
            run_command("umount", str(path))
            return
        time.sleep(0.25)
    run_command("umount", str(path))
