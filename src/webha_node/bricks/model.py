"""The settings and values that the checks of the bricks share."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from webha_node.gluster import heal_report
from webha_node.gluster.docroot import GLUSTERD_VOLUMES_DIR
from webha_node.gluster.verification import BRICK_STATE_DIR

EXCHANGE_DIR_NAME = ".webha-bricks"  # at the top of the volume
KEPT_DIR = f"{BRICK_STATE_DIR}/kept"  # in a brick; it has the copies that repairs have replaced
FILE, FOLDER, LINK, SPECIAL, MISSING = "file", "folder", "link", "special file", "missing"


@dataclass(frozen=True)
class Values:
    """This node's name, the volume's name, the brick's directory and the volume's mount point."""

    name: str
    volume: str
    brick: str
    root: str

    @property
    def exchange_dir(self) -> Path:
        return Path(self.root, EXCHANGE_DIR_NAME)

    @property
    def local_exchange_dir(self) -> Path:
        """The brick's copy of that folder. Reading it needs no network, and cannot hang."""
        return Path(self.brick, EXCHANGE_DIR_NAME)

    def get_kept_dir(self, label: str) -> Path:
        """Return the brick's folder for the copies that the repair ``label`` replaces."""
        return Path(self.brick, KEPT_DIR, Path(label).name)

    def read_brick_nodes(self) -> dict[str, str]:
        """Return the node of each brick ID. Raises OSError."""
        return heal_report.read_brick_nodes(GLUSTERD_VOLUMES_DIR / self.volume)


class Copy(NamedTuple):
    """One brick's entry at a path, with Gluster's notes about the other bricks."""

    kind: str = MISSING
    size: int = 0
    gfid: str = ""  # Gluster's ID of the file
    mtime_ns: int = 0
    content: str = ""  # a link's target, or a file's checksum if it was read
    stale_names: Sequence[str] = ()  # the nodes that have missed a change of the folders above
    stale_contents: Sequence[str] = ()  # the nodes that have missed a write to the file
    is_dirty: bool = False  # a write to the file has not finished
    is_folder_dirty: bool = False  # a change of its folder has not finished

    @property
    def version(self) -> tuple[str, int, str, str]:
        """The part that must be equal on all bricks."""
        return self.kind, self.size, self.gfid, self.content

    @property
    def stamp(self) -> tuple[str, int, str, int]:
        """The part that shows a change on one brick, without reading the file."""
        return self.kind, self.size, self.gfid, self.mtime_ns


CopyByNode = Mapping[str, Copy]
