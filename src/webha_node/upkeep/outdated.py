"""What still runs the code of before an upgrade: services by their processes, and the machine itself.

A process keeps what it has opened: the kernel calls a file "(deleted)" that was replaced under it (proc_pid_maps(5)).
"""

import os
import re
from collections.abc import Iterable
from pathlib import Path

from webha_node.commands import said

COROSYNC = "corosync.service"
PROC, BOOT = Path("/proc"), Path("/boot")
# Written by packages, where unattended-upgrades or another notifier is installed.
REQUIRED = Path("/run/reboot-required")
_UNIT = re.compile(r"/([^/\n]+\.(?:service|mount))(?:/[^/\n]*)*$", re.MULTILINE)
# Only a reboot renews these. They hold sessions, or a restart would take the network or the owner's guests and containers
# down under the running cluster. needrestart leaves the same kinds alone (needrestart.conf, override_rc).
_NEEDS_REBOOT = re.compile(
    r"(dbus|dbus-broker|systemd-logind"
    r"|networking|ifup|ifupdown-pre|dhcpcd|NetworkManager|ModemManager|wpa_supplicant|ppp|ovs-vswitchd|ovsdb-server"
    r"|bird6?|frr|openvpn(-client|-server)?|strongswan(-starter)?|tinc|tailscaled|zerotier-one"
    r"|docker|containerd|libvirtd|virtlogd|lxc|lxcfs)(@.*)?\.service"
)


def replaced(folders: str = "/(?:usr|lib|lib64|bin|sbin)") -> re.Pattern[str]:
    """Return what a line of /proc/PID/maps is like whose code below ``folders`` was replaced."""
    return re.compile(rf" r-xp .* {folders}/.* \(deleted\)$", re.MULTILINE)


_REPLACED = replaced()


def old(maps: str) -> bool:
    """Whether a process runs replaced code, by its maps."""
    return _REPLACED.search(maps) is not None


def unit(cgroup: str) -> str:
    """Return the unit that a process belongs to, by its cgroup; empty: none, a login say."""
    return next(iter(_UNIT.findall(cgroup)), "")


def _main(pid: str) -> str:
    """Return Corosync's unit where the process is its own: it leaves its cgroup (corosync.conf(5), move_to_root_cgroup)."""
    return COROSYNC if (said("systemctl", "show", "-p", "MainPID", "--value", COROSYNC) or "").strip() == pid else ""


def units() -> set[str]:
    """Return the units that run replaced code."""
    found = set()
    for process in PROC.glob("[0-9]*"):
        try:
            if old((process / "maps").read_text(errors="replace")):
                found.add(unit((process / "cgroup").read_text()) or _main(process.name))
        except OSError:  # it has ended
            continue
    return found - {""}


def machine(stale: Iterable[str] = ()) -> str:
    """Say why the machine has to be started anew; empty: it has not. ``stale``: units that run replaced code."""
    if REQUIRED.exists():
        return "a package asks for it (/run/reboot-required)"
    held = sorted(filter(needs_reboot, stale))
    return describe_old_kernel() or (f"{', '.join(held)} runs replaced code" if held else "")


def needs_reboot(name: str) -> bool:
    """Whether the unit must not be restarted on a running node."""
    return _NEEDS_REBOOT.fullmatch(name) is not None


def describe_old_kernel() -> str:
    """Return a sentence if a newer kernel is installed than the running one, otherwise an empty string."""
    running = os.uname().release
    newest = newest_kernel(running, [path.name for path in BOOT.glob("vmlinuz-*")])
    return f"the kernel {newest} is installed, {running} runs" if newest != running else ""


def newest_kernel(running: str, files: Iterable[str]) -> str:
    """Return the newest kernel of the running one's flavour (``amd64``, ``cloud-amd64``)."""
    flavour = _flavour(running)
    there = [one.removeprefix("vmlinuz-") for one in files]
    return max((running, *(one for one in there if _flavour(one) == flavour)), key=_order)


def _flavour(release: str) -> str:
    found = re.search(r"(?:-[a-z][a-z0-9]*)+$", release)
    return found[0] if found else ""


def _order(release: str) -> list[int]:
    return [int(one) for one in re.findall(r"\d+", release.removesuffix(_flavour(release)))]
