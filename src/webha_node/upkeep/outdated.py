"""Find the services that still run code from before an upgrade, and detect if a reboot is needed.

A process keeps the files that it has opened. The kernel marks a mapped file as "(deleted)" once it has been replaced
(proc_pid_maps(5)).
"""

import os
import re
from collections.abc import Iterable
from pathlib import Path

from webha_node.system.commands import capture_stdout

COROSYNC_UNIT = "corosync.service"
PROC, BOOT_DIR = Path("/proc"), Path("/boot")
# Written by packages if unattended-upgrades or another notifier is installed.
REBOOT_REQUIRED_FILE = Path("/run/reboot-required")
_CGROUP_UNIT_PATTERN = re.compile(r"/([^/\n]+\.(?:service|mount))(?:/[^/\n]*)*$", re.MULTILINE)
# Units that are restarted only by a reboot. They hold sessions, or a restart would take down the network or the owner's
# guests and containers while the cluster is running. needrestart leaves the same kinds alone (needrestart.conf,
# override_rc).
_REBOOT_ONLY_UNIT_PATTERN = re.compile(
    r"(dbus|dbus-broker|systemd-logind"
    r"|networking|ifup|ifupdown-pre|dhcpcd|NetworkManager|ModemManager|wpa_supplicant|ppp|ovs-vswitchd|ovsdb-server"
    r"|bird6?|frr|openvpn(-client|-server)?|strongswan(-starter)?|tinc|tailscaled|zerotier-one"
    r"|docker|containerd|libvirtd|virtlogd|lxc|lxcfs)(@.*)?\.service"
)


def compile_replaced_code_pattern(folders: str = "/(?:usr|lib|lib64|bin|sbin)") -> re.Pattern[str]:
    """Return a pattern for the lines of /proc/PID/maps that show replaced code below ``folders``."""
    return re.compile(rf" r-xp .* {folders}/.* \(deleted\)$", re.MULTILINE)


_REPLACED_CODE_PATTERN = compile_replaced_code_pattern()


def has_replaced_code(maps: str) -> bool:
    """Return True if the contents of /proc/PID/maps show that the process runs replaced code."""
    return _REPLACED_CODE_PATTERN.search(maps) is not None


def parse_cgroup_unit(cgroup: str) -> str:
    """Return the systemd unit named in /proc/PID/cgroup, or an empty string (for a login, say)."""
    return next(iter(_CGROUP_UNIT_PATTERN.findall(cgroup)), "")


def _match_corosync_unit(pid: str) -> str:
    """Return Corosync's unit if ``pid`` is its main process, otherwise an empty string.

    Corosync leaves its cgroup (corosync.conf(5), move_to_root_cgroup), so its unit cannot be read from there.
    """
    main_pid = capture_stdout("systemctl", "show", "-p", "MainPID", "--value", COROSYNC_UNIT) or ""
    return COROSYNC_UNIT if main_pid.strip() == pid else ""


def find_outdated_units() -> set[str]:
    """Return the units that run replaced code."""
    unit_names = set()
    for process in PROC.glob("[0-9]*"):
        try:
            if has_replaced_code((process / "maps").read_text(errors="replace")):
                unit_names.add(
                    parse_cgroup_unit((process / "cgroup").read_text(errors="replace"))
                    or _match_corosync_unit(process.name)
                )
        except OSError:  # the process has exited
            continue
    # SBD refuses to be restarted by itself. It restarts together with Corosync.
    return {COROSYNC_UNIT if name == "sbd.service" else name for name in unit_names} - {""}


def describe_reboot_reason(outdated_units: Iterable[str] = ()) -> str:
    """Return the reason why the machine needs a reboot, or an empty string if it does not.

    ``outdated_units`` are the units that run replaced code.
    """
    if REBOOT_REQUIRED_FILE.exists():
        return "a package asks for it (/run/reboot-required)"
    reboot_only_units = sorted(filter(needs_reboot, outdated_units))
    return describe_old_kernel() or (f"{', '.join(reboot_only_units)} runs replaced code" if reboot_only_units else "")


def needs_reboot(name: str) -> bool:
    """Return True if the unit must not be restarted on a running node."""
    return _REBOOT_ONLY_UNIT_PATTERN.fullmatch(name) is not None


def describe_old_kernel() -> str:
    """Return a message if a newer kernel than the running one is installed, otherwise an empty string."""
    running = os.uname().release
    newest = find_newest_kernel(running, [path.name for path in BOOT_DIR.glob("vmlinuz-*")])
    return f"the kernel {newest} is installed, {running} runs" if newest != running else ""


def find_newest_kernel(running: str, files: Iterable[str]) -> str:
    """Return the newest kernel of the running one's flavour (``amd64``, ``cloud-amd64``)."""
    flavour = _parse_kernel_flavour(running)
    installed = [kernel.removeprefix("vmlinuz-") for kernel in files]
    return max(
        (running, *(kernel for kernel in installed if _parse_kernel_flavour(kernel) == flavour)),
        key=_parse_kernel_version,
    )


def _parse_kernel_flavour(release: str) -> str:
    match = re.search(r"(?:-[a-z][a-z0-9]*)+$", release)
    return match[0] if match else ""


def _parse_kernel_version(release: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", release.removesuffix(_parse_kernel_flavour(release)))]
