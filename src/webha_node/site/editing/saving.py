"""Save an editable site's working copy as its next release."""

import hashlib
import json
import math
import shutil
import signal
import stat
from collections.abc import Generator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from posixpath import join
from typing import NoReturn

from webha_node.site import change, layout, local_releases, php_sources, release_store, versions, web_server, webroot
from webha_node.site.apps import WORDPRESS
from webha_node.site.components import list_checksums
from webha_node.site.editing import record
from webha_node.site.editing.working_copy import WorkingCopy
from webha_node.site.file_list import FileList
from webha_node.site.release_lock import lock_releases
from webha_node.site.replacement import read_marker
from webha_node.system.refusal import ChangeError

_SNAPSHOT_DIR = ".working-snapshot"  # beside the working copy
_LOCK_SECONDS = 15  # an update that holds the lock may be waiting for a page, and so for this process
_RULE_SECONDS = 10


def save_changes(root: Path, working_copy: WorkingCopy, base: str) -> str:
    """Make the changes to the release ``base`` the current release, and return its name, or ``base`` without any.

    Raises ChangeError, LayoutError or OSError, and the current release then stays.
    """
    old, docroot = local_releases.read_entries(root, base), record.find_docroot(root, base)
    snapshot = layout.get_local_dir(root) / _SNAPSHOT_DIR
    shutil.rmtree(snapshot, ignore_errors=True)
    snapshot.mkdir(mode=0o700)
    try:
        new, copied = working_copy.take_snapshot(base, old, snapshot)
        if list_checksums(new) == list_checksums(old):
            return base
        digest = hashlib.sha256(json.dumps([base, list_checksums(new)]).encode()).hexdigest()
        version = _read_version(new, docroot, [snapshot, layout.get_release_dir(root, base)])
        release = f"{version}-{digest[:8]}{layout.LOCAL_SUFFIX}"
        metadata = {"id": release, "archive": "wp-admin", "checksum": f"sha256:{digest}", "version": version}
        with lock_releases(root, _LOCK_SECONDS):
            if layout.get_current_release(root) != base or change.is_unfinished(root) or read_marker(root):
                raise ChangeError("a webha command is replacing this site's code or data")
            record.write_edits(root, release, record.add_changes(record.read_edits(root, base), old, new, docroot))
            # Each release gets its own links to the volume.
            entries = {path: entry for path, entry in new.items() if not entry.content.startswith("/")}
            fill = partial(_fill_release, root, entries, copied, base)
            # A new full archive would keep the administrator waiting.
            release_store.build_release(
                root, release, metadata | {"app": WORDPRESS.name}, base, fill, max_share=math.inf
            )
            change.switch_without_checks(root, base, release)
            # PHP runs in the working copy, so neither its caches nor Apache's have to be emptied.
            web_server.record_served_release(root)
            webroot.update_document_root(root)
        return release
    finally:
        shutil.rmtree(snapshot, ignore_errors=True)


def _read_version(entries: FileList, docroot: str, folders: list[Path]) -> str:
    """Return WordPress's version from the first of ``folders`` that has its file. Raises ChangeError."""
    for name in ("index.php", "wp-settings.php", WORDPRESS.sign):
        if not ((entry := entries.get(join(docroot, name))) and stat.S_ISREG(entry.mode)):
            raise ChangeError(f"WordPress's {name} is missing")
    path = next(path for folder in folders if (path := folder / docroot / WORDPRESS.sign).exists())
    with path.open(encoding="utf-8", errors="replace") as file:
        if version := versions.parse_version(file.read(versions.HEADER_BYTES), WORDPRESS, is_core=True):
            return version
    raise ChangeError(f"{WORDPRESS.sign} names no version")


def _fill_release(root: Path, entries: FileList, copied: set[str], base: str, folder: Path) -> FileList:
    """Make the snapshot, which has the files ``copied``, the release's folder, and add the other entries."""
    (layout.get_local_dir(root) / _SNAPSHOT_DIR).replace(folder)
    release_store.build_from_base(root, {path: entries[path] for path in entries if path not in copied}, base, folder)
    folder.chmod(0o755)
    with _limit_rule_time():  # each node's docroot keeper will evaluate the same patterns
        list(php_sources.find_sources(folder))
    return entries


@contextmanager
def _limit_rule_time() -> Generator[None]:
    def give_up(*_: object) -> NoReturn:
        raise ChangeError(f"checking the rules in its .htaccess files takes more than {_RULE_SECONDS} s")

    signal.signal(signal.SIGALRM, give_up)
    signal.alarm(_RULE_SECONDS)
    try:
        yield
    finally:
        signal.alarm(0)


def prune_releases(root: Path, keep: int) -> None:
    """Remove all but the current release, the previous one, and the ``keep`` newest others."""
    with lock_releases(root, _LOCK_SECONDS):
        paths = (root / layout.RELEASES_DIR).glob(f"*{layout.LOCAL_SUFFIX}.json")
        newest = [path.stem for path in sorted(paths, key=lambda path: -path.stat().st_mtime)]
        others = [name for name in newest if name != layout.get_current_release(root)]
        for release in () if change.is_unfinished(root) else others[max(keep, 1) :]:
            release_store.remove_release(root, release)
