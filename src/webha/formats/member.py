"""One entry of an archive or of a listed folder."""

from dataclasses import dataclass
from typing import Literal

MemberKind = Literal["file", "folder", "link", "same", "other"]


@dataclass(frozen=True)
class ArchiveMember:
    """One entry of an archive.

    ``target`` is the target of a symlink (kind ``link``), or the earlier member that a hard link (kind ``same``) refers
    to.
    """

    name: str
    kind: MemberKind
    size: int = 0
    executable: bool = False
    target: str = ""
    digest: str = ""  # a file's SHA-256, if it is known without reading the file
