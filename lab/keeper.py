"""The supervisor of one node: boots it, starts it again on reboot, and exits when it powers off.

systemd-nspawn leaves a reboot to its caller by exiting with code 133. Each boot gets a new network namespace, because a
real machine loses its addresses when it reboots. In particular, the virtual IP must not survive a reboot of the active
node.
"""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

from lab import network, paths, vm
from lab.layout import CLOUD, NODES, SHARE_DIR, SPARES, Node, has_kvm
from lab.node import get_machine_cgroup

_REBOOT_EXIT_CODE = 133
_VM_NICENESS = -5
_GLUSTER_CLIENT_NICENESS = 12
_NSPAWN_ENVIRONMENT = {
    "UNIFIED_CGROUP_HIERARCHY": "1",  # systemd 257 boots only with cgroup v2
    "SYSTEMD_NSPAWN_API_VFS_WRITABLE": "network",  # allows sysctl net.* in the node's own namespace
}


def _lower_priority_of_gluster_clients() -> None:
    """Keep the containers' Gluster clients from starving an emulated VM.

    They busy-wait while a TLS handshake waits for the VM's starting daemons. Four of them would take half of two cores.
    """
    for pid in (pid for node in (*NODES, *SPARES) for pid in get_machine_cgroup(node).list_pids()):
        with contextlib.suppress(OSError):  # the process has exited, or the kernel has no autogroups
            if Path(f"/proc/{pid}/comm").read_text() == "glusterfs\n":
                Path(f"/proc/{pid}/autogroup").write_text(str(_GLUSTER_CLIENT_NICENESS))


def run_vm(node: Node) -> int:
    """Run a VM node until it powers off. QEMU handles reboots itself."""
    # One process does the work of all the VM's daemons. With autogroups, only the session's priority counts (sched(7)).
    os.nice(_VM_NICENESS)
    with contextlib.suppress(OSError):
        Path("/proc/self/autogroup").write_text(str(_VM_NICENESS))
    network.create_node_network(node)
    paths.divert_frames()
    with subprocess.Popen(get_machine_cgroup(node).wrap_command(*vm.build_qemu_command(node))) as qemu:
        while not has_kvm() and qemu.poll() is None:
            _lower_priority_of_gluster_clients()  # repeated, because every mount starts a new client
            with contextlib.suppress(subprocess.TimeoutExpired):
                qemu.wait(10)
    network.remove_node_network(node)
    return qemu.returncode


def supervise_node(node: Node) -> int:
    if node.vm_kind:
        return run_vm(node)
    group = get_machine_cgroup(node)
    command = [
        "systemd-nspawn",
        "--quiet",
        "--boot",
        f"--directory={node.root}",
        f"--machine={node.name}",
        f"--network-namespace-path=/run/netns/{node.name}",
        "--register=no",
        "--keep-unit",
        "--capability=all",
        "--drop-capability=CAP_SYS_TIME,CAP_SYS_MODULE",  # the clock and the kernel belong to the host
        "--bind=/dev/fuse",
        *([f"--bind={SHARE_DIR}:/srv/share"] if node is not CLOUD else []),
        *([f"--bind={node.brick}:/gluster"] if node.brick.is_mount() else []),
        "--resolv-conf=off",
        "--timezone=off",
        "--link-journal=no",
        "--console=pipe",
    ]
    SHARE_DIR.mkdir(mode=0o700, exist_ok=True)
    while True:
        network.create_node_network(node)
        paths.divert_frames()
        exit_code = subprocess.run(
            group.wrap_command(*command),
            env={**os.environ, **_NSPAWN_ENVIRONMENT},
            check=False,
        ).returncode
        group.remove()
        if exit_code != _REBOOT_EXIT_CODE:
            network.remove_node_network(node)
            return exit_code


if __name__ == "__main__":
    sys.exit(supervise_node(next(node for node in (*NODES, *SPARES, CLOUD) if node.name == sys.argv[1])))
