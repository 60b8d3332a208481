"""Shared paths, and the description of the files and units that a layer installs on a node.

The description has three users: the layer's task installs it, the status task checks it, and a reset removes it.
"""

from dataclasses import dataclass

from webha_node import values

MANAGED_HEADER = "Written by pyinfra-webha"  # appears in the first lines of every managed file
PROGRAM_DIR = "/usr/local/lib/webha"
NODE_ARCHIVE = values.NODE_ARCHIVE
NODE_VALUES_FILE = str(values.NODE_CONFIG_PATH)
UNIT_DIR = "/etc/systemd/system"
RUNTIME_DIR = "/run/webha"  # holds each daemon's start-up digest and its last message
SCRATCH_DIR = "/var/tmp"  # noqa: S108  # only for names from mktemp
UPLOAD_DIR = f"{RUNTIME_DIR}/uploads"  # a link to a directory in SCRATCH_DIR that only root can enter
EDITOR_UNIT_PREFIX = "webha-editor-"  # the name of an editable site follows


@dataclass(frozen=True)
class Component:
    """A group of managed files and systemd units that are installed and removed together."""

    name: str
    files: tuple[str, ...] = ()  # paths; a directory stands for everything in it
    units: tuple[str, ...] = ()  # managed units that are enabled, in the order in which they are stopped
    companions: tuple[str, ...] = ()  # unit files that are started by ``units``
    stop: str = ":"  # shell commands that run before anything is removed
    folders: tuple[str, ...] = ()  # directories of packages or systemd, removed once they are empty

    @property
    def paths(self) -> tuple[str, ...]:
        """All managed paths: unit files, other files, and the start-up digests of the daemons."""
        return (
            *(f"{UNIT_DIR}/{unit}" for unit in (*self.units, *self.companions)),
            *self.files,
            *(f"{RUNTIME_DIR}/{unit}.sha256" for unit in self.units),
        )

    @property
    def stop_script(self) -> str:
        """The shell commands that disable the units and stop everything the component runs."""
        return f"systemctl -q disable --now {' '.join(self.units)} || :; {self.stop}" if self.units else self.stop


def build_program_command(name: str, unit: str = "") -> str:
    """Return the command line that runs the node program ``name``.

    With ``unit``, the program records a digest of the files that it was started with.
    """
    return f"/usr/bin/python3 -Iu {NODE_ARCHIVE} {name} {unit}".rstrip()


def build_archive_check(archive: str = NODE_ARCHIVE) -> str:
    """Return shell code that fails if the archive is blank, which Python would run as a script that succeeds."""
    return f'grep -qsa "[a-z]" {archive} || {{ echo "{archive} is empty or missing: deploy again" >&2; exit 78; }}'


def get_drop_in_path(unit: str) -> str:
    """Return the path of the managed systemd drop-in for one of Debian's units."""
    return f"{UNIT_DIR}/{unit}.d/webha.conf"
