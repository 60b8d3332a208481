"""Make the uploads equal to the owner's copy, of which the control machine sends only the files that differ."""

import hashlib
import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from webha_node.bricks.listing import open_file
from webha_node.gluster import healing
from webha_node.site import writable
from webha_node.site.transfer import importer, upload_staging
from webha_node.system.progress import ProgressMeter
from webha_node.system.refusal import ChangeError
from webha_node.trees.comparison import Differences
from webha_node.trees.copying import copy_to_volume
from webha_node.trees.digest_cache import DigestCache
from webha_node.trees.paths import TOP, join_path, scan_folder
from webha_node.web.account import find_account

DIGEST_DIR = Path("/var/lib/webha/upload-checksums")
FOLDER_PREFIX = "folder:"
FOLDER, OTHER = "folder", "other"
Listing = dict[str, str]  # each path's SHA-256, FOLDER or OTHER


@dataclass(frozen=True)
class Change:
    """The change of the public or the private files."""

    what: str  # files, private, or FOLDER_PREFIX and a writable folder
    removed: Sequence[str]  # includes the files that the archive replaces
    removed_folders: Sequence[str]  # each one after its subfolders
    archive: str  # on the node
    file_count: int  # in the archive
    checksum: str  # of the owner's copy, for the record of imports
    result: str  # the digest of the listing that must result


def compute_listing_digest(listing: Mapping[str, str]) -> str:
    return hashlib.sha256(json.dumps(sorted(listing.items())).encode()).hexdigest()


def _locate(root: Path, what: str) -> Path:
    if not what.startswith(FOLDER_PREFIX):
        return importer.get_uploads_dir(root, private=what == "private")
    app = importer.detect_current_app(root)
    return root / writable.get_volume_path(app, what.removeprefix(FOLDER_PREFIX), "public")


def list_uploads(root: Path, brick: healing.LocalBrick, what: str) -> Listing:
    """Return the site's public or private files with their checksums. Only those that have changed are read."""
    tree = healing.find_readable_copy(brick, root)
    top = str(_locate(root, what).relative_to(root))
    digests = DigestCache(tree / top, DIGEST_DIR)
    with ProgressMeter("comparing", 0, "files") as meter:

        def walk(folder: str) -> Iterator[tuple[str, str]]:
            subfolders = []
            for entry in scan_folder(tree, join_path(top, folder)):
                path = join_path(folder, entry.name)
                if entry.is_dir(follow_symlinks=False):
                    subfolders.append(path)
                    yield path, FOLDER
                elif not entry.is_file(follow_symlinks=False):
                    yield path, OTHER
                else:
                    with suppress(FileNotFoundError):  # the site may still be open
                        status = entry.stat(follow_symlinks=False)
                        yield path, digests.get_digest(path, status, partial(open_file, entry.path))
                    meter.advance(1)
            for path in subfolders:
                yield from walk(path)

        listing = dict(walk(TOP))
    digests.save()
    return listing


def apply_change(root: Path, brick: healing.LocalBrick, change: Change) -> None:
    """Change the closed site's files, and check the result. Raises ChangeError, LayoutError or OSError."""
    uploads_dir = _locate(root, change.what)
    importer.prepare_uploads_dir(root, private=change.what == "private")
    importer.forget_imports(root, change.what)
    top = str(uploads_dir.relative_to(root))
    removed, folders = ([f"{top}/{path}" for path in paths] for paths in (change.removed, change.removed_folders))
    copy_to_volume(Differences(removed, folders), root, root)
    owner = find_account(root).user
    upload_staging.import_archive(Path(change.archive), change.result, uploads_dir, owner, change.file_count)
    if compute_listing_digest(list_uploads(root, brick, change.what)) != change.result:
        raise ChangeError(
            f"{uploads_dir} differs from the files that were sent. If your copy of them was still changing, wait until "
            "it is complete"
        )
    if not change.what.startswith(FOLDER_PREFIX):
        importer.record_import(root, change.what, change.checksum)
