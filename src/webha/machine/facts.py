"""Facts about any Debian machine: its files, packages, systemd units and hardware."""

import re
import time
from shlex import quote
from typing import ClassVar

from webha.ground import manifest, probe
from webha.ground.conversions import to_tuple
from webha.ground.fact import ANY_EXIT_STATUS, Probe
from webha.ground.manifest import MANAGED_HEADER, NODE_ARCHIVE, NODE_VALUES_FILE, PROGRAM_DIR, RUNTIME_DIR, UNIT_DIR
from webha.ground.scripts import load_script
from webha.machine import networkd, state
from webha.machine.state import DaemonState, FileState, PackageState, UnitState, get_dpkg_lines
from webha_node.launcher import BYTECODE_CACHE_DIR
from webha_node.upkeep import debian


class Files(Probe[dict[str, FileState]]):
    """The mode, owner and checksum of several files, read in one round trip.

    + paths: path or paths of the files
    """

    unreadable = "cannot read the state of {paths}: check with 'ls -ld' there that each is a regular file or absent"

    def command(self, paths: str | tuple[str, ...]) -> str:
        quoted = " ".join(map(quote, to_tuple(paths)))
        return probe.build_script(
            {
                "files": f"set -- {quoted}\n{load_script('machine/describe_files', HEADER=MANAGED_HEADER)}",
                "paths": f"printf '%s\\n' {quoted}",
            }
        )

    def answer(self, answers: probe.Answers) -> dict[str, FileState]:
        lines = iter(answers["files"].lines)
        states = {}
        for path in answers["paths"].lines:
            first_line = next(lines)
            if first_line == "absent":
                states[path] = FileState(None, None, None)
            else:
                mode, owner = first_line.split()
                digest, kind = next(lines).split()[0], next(lines)
                states[path] = FileState(mode, owner, digest, kind == "ours", kind == "blank")
        return states


class Directories(Probe[dict[str, str | None]]):
    """The mode and owner of several directories, with None for one that does not exist.

    + paths: path or paths of the directories
    """

    unreadable = "cannot read the state of {paths}: check with 'ls -ld' on this node"

    def command(self, paths: str | tuple[str, ...]) -> str:
        paths = to_tuple(paths)
        quoted = " ".join(map(quote, paths))
        return probe.build_script(
            {path: f"[ ! -d {quote(path)} ] || stat -c '%a %U:%G' {quote(path)}" for path in paths}
            | {"paths": f"printf '%s\\n' {quoted}"}
        )

    def answer(self, answers: probe.Answers) -> dict[str, str | None]:
        return {path: answers[path].text.strip() or None for path in answers["paths"].lines}


INSTALLED_PACKAGES_FILE = "/var/lib/webha/packages"  # the packages that webha added to the node, one per line
# If any node has it, an upgrade is in progress; its first line marks it as managed
UPGRADE_RECORD_FILE = str(debian.UPGRADE_RECORD_FILE)
POLICY_RC_FILE = "/usr/sbin/policy-rc.d"
POLICY_RC_MARKER = "webha: services stay down while their packages install"


class ManagedPrograms(Probe[dict[str, tuple[str, ...]]]):
    """The managed programs and units on the node, from any version of this package.

    They are recognised by their directory or name, and by the managed-file header. The result maps each path to the
    managed units that mention it. A unit that mentions the program archive also counts as using the values file.
    """

    def command(self) -> str:
        """Return a script that searches only the locations that this package alone writes to."""
        candidates = f"{PROGRAM_DIR}/* {UNIT_DIR}/webha-* {NODE_VALUES_FILE}"
        managed = f"grep -m 1 -sHnoaF {quote(MANAGED_HEADER)} {candidates} | sed -n 's/:[1-5]:.*//p'"
        return probe.build_script(
            {
                "files": f"cd {UNIT_DIR}; for file in $({managed}); do mention=$file; "
                f"[ $file != {NODE_VALUES_FILE} ] || mention={NODE_ARCHIVE}; "
                "echo $file $(grep -lsF -- $mention webha-*); done"
            }
        )

    def answer(self, answers: probe.Answers) -> dict[str, tuple[str, ...]]:
        return {words[0]: tuple(words[1:]) for words in (line.split() for line in answers["files"].lines)}


class Packages(Probe[PackageState]):
    """The installation state of Debian packages, and any traces of an interrupted installation.

    The traces are unfinished work in dpkg, and a leftover policy-rc.d that blocks service starts.

    + names: name or names of the packages
    """

    statuses: ClassVar = {"packages": (1,), "audit": (1,), "block": (1, 2)}

    def command(self, names: str | tuple[str, ...]) -> str:
        return probe.build_script(
            {
                "packages": "dpkg-query -W -f='${db:Status-Abbrev} ${Package}\\n' "
                + " ".join(map(quote, to_tuple(names))),
                "audit": "dpkg --audit",
                "block": f"grep -qs {quote(POLICY_RC_MARKER)} {POLICY_RC_FILE}",
            }
        )

    def answer(self, answers: probe.Answers) -> PackageState:
        """Count only packages in dpkg's state ``ii`` or ``hi``, not unpacked or half-configured ones."""
        installed = frozenset(
            line.split()[1]
            for line in get_dpkg_lines(answers["packages"])
            if line.startswith(("ii ", "hi ")) and len(line.split()) > 1
        )
        return PackageState(installed, bool(get_dpkg_lines(answers["audit"])), answers["block"].ok)


class Units(Probe[dict[str, UnitState]]):
    """The state of several systemd units.

    ``stale`` means that the unit files on disk differ from those that systemd has loaded. Debian 12's systemd (252)
    does not notice a drop-in directory created since its last reload and reports NeedDaemonReload=no, so the drop-ins
    on disk are also compared with those that systemd lists.

    + names: name or names of the units
    """

    def command(self, names: str | tuple[str, ...]) -> str:
        """Return a script that prints one block of properties per unit and lists the drop-ins on disk."""
        quoted = " ".join(map(quote, to_tuple(names)))
        return probe.build_script(
            {
                "units": (
                    f"systemctl show -p Id,LoadState,ActiveState,UnitFileState,NeedDaemonReload,DropInPaths -- {quoted}"
                ),
                "drop-ins": f"for u in {quoted}; do ls -d {UNIT_DIR}/$u.d/*.conf 2>/dev/null; done; true",
            }
        )

    def answer(self, answers: probe.Answers) -> dict[str, UnitState]:
        states = {}
        for properties in state.parse_properties(answers["units"]):
            drop_ins = {
                path for path in answers["drop-ins"].lines if path.startswith(f"{UNIT_DIR}/{properties['Id']}.d/")
            }
            states[properties["Id"]] = UnitState(
                properties["LoadState"] == "loaded",
                properties["ActiveState"],
                properties["UnitFileState"],
                properties["NeedDaemonReload"] == "yes" or not drop_ins <= set(properties["DropInPaths"].split()),
            )
        return states


class Daemon(Probe[DaemonState]):
    """The state of a systemd service that runs one of this package's node programs.

    The program records a digest of its files when it starts. The fact returns that digest and the digest of the files
    now on disk.

    + unit: name of the systemd unit
    + program: name of the node program that the unit runs
    """

    def command(self, unit: str, program: str) -> str:
        """Return a script that reads the unit's state and the digests on disk and at start-up."""
        return probe.build_script(
            {
                "unit": f"systemctl show -p ActiveState,UnitFileState -- {unit}",
                "configured": load_script(
                    "machine/compute_digest",
                    COMMAND=f"{manifest.build_program_command('digest')} {quote(program)} {unit}",
                    INPUTS=f"{NODE_ARCHIVE} {NODE_VALUES_FILE} {UNIT_DIR}/{unit}",
                    CACHE=BYTECODE_CACHE_DIR / f"{unit}.digest",
                ),
                "running": f"cat {RUNTIME_DIR}/{unit}.sha256 2>/dev/null || true",
            }
        )

    def answer(self, answers: probe.Answers) -> DaemonState:
        properties = state.parse_properties(answers["unit"])[0]
        return DaemonState(
            properties["ActiveState"],
            properties["UnitFileState"],
            probe.get_first_word(answers["configured"]),
            probe.get_first_word(answers["running"]),
        )


# Prints the time at which unattended-upgrades reboots the machine, or nothing if it does not.
_REBOOT_TIME_QUERY = (
    '[ -e /usr/bin/unattended-upgrade ] || exit 0; on=; at=now; eval "$(apt-config shell '
    'on Unattended-Upgrade::Automatic-Reboot/b at Unattended-Upgrade::Automatic-Reboot-Time 2>/dev/null)"; '
    '[ "$on" != true ] || echo "$at"'
)
# Prints the managed files that are blank. Files that only root can read are skipped for other users.
_BLANK_FILES_QUERY = (
    f"LC_ALL=C find {PROGRAM_DIR} /etc/webha {UNIT_DIR} /etc/mysql /etc/apache2 /etc/php /etc/corosync -type f "
    "'(' -path '*webha*' -o -name corosync.conf -o -name authkey ')' ! -name '.*' "
    r"-exec grep -LsaP '[^\x00]' {} + 2>/dev/null || :"
)
_LISTENER_PATTERN = re.compile(r"(tcp|udp)\s+\S+\s+\d+\s+\d+\s+(\S+):(\d+)\s")
_PROCESS_PATTERN = re.compile(r'users:\(\("([^"]+)"')


class Machine(Probe[state.Machine]):
    """The machine's system, resources, clock and network, as a :class:`webha.machine.state.Machine`.

    The fact also uses ARP to find out who holds the virtual IP, which changes nothing.

    + vip: the cluster's virtual IP address
    + interface: the interface for that address; None: the one that leads to it
    + blank_files: whether to search for managed files that are empty or have only NUL bytes
    """

    lasting: ClassVar = False  # not cached: the clock is compared with the control machine's on each read
    statuses: ClassVar = {"vip": (3,), "device": ANY_EXIT_STATUS}

    def command(self, vip: str, interface: str | None = None, *, blank_files: bool = False) -> str:
        """Return the probe script, which reads the clock last so that the value is as recent as possible."""
        quoted_vip = quote(vip)
        # A datagram to any port makes the kernel send an ARP request, so no extra tool needs to be installed.
        vip_holder_query = (
            f"ip -4 -o address show | grep -qF ' {vip}/' && exit 3; bash -c 'echo > /dev/udp/$1/9' bash {quoted_vip} "
            "2>/dev/null; for pause in 0.02 0.1 0.3 0.6; do sleep $pause; "
            f"ip neighbour show to {quoted_vip} | grep -E 'REACHABLE|DELAY|PROBE' && break; done | "
            "sed -n 's/.*lladdr \\([0-9a-f:]*\\).*/\\1/p' | head -n 1"
        )
        return probe.build_script(
            {
                "os": '. /etc/os-release; echo "$ID ${VERSION_ID:-}"',
                "user": "id -u",
                "ram": "sed -n 's/^MemTotal: *\\([0-9]*\\) kB/\\1/p' /proc/meminfo",
                "disk": "df -Pk / /var | awk 'NR > 1 { print $4 }' | sort -n | head -n 1",
                "addresses": "ip -4 -o address show scope global | awk '{ print $4 }' | cut -d/ -f1",
                # A container's link may vanish during the read
                "hardware": "cat /sys/class/net/*/address 2>/dev/null; true",
                "listeners": "ss -H -l -n -t -u -p",
                "vip": vip_holder_query,
                **networkd.build_link_queries(vip, interface),
                "reboot time": _REBOOT_TIME_QUERY,
                **({"blank files": _BLANK_FILES_QUERY} if blank_files else {}),
                "clock": "date +%s.%N",
            }
        )

    def answer(self, answers: probe.Answers) -> state.Machine:
        """Parse the answers, first comparing the node's clock with the control machine's."""
        offset = float(answers["clock"].text) - time.time()
        system, _, version = answers["os"].text.strip().partition(" ")
        listeners = []
        for line in answers["listeners"].lines:
            if socket := _LISTENER_PATTERN.match(line):
                process = _PROCESS_PATTERN.search(line)
                listeners.append(state.Listener(int(socket[3]), process[1] if process else "", socket[1], socket[2]))
        return state.Machine(
            system=system,
            release=int(version) if version.isdigit() else None,
            root=answers["user"].text.strip() == "0",
            ram_mb=int(answers["ram"].text) // 1024,
            disk_mb=int(answers["disk"].text) // 1024,
            clock_offset=offset,
            addresses=tuple(answers["addresses"].lines),
            hardware=tuple(answers["hardware"].lines),
            listeners=tuple(listeners),
            vip_holder=probe.get_first_word(answers["vip"]),
            vip_link=networkd.parse_link(answers) if "device" in answers else None,
            reboot_time=probe.get_first_word(answers["reboot time"]) if "reboot time" in answers else None,
            blank_files=tuple(sorted(answers["blank files"].lines)) if "blank files" in answers else (),
        )
