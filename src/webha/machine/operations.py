"""Operations for the files, packages and systemd units of any Debian machine.

pyinfra's own ``files.put`` writes in place, goes through a world-readable file under sudo, and costs three execs.
``systemd.service`` and ``apt.packages`` neither notice a stale unit nor keep daemons stopped during installation
(docs/decisions/0003-files-packages-units.md). Each operation here does one thing, and compares the current state first.
"""

import re
from base64 import b64encode
from collections.abc import Generator, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from hashlib import sha256
from pathlib import Path

from pyinfra.api.command import StringCommand
from pyinfra.context import host

from webha.ground import shell
from webha.ground.base64_stream import Base64Lines
from webha.ground.conversions import to_tuple
from webha.ground.manifest import (
    EDITOR_UNIT_PREFIX,
    NODE_ARCHIVE,
    NODE_VALUES_FILE,
    PROGRAM_DIR,
    RUNTIME_DIR,
    SCRATCH_DIR,
    UNIT_DIR,
    UPLOAD_DIR,
)
from webha.ground.scripts import load_script
from webha.machine import apt
from webha.machine.decisions import is_masked
from webha.machine.facts import INSTALLED_PACKAGES_FILE, Daemon, Files, ManagedPrograms, Packages, Units
from webha.machine.state import FileState, PackageState
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.summary import add_deploy_note
from webha_node.launcher import BYTECODE_CACHE_DIR

Commands = Generator[StringCommand]
# Reloads systemd, unless it reports that the unit $1 is unchanged on disk.
RELOAD_IF_STALE_SCRIPT = '[ "$(systemctl show -p NeedDaemonReload --value "$1")" = no ] || systemctl daemon-reload'


@dataclass(frozen=True)
class File:
    """The desired content, mode and owner of a file on a node.

    ``content`` is text, or bytes for a binary file. ``shipped`` means that a Debian package installs a file at this
    path, which may be overwritten. ``at_boot`` marks a unit file that is enabled when it is first written, so that one
    daemon-reload covers both changes.
    """

    path: str
    # Left out of the repr: pyinfra releases that identify operations by their arguments use the repr, and a file's
    # content may differ between nodes (docs/decisions/0001-pyinfra-3.10.md).
    content: str | bytes = field(repr=False)
    mode: str = "644"
    owner: str = "root:root"
    shipped: bool = False
    at_boot: bool = False

    @property
    def raw(self) -> bytes:
        return self.content if isinstance(self.content, bytes) else self.content.encode()

    @cached_property
    def digest(self) -> str:
        return sha256(self.raw).hexdigest()

    def needs_update(self, state: FileState) -> bool:
        """Return True if the file on the node has a different content, mode or owner."""
        return (state.mode, state.owner, state.sha256) != (self.mode, self.owner, self.digest)


_WRITE_FILE_SCRIPT = load_script("machine/write_file")


def build_write_command(file: File) -> StringCommand:
    """Return the command that writes ``file`` on the node atomically."""
    return shell.build_script(_WRITE_FILE_SCRIPT, file.path, file.mode, file.owner, stdin=b64encode(file.raw).decode())


def build_write_if_absent_command(file: File) -> StringCommand:
    """Return the command that writes ``file`` only if nothing exists at its path, not even a broken link.

    Use it for files that belong to the user once they exist.
    """
    script = f'if [ -e "$1" ] || [ -L "$1" ]; then cat > /dev/null; exit 0; fi\n{_WRITE_FILE_SCRIPT}'
    return shell.build_script(script, file.path, file.mode, file.owner, stdin=b64encode(file.raw).decode())


_UPLOAD_SCRIPT = """
umask 077; rm -f "$1" "$1".??????; new=$(mktemp "$1.XXXXXX"); trap 'rm -f "$new"' EXIT
# On failure, read the rest of the input so that the error message reaches the control machine.
base64 -d > "$new" || { cat > /dev/null; df -h "$(dirname "$1")" >&2; exit 1; }
sync "$new"; mv -f "$new" "$1"; trap - EXIT
"""


def build_upload_command(local: Path, remote: str) -> StringCommand:
    """Return the command that copies a local file of any size to ``remote``, readable only by root.

    Like all other files, it is sent over standard input. pyinfra's own upload needs an sftp subsystem and, under sudo,
    a second copy in /tmp.
    """
    return shell.build_script(_UPLOAD_SCRIPT, remote, stdin=Base64Lines(local))


def build_upload_dir_command() -> StringCommand:
    """Return the command that must precede each use of ``UPLOAD_DIR``. Files of an interrupted run stay there."""
    return shell.build_script(load_script("machine/prepare_upload_dir", SCRATCH_DIR=SCRATCH_DIR, UPLOAD_DIR=UPLOAD_DIR))


def require_free_space(bytes_by_directory: Mapping[str, int], purpose: str) -> StringCommand:
    """Return a command that fails if a directory has fewer free bytes than ``purpose`` needs there."""
    return shell.build_script(
        load_script("machine/require_free_space"),
        purpose,
        *(word for path, size in bytes_by_directory.items() for word in (path, str(size // 1024))),
    )


def select_outdated_files(files: Iterable[File], states: Mapping[str, FileState]) -> list[File]:
    """Return the files that must be written. Raises RefusedError if one of them would overwrite a foreign file."""
    outdated = [file for file in files if file.needs_update(states[file.path])]
    foreign = ", ".join(file.path for file in outdated if states[file.path].is_foreign and not file.shipped)
    if foreign:
        raise shell.RefusedError(f"{foreign} exists, but was not written by pyinfra-webha: move it away first")
    return outdated


@operation()
def managed_files(files: Iterable[File]) -> Commands:
    r"""Ensure that files have the desired content, mode and owner.

    Missing parent directories are created, and systemd is reloaded if a unit file changed. The operation refuses if it
    cannot read a file's state, if a path is a directory, or if it would overwrite a foreign file.

    + files: the desired files, as :class:`File` objects

    Example::

        managed_files(files=[File("/etc/sysctl.d/webha.conf", "# Written by pyinfra-webha\nvm.swappiness = 10\n")])
    """
    desired = list(files)
    states = read_or_refuse(Files, paths=tuple(file.path for file in desired))
    outdated = select_outdated_files(desired, states)
    if not outdated:
        host.noop("files are as they should be: " + ", ".join(file.path for file in desired))
        return
    for file in outdated:
        yield build_write_command(file)
    if new_units := [Path(file.path).name for file in outdated if file.at_boot and not states[file.path].exists]:
        yield shell.build_command("systemctl", "--no-reload", "-q", "enable", "--", *new_units)
    if any(file.path.startswith(f"{UNIT_DIR}/") for file in outdated):
        yield shell.build_command("systemctl", "daemon-reload")


@operation()
def remove_managed_files(paths: Iterable[str]) -> Commands:
    """Remove managed files if they exist.

    A file without the managed-file header is left in place.

    + paths: paths of the files to remove
    """
    all_paths = to_tuple(paths)
    states = read_or_refuse(Files, paths=all_paths)
    if present := [path for path, file_state in states.items() if file_state.exists and file_state.ours]:
        yield shell.build_command("rm", "-f", "--", *present)
        if any(path.startswith(f"{UNIT_DIR}/") for path in present):
            yield shell.build_command("systemctl", "daemon-reload")
    else:
        host.noop("none of these is here: " + ", ".join(all_paths))


@operation()
def packages(names: str | Iterable[str]) -> Commands:
    """Install Debian packages without their recommendations and without starting their services.

    Debian starts a daemon as soon as its package is installed: Corosync as a one-node cluster named "debian", MariaDB
    as a standalone primary, and Apache on the cluster's port. Service starts are therefore blocked during the
    installation.

    The operation also finishes an interrupted dpkg run and removes a block left by an interrupted deploy. Otherwise it
    does nothing if all packages are installed.

    + names: name or names of the packages

    Example::

        packages(names=["corosync", "pacemaker"])
    """
    desired = to_tuple(names)
    state = read_package_state(desired)
    missing = [name for name in desired if name not in state.installed]
    if not missing and not state.interrupted and not state.start_blocked:
        host.noop("installed: " + " ".join(desired))
        return
    for transaction in apt.plan_transactions(missing):
        yield shell.build_script(apt.INSTALL_SCRIPT, *transaction)


def read_package_state(names: tuple[str, ...]) -> PackageState:
    """Return dpkg's state of these packages on the current host. Raises RefusedError."""
    message = "cannot read from dpkg which packages are installed: run 'dpkg --audit' there"
    return read_or_refuse(Packages, message, names=names)


def disable_package_service(package: str) -> Commands:
    """Yield the command that disables the service named like ``package``, if this project installed the package."""
    name = f"{package}.service"
    states = read_or_refuse(
        Units, f"cannot read the state of {name}: run 'systemctl status {name}' there", names=(name,)
    )
    if states[name].enabled == "enabled":
        yield shell.build_script(
            '! grep -qsx "$1" "$2" || systemctl -q disable --now "$1.service"', package, INSTALLED_PACKAGES_FILE
        )


@operation()
def unit(
    unit: str,
    running: bool | None = True,
    enabled: bool | None = True,
    seconds: int = 120,
    starts: Iterable[str] = (),
    *,
    wish: bool = False,
) -> Commands:
    """Ensure that a systemd unit is running or stopped, and enabled or disabled at boot.

    systemd is reloaded first if unit files have changed on disk. A running unit is never restarted. If the unit does
    not start in time, the operation fails with the unit's last journal lines. It refuses to start or enable a masked
    unit, unless ``wish`` is set.

    + unit: name of the unit
    + running: whether the unit should be running; None leaves this unchanged
    + enabled: whether the unit should start at boot; None leaves this unchanged
    + seconds: timeout for starting or stopping the unit
    + starts: units that this one starts, whose changed unit files also trigger the reload
    + wish: whether to leave a masked unit as it is, with a note, instead of refusing
    """
    states = host.get_fact(Units, names=(unit, *to_tuple(starts)))
    if not states:
        raise shell.RefusedError(f"cannot read the state of {unit} from systemd: run 'systemctl status {unit}' there")
    state = next(iter(states.values()))
    if is_masked(state.enabled) and wish:
        host.noop(f"{unit} is masked by an administrator")
        add_deploy_note(f"{unit} is masked on at least one node, so it never runs there: systemctl unmask {unit}")
        return
    if is_masked(state.enabled) and (enabled or running):
        raise shell.RefusedError(
            f"{unit} is masked, so nothing starts it: run systemctl unmask {unit} there, then run this again"
        )
    commands = []
    if any(unit_state.stale for unit_state in states.values()):
        commands.append(shell.build_command("systemctl", "daemon-reload"))
    if enabled is not None and (state.enabled in ("enabled", "static", "enabled-runtime")) != enabled:
        commands.append(shell.build_command("systemctl", "--no-reload", "-q", "enable" if enabled else "disable", unit))
        commands.append(shell.build_command("systemctl", "daemon-reload"))
    if running is not None and (state.active in ("active", "reloading")) != running:
        verb = "start" if running else "stop"
        change_script = (
            f'timeout {seconds} systemctl {verb} "$1" || {{ journalctl -q -n 15 --no-pager -o cat -u "$1" >&2; '
            f"exit 1; }}"
        )
        commands.append(shell.build_script(change_script, unit))
    if not commands:
        host.noop(f"{unit} is {state.active}, {state.enabled}")
    yield from commands


@operation()
def daemon(unit: str, program: str) -> Commands:
    """Ensure that a node program's service is enabled and runs the version that is on disk.

    The service is restarted if its program, values or unit file have changed since it started. It holds no state that a
    restart would lose.

    + unit: name of the systemd unit
    + program: name of the node program that the unit runs
    """
    state = host.get_fact(Daemon, unit=unit, program=program)
    if state is None or state.configured is None:
        yield shell.build_refusal(
            f"{unit}: cannot read its state, its unit file or the files of {program}; "
            f"'node.pyz digest {program} {unit}' says why"
        )
    elif state.active == "active" and state.enabled == "enabled" and state.running == state.configured:
        host.noop(f"{unit} runs what is on disk")
    else:
        enable = 'systemctl --no-reload -q enable "$1"; systemctl daemon-reload'
        yield shell.build_script(
            f"{RELOAD_IF_STALE_SCRIPT if state.enabled == 'enabled' else enable}; "
            'systemctl reset-failed "$1" 2>/dev/null || :; '
            'systemctl restart "$1" && sleep 1 && systemctl is-active -q "$1" || '
            '{ journalctl -q -n 15 --no-pager -o cat -u "$1" >&2; exit 1; }',
            unit,
        )


_REMOVE_PROGRAMS_SCRIPT = load_script(
    "machine/remove_programs",
    UNIT_DIR=UNIT_DIR,
    DIGEST_DIR=RUNTIME_DIR,
    NODE_ARCHIVE=NODE_ARCHIVE,
    BYTECODE_CACHE_DIR=BYTECODE_CACHE_DIR,
    PROGRAM_DIR=PROGRAM_DIR,
    VALUES_DIR=NODE_VALUES_FILE.rpartition("/")[0],
)


@operation()
def remove_obsolete_programs(known: Iterable[str]) -> Commands:
    """Remove the managed programs and units that another version of this package left behind.

    Obsolete units are stopped first. A program is kept as long as a remaining managed unit runs it, because another
    step installs the new version of that unit.

    + known: paths of all programs and unit files that must be kept
    """
    installed = read_or_refuse(ManagedPrograms, f"cannot read {PROGRAM_DIR} and {UNIT_DIR}: run 'ls -l' on both there")
    # The files of single sites are removed with their site.
    current_paths = {*to_tuple(known), *(path for path in installed if re.search(rf"@\w|/{EDITOR_UNIT_PREFIX}", path))}
    units = [
        path.rpartition("/")[2] for path in installed if path.startswith(f"{UNIT_DIR}/") and path not in current_paths
    ]
    obsolete = [path for path, users in installed.items() if path not in current_paths and not set(users) - set(units)]
    if not obsolete:
        host.noop("no leftovers of another version")
        return
    if units:
        yield shell.build_script('systemctl -q disable --now "$@" || :', *units)
    yield shell.build_script(_REMOVE_PROGRAMS_SCRIPT, *obsolete)
