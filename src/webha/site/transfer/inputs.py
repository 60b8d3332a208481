"""Input files of a site import, which are checked on the control machine before they are sent."""

import os
from dataclasses import dataclass, field
from pathlib import Path

from webha.site.source.archive import ReleaseError
from webha_node.system.hints import OptionHint


@dataclass(frozen=True)
class ImportFile:
    """A user-supplied file that is ready to be sent to a node.

    ``checksum`` is that of the original file. ``unpacked`` is the number of bytes of SQL that it contains, and
    ``tables`` has the names of the tables that it creates.
    """

    path: Path
    checksum: str
    unpacked: int = field(default=0, kw_only=True)
    tables: frozenset[str] = field(default=frozenset(), kw_only=True, repr=False)


def expand_path(path: object) -> Path:
    return Path(os.path.expanduser(str(path)))  # noqa: PTH111 (Path raises an error for an unknown user)


def parse_import_paths(*paths: str | None) -> tuple[Path | None, ...]:
    """Return the paths of the files to import, with None for unset ones. Raises ReleaseError if all are unset."""
    if not any(paths):
        raise ReleaseError(
            f"no dump or archive was given; say what to import: {OptionHint('database', 'DUMP')}, "
            f"{OptionHint('files', 'ARCHIVE')}, or both"
        )
    return tuple(expand_path(path) if path else None for path in paths)
