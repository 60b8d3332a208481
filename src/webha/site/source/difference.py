"""Pack only those files of a release that differ from a release which the nodes have."""

import hashlib
import io
import shutil
import stat
import tarfile
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path
from posixpath import dirname
from tempfile import SpooledTemporaryFile

from webha.formats.archive_reader import ContentOpener, iter_members
from webha.formats.errors import ReleaseError
from webha.formats.member import ArchiveMember
from webha.formats.normalized_tar import ArchiveContents, build_tar_info, iter_output_paths
from webha.ground.atomic_file import write_atomically
from webha_node.site import file_list
from webha_node.site.file_list import Entry, FileList
from webha_node.system.disk_space import BLOCK_BYTES

_MAX_SPOOL_BYTES = 64 << 20
_DIRECTORY = Entry(stat.S_IFDIR | 0o755)


def pack_difference(contents: ArchiveContents, without: Iterable[str], base: FileList, path: Path) -> int:
    """Write the difference between ``contents`` and the release with the files ``base`` to ``path``.

    The archive has the release's list of files and its changed files. Return the disk space that they need. Raises
    ReleaseError.
    """
    entries: FileList = {}
    unpacked_bytes = 0
    members = zip(iter_members(contents.path), iter_output_paths(contents, set(without)), strict=True)
    try:
        with write_atomically(path) as temporary_path, tarfile.open(temporary_path, "w:gz", compresslevel=1) as archive:
            for (member, open_content), names in members:
                for name in names:
                    _add_parents(entries, name)
                if member.kind == "file" and names:
                    added = _add_file(archive, member, open_content, names, base)
                    unpacked_bytes += sum(member.size + BLOCK_BYTES for entry in added.values() if entry.content)
                    entries |= added
                else:
                    entry = Entry(stat.S_IFLNK | 0o777, member.target) if member.kind == "link" else _DIRECTORY
                    entries |= dict.fromkeys(names, entry)
            encoded = file_list.encode_list(entries)
            archive.addfile(
                build_tar_info(ArchiveMember("", "file", len(encoded)), file_list.UPLOADED_NAME), io.BytesIO(encoded)
            )
    except OSError as error:
        raise ReleaseError(f"the changed files could not be packed in {path.parent}: {error}") from error
    return unpacked_bytes + BLOCK_BYTES * sum(entry == _DIRECTORY for entry in entries.values())


def _add_parents(entries: FileList, name: str) -> None:
    """Add the directories above ``name``, because an archive need not have members for them."""
    if (parent := dirname(name)) and parent not in entries:
        _add_parents(entries, parent)
        entries[parent] = _DIRECTORY


def _add_file(
    archive: tarfile.TarFile, member: ArchiveMember, open_content: ContentOpener, names: list[str], base: FileList
) -> FileList:
    """Pack a file under those ``names`` at which ``base`` differs. The other names' entries have no checksum."""
    with ExitStack() as stack:
        digest, copy = member.digest, None
        if not digest:  # an archive's member can be read only once
            copy = stack.enter_context(SpooledTemporaryFile(_MAX_SPOOL_BYTES))
            shutil.copyfileobj(open_content(), copy)
            copy.seek(0)
            digest = hashlib.file_digest(copy, "sha256").hexdigest()
        entry = Entry(stat.S_IFREG | (0o755 if member.executable else 0o644), digest)
        changed = [name for name in names if not entry.matches(base.get(name))]
        for name in changed:
            content = copy or stack.enter_context(open_content())
            content.seek(0)
            archive.addfile(build_tar_info(member, name), content)
            archive.members.clear()  # type: ignore[attr-defined]  # tarfile keeps every member it has written
    return {name: entry if name in changed else Entry(entry.mode) for name in names}
