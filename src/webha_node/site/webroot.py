"""The web server's DocumentRoot: a symlink on the local disk that follows the current release.

For a release on the local disk, it points to a directory of symlinks with one for each entry of the docroot. Each of
those points to the local release or, for files that belong to no release (uploads, settings, the owner's icon or
verification file), to the volume. A file of the release is therefore served without any access to the volume. For code
on the volume, the DocumentRoot points to the docroot itself.

The top-level .htaccess of a local release is linked to an adapted copy (:mod:`webha_node.site.htaccess`).
"""

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from webha_node.site import (
    brick_root,
    closure,
    compressed_roots,
    former_releases,
    htaccess,
    htaccess_syntax,
    layout,
    php_sources,
    skipped_sections,
    writable,
)
from webha_node.system.files import hold_local_lock, read_text_or_empty, write_atomically

LINK_NAME = "www"  # name of the symlink, in the directory of local releases
LINK_DIRS_NAME = ".www"  # next to that symlink; holds one directory of symlinks per release
HTACCESS_COPIES_NAME = ".htaccess-copies"  # next to that symlink; holds one file per release


def get_document_root(root: str | Path = "") -> Path:
    """Return the symlink that is the DocumentRoot of the site in the folder ``root``, by default the first site."""
    return layout.get_local_dir(root) / LINK_NAME


def update_document_root(root: Path) -> None:
    """Point the DocumentRoot and the brick root at the current release.

    Raises LayoutError if that is a local-disk release that this node does not have.
    """
    release = layout.get_current_release(root)
    os.umask(0o022)  # a daemon may have a stricter umask, but the web server must read these files
    link_dirs = layout.get_local_dir(root) / LINK_DIRS_NAME
    link_dirs.mkdir(parents=True, exist_ok=True)
    with hold_local_lock(layout.get_local_dir(root) / ".lock"):
        closure.follow_marker(root)
        target, app = root, None
        if release is not None and release.endswith(layout.LOCAL_SUFFIX):
            target, app = link_dirs / release, layout.detect_app(layout.get_release_dir(root, release))
            with suppress(layout.LayoutError):  # a deploy or update reports this, and the site must still be served
                writable.link_folders(root, release)
            targets = dict(list_link_targets(root, release))
            targets[php_sources.LINK_NAME] = php_sources.ensure_markers(root, release)
            _sync_symlinks(target, _adapt_htaccess(root, release, targets))
        compressed_roots.withdraw_outdated_copies(get_document_root(root), target)
        if not get_document_root(root).is_symlink() or get_document_root(root).readlink() != target:
            layout.replace_symlink(get_document_root(root), str(target))
        former_releases.link_names(root)
        brick_root.update_brick_root(root, get_document_root(root), app)
        for link_dir in link_dirs.iterdir():
            if link_dir != target:
                _remove_link_directory(link_dir, target)
                (layout.get_local_dir(root) / HTACCESS_COPIES_NAME / link_dir.name).unlink(missing_ok=True)
                php_sources.remove_markers(root, link_dir.name)


def list_link_targets(root: Path, release: str) -> Iterator[tuple[str, Path]]:
    """Yield the name and location of each top-level entry that is served.

    The owner's files come last, so they override the release's files of the same name.
    """
    app, served_dir = layout.detect_app_and_served_dir(layout.get_release_dir(root, release))
    for name in layout.list_served_names(root, release):
        yield name, served_dir / name
    for entry in root.iterdir():
        is_release_link = entry.is_symlink() and str(entry.readlink()).startswith(f"{layout.CURRENT_LINK}/")
        if entry.name == app.shared or not (is_release_link or entry.name.startswith(".webha")):
            yield entry.name, entry


def _adapt_htaccess(root: Path, release: str, targets: dict[str, Path]) -> dict[str, Path]:
    """Return ``targets`` with the adapted copy of the top-level .htaccess in its place, or without it."""
    app, served_dir = layout.detect_app_and_served_dir(layout.get_release_dir(root, release))
    if path := targets.get(htaccess.FILE_NAME):
        release_dir = layout.get_release_dir(root, release).resolve()
        if path.is_symlink() and not path.resolve().is_relative_to(release_dir):
            return targets  # the site may choose where it leads, so only Apache reads it
    others = {name: path for name, path in targets.items() if name != htaccess.FILE_NAME}
    # New code with such mistakes is refused. In a release that has them, a denial must apply without closing the site.
    original = htaccess_syntax.correct_guards(htaccess_syntax.convert_to_utf8(read_text_or_empty(path))) if path else ""
    template = read_text_or_empty(served_dir / htaccess.DRUPAL_TEMPLATE)
    text = htaccess.adapt_top_level_file(original + skipped_sections.build_denials(original, targets), template, app)
    if text is None:
        return others
    copy = layout.get_local_dir(root) / HTACCESS_COPIES_NAME / release
    if read_text_or_empty(copy) != text:
        copy.parent.mkdir(exist_ok=True)
        write_atomically(copy, text)
    return others | {htaccess.FILE_NAME: copy}


def _sync_symlinks(folder: Path, targets: dict[str, Path]) -> None:
    folder.mkdir(exist_ok=True)
    for name, target in targets.items():
        path = folder / name
        if not _is_unmanaged(path) and (not path.is_symlink() or path.readlink() != target):
            layout.replace_symlink(path, str(target))
    for path in folder.iterdir():
        if path.name not in targets and not _is_unmanaged(path):
            path.unlink()


def _is_unmanaged(path: Path) -> bool:
    """Return True if the path is a real file or directory that was put among the symlinks.

    The status task reports such files.
    """
    return not path.is_symlink() and path.exists()


def _remove_link_directory(folder: Path, successor: Path) -> None:
    """Remove a previous release's directory of symlinks.

    Unmanaged files are moved to its successor if possible, and otherwise stay.
    """
    for path in folder.iterdir():
        if not _is_unmanaged(path):
            path.unlink()
        elif successor.parent == folder.parent and not os.path.lexists(successor / path.name):
            path.rename(successor / path.name)
    with suppress(OSError):  # not empty
        folder.rmdir()
