"""The lifecycle of the whole lab: host requirements, locking, start, reset and teardown."""

import contextlib
import fcntl
import os
import shutil
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import (
    access,
    cloud,
    disk,
    gateway,
    layers,
    limits,
    network,
    node,
    packet_loss,
    paths,
    saves,
    topology,
    visitor,
    vm,
)
from lab.cgroup import Cgroup
from lab.layout import (
    CLOUD,
    HUB_NAMESPACE,
    NODES,
    READY_FILE,
    RUN_DIR,
    SHARE_DIR,
    SPARES,
    STATE_DIR,
    VARIANT_FILE,
    LabError,
    Node,
)
from lab.patience import wait_for_condition
from lab.variant import VARIANTS, Variant, get_current_variant

_REQUIRED_PROGRAMS = (
    "apt-cacher-ng",
    "apt-config",
    "curl",
    "ip",
    "mkfs.ext4",
    "mmdebstrap",
    "mount",
    "nft",
    "socat",
    "ssh",
    "ssh-keygen",
    "systemd-nspawn",
    "unshare",
)


def require_host_programs() -> None:
    """Raise LabError if a program that the lab needs is not installed.

    script/can-lab checks the kernel features and privileges.
    """
    missing = [name for name in _REQUIRED_PROGRAMS if shutil.which(name, path=f"{os.defpath}:/usr/sbin:/sbin") is None]
    if missing:
        raise LabError(f"not installed: {', '.join(missing)}: run script/setup")


@contextlib.contextmanager
def lock_lab(lab_node: Node | None = None) -> Iterator[None]:
    """Lock the whole lab, or one node, for a change. If it is already locked, print a note and wait.

    Different nodes can be locked at the same time.
    """
    STATE_DIR.mkdir(mode=0o700, parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        _acquire_file_lock(stack, STATE_DIR / "lock", fcntl.LOCK_SH if lab_node else fcntl.LOCK_EX)
        if lab_node:
            _acquire_file_lock(stack, STATE_DIR / f"lock.{lab_node.name}", fcntl.LOCK_EX)
        yield


def _acquire_file_lock(stack: contextlib.ExitStack, path: Path, lock_mode: int) -> None:
    file = stack.enter_context(path.open("a"))
    try:
        fcntl.flock(file, lock_mode | fcntl.LOCK_NB)
    except BlockingIOError:
        print("lab: another script/lab is at work on this machine's lab; waiting for it", file=sys.stderr)
        fcntl.flock(file, lock_mode)


def get_running_suite() -> str | None:
    """Return the Debian suite of the running lab, or None if the lab is down."""
    return READY_FILE.read_text().strip() if READY_FILE.exists() and network.has_namespace(HUB_NAMESPACE) else None


def create_lab(suite: str, variant: Variant, vm_kinds: Mapping[str, str], save_name: str | None = None) -> None:
    """Start a new lab with three reachable nodes, either bare or loaded from a save.

    If that fails, the lab is torn down completely.
    """
    _check_vm_kinds(vm_kinds, variant)
    _tear_down_lab()
    try:
        RUN_DIR.mkdir(mode=0o700)
        VARIANT_FILE.write_text(variant.name)
        vm.set_kinds(vm_kinds)
        access.prepare_keys()
        network.create_hub()
        gateway.ensure_gateway()
        _create_and_boot_nodes(suite, variant, save_name)
        READY_FILE.write_text(suite)
    except BaseException:
        destroy_lab()
        raise
    node.empty_trash(wait=False)


def _check_vm_kinds(vm_kinds: Mapping[str, str], variant: Variant) -> None:
    if set(vm_kinds.values()) - {vm.CONTAINER}:
        vm.require_vm_support()
        if variant.own_brick:
            raise LabError(f"the variant {variant.name} has a second disk, which VM nodes do not support")


def reset_nodes(suite: str, save_name: str | None = None) -> None:
    """Replace the lab's nodes with bare ones of the same variant, or with those of a save."""
    gateway.ensure_gateway()
    layers.ensure_node_images(suite, get_current_variant())  # build missing layers while the old nodes still exist
    READY_FILE.unlink()  # if this reset is killed, the next `up` rebuilds the lab
    paths.clear_conditions()
    had_cloud = cloud.is_enabled()
    if had_cloud:
        cloud.remove_cloud()
    run_for_each_node(node.switch_off)
    for lab_node in SPARES:
        node.switch_off(lab_node)
    for lab_node in (*NODES, *SPARES):
        lab_node.isolation_marker.unlink(missing_ok=True)
        packet_loss.remove_loss_rules(lab_node)
        node.discard_disk(lab_node)
    access.restore_host_keys()
    try:
        _create_and_boot_nodes(suite, get_current_variant(), save_name)
        if had_cloud:
            cloud.create_cloud()
        READY_FILE.write_text(suite)
    except BaseException:
        destroy_lab()
        raise
    node.empty_trash(wait=False)


def replace_node(lab_node: Node, kind: str | None = None) -> None:
    """Replace a node with a bare machine, or start a spare node.

    The new machine has the same name and address, but its own host keys.
    """
    if lab_node not in (*NODES, *SPARES):
        raise LabError(f"{lab_node.name} is no node of the cluster")
    vm_kinds = {lab_node.name: kind} if kind else {}
    _check_vm_kinds(vm_kinds, get_current_variant())
    node.switch_off(lab_node)
    lab_node.isolation_marker.unlink(missing_ok=True)
    node.discard_disk(lab_node)
    vm.set_kinds(vm_kinds)
    images = layers.ensure_node_images(str(get_running_suite()), get_current_variant())[lab_node]
    access.replace_host_key(lab_node)
    _create_disks(lab_node, images, get_current_variant())
    node.switch_on(lab_node)
    node.wait_until_reachable(lab_node, bare=True)
    node.empty_trash(wait=False)


def save_cluster(save_name: str) -> None:
    """Save the running lab's cluster, then start it again from the save.

    The cluster experiences a simultaneous power cut of all nodes. It recovers from that in half the time it needs after
    a clean stop, because no node waits for another that may have newer data. Acknowledged writes are on disk in both
    cases.
    """
    if with_brick_disk := [lab_node.name for lab_node in NODES if lab_node.brick.is_mount()]:
        raise LabError(f"{', '.join(with_brick_disk)}: a separate brick disk cannot be saved")
    if instances := [lab_node.name for lab_node in NODES if lab_node.instance]:
        raise LabError(f"{', '.join(instances)}: an instance of the cloud cannot be saved")
    powered_off = [lab_node.name for lab_node in NODES if not node.is_on(lab_node)]
    if powered_off:
        raise LabError(f"{', '.join(powered_off)} is off: script/lab up")
    if replaced := [lab_node.name for lab_node in NODES if access.get_replacement_key_path(lab_node).exists()]:
        raise LabError(f"{', '.join(replaced)} has host keys that no save keeps: script/lab reset")
    suite, variant = str(get_running_suite()), get_current_variant()
    for lab_node in NODES:
        if lab_node.vm_kind:  # otherwise the save would miss data in the guest's page cache
            access.try_ssh_command(lab_node, "sync", timeout=60)
    run_for_each_node(node.switch_off)
    saves.create_save(save_name, suite, variant.name)
    load_cluster(save_name)


def load_cluster(save_name: str) -> None:
    """Replace the current nodes with those of a save."""
    saves.require_loadable(save_name)
    suite, variant = saves.get_suite_and_variant(save_name)
    vm_kinds = saves.get_vm_kinds(save_name)
    if (get_running_suite(), get_current_variant().name, vm.get_kinds()) != (suite, variant, vm_kinds):
        create_lab(suite, VARIANTS[variant], vm_kinds, save_name)
    else:
        reset_nodes(suite, save_name)


def ensure_own_disks(file_system: str | None = None, lab_nodes: Sequence[Node] = NODES) -> None:
    """Give container nodes their own disks, with their current files. Running nodes that get a new disk restart.

    Without ``file_system``, existing disks are kept, and new ones are ext4.
    """
    accepted = (file_system,) if file_system else disk.FILE_SYSTEMS
    containers = [lab_node for lab_node in lab_nodes if not lab_node.vm_kind]
    changing = [lab_node for lab_node in containers if disk.get_file_system(lab_node) not in accepted]
    running = list(filter(node.is_on, changing))
    run_for_each_node(node.switch_off, running)
    run_for_each_node(lambda lab_node: disk.create_own_disk(lab_node, accepted[0]), changing)
    run_for_each_node(boot_node, running)
    if changing:
        node.empty_trash(wait=False)


def change_topology(name: str) -> None:
    """Cut the power of all nodes, rewire the network, and boot them again."""
    run_for_each_node(node.switch_off)
    try:
        topology.set_topology(name)
    finally:
        _boot_all_nodes(bare=False)


def add_cloud() -> None:
    """Add a cloud to the running lab, and remove it again if the setup fails."""
    try:
        cloud.create_cloud()
    except BaseException:
        cloud.remove_cloud()
        raise


def _create_and_boot_nodes(suite: str, variant: Variant, save_name: str | None) -> None:
    if save_name is None:
        images = layers.ensure_node_images(suite, variant)
        for lab_node in NODES:
            _create_disks(lab_node, images[lab_node], variant)
    else:
        saves.load_save(save_name)
    _boot_all_nodes(bare=save_name is None)


def _boot_all_nodes(*, bare: bool) -> None:
    for lab_node in NODES:
        node.switch_on(lab_node)
    run_for_each_node(lambda lab_node: node.wait_until_reachable(lab_node, bare=bare))


def _create_disks(lab_node: Node, images: tuple[Path, ...], variant: Variant) -> None:
    node.create_bare_disk(lab_node, *images)
    if variant.own_brick:
        disk.create_brick_disk(lab_node)


def clear_faults() -> None:
    """Undo power cuts, pauses, unplugged cables, packet loss, delays, memory limits and CPU pinning."""
    paths.clear_conditions()
    gateway.ensure_gateway()
    for lab_node in NODES:
        node.resume_node(lab_node)
        limits.remove_memory_limit(lab_node)
        limits.unpin_from_cpus(lab_node)
        if lab_node.isolation_marker.exists():
            node.set_cable(lab_node, plugged=True)
    if cloud.is_enabled():
        cloud.ensure_running()
    run_for_each_node(boot_node)


def boot_node(lab_node: Node) -> None:
    """Remove the node's packet loss rules and boot it if it is off."""
    packet_loss.remove_loss_rules(lab_node)
    if node.is_on(lab_node):
        return
    Cgroup(lab_node.name).kill()
    node.switch_on(lab_node)
    wait_for_condition(lambda: node.is_on(lab_node), 5, f"{lab_node.name} does not start: see {lab_node.console}")
    if not lab_node.isolation_marker.exists():
        node.wait_until_reachable(lab_node, bare=False)


def destroy_lab() -> None:
    """Remove all processes, mounts, namespaces and cgroups of a running or half-built lab."""
    _tear_down_lab()
    shutil.rmtree(SHARE_DIR, ignore_errors=True)
    node.empty_trash(wait=True)


def _tear_down_lab() -> None:
    READY_FILE.unlink(missing_ok=True)
    for lab_node in (*NODES, *SPARES):
        node.lift_disk_fault(lab_node)
    Cgroup("").kill()
    for lab_node in (*NODES, *SPARES, CLOUD):
        network.remove_node_network(lab_node)
        node.discard_disk(lab_node)
    topology.remove_namespaces()
    for guest in visitor.GUESTS:
        visitor.remove_guest(guest)
    network.remove_hub()
    if RUN_DIR.exists():
        shutil.rmtree(RUN_DIR)


def run_for_each_node(action: Callable[[Node], None], lab_nodes: Sequence[Node] = NODES) -> None:
    with ThreadPoolExecutor(len(NODES)) as pool:
        for future in [pool.submit(action, lab_node) for lab_node in lab_nodes]:
            future.result()
