"""Whether a cluster may go from one Debian release to the next."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from webha.ground.verdict import Verdict, refuse
from webha.site.feed import NEEDS, version
from webha_node.upkeep.sources import BEFORE

NUMBERS = {"bookworm": 12, "trixie": 13}
ROOM = 3000  # megabytes: packages as they are fetched, and what is unpacked beside the old
BOOT = 300  # megabytes on /boot for the next kernel (Debian's release notes for trixie)
# The oldest Drupal that supports the PHP of a Debian: later ones do, too.
DRUPAL = {"trixie": (10, 4)}


@dataclass(frozen=True)
class Standing:
    """What a node says of itself before it may go to the next release."""

    release: str  # the name of its Debian
    begun: bool  # an upgrade of the cluster is recorded there
    free: int  # megabytes on the fullest of the system's disks
    held: tuple[str, ...]  # packages that a person keeps from being upgraded
    newer: tuple[str, ...]  # packages of its own release that it lacks
    hour: int  # bytes that the cluster writes to the database in an hour, on average
    kept: int | None  # bytes of writes that Galera keeps for a node that was away; None: not told
    boot: int = BOOT  # megabytes on /boot
    boot_loader: str = ""  # why an upgrade of GRUB would fail


def target(asked: object, reboot: object = None) -> str:
    """Return the release that a person named, by its name or number. Raises ValueError for one that there is no way to, and where nothing may ``reboot``."""
    wanted = str(asked)
    found = next((name for name in BEFORE if wanted in (name, str(NUMBERS[name]))), None)
    if found is None:
        known = ", ".join(f"{name} (Debian {NUMBERS[name]})" for name in BEFORE)
        raise ValueError(f"release={wanted}: there is a way to {known} only")
    if reboot is False:
        raise ValueError("reboot=False does not go with release: each machine starts anew into the new Debian")
    return found


def to_move(
    nodes: Mapping[str, Standing | None],
    to: str,
    *,
    drupal: Iterable[str | None] = (),
    safe: bool = True,
    cluster: str = "",
) -> Verdict:
    """Decide whether the nodes may go ``to`` a release, or go on with that.

    ``drupal``: the site's version, as far as known; ``safe``: there will be a restore point, or a person knows that there is none.
    """
    known = {name: one for name, one in nodes.items() if one is not None}
    if unknown := [name for name in nodes if name not in known]:
        return refuse(f"{', '.join(unknown)}: cannot tell what it runs: apt-get update there, or deploy first")
    begun = any(one.begun for one in known.values())
    older = {name: one for name, one in known.items() if one.release != to}
    if not older and not begun:
        return Verdict("nothing", f"all nodes run Debian {NUMBERS[to]}")
    reasons = [line for name, one in older.items() for line in _of_one(name, one, to, begun=begun)]
    if not begun:
        reasons += _of_site(drupal, to)
        if not safe:
            reasons.append(
                "backup_target is None, so there will be no restore point, and there is no way back: "
                f"set it, or say that you know by --data confirm={cluster}"
            )
    return refuse("; ".join(reasons)) if reasons else Verdict("move", ", ".join(older) or "all nodes have it")


def _of_one(name: str, one: Standing, to: str, *, begun: bool) -> list[str]:
    if one.release != BEFORE[to]:
        return [
            f"{name} runs {one.release or 'an unknown release'}: only Debian {NUMBERS[BEFORE[to]]} goes to {NUMBERS[to]}"
        ]
    found = []
    if one.free < ROOM and not begun:  # it may have fetched the packages, and asks apt for its room
        found.append(f"{name} has {one.free} MB of free disk, {ROOM} MB are needed")
    if one.boot < BOOT and not begun:
        found.append(
            f"{name} has {one.boot} MB free on /boot, {BOOT} MB are needed for the next kernel: apt-get autoremove --purge there removes old ones"
        )
    if one.boot_loader:
        found.append(f"{name} {one.boot_loader}")
    if one.held:
        found.append(f"{name} holds packages back: apt-mark unhold {' '.join(one.held)}")
    if one.newer:
        found.append(
            f"{name} lacks {len(one.newer)} newer packages of its own release: run tasks/upgrade.py without release first"
        )
    if one.kept is None and not begun:
        found.append(f"{name}: MariaDB does not answer: tasks/status.py says more")
    elif one.kept is not None and one.kept <= one.hour and not begun:
        found.append(
            f"{name}: Galera keeps {one.kept >> 20} MB of writes for a node that is away, and {one.hour >> 20} MB are written in an hour; a full copy "
            f'from another version may fail: set wsrep_provider_options = {{"gcache.size": "{max(1, 2 * one.hour >> 30)}G"}} and run tasks/galera.py'
        )
    return found


def _of_site(drupal: Iterable[str | None], to: str) -> list[str]:
    seen = {number for text in drupal if text and (number := version(text))}
    return [
        f"Drupal {number} does not support the PHP of Debian {NUMBERS[to]}: update the site first (tasks/site.py)"
        for number in sorted(seen)
        if number.major in NEEDS and number[:2] < DRUPAL[to]
    ]
