"""The lifecycle of the whole lab: host requirements, locking, start, reset and teardown."""

import contextlib
import fcntl
import os
import shutil
import sys
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lab import access, cloud, disk, gateway, layers, limits, loss, network, node, saves, visitor, vm
from lab.group import Group
from lab.layout import CLOUD, HUB, NODES, READY, RUN, SHARE, SPARES, STATE, VARIANT, LabError, Node
from lab.patience import wait
from lab.variant import VARIANTS, Variant, chosen

_PROGRAMS = (
    "apt-cacher-ng",
    "apt-config",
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


def require_host() -> None:
    """Raise LabError if a program that the lab needs is not installed.

    script/can-lab checks the kernel features and privileges.
    """
    missing = [name for name in _PROGRAMS if shutil.which(name, path=f"{os.defpath}:/usr/sbin:/sbin") is None]
    if missing:
        raise LabError(f"not installed: {', '.join(missing)}: run script/setup")


@contextlib.contextmanager
def locked(lab_node: Node | None = None) -> Iterator[None]:
    """Lock the whole lab, or one node, for a change. If it is already locked, print a note and wait.

    Different nodes can be locked at the same time.
    """
    STATE.mkdir(mode=0o700, parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        _lock(stack, STATE / "lock", fcntl.LOCK_SH if lab_node else fcntl.LOCK_EX)
        if lab_node:
            _lock(stack, STATE / f"lock.{lab_node.name}", fcntl.LOCK_EX)
        yield


def _lock(stack: contextlib.ExitStack, path: Path, lock_mode: int) -> None:
    file = stack.enter_context(path.open("a"))
    try:
        fcntl.flock(file, lock_mode | fcntl.LOCK_NB)
    except BlockingIOError:
        print("lab: another script/lab is at work on this machine's lab; waiting for it", file=sys.stderr)
        fcntl.flock(file, lock_mode)


def running() -> str | None:
    """Return the Debian suite of the running lab, or None if the lab is down."""
    return READY.read_text().strip() if READY.exists() and network.exists(HUB) else None


def up(suite: str, variant: Variant, vm_kinds: Mapping[str, str], save_name: str | None = None) -> None:
    """Start a new lab with three reachable nodes, either bare or loaded from a save.

    If that fails, the lab is torn down completely.
    """
    _check_vm_kinds(vm_kinds, variant)
    _tear_down()
    try:
        RUN.mkdir(mode=0o700)
        VARIANT.write_text(variant.name)
        vm.set_kinds(vm_kinds)
        access.prepare()
        network.create_hub()
        gateway.start()
        _boot(suite, variant, save_name)
        READY.write_text(suite)
    except BaseException:
        down()
        raise
    node.empty_trash(wait=False)


def _check_vm_kinds(vm_kinds: Mapping[str, str], variant: Variant) -> None:
    if set(vm_kinds.values()) - {vm.CONTAINER}:
        vm.require_host()
        if variant.own_brick:
            raise LabError(f"the variant {variant.name} has a second disk, which VM nodes do not support")


def reset(suite: str, save_name: str | None = None) -> None:
    """Replace the lab's nodes with bare ones of the same variant, or with those of a save."""
    layers.below(suite, chosen())  # build missing layers while the old nodes still exist
    READY.unlink()  # if this reset is killed, the next `up` rebuilds the lab
    had_cloud = cloud.up()
    each(node.switch_off)
    for lab_node in SPARES:
        node.switch_off(lab_node)
    for lab_node in (*NODES, *SPARES):
        lab_node.isolated.unlink(missing_ok=True)
        loss.undrop(lab_node)
        node.discard_disk(lab_node)
    access.former_host_keys()
    try:
        _boot(suite, chosen(), save_name)
        if had_cloud:
            cloud.create()
        READY.write_text(suite)
    except BaseException:
        down()
        raise
    node.empty_trash(wait=False)


def renew(lab_node: Node, kind: str | None = None) -> None:
    """Replace a node with a bare machine, or start a spare node.

    The new machine has the same name and address, but its own host keys.
    """
    if lab_node not in (*NODES, *SPARES):
        raise LabError(f"{lab_node.name} is no node of the cluster")
    vm_kinds = {lab_node.name: kind} if kind else {}
    _check_vm_kinds(vm_kinds, chosen())
    node.switch_off(lab_node)
    lab_node.isolated.unlink(missing_ok=True)
    node.discard_disk(lab_node)
    vm.set_kinds(vm_kinds)
    images = layers.below(str(running()), chosen())[lab_node]
    access.new_host_key(lab_node)
    _new_disk(lab_node, images, chosen())
    node.switch_on(lab_node)
    node.wait_until_reachable(lab_node, bare=True)
    node.empty_trash(wait=False)


def save(save_name: str) -> None:
    """Save the running lab's cluster, then start it again from the save.

    The cluster experiences a simultaneous power cut of all nodes. It recovers from that in half the time it needs after
    a clean stop, because no node waits for another that may have newer data. Acknowledged writes are on disk in both
    cases.
    """
    with_own_disk = [lab_node.name for lab_node in NODES if lab_node.own_disk.exists() or lab_node.brick.is_mount()]
    if with_own_disk:
        raise LabError(f"{', '.join(with_own_disk)}: a disk of its own is not kept: script/lab reset")
    powered_off = [lab_node.name for lab_node in NODES if not node.is_on(lab_node)]
    if powered_off:
        raise LabError(f"{', '.join(powered_off)} is off: script/lab up")
    if replaced := [lab_node.name for lab_node in NODES if access.renewed(lab_node).exists()]:
        raise LabError(f"{', '.join(replaced)} has host keys that no save keeps: script/lab reset")
    suite, variant = str(running()), chosen()
    for lab_node in NODES:
        if lab_node.vm_kind:  # otherwise the save would miss data in the guest's page cache
            access.answers(lab_node, "sync", timeout=60)
    each(node.switch_off)
    saves.save(save_name, suite, variant.name)
    load(save_name)


def load(save_name: str) -> None:
    """Replace the current nodes with those of a save."""
    saves.check(save_name)
    suite, variant = saves.kind(save_name)
    vm_kinds = saves.get_vm_kinds(save_name)
    if (running(), chosen().name, vm.get_kinds()) != (suite, variant, vm_kinds):
        up(suite, VARIANTS[variant], vm_kinds, save_name)
    else:
        reset(suite, save_name)


def add_cloud() -> None:
    """Add a cloud to the running lab, and remove it again if the setup fails."""
    try:
        cloud.create()
    except BaseException:
        cloud.remove()
        raise


def _boot(suite: str, variant: Variant, save_name: str | None) -> None:
    if save_name is None:
        images = layers.below(suite, variant)
        for lab_node in NODES:
            _new_disk(lab_node, images[lab_node], variant)
    else:
        saves.load(save_name)
    try:
        _switch_on(bare=save_name is None)
    except LabError as error:
        if save_name is None:
            raise
        # To GlusterFS, loading a save is a power cut of all nodes. In rare cases its daemons then use all the CPUs, and
        # no node finishes booting.
        print(f"lab: {error}. All nodes are switched off and on once more", file=sys.stderr)
        each(node.switch_off)
        _switch_on(bare=False)


def _switch_on(*, bare: bool) -> None:
    for lab_node in NODES:
        node.switch_on(lab_node)
    each(lambda lab_node: node.wait_until_reachable(lab_node, bare=bare))


def _new_disk(lab_node: Node, images: tuple[Path, ...], variant: Variant) -> None:
    node.new_disk(lab_node, *images)
    if variant.own_brick:
        disk.give_brick(lab_node)


def restore() -> None:
    """Undo power cuts, pauses, unplugged cables, packet loss, memory limits and CPU pinning."""
    for lab_node in NODES:
        node.resume(lab_node)
        limits.relax(lab_node)
        limits.unpin(lab_node)
        if lab_node.isolated.exists():
            node.set_cable(lab_node, plugged=True)
    each(boot)
    if cloud.up():
        cloud.restore()


def boot(lab_node: Node) -> None:
    """Remove the node's packet loss rules and boot it if it is off."""
    loss.undrop(lab_node)
    if node.is_on(lab_node):
        return
    Group(lab_node.name).kill()
    node.switch_on(lab_node)
    wait(lambda: node.is_on(lab_node), 5, f"{lab_node.name} does not start: see {lab_node.console}")
    if not lab_node.isolated.exists():
        node.wait_until_reachable(lab_node, bare=False)


def down() -> None:
    """Remove all processes, mounts, namespaces and cgroups of a running or half-built lab."""
    _tear_down()
    shutil.rmtree(SHARE, ignore_errors=True)
    node.empty_trash(wait=True)


def _tear_down() -> None:
    READY.unlink(missing_ok=True)
    Group("").kill()
    for lab_node in (*NODES, *SPARES, CLOUD):
        network.unplug(lab_node)
        node.discard_disk(lab_node)
    network.remove_client()
    for guest in visitor.GUESTS:
        visitor.leave(guest)
    network.remove_hub()
    if RUN.exists():
        shutil.rmtree(RUN)


def each(action: Callable[[Node], None]) -> None:
    with ThreadPoolExecutor(len(NODES)) as pool:
        for future in [pool.submit(action, lab_node) for lab_node in NODES]:
            future.result()
