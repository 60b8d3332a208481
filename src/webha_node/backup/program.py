"""The backup program on a node: ``node.pyz backup UNIT``.

A timer starts it, or a pyinfra run passes it a request as JSON on standard input. On failure it prints a message to
standard error and exits with status 1.
"""

import json
import sys
from collections.abc import Callable
from contextlib import suppress

from webha_node import files
from webha_node.backup import binlog, drill, gate, record, repository, restoring, watch
from webha_node.backup.repository import BackupError
from webha_node.backup.watch import Values
from webha_node.site.layout import ChangeError

__all__ = ["Values", "main"]


def main(values: Values) -> None:
    """Run the action requested on standard input, or the scheduled backup if there is no input."""
    text = "" if sys.stdin is None or sys.stdin.isatty() else sys.stdin.read()
    request = json.loads(text) if text.strip() else {"do": "attend"}
    try:
        DONE[request.pop("do")](values, **request)
    except (BackupError, ChangeError, OSError, ValueError) as error:
        sys.exit(f"refused: {error}")


def attend(values: Values) -> None:
    """Create a restore point, or stand by while another node does."""
    files.readable_folder(gate.GATE.parent)  # create it early, so that all requests running at the snapshot have passed the gate
    has_brick = (values.gathering.brick / ".glusterfs").is_dir()  # the volume is read from a local brick
    watch.run_on_one_node(values, ("last", "failed"), lambda: watch.make(values, ()), able=has_brick)


def make(values: Values, tags: list[str]) -> None:
    """Create a restore point on this node now and print its ID."""
    with watch.alone(values):
        print(watch.make(values, tuple(tags)))


def begin(values: Values, second: str = "") -> None:
    """Create the repository if it is missing (printing "made"), and add the password ``second``.

    The repository's location and the fingerprint of the second password are recorded on the volume.
    """
    if not repository.exists():
        repository.restic("init", seconds=300)
        print("made")
    if second:
        repository.opened_by(second)
    with suppress(watch.OccupiedError), watch.alone(values, 60):
        record.remember(
            values.folder,
            begun=repository.settings()["RESTIC_REPOSITORY"],
            second=record.fingerprint(second) if second else None,
        )


def look(_: Values) -> None:
    """Print "yes" if this node can see the repository, otherwise "no"."""
    print("yes" if repository.exists() else "no")


def points(values: Values) -> None:
    """Print this cluster's restore points as JSON, oldest first."""
    print(json.dumps([{**vars(point), "when": point.when} for point in repository.points(values.cluster)]))


def restore(values: Values, **options: str) -> None:
    """Restore data from a restore point; see :mod:`webha_node.backup.restoring`."""
    restoring.restore(values, restoring.Wish(**options))
    record.remember(values.folder, begun=repository.settings()["RESTIC_REPOSITORY"])


def drilled(values: Values) -> None:
    """Test the newest restore point on this node now; see :mod:`webha_node.backup.drill`."""
    with watch.alone(values):
        drill.drill(values)


# The actions that timers and pyinfra runs can request with the key "do".
DONE: dict[str, Callable[..., None]] = {
    "attend": attend,
    "make": make,
    "begin": begin,
    "look": look,
    "points": points,
    "restore": restore,
    "logs": binlog.attend,
    "drill": drilled,
    "try": drill.attend,
}
