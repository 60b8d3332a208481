"""Control of a single node: its disk (an overlay on the base image), power and network cable."""

import os
import shutil
import subprocess
import sys
import time
import uuid
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import access, network, vm
from lab.cgroup import Cgroup
from lab.layout import DOMAIN, RUN_DIR, STATE_DIR, LabError, Node, run_command, unmount
from lab.patience import scale_timeout

_HOSTS_TEMPLATE = """\
127.0.0.1 localhost
127.0.1.1 {name}.{domain} {name}

::1 localhost ip6-localhost ip6-loopback
ff02::1 ip6-allnodes
ff02::2 ip6-allrouters
"""


def create_bare_disk(node: Node, *images: Path) -> None:
    """Create a bare disk from ``images`` (uppermost first) and write the node's identity to it."""
    if node.vm_kind:
        with vm.create_disk(node, images):
            _write_identity(node)
    else:
        create_overlay_dirs(node)
        mount_images(node, images)
        _write_identity(node)


def _write_identity(node: Node) -> None:
    """Write the machine ID, host name and SSH keys to the node's mounted disk."""
    # Without a machine-id, systemd treats the boot as a first boot and enables all units according to the presets.
    (node.root / "etc/machine-id").write_text(f"{uuid.uuid4().hex}\n")
    if node.vm_kind == "cloud":
        vm.write_cloud_seed(node)
        return
    (node.root / "etc/hostname").write_text(f"{node.name}\n")
    (node.root / "etc/hosts").write_text(_HOSTS_TEMPLATE.format(name=node.name, domain=DOMAIN))
    key = access.get_host_key_path(node)
    for source in (key, key.with_suffix(".pub")):
        target = node.root / f"etc/ssh/ssh_host_ed25519_key{source.suffix}"
        shutil.copyfile(source, target)
        target.chmod(0o644 if source.suffix else 0o600)
    for home_dir in (node.root / "root", node.root / "home/debian"):
        authorized_keys = home_dir / ".ssh/authorized_keys"
        authorized_keys.parent.mkdir(mode=0o700, exist_ok=True)
        shutil.copyfile(access.CLIENT_KEY.with_suffix(".pub"), authorized_keys)
        owner = home_dir.stat()
        for path in (authorized_keys.parent, authorized_keys):
            os.chown(path, owner.st_uid, owner.st_gid)


def create_overlay_dirs(node: Node) -> None:
    """Create the upper, work and root directories for the node's overlay file system."""
    for layer in ("upper", "work", "root"):
        (node.disk / layer).mkdir(parents=True)


def mount_images(node: Node, images: Iterable[Path]) -> None:
    """Mount the node's root file system as an overlay on ``images`` (uppermost first)."""
    options = f"lowerdir={':'.join(map(str, images))},upperdir={node.disk}/upper,workdir={node.disk}/work"
    options += ",redirect_dir=on"  # otherwise, renaming a directory of an image or a save fails with EXDEV
    run_command("mount", "-t", "overlay", "-o", options, "webha-lab", str(node.root))


def list_mounted_images(node: Node) -> tuple[Path, ...]:
    """Return the read-only layers of the node's mounted overlay, uppermost first."""
    for line in Path("/proc/self/mounts").read_text().splitlines():
        _, mount_point, _, options, *_ = line.split()
        if mount_point == str(node.root):
            lower = next(option for option in options.split(",") if option.startswith("lowerdir="))
            return tuple(map(Path, lower.removeprefix("lowerdir=").split(":")))
    raise LabError(f"{node.root} is not mounted")


def discard_disk(node: Node) -> None:
    """Unmount the disk of a powered-off node and move it to the trash for :func:`empty_trash`."""
    mounts = {line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()}
    nspawn_dirs = [f"/run/systemd/nspawn/{kind}/{node.name}" for kind in ("unix-export", "propagate")]
    if str(node.root) in mounts:
        root_stat = node.root.stat()
        Path(f"/run/systemd/nspawn/locks/inode-{root_stat.st_dev}:{root_stat.st_ino}").unlink(missing_ok=True)
    for mount in (str(node.root), str(node.new_disk_mount), str(node.brick), *nspawn_dirs):
        if mount in mounts:
            unmount(mount)
    for leftover in map(Path, nspawn_dirs):
        if leftover.exists():
            leftover.rmdir()
    move_to_trash(node.disk)


def move_to_trash(folder: Path) -> None:
    """Leave a directory, if it exists, for :func:`empty_trash` to delete."""
    if folder.exists():
        trash = STATE_DIR / "trash"
        trash.mkdir(exist_ok=True)
        folder.rename(trash / uuid.uuid4().hex)


def empty_trash(*, wait: bool) -> None:
    """Delete the discarded disks, in the background unless ``wait`` is set.

    Deleting the disk of a deployed node takes about 10 s.
    """
    disks = [str(disk) for disk in (STATE_DIR / "trash").glob("*")]
    if disks and wait:
        with ThreadPoolExecutor(len(disks)) as pool:  # each rm spends most of its time waiting for I/O
            list(pool.map(lambda disk: run_command("rm", "-rf", disk), disks))
    elif disks:
        Cgroup("trash").start("nice", "-n", "19", "rm", "-rf", *disks, log=RUN_DIR / "trash.log")


def is_on(node: Node) -> bool:
    return Cgroup(node.name).is_populated()


def get_machine_cgroup(node: Node) -> Cgroup:
    """Return the cgroup of all processes inside the node, which excludes its supervisor."""
    return Cgroup(f"{node.name}/machine")


def switch_on(node: Node) -> None:
    """Start the supervisor process, which boots the node and handles its reboots (lab/keeper.py)."""
    if node.vm_kind:
        vm.start_dhcp_server()
    keeper_command = [sys.executable, "-P", "-m", "lab.keeper", node.name]
    Cgroup(f"{node.name}/keeper").start(*keeper_command, log=node.console)


def wait_until_reachable(node: Node, *, bare: bool) -> None:
    """Wait until the node accepts logins from ordinary users, which /run/nologin blocks during boot.

    The check logs in as root, because OpenSSH 10 blocks a refused client for 15 s (sshd_config(5), PerSourcePenalties).
    With ``bare``, also wait until all units have started. A deployed node may not reach that state on its own.
    """
    timeout = scale_timeout(60, node)
    deadline = time.monotonic() + timeout
    while not access.try_ssh_command(node, "test ! -e /run/nologin"):
        if not is_on(node):
            raise LabError(f"{node.name} went off while booting: see {node.console}")
        if time.monotonic() > deadline:
            raise LabError(f"{node.name} is on but gives no ssh login after {timeout:.0f} s: see {node.console}")
        time.sleep(2 if node.vm_kind else 0.1)  # each login attempt slows an emulated boot
    if bare:
        access.try_ssh_command(node, "systemctl is-system-running --wait", timeout=30)


def switch_off(node: Node) -> None:
    """Stop the node at once. A container keeps its unsynced data, unlike with :func:`lab.power.cut_power`.

    The link goes down first. Otherwise the kernel would close the node's connections, and its peers would notice at
    once.
    """
    if network.has_cable(node.name, node.cable_namespace):
        network.set_link_down(node)
    access.close_shared_connection(node)
    lift_disk_fault(node)
    Cgroup(node.name).kill()
    network.remove_node_network(node)


def get_disk_timer_cgroup(node: Node) -> Cgroup:
    return Cgroup(f"{node.name}-disk-timer")


def lift_disk_fault(node: Node) -> None:
    """Make a hung or slow disk work again (lab/disk_faults.py)."""
    subprocess.run(["sh", str(node.disk_fault_script)], stderr=subprocess.DEVNULL, check=False)
    get_disk_timer_cgroup(node).kill()


def set_cable(node: Node, *, plugged: bool) -> None:
    """Plug in or unplug the node's network cable. The state persists across reboots."""
    if plugged:
        node.isolation_marker.unlink(missing_ok=True)
    else:
        node.isolation_marker.touch()
    if network.has_cable(node.name, node.cable_namespace):
        (network.set_link_up if plugged else network.set_link_down)(node)
        if node.vm_kind:
            vm.set_carrier(node, up=plugged)


def pause_node(node: Node) -> None:
    """Freeze all of the node's processes, as a hypervisor does when it pauses or migrates a VM.

    The network link stays up.
    """
    get_machine_cgroup(node).freeze()


def resume_node(node: Node) -> None:
    """Resume a paused node."""
    get_machine_cgroup(node).thaw()
    if node.vm_kind:  # the cable may have been plugged in or unplugged during the pause
        vm.set_carrier(node, up=not node.isolation_marker.exists())
