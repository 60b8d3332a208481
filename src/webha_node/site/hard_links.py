"""Build a release on the local disk from hard links to another release, and from archives for what that lacks."""

import os
import stat
import subprocess
import tempfile
from collections.abc import Generator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path

from webha_node.site import file_list, layout, writable
from webha_node.site.file_list import Entry
from webha_node.site.layout import LayoutError
from webha_node.system.hints import TaskHint


def get_local_list_path(root: Path, release: str) -> Path:
    return layout.get_local_dir(root) / f"{release}{file_list.SUFFIX}"


class Donor:
    """A release on the local disk whose files another release may share."""

    def __init__(self, root: Path, release: str | None) -> None:
        self.root = root
        self.entries = file_list.read_list(get_local_list_path(root, release)) if release else {}
        self.directory = layout.get_local_dir(root) / (release or "")
        self.completed_at = Path(f"{self.directory}.json").stat().st_ctime_ns if self.entries else 0
        self.originals = writable.locate_originals(self.directory) if self.entries else {}
        self.replaced_folders = tuple(self.originals)

    def try_link(self, path: str, entry: Entry, target: str) -> bool:
        """Link ``target`` to this release's file at ``path``, if that is the file that ``entry`` describes.

        A file that may have been edited since the release was complete is read to find out.
        """
        if not entry.matches(self.entries.get(path)):
            return False
        if path.startswith(self.replaced_folders):
            folder = next(folder for folder in self.originals if path.startswith(folder))
            path = self.originals[folder] + path.removeprefix(folder)
        source = f"{self.directory}/{path}"
        with suppress(FileNotFoundError, NotADirectoryError):
            status = os.lstat(source)
            is_untouched = status.st_ctime_ns < self.completed_at and status.st_mode == entry.mode
            if is_untouched or file_list.is_intact(source, entry):
                os.link(source, target)
                return True
        return False


def build_tree(
    entries: Mapping[str, Entry], into: Path, donor: Donor, sources: Sequence[Path]
) -> list[tuple[Path, str]]:
    """Create the directories and files of ``entries``, and return the symlinks to create, with their targets.

    A file that the donor lacks is taken from the first of ``sources`` that has it with the right checksum. Each is a
    directory, or an archive that is unpacked only if it is needed. Raises LayoutError or OSError.
    """
    symlinks = []
    with tempfile.TemporaryDirectory(".part", ".unpacked-", into.parent) as scratch:

        @cache
        def open_source(source: Path) -> Path:
            return source if source.is_dir() else _unpack(source, Path(scratch, source.name))

        with preserve_change_detection(donor.root):
            for path, entry in entries.items():
                target = f"{into}/{path}"
                if stat.S_ISDIR(entry.mode):
                    Path(target).mkdir(stat.S_IMODE(entry.mode), exist_ok=True)
                elif stat.S_ISLNK(entry.mode):
                    symlinks.append((Path(target), entry.content))
                elif not donor.try_link(path, entry, target):
                    candidates = (open_source(source) / path for source in sources)
                    if not (found := next((file for file in candidates if file_list.is_intact(file, entry)), None)):
                        raise LayoutError(
                            f"{path} is missing from the release's archives, or has another checksum there: run "
                            f"{TaskHint('site')} again"
                        )
                    found.rename(target)
    return symlinks


def _unpack(archive: Path, into: Path) -> Path:
    into.mkdir()
    command = ("tar", "-x", "-f", str(archive), "-C", str(into), "--strip-components=1", "--no-same-owner", "-p")
    process = subprocess.run(command, capture_output=True, check=False, text=True, errors="replace")
    if process.returncode != 0:
        raise LayoutError(f"{archive} could not be unpacked in {into.parent}: {process.stderr.strip()[:300]}")
    return into


@contextmanager
def preserve_change_detection(root: Path) -> Generator[None]:
    """Keep unchanged releases from looking changed after links to their files were added or removed.

    That renews the files' ctime, which :mod:`webha_node.site.code_repair` compares with that of the release's metadata.
    If this is interrupted, the repair finds the checksums right, and changes nothing.
    """
    searches = {
        metadata: subprocess.Popen(
            ("find", metadata.with_suffix(""), "!", "-type", "d,l", "-cnewer", metadata, "-print", "-quit"),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        for metadata in layout.get_local_dir(root).glob("*.json")
    }
    unchanged = [metadata for metadata, search in searches.items() if not search.communicate()[0]]
    try:
        yield
    finally:
        for metadata in unchanged:
            with suppress(FileNotFoundError):  # its release was removed
                os.utime(metadata)
