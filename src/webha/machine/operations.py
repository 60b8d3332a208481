"""Files, packages and units of any Debian machine.

pyinfra's own ``files.put`` writes in place, passes through a world-readable file under sudo and costs three execs;
``systemd.service`` and ``apt.packages`` neither notice a stale unit nor keep daemons down while they install
(docs/decisions/0003-files-packages-units.md). These do one thing each and compare first.
"""

from base64 import b64encode
from collections.abc import Generator, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from hashlib import sha256
from pathlib import Path

from pyinfra.api.command import StringCommand
from pyinfra.context import host

from webha.ground import shell
from webha.ground.encoded import Encoded
from webha.ground.forms import all_of
from webha.ground.manifest import ARCHIVE, LIBRARY, NOTES, UNITS, VALUES
from webha.machine import apt
from webha.machine.decisions import masked
from webha.machine.facts import Daemon, Files, Packages, Units, Written
from webha.machine.state import FileState
from webha.run.looks import operation, read_or_refuse
from webha_node.launcher import COMPILED

Commands = Generator[StringCommand, None, None]
# Has systemd read its units again, unless it says that it knows the unit $1 as it is on disk.
RELOAD_FOR = '[ "$(systemctl show -p NeedDaemonReload --value "$1")" = no ] || systemctl daemon-reload'


@dataclass(frozen=True)
class File:
    """A file as it should be. ``content`` is text, or bytes for what is not; ``shipped``: a package puts one there, which is nobody's.

    ``at_boot``: a unit that is enabled when it is first written, so that systemd reads all units once for both.
    """

    path: str
    # Not in the repr: a release of pyinfra that identifies operations by their arguments takes them from there, and a file's text
    # may differ from node to node (docs/decisions/0001-pyinfra-3.10.md).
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

    def differs(self, state: FileState) -> bool:
        """Whether the node's file has another content, mode or owner."""
        return (state.mode, state.owner, state.sha256) != (self.mode, self.owner, self.digest)


# The content arrives on standard input and the file under its final name only when it is whole, with its final mode:
# a run that dies half-way leaves the old file, and a secret is never readable by others.
_PLACE = """
directory=$(dirname "$1"); mkdir -p "$directory"; rm -f "$directory"/.webha.??????
umask 077; new=$(mktemp "$directory/.webha.XXXXXX"); trap 'rm -f "$new"' EXIT
base64 -d > "$new"; chown "$3" "$new"; chmod "$2" "$new"
mv -f "$new" "$1" || {
  case $(lsattr -d "$1" 2>/dev/null | cut -d' ' -f1) in *i*) echo "refused: $1 is immutable: chattr -i $1, then run this again" >&2;; esac; exit 1
}
trap - EXIT
"""


def place(file: File) -> StringCommand:
    """Return the command that puts ``file`` on the node atomically."""
    return shell.script(_PLACE, file.path, file.mode, file.owner, stdin=b64encode(file.raw).decode())


def place_new(file: File) -> StringCommand:
    """Return the same for a file that is somebody's once it is there: whatever has its name stays, a link to nothing too."""
    script = f'if [ -e "$1" ] || [ -L "$1" ]; then cat > /dev/null; exit 0; fi{_PLACE}'
    return shell.script(script, file.path, file.mode, file.owner, stdin=b64encode(file.raw).decode())


_SEND = """
umask 077; rm -f "$1" "$1".??????; new=$(mktemp "$1.XXXXXX"); trap 'rm -f "$new"' EXIT
base64 -d > "$new" || { cat > /dev/null; df -h "$(dirname "$1")" >&2; exit 1; } # all is read, so that this is heard
mv -f "$new" "$1"; trap - EXIT
"""


def send(local: Path, remote: str) -> StringCommand:
    """Return the command that puts a copy of ``local``, a file of any size on the control machine, at ``remote``, for root alone.

    Over standard input, as all of ours: pyinfra's own upload needs an sftp subsystem, and under sudo a second copy in /tmp.
    """
    return shell.script(_SEND, remote, stdin=Encoded(local))


SCRATCH = "/var/tmp"  # noqa: S108 (root's own names there, made by mktemp or from a checksum)
_ROOM = """
what=$1; shift
while [ $# -gt 0 ]; do
  free=$(df -Pk "$1" | awk 'NR == 2 { print $4 }')
  if [ "$free" -lt "$2" ]; then
    echo "refused: $1 has $((free / 1024)) MB free, $what needs $(($2 / 1024)) MB there: free some" >&2; exit 1
  fi
  shift 2
done
"""


def room(needs: Mapping[str, int], what: str) -> StringCommand:
    """Return the command that refuses where a folder has less free than the bytes that ``what`` needs there."""
    return shell.script(_ROOM, what, *(word for path, size in needs.items() for word in (path, str(size // 1024))))


@operation()
def placed(files: Iterable[File]) -> Commands:
    """Own the content, mode and owner of ``files``; directories above them are made when missing.

    Makes systemd read its unit files again where one of those changed.
    Does nothing where all three are right already. Refuses where the node cannot say (or has a directory there), and a file
    of somebody's under that name.
    """
    wanted = list(files)
    states = read_or_refuse(
        Files,
        "cannot read the state of " + ", ".join(file.path for file in wanted),
        paths=tuple(file.path for file in wanted),
    )
    different = [file for file in wanted if file.differs(states[file.path])]
    if not different:
        host.noop("files are as they should be: " + ", ".join(file.path for file in wanted))
        return
    foreign = [f.path for f in different if states[f.path].exists and not (states[f.path].ours or f.shipped)]
    if foreign:
        raise shell.RefusedError(
            f"{', '.join(foreign)} exists, but was not written by pyinfra-webha: move it away first"
        )
    for file in different:
        yield place(file)
    if new := [Path(file.path).name for file in different if file.at_boot and not states[file.path].exists]:
        yield shell.run("systemctl", "--no-reload", "-q", "enable", "--", *new)
    if any(file.path.startswith(f"{UNITS}/") for file in different):
        yield shell.run("systemctl", "daemon-reload")


@operation()
def removed(paths: Iterable[str]) -> Commands:
    """Own that the files ``paths`` of ours are not there. Does nothing where none is; leaves one that does not say that it is ours."""
    asked = all_of(paths)
    states = read_or_refuse(Files, "cannot read the state of " + ", ".join(asked), paths=asked)
    if there := [path for path, one in states.items() if one.exists and one.ours]:
        yield shell.run("rm", "-f", "--", *there)
    else:
        host.noop("none of these is here: " + ", ".join(asked))


@operation()
def packages(names: str | Iterable[str]) -> Commands:
    """Install the Debian packages ``names`` (no recommended ones), with service starts blocked meanwhile.

    Debian starts a daemon the moment its package is installed: corosync as a one-node cluster "debian", MariaDB as
    a primary of its own, Apache on the cluster's port. Also finishes what an
    interrupted dpkg left, and takes away a block that an interrupted run left. Does nothing where all are installed.
    """
    wanted = all_of(names)
    state = read_or_refuse(Packages, "cannot read from dpkg which packages are installed", names=wanted)
    missing = [name for name in wanted if name not in state.installed]
    if not missing and not state.interrupted and not state.start_blocked:
        host.noop("installed: " + " ".join(wanted))
        return
    for together in apt.transactions(missing):
        yield shell.script(apt.INSTALL, *together)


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
    """Own whether the systemd unit ``unit`` runs and starts at boot; None leaves that as it is.

    Reloads systemd's view first where unit files on disk are newer, also those of the units that this one ``starts``. Never restarts a running unit. Fails with the
    unit's own last words when it does not start within ``seconds``. Refuses to start or enable one that somebody masked; with ``wish`` that is left as it is.
    """
    states = host.get_fact(Units, names=(unit, *all_of(starts)))
    if not states:
        raise shell.RefusedError(f"cannot read the state of {unit} from systemd")
    state = next(iter(states.values()))
    if masked(state.enabled) and wish:
        host.noop(f"{unit} is masked by an administrator")
        return
    if masked(state.enabled) and (enabled or running):
        raise shell.RefusedError(
            f"{unit} is masked, so nothing starts it: run systemctl unmask {unit} there, then run this again"
        )
    to_do = []
    if any(one.stale for one in states.values()):
        to_do.append(shell.run("systemctl", "daemon-reload"))
    if enabled is not None and (state.enabled in ("enabled", "static", "enabled-runtime")) != enabled:
        to_do.append(shell.run("systemctl", "--no-reload", "-q", "enable" if enabled else "disable", unit))
        to_do.append(shell.run("systemctl", "daemon-reload"))
    if running is not None and (state.active in ("active", "reloading")) != running:
        verb = "start" if running else "stop"
        change = f'timeout {seconds} systemctl {verb} "$1" || {{ journalctl -q -n 15 --no-pager -o cat -u "$1" >&2; exit 1; }}'
        to_do.append(shell.script(change, unit))
    if not to_do:
        host.noop(f"{unit} is {state.active}, {state.enabled}")
    yield from to_do


@operation()
def daemon(unit: str, program: str) -> Commands:
    """Own that our daemon ``unit`` is enabled and runs our ``program``, its values and its unit file as they are on disk.

    Restarted where it was started with others: it holds nothing that a restart would lose. Does nothing where it runs those.
    """
    state = host.get_fact(Daemon, unit=unit, program=program)
    if state is None or state.configured is None:
        yield shell.refusal(
            f"{unit}: cannot read its state, its unit file or the files of {program}; 'node.pyz digest {program} {unit}' says why"
        )
    elif state.active == "active" and state.enabled == "enabled" and state.running == state.configured:
        host.noop(f"{unit} runs what is on disk")
    else:
        enable = 'systemctl --no-reload -q enable "$1"; systemctl daemon-reload'
        yield shell.script(
            f'{RELOAD_FOR if state.enabled == "enabled" else enable}; systemctl reset-failed "$1" 2>/dev/null || :; '
            'systemctl restart "$1" && sleep 1 && systemctl is-active -q "$1" || '
            '{ journalctl -q -n 15 --no-pager -o cat -u "$1" >&2; exit 1; }',
            unit,
        )


# A folder goes with the last file in it.
_FORGET = f"""
rm -f -- "$@"; systemctl daemon-reload
for path do
  case $path in {UNITS}/*) rm -f "{NOTES}/${{path##*/}}.sha256";; {ARCHIVE}) rm -rf {COMPILED};; esac
done
for folder in {LIBRARY} {VALUES.rpartition("/")[0]}; do [ ! -d "$folder" ] || rmdir --ignore-fail-on-non-empty "$folder"; done
"""


@operation()
def former_removed(known: Iterable[str]) -> Commands:
    """Own that the node has no program and no unit of ours but the ``known`` ones: what another version of us left goes.

    A program stays while a unit of ours that stays runs it: another step brings that one's new unit. Does nothing where there is
    nothing to remove. Units are stopped first.
    """
    written = read_or_refuse(Written, f"cannot read {LIBRARY} and {UNITS}")
    wanted = set(all_of(known))
    units = [path.rpartition("/")[2] for path in written if path.startswith(f"{UNITS}/") and path not in wanted]
    gone = [path for path, users in written.items() if path not in wanted and not set(users) - set(units)]
    if not gone:
        host.noop("no leftovers of another version")
        return
    if units:
        yield shell.script('systemctl -q disable --now "$@" || :', *units)
    yield shell.script(_FORGET, *gone)
