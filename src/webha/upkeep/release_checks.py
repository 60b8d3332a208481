"""Checks that decide whether a cluster can be upgraded to the next Debian release."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from webha.ground.verdict import Action, Verdict, refuse
from webha.site.source.feed import MIN_PHP_BY_DRUPAL, parse_drupal_version
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.upkeep.sources import PREVIOUS_RELEASE

VERSION_BY_CODENAME = {"bookworm": 12, "trixie": 13}
MIN_FREE_DISK_MB = 3000  # for the downloaded packages, and for files unpacked next to the old ones
MIN_FREE_BOOT_MB = 300  # on /boot, for the next kernel (Debian's release notes for trixie)
# The oldest Drupal version that supports each Debian release's PHP. Later versions support it too.
MIN_DRUPAL_VERSION = {"trixie": (10, 4)}


@dataclass(frozen=True)
class NodeUpgradeState:
    """The state that a node reports before a Debian release upgrade."""

    release: str  # codename of the node's Debian release
    begun: bool  # the node has a record that a cluster upgrade is in progress
    free: int  # free megabytes on the fullest system disk
    held: tuple[str, ...]  # packages on hold (apt-mark hold)
    newer: tuple[str, ...]  # packages with a pending upgrade within the current release
    hour: int  # average bytes per hour that the cluster writes to the database
    kept: int | None  # size of Galera's write-set cache (gcache.size) in bytes; None if unknown
    boot: int = MIN_FREE_BOOT_MB  # free megabytes on /boot
    boot_loader: str = ""  # the reason why a GRUB upgrade would fail; empty if there is none
    foreign_php: tuple[str, ...] = ()  # installed PHP packages that are not Debian's


def parse_target_release(release_option: object, reboot: object = None) -> str:
    """Return the codename of the Debian release that the user gave by codename or version number.

    Raises ValueError if upgrading to that release is not supported, or if ``reboot`` is False.
    """
    requested = str(release_option)
    codename = next((name for name in PREVIOUS_RELEASE if requested in (name, str(VERSION_BY_CODENAME[name]))), None)
    if codename is None:
        supported = ", ".join(f"{name} (Debian {VERSION_BY_CODENAME[name]})" for name in PREVIOUS_RELEASE)
        raise ValueError(f"release={requested}: only an upgrade to {supported} is supported")
    if reboot is False:
        raise ValueError(
            "reboot=False cannot be combined with release (a Debian upgrade): each node must reboot into the new Debian"
        )
    return codename


def decide_release_upgrade(
    nodes: Mapping[str, NodeUpgradeState | None],
    to: str,
    *,
    drupal: Iterable[str | None] = (),
    safe: bool = True,
    cluster: str = "",
) -> Verdict:
    """Decide whether the nodes can start or resume the upgrade to the Debian release ``to``.

    ``drupal`` holds the Drupal versions that the nodes report, as far as known. ``safe`` is true if a restore point
    will be made, or the user has confirmed going without one.
    """
    readable = {name: state for name, state in nodes.items() if state is not None}
    if unknown := [name for name in nodes if name not in readable]:
        return refuse(
            f"{', '.join(unknown)}: cannot read its Debian release and package state: "
            "run 'apt-get update' there to see why, or deploy first"
        )
    begun = any(state.begun for state in readable.values())
    older = {name: state for name, state in readable.items() if state.release != to}
    if not older and not begun:
        return Verdict(Action.NOTHING, f"all nodes run Debian {VERSION_BY_CODENAME[to]}")
    reasons = [line for name, state in older.items() for line in _find_node_problems(name, state, to, begun=begun)]
    if not begun:
        reasons += _find_drupal_version_problems(drupal, to)
        if not safe:
            reasons.append(
                "backups is False, so there will be no restore point, and there is no way back: remove it, or "
                f"confirm with {OptionHint('confirm', cluster)}"
            )
    return refuse("; ".join(reasons)) if reasons else Verdict(Action.MOVE, ", ".join(older) or "all nodes have it")


def find_nodes_rejected_by_galera(nodes: Mapping[str, NodeUpgradeState | None], to: str) -> list[str]:
    """Return the last node on the old release if its MariaDB is down. It may not rejoin before its upgrade."""
    older = {name: state for name, state in nodes.items() if state is None or state.release != to}
    return [name for name, state in older.items() if len(older) == 1 and state is not None and state.kept is None]


def _find_node_problems(name: str, state: NodeUpgradeState, to: str, *, begun: bool) -> list[str]:
    if state.release != PREVIOUS_RELEASE[to]:
        return [
            (
                f"{name} runs {state.release or 'an unknown release'}: only Debian "
                f"{VERSION_BY_CODENAME[PREVIOUS_RELEASE[to]]} can be upgraded to {VERSION_BY_CODENAME[to]}"
            )
        ]
    problems = []
    # On resume, packages may be downloaded already; apt checks the space
    if state.free < MIN_FREE_DISK_MB and not begun:
        problems.append(
            f"{name} has {state.free} MB of free disk, {MIN_FREE_DISK_MB} MB are needed for the Debian upgrade: free "
            "some"
        )
    if state.boot < MIN_FREE_BOOT_MB and not begun:
        problems.append(
            f"{name} has {state.boot} MB free on /boot, {MIN_FREE_BOOT_MB} MB are needed for the next kernel: "
            "apt-get autoremove --purge there removes old ones"
        )
    if state.boot_loader:
        problems.append(f"{name} {state.boot_loader}")
    if state.held:
        problems.append(
            f"{name} holds packages back, which blocks the Debian upgrade: apt-mark unhold {' '.join(state.held)}"
        )
    if state.foreign_php and not state.newer and not begun:  # an outdated package of Debian's also counts as foreign
        problems.append(
            f"{name} has PHP packages that are not Debian's, and would block the next Debian's PHP. Once no site uses "
            f"them, run there: apt-get purge {' '.join(state.foreign_php)}"
        )
    if state.newer:
        problems.append(
            f"{name} has {len(state.newer)} pending package updates for its current Debian release: run "
            f"{TaskHint('upgrade')} without release first"
        )
    if state.kept is None and not begun:
        problems.append(f"{name}: MariaDB does not answer: {TaskHint('status')} says more")
    elif state.kept is not None and state.kept <= state.hour and not begun:
        problems.append(
            f"{name}: Galera keeps {state.kept >> 20} MB of writes for a node that is away, "
            f"and {state.hour >> 20} MB are written in an hour; a full copy "
            'from another version may fail: set wsrep_provider_options = {"gcache.size": '
            f'"{max(1, 2 * state.hour >> 30)}G"}} and run {TaskHint("galera")}'
        )
    return problems


def _find_drupal_version_problems(drupal: Iterable[str | None], to: str) -> list[str]:
    versions = {number for text in drupal if text and (number := parse_drupal_version(text))}
    return [
        f"Drupal {number} does not support the PHP of Debian {VERSION_BY_CODENAME[to]}: update the site first "
        f"({TaskHint('site')})"
        for number in sorted(versions)
        if number.major in MIN_PHP_BY_DRUPAL and number[:2] < MIN_DRUPAL_VERSION[to]
    ]
