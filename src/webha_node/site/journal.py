"""The journal of the latest release change, stored on the volume for later runs and other nodes."""

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from webha_node.site.layout import RELEASES_DIR, LayoutError
from webha_node.system.files import write_atomically

FILE_NAME = "journal.json"
REASON_REQUESTED = "asked for"
# The phases in which a change still has to be finished or reverted.
UNFINISHED_PHASES = ("adopting", "begun", "switched", "updating", "opening", "reopening")


@dataclass(frozen=True)
class Journal:
    """The latest release change: its old and new release, and how far it got.

    ``phase`` is one of:

    - ``adopting``: the code at the top of the volume is being moved into a release.
    - ``begun``: the change has started, and the site is closed or about to be, if that is needed.
    - ``switched``: the new code is running.
    - ``updating``: the database is being changed.
    - ``opening``: the change succeeded, and the site is being opened to visitors.
    - ``reopening``: the change was reverted, and the site is being opened to visitors.
    - ``done``: the change is complete.
    - ``returned``: the change was reverted, and everything is as before.
    """

    old: str
    new: str
    phase: str
    schema: bool  # true if the change updates the database
    closed: bool  # true if this change put the site into maintenance mode
    why: str = ""  # reason for reverting the change
    commands_due: bool = False  # the commands that follow the change have not all succeeded yet
    # A number for each release that has run. Those with the same number run on the same schema of the database.
    schemas: Mapping[str, int] = field(default_factory=dict)
    earlier: str = ""  # the target of a rollback before this change, and again if this change is reverted

    @property
    def is_unfinished(self) -> bool:
        """True if the change was neither completed nor fully reverted."""
        return self.phase in UNFINISHED_PHASES


def get_rollback_target(entry: Mapping[str, Any]) -> str:
    """Return the release that ran before the current one, unless that is unknown or a rollback has just left it."""
    key = {"done": "old", "returned": "earlier"}.get(entry.get("phase", ""), "")
    return "" if entry.get("why") == REASON_REQUESTED else str(entry.get(key, ""))


def read_entry(root: Path) -> Journal | None:
    """Return the journal entry, or None if there is none; raise LayoutError if it is unreadable."""
    path = root / RELEASES_DIR / FILE_NAME
    try:
        return Journal(**json.loads(path.read_text()))
    except FileNotFoundError:
        return None
    except (OSError, ValueError, TypeError) as error:
        raise LayoutError(f"cannot read {path} ({error}): check the site, then move that file away") from error


def write_entry(root: Path, entry: Journal) -> None:
    """Write the journal entry, replacing the previous one."""
    write_atomically(root / RELEASES_DIR / FILE_NAME, json.dumps(asdict(entry)))
