"""Folders besides the uploads that the site writes to, such as ``wp-content/cache``.

Each is stored on the volume, and a symlink in the release leads there. The folders are listed in a file that the Apache
step writes together with their access rules, so a folder never becomes writable before it is protected. The symlinks
are not part of a release's archive, because the list may change while the release runs.
"""

import json
import os
import pwd
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote, unquote
from uuid import uuid4

from webha_node.site import layout
from webha_node.site.apps import App
from webha_node.site.layout import BUNDLED_SHARED_DIR, LayoutError
from webha_node.site.state_folders import STATE_DIR
from webha_node.system.hints import TaskHint
from webha_node.system.sites import get_site_path
from webha_node.web.account import find_account

CONFIG_PATH = Path("/etc/webha/writable-folders.json")
KINDS = ("public", "private", "cache", "backups")
SERVED_KINDS, BACKED_UP_KINDS = ("public", "cache"), ("public", "private")
BACKED_UP_DIR = ".webha-writable"  # in the application's shared directory
# In a release: one directory for each symlink. It holds what the symlink has replaced, if anything.
RECORDS_DIR = f"{BUNDLED_SHARED_DIR}/.writable"
_DISCARDED_DIR = f"{STATE_DIR}/discarded"
_ORIGINAL = "original"


def read_folders(root: Path) -> dict[str, str]:
    """Return the kind of each folder, by its path relative to the served directory."""
    try:
        return dict(json.loads(get_site_path(CONFIG_PATH, root).read_text())["folders"])
    except FileNotFoundError:
        return {}


def get_volume_path(app: App, folder: str, kind: str) -> str:
    """Return where a folder is stored, relative to the top of the volume."""
    parent = f"{app.shared}/{BACKED_UP_DIR}" if kind in BACKED_UP_KINDS else f"{STATE_DIR}/writable"
    return f"{parent}/{folder.replace('../', '_project/')}"


def create_folders(root: Path, release: str) -> None:
    """Create the missing folders on the volume, and link the release to them. Only one node may do this at a time.

    A new folder starts with the files that the release has in its place. So does an empty one that is backed up,
    when a release first brings such files. Raises LayoutError or OSError.
    """
    release_dir = layout.get_release_dir(root, release)
    app, served_dir = layout.detect_app_and_served_dir(release_dir)
    owner = find_account(root).user
    for folder, kind in read_folders(root).items():
        link, target = _locate_link(release_dir, served_dir, folder), root / get_volume_path(app, folder, kind)
        record_dir = _get_record_dir(release_dir, folder)
        source = record_dir / _ORIGINAL if record_dir.is_dir() else link
        former_targets = [root / get_volume_path(app, folder, other_kind) for other_kind in KINDS]
        for path in dict.fromkeys(former_targets):
            _reclaim_parents(path, folder)
        _create_parents(target)
        if not target.is_dir() and (former_target := next(filter(Path.is_dir, former_targets), None)):
            former_target.rename(target)
        brings_files = kind in BACKED_UP_KINDS and source == link and source.is_dir()
        if not target.is_dir() or (brings_files and not any(target.iterdir())):
            _copy_for_site(source, target, owner)
        elif target.lstat().st_uid == 0 and not target.is_symlink():  # it was the parent of a narrower folder
            shutil.chown(target, owner, owner)
            target.chmod(0o2775)
    link_folders(root, release)


def remove_cache_folders(root: Path, app: App) -> None:
    """Move the folders of the kind ``cache`` away, after the site's data was replaced.

    :func:`create_folders` follows, and :func:`delete_discarded_folders` once visitors no longer wait.
    """
    for folder, kind in read_folders(root).items():
        path = root / get_volume_path(app, folder, kind)
        _reclaim_parents(path, folder)
        if kind == "cache" and path.is_dir():
            (root / _DISCARDED_DIR).mkdir(mode=0o700, exist_ok=True)
            path.rename(root / _DISCARDED_DIR / uuid4().hex)


def delete_discarded_folders(root: Path) -> None:
    _remove_tree(root / _DISCARDED_DIR)


def link_folders(root: Path, release: str) -> None:
    """Make the release's symlinks match the list. A folder that the volume lacks so far gets none.

    This accesses the volume only if something is missing. Raises LayoutError or OSError.
    """
    release_dir, folders = layout.get_release_dir(root, release), read_folders(root)
    app, served_dir = layout.detect_app_and_served_dir(release_dir)
    for folder in set(list_linked_folders(release_dir)) - folders.keys():
        link, record_dir = _locate_link(release_dir, served_dir, folder), _get_record_dir(release_dir, folder)
        if link.is_symlink():
            link.unlink()
        if os.path.lexists(record_dir / _ORIGINAL):
            (record_dir / _ORIGINAL).rename(link)
        record_dir.rmdir()
    for folder, kind in folders.items():
        link, target = _locate_link(release_dir, served_dir, folder), root / get_volume_path(app, folder, kind)
        record_dir = _get_record_dir(release_dir, folder)
        if (record_dir.is_dir() and link.is_symlink() and link.readlink() == target) or not target.is_dir():
            continue
        (release_dir / BUNDLED_SHARED_DIR).mkdir(mode=0o700, exist_ok=True)
        is_original = not record_dir.is_dir() if link.is_symlink() else link.is_dir()
        record_dir.mkdir(parents=True, exist_ok=True)
        if is_original:
            link.rename(record_dir / _ORIGINAL)
        _create_parents(link)
        layout.replace_symlink(link, str(target))
        if (stamp := layout.get_working_copy_stamp(root)).exists():  # an editable site's copy needs the link too
            stamp.unlink(missing_ok=True)


def list_linked_folders(release_dir: Path) -> Iterator[str]:
    """Yield the folders for which the release has a symlink."""
    return (unquote(record_dir.name) for record_dir in (release_dir / RECORDS_DIR).glob("*"))


def locate_originals(release_dir: Path) -> dict[str, str]:
    """Return where the release's own content of each linked folder is kept. All paths are relative, and end in /."""
    _, served_dir = layout.detect_app_and_served_dir(release_dir)
    return {
        f"{os.path.relpath(served_dir / folder, release_dir)}/": f"{_get_record_dir(Path(), folder) / _ORIGINAL}/"
        for folder in list_linked_folders(release_dir)
    }


def _get_record_dir(release_dir: Path, folder: str) -> Path:
    return release_dir / RECORDS_DIR / quote(folder, safe="")


def _locate_link(release_dir: Path, served_dir: Path, folder: str) -> Path:
    """Return the path of a folder's symlink. Raises LayoutError if the release has no place for it."""
    link = Path(os.path.normpath(served_dir / folder))
    is_inside = link.parent.resolve().is_relative_to(release_dir.resolve()) and not served_dir.is_relative_to(link)
    if not is_inside or link.is_file():
        raise LayoutError(
            f"writable_folders has {folder}, which is {'a file' if is_inside else 'not a folder inside the project'} "
            f"in the site's release {release_dir.name}: correct the setting, then run {TaskHint('deploy')}"
        )
    return link


def _remove_tree(path: Path) -> None:
    subprocess.run(["rm", "-rf", "--", path], check=False, capture_output=True)  # rmtree fails on a very deep tree


def _reclaim_parents(path: Path, folder: str) -> None:
    """Give root the parents of ``folder``, which is stored at ``path``, and remove the site's links on the way.

    The site owns them if the setting once had a wider folder. Working from the top leaves it nothing to swap.
    """
    for child in reversed([path, *path.parents][: folder.count("/")]):
        if not child.parent.is_dir():
            return
        if was_writable := child.parent.stat().st_uid != 0:
            os.chown(child.parent, 0, 0)
            child.parent.chmod(0o755)
        if child.is_symlink() and (was_writable or child.lstat().st_uid != 0):
            child.unlink()


def _choose_owner(path: Path, site_uid: int) -> int:
    """Return the site's user ID, or for a link that of its target, as Apache's SymLinksIfOwnerMatch requires.

    A link that the site could redirect stays the site's: a relative one, or one that leads through its folders.
    """
    if not (path.is_symlink() and path.readlink().is_absolute() and path.exists()):
        return site_uid
    is_redirectable = any(parent.stat().st_uid == site_uid for parent in path.readlink().parents)
    return site_uid if is_redirectable else path.stat().st_uid


def _create_parents(path: Path) -> None:
    """Create the missing parents of ``path`` so that the web server can enter them, whatever the umask."""
    for parent in reversed([parent for parent in path.parents if not parent.is_dir()]):
        parent.mkdir()
        parent.chmod(0o755)


def _copy_for_site(source: Path, target: Path, owner: str) -> None:
    """Create ``target`` with a copy of the files in ``source``, if that exists. It appears only when it is complete."""
    staging_dir = target.with_name(f".{target.name}.part")
    _remove_tree(staging_dir)
    if source.is_dir():
        shutil.copytree(source, staging_dir, symlinks=True)
    else:
        staging_dir.mkdir()
    account = pwd.getpwnam(owner)
    for path in sorted([staging_dir, *staging_dir.rglob("*")], reverse=True):  # a folder comes after its content
        os.lchown(path, _choose_owner(path, account.pw_uid), account.pw_gid)
    staging_dir.chmod(0o2775)
    staging_dir.rename(target)
