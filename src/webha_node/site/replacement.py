"""The marker that keeps a site closed on all nodes until a restore, a copy or an import has succeeded.

It is stored on the volume, so it outlasts a failover and a reboot.
"""

import json
from collections.abc import Generator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from pathlib import Path

from webha_node.site.application import block_pages_during_restore
from webha_node.site.state_folders import REPLACEMENT_MARKER
from webha_node.system import files

IMPORT = "import"


@dataclass(frozen=True)
class Replacement:
    """A restore, a copy or an import that has begun to replace a site's data."""

    kind: str = "restore or copy"
    part: str = "all"  # or database, files; an import names each of its parts
    command: str = "the same command again"  # the command that finishes it
    saved_point: str = ""  # the restore point with the site's last complete state

    @property
    def cause(self) -> str:
        article = "an" if self.kind == IMPORT else "a"
        return f"{article} {self.kind} is running or was interrupted, so the site answers 503"

    @property
    def remedy(self) -> str:
        """The command that finishes it. An import may have been a mistake, so its way back is named too."""
        can_undo = self.kind == IMPORT and self.saved_point
        return self.command + (f" or undo it by restoring the point {self.saved_point}" if can_undo else "")

    def describe(self) -> str:
        return f"{self.cause}. To finish it, run {self.remedy}"


def parse_marker(text: str) -> Replacement | None:
    """Return the unfinished replacement that the marker's text describes, or None if the text is empty."""
    if not text:
        return None
    try:
        return Replacement(**json.loads(text))
    except (ValueError, TypeError):  # any content closes the site
        return Replacement()


def read_marker(root: Path) -> Replacement | None:
    return parse_marker(files.read_text_or_empty(root / REPLACEMENT_MARKER))


def clear_marker(root: Path) -> None:
    if read_marker(root):
        files.write_atomically(root / REPLACEMENT_MARKER, "")


def write_marker(root: Path, replacement: Replacement) -> None:
    marker = root / REPLACEMENT_MARKER
    if not marker.parent.is_dir():
        files.ensure_readable_directory(marker.parent)
    files.write_atomically(marker, json.dumps(asdict(replacement)))


@contextmanager
def close_site(root: Path, replacement: Replacement) -> Generator[None]:
    """Make the site answer 503 during the block, and also afterwards unless the block succeeds."""
    write_marker(root, replacement)
    # Settings files from before the marker existed know only this node's flag.
    with block_pages_during_restore(root, until_success=True):
        yield
    clear_marker(root)
