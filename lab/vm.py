"""Nodes that run as QEMU virtual machines: their disk, command line, network link and DHCP server."""

import contextlib
import json
import os
import platform
import shutil
import socket
import sys
import uuid
from collections.abc import Iterator, Mapping
from pathlib import Path

from lab import access
from lab.cgroup import Cgroup
from lab.layout import DOMAIN, GATEWAY, NODES, RUN_DIR, SPARES, LabError, Node, has_kvm, run_command
from lab.network import BRIDGE, build_hub_command
from lab.vm_image import ROOT_OFFSET_BYTES, ensure_disk_image

KINDS = ("cloud", "installer")
CONTAINER = "container"
_REQUIRED_PROGRAMS = ("qemu-system-x86_64", "dnsmasq", "sfdisk", "mkfs.vfat")


def require_vm_support() -> None:
    """Raise LabError if this machine cannot run VM nodes."""
    if platform.machine() != "x86_64":
        raise LabError(f"VM nodes need an x86_64 machine, this one is {platform.machine()}")
    missing = [name for name in _REQUIRED_PROGRAMS if shutil.which(name, path=f"{os.defpath}:/usr/sbin:/sbin") is None]
    if missing:
        raise LabError(f"not installed: {', '.join(missing)}: run script/setup --vm")


def get_kinds() -> dict[str, str]:
    """Return the kind of each VM node, by name."""
    return {node.name: node.vm_kind for node in (*NODES, *SPARES) if node.vm_kind}


def set_kinds(kinds: Mapping[str, str]) -> None:
    """Record the VM kind of the given nodes, which applies from their next disk on."""
    for node in (*NODES, *SPARES):
        if kinds.get(node.name) == CONTAINER:
            node.vm_kind_file.unlink(missing_ok=True)
        elif node.name in kinds:
            node.vm_kind_file.write_text(kinds[node.name])


def copy_disk(source: Path, node: Node) -> None:
    """Give the node a copy of a disk image."""
    node.root.mkdir(parents=True)
    run_command("cp", "--sparse=always", "--reflink=auto", str(source), str(node.vm_disk))


@contextlib.contextmanager
def create_disk(node: Node, layers: tuple[Path, ...]) -> Iterator[None]:
    """Give the node a bare disk, mounted at ``node.root`` until the block ends."""
    copy_disk(ensure_disk_image(layers), node)
    run_command("mount", "-o", f"loop,offset={ROOT_OFFSET_BYTES}", str(node.vm_disk), str(node.root))
    try:
        yield
    finally:
        run_command("umount", str(node.root))


def write_cloud_seed(node: Node) -> None:
    """Write the NoCloud data from which cloud-init sets the host name, the keys and the user ``debian``."""
    host_key = access.get_host_key_path(node)
    user_data = {
        "manage_etc_hosts": True,
        "fqdn": f"{node.name}.{DOMAIN}",
        "hostname": node.name,
        "locale": False,  # cloud-init 22 fails to set its default locale, which the image has not generated
        "disable_root": False,  # for script/lab itself; pyinfra logs in as debian
        "ssh_authorized_keys": [access.CLIENT_KEY.with_suffix(".pub").read_text().strip()],
        "ssh_keys": {
            "ed25519_private": host_key.read_text(),
            "ed25519_public": host_key.with_suffix(".pub").read_text(),
        },
    }
    seed = node.root / "var/lib/cloud/seed/nocloud"
    seed.mkdir(mode=0o700, parents=True)
    (seed / "meta-data").write_text(json.dumps({"instance-id": uuid.uuid4().hex, "local-hostname": node.name}))
    (seed / "user-data").write_text(f"#cloud-config\n{json.dumps(user_data)}\n")


def build_qemu_command(node: Node) -> list[str]:
    """Return the command that runs the node until it powers off, with its console on standard output."""
    # QEMU's "max" CPU model has vector instructions, which are slower to emulate than plain code.
    processor = ("-accel", "kvm", "-cpu", "host") if has_kvm() else ("-accel", "tcg", "-cpu", "Westmere")
    return build_hub_command(
        *("qemu-system-x86_64", "-name", node.name, "-nodefaults", "-display", "none", "-serial", "stdio"),
        *processor,
        *("-smp", os.environ.get("WEBHA_LAB_VM_CPUS", "1"), "-m", os.environ.get("WEBHA_LAB_VM_MEMORY", "2048")),
        *("-monitor", f"unix:{_get_monitor_path(node)},server,nowait"),
        *("-netdev", f"tap,id=cable,ifname={node.name},script=no,downscript=no"),
        *("-device", f"virtio-net-pci,netdev=cable,mac={node.mac},addr=3,romfile="),
        # A power cut kills QEMU, not the host, so data that the guest has written survives without a sync on the host.
        *("-drive", f"if=none,id=disk,file={node.vm_disk},format=raw,cache=unsafe,discard=unmap"),
        *("-device", "virtio-blk-pci,drive=disk,serial=webha-lab,addr=4"),
        *("-device", "i6300esb,addr=5", "-action", "watchdog=reset"),  # resets only the guest
        *("-device", "virtio-rng-pci", "-device", "VGA"),  # the cloud image's GRUB does not boot without a screen
    )


def set_carrier(node: Node, *, up: bool) -> None:
    """Tell the guest whether its cable is plugged in."""
    _send_to_monitor(node, f"set_link cable {'on' if up else 'off'}")


def throttle_disk(node: Node, *, bps: int = 0, write_bps: int = 0, write_iops: int = 0) -> None:
    """Limit the disk as a hypervisor does. Zero means no limit."""
    _send_to_monitor(node, f"block_set_io_throttle disk {bps} 0 {write_bps} 0 0 {write_iops}")


def build_unthrottle_command(node: Node) -> list[str]:
    return [sys.executable, "-P", "-c", f"from lab import layout, vm; vm.throttle_disk(layout.{node!r})"]


def _send_to_monitor(node: Node, command: str) -> None:
    """A paused or starting VM may not respond."""
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as monitor:
        monitor.settimeout(2)
        monitor.connect(str(_get_monitor_path(node)))
        monitor.sendall(f"{command}\n".encode())
        reply = b""
        while reply.count(b"(qemu)") < 2 and (chunk := monitor.recv(4096)):  # noqa: PLR2004 (the prompts before and after)
            reply += chunk


def _get_monitor_path(node: Node) -> Path:
    return RUN_DIR / f"{node.name}.monitor"


def start_dhcp_server() -> None:
    """Start the DHCP, DNS and NTP servers for VM nodes, unless they are already running.

    DHCP assigns the nodes' fixed addresses on the bridge. DNS resolves only the NTP pool's names.
    """
    group = Cgroup("dhcp")
    if group.is_populated():
        return
    command = build_hub_command(
        *("dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=", "--log-facility=-"),
        *(f"--interface={BRIDGE}", "--bind-interfaces", "--no-resolv", "--no-hosts", "--address=/#/"),
        f"--address=/pool.ntp.org/{GATEWAY}",
        *(f"--dhcp-range={GATEWAY},static,12h", "--dhcp-authoritative", "--leasefile-ro", "--no-ping"),
        *(f"--dhcp-host={node.mac},{node.address}" for node in (*NODES, *SPARES)),
    )
    group.start(*command, log=RUN_DIR / "dnsmasq.log")
    Cgroup("ntp").start(*build_hub_command(sys.executable, "-P", "-m", "lab.ntp"), log=RUN_DIR / "ntp.log")
