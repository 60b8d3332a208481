"""The restore points' program: ``node.pyz backup UNIT`` by the timer; JSON on standard input for what a run asks of it.

Ends with 1 and a sentence on standard error where nothing came of it.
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
    """Do what standard input says; with none, what the timer is for."""
    text = "" if sys.stdin is None or sys.stdin.isatty() else sys.stdin.read()
    asked = json.loads(text) if text.strip() else {"do": "attend"}
    try:
        DONE[asked.pop("do")](values, **asked)
    except (BackupError, ChangeError, OSError, ValueError) as error:
        sys.exit(f"refused: {error}")


def attend(values: Values) -> None:
    """Make a point, or stand by."""
    files.readable_folder(gate.GATE.parent)  # now, so that those under way in the moment have come through the gate
    able = (values.gathering.brick / ".glusterfs").is_dir()  # the volume is read where a brick of it lies
    watch.run_on_one_node(values, ("last", "failed"), lambda: watch.make(values, ()), able=able)


def make(values: Values, tags: list[str]) -> None:
    """Make a point here and now; say its id."""
    with watch.alone(values):
        print(watch.make(values, tuple(tags)))


def begin(values: Values, second: str = "") -> None:
    """Make the repository, where there is none, and say so; have the password ``second`` open it too. Both are remembered on the volume."""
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
    """Say whether the repository is seen from here."""
    print("yes" if repository.exists() else "no")


def points(values: Values) -> None:
    """Say the points that are there, as JSON, the oldest first."""
    print(json.dumps([{**vars(one), "when": one.when} for one in repository.points(values.cluster)]))


def restore(values: Values, **how: str) -> None:
    """Bring a point back; see :mod:`webha_node.backup.restoring`."""
    restoring.restore(values, restoring.Wish(**how))
    record.remember(values.folder, begun=repository.settings()["RESTIC_REPOSITORY"])


def drilled(values: Values) -> None:
    """Restore the newest point into a scratch database and folder, here and now; see :mod:`webha_node.backup.drill`."""
    with watch.alone(values):
        drill.drill(values)


# What the timers are for, and what a run asks for.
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
