"""The lab as a whole: what must be there for it, building it up, taking it down to nothing, and who may do so when."""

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
    """Refuse where a program is missing; what this machine's kernel and rights lack, script/can-lab says."""
    missing = [name for name in _PROGRAMS if shutil.which(name, path=f"{os.defpath}:/usr/sbin:/sbin") is None]
    if missing:
        raise LabError(f"not installed: {', '.join(missing)}: run script/setup")


@contextlib.contextmanager
def locked(one: Node | None = None) -> Iterator[None]:
    """One change at a time: the whole lab's, or one node's beside other nodes'. Whoever comes second waits and says so."""
    STATE.mkdir(mode=0o700, parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        _lock(stack, STATE / "lock", fcntl.LOCK_SH if one else fcntl.LOCK_EX)
        if one:
            _lock(stack, STATE / f"lock.{one.name}", fcntl.LOCK_EX)
        yield


def _lock(stack: contextlib.ExitStack, path: Path, kind: int) -> None:
    file = stack.enter_context(path.open("a"))
    try:
        fcntl.flock(file, kind | fcntl.LOCK_NB)
    except BlockingIOError:
        print("lab: another script/lab is at work on this machine's lab; waiting for it", file=sys.stderr)
        fcntl.flock(file, kind)


def running() -> str | None:
    """The suite of the lab that is up, if one is."""
    return READY.read_text().strip() if READY.exists() and network.exists(HUB) else None


def up(suite: str, variant: Variant, vm_kinds: Mapping[str, str], saved: str | None = None) -> None:
    """Three nodes, reachable, bare or those of a save; or nothing at all, if that fails."""
    _check_vm_kinds(vm_kinds, variant)
    _tear_down()
    try:
        RUN.mkdir(mode=0o700)
        VARIANT.write_text(variant.name)
        vm.set_kinds(vm_kinds)
        access.prepare()
        network.create_hub()
        gateway.start()
        _boot(suite, variant, saved)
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


def reset(suite: str, saved: str | None = None) -> None:
    """The same lab with bare nodes of the same variant, or with those of a save."""
    layers.below(suite, chosen())  # what has to be made first is made while the nodes are still there
    READY.unlink()  # a reset that is killed leaves a lab that `up` builds anew
    had_cloud = cloud.up()
    each(node.switch_off)
    for one in SPARES:
        node.switch_off(one)
    for one in (*NODES, *SPARES):
        one.isolated.unlink(missing_ok=True)
        loss.undrop(one)
        node.discard_disk(one)
    access.former_host_keys()
    try:
        _boot(suite, chosen(), saved)
        if had_cloud:
            cloud.create()
        READY.write_text(suite)
    except BaseException:
        down()
        raise
    node.empty_trash(wait=False)


def renew(one: Node, kind: str | None = None) -> None:
    """Put another machine in the place of a node: bare, with host keys of its own, under the old name and address; or switch a spare one on."""
    if one not in (*NODES, *SPARES):
        raise LabError(f"{one.name} is no node of the cluster")
    vm_kinds = {one.name: kind} if kind else {}
    _check_vm_kinds(vm_kinds, chosen())
    node.switch_off(one)
    one.isolated.unlink(missing_ok=True)
    node.discard_disk(one)
    vm.set_kinds(vm_kinds)
    images = layers.below(str(running()), chosen())[one]
    access.new_host_key(one)
    _new_disk(one, images, chosen())
    node.switch_on(one)
    node.wait_until_reachable(one, bare=True)
    node.empty_trash(wait=False)


def save(called: str) -> None:
    """Keep the cluster of the lab that is up, and start it from what was kept.

    To the cluster it is a power cut of all nodes at once: after that it is whole in half the time that it takes after a
    clean stop, for no node waits for one that may know more. What was acknowledged is on the disks either way.
    """
    owners = [one.name for one in NODES if one.own_disk.exists() or one.brick.is_mount()]
    if owners:
        raise LabError(f"{', '.join(owners)}: a disk of its own is not kept: script/lab reset")
    off = [one.name for one in NODES if not node.is_on(one)]
    if off:
        raise LabError(f"{', '.join(off)} is off: script/lab up")
    if new := [one.name for one in NODES if access.renewed(one).exists()]:
        raise LabError(f"{', '.join(new)} has host keys that no save keeps: script/lab reset")
    suite, variant = str(running()), chosen()
    for one in NODES:
        if one.vm_kind:  # or the save would lack what is still in the guest's page cache
            access.answers(one, "sync", timeout=60)
    each(node.switch_off)
    saves.save(called, suite, variant.name)
    load(called)


def load(called: str) -> None:
    """Have the nodes of a save, in the place of those that there are."""
    saves.check(called)
    suite, variant = saves.kind(called)
    vm_kinds = saves.get_vm_kinds(called)
    if (running(), chosen().name, vm.get_kinds()) != (suite, variant, vm_kinds):
        up(suite, VARIANTS[variant], vm_kinds, called)
    else:
        reset(suite, called)


def add_cloud() -> None:
    """Give the lab that is up a cloud; or take the cloud away again, if that fails."""
    try:
        cloud.create()
    except BaseException:
        cloud.remove()
        raise


def _boot(suite: str, variant: Variant, saved: str | None) -> None:
    if saved is None:
        images = layers.below(suite, variant)
        for one in NODES:
            _new_disk(one, images[one], variant)
    else:
        saves.load(saved)
    try:
        _switch_on(bare=saved is None)
    except LabError as error:
        if saved is None:
            raise
        # To GlusterFS this is a power cut of all nodes. Seldom its daemons then take all processors, and no boot comes to its end.
        print(f"lab: {error}. All nodes are switched off and on once more", file=sys.stderr)
        each(node.switch_off)
        _switch_on(bare=False)


def _switch_on(*, bare: bool) -> None:
    for one in NODES:
        node.switch_on(one)
    each(lambda one: node.wait_until_reachable(one, bare=bare))


def _new_disk(one: Node, images: tuple[Path, ...], variant: Variant) -> None:
    node.new_disk(one, *images)
    if variant.own_brick:
        disk.give_brick(one)


def restore() -> None:
    """Bring back what is off, paused, unplugged or hard to reach in a lab that is up."""
    for one in NODES:
        node.resume(one)
        limits.relax(one)
        limits.unpin(one)
        if one.isolated.exists():
            node.set_cable(one, plugged=True)
    each(boot)
    if cloud.up():
        cloud.restore()


def boot(one: Node) -> None:
    """Turn the node on, on a network that loses nothing."""
    loss.undrop(one)
    if node.is_on(one):
        return
    Group(one.name).kill()
    node.switch_on(one)
    wait(lambda: node.is_on(one), 5, f"{one.name} does not start: see {one.console}")
    if not one.isolated.exists():
        node.wait_until_reachable(one, bare=False)


def down() -> None:
    """Leave nothing of a lab that runs, or of one that was half made: no process, mount, namespace or group."""
    _tear_down()
    shutil.rmtree(SHARE, ignore_errors=True)
    node.empty_trash(wait=True)


def _tear_down() -> None:
    READY.unlink(missing_ok=True)
    Group("").kill()
    for one in (*NODES, *SPARES, CLOUD):
        network.unplug(one)
        node.discard_disk(one)
    network.remove_client()
    for guest in visitor.GUESTS:
        visitor.leave(guest)
    network.remove_hub()
    if RUN.exists():
        shutil.rmtree(RUN)


def each(act: Callable[[Node], None]) -> None:
    with ThreadPoolExecutor(len(NODES)) as pool:
        for done in [pool.submit(act, one) for one in NODES]:
            done.result()
