"""A file that stands for a folder on the control machine, so that it is read like an archive without being packed.

It lists the folder's entries with their checksums, so its own checksum identifies the content. A symlink next to it
leads to the folder.
"""

import json
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Any

from webha.formats.member import ArchiveMember
from webha.ground.atomic_file import write_atomically
from webha.ground.cache_dir import remove_old_files

MAGIC = b"\0whl"
TOP_DIR = "project/"


def write_folder_list(folder: Path, members: Iterable[ArchiveMember], cache: Path) -> Path:
    """Write the list of ``folder`` into ``cache``, and return its path. The members' names start with ``TOP_DIR``."""
    remove_old_files(cache, "project-*", days=7)
    content = MAGIC + json.dumps([list(vars(member).values()) for member in members]).encode()
    path = cache / f"project-{sha256(content).hexdigest()[:16]}.list"
    with write_atomically(path) as temporary_path:
        temporary_path.write_bytes(content)
    path.with_suffix(".folder").unlink(missing_ok=True)
    path.with_suffix(".folder").symlink_to(folder.resolve())
    return path


def get_folder(path: Path) -> Path:
    return path.with_suffix(".folder").readlink()


def iter_folder_members(path: Path) -> Iterator[tuple[ArchiveMember, Callable[[], Any]]]:
    """Yield each entry of the listed folder, with a function that opens its content."""
    folder = get_folder(path)
    for fields in json.loads(path.read_bytes().removeprefix(MAGIC)):
        member = ArchiveMember(*fields)
        yield member, partial(open, f"{folder}/{member.name.removeprefix(TOP_DIR)}", "rb")
