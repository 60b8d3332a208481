"""The brick root: a twin of the DocumentRoot whose public writable folders lead to this node's brick (decision 0049).

Apache reads uploads there, under the same rules, without asking another node. All other entries lead back to the
DocumentRoot, and the .htaccess files above the writable folders are adapted copies.
"""

import hashlib
import os
import shutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path, PurePosixPath

from webha_node import values
from webha_node.site import brick_rules, htaccess, layout, writable
from webha_node.site.apps import App
from webha_node.system.files import write_atomically
from webha_node.system.sites import get_further_name, get_site_root

BRICK_ROOT_SUFFIX = "-brick"  # follows the path of the DocumentRoot
MOUNT_REASON_FILE = ".webha-mount-reason"  # if it exists, it names the rule that makes Apache use the mount
RELATIVE_RULE_FILE = ".webha-relative-rule"  # the same, but only for folders that inherit the top-level rules
MOUNT_REASON_COMMENT = "# Uploads are read through the mount, because "  # the same for apache_rules, in a virtual host
APACHE_DIR = Path("/etc/apache2")
_VERSIONS_DIR = ".brick-roots"
_TOP_LEVEL_FILE = PurePosixPath(htaccess.FILE_NAME)

Entries = Mapping[PurePosixPath, Path | str]  # a symlink's target, or a file's text


def get_brick_root(document_root: Path) -> Path:
    return Path(f"{document_root}{BRICK_ROOT_SUFFIX}")


def update_brick_root(root: Path, document_root: Path, app: App | None) -> None:
    """Make the brick root match the DocumentRoot. ``app`` is None if the site's code is on the volume.

    If that fails, the brick root is removed, so that Apache uses the mount rather than outdated rules.
    """
    try:
        _replace_entries(get_brick_root(document_root), _plan_entries(root, document_root, app))
    except (OSError, values.ValuesError):
        get_brick_root(document_root).unlink(missing_ok=True)


def read_brick_path() -> Path:
    return Path(values.read_section("docroot-keeper")["brick"])


def _plan_entries(root: Path, document_root: Path, app: App | None) -> Entries:
    if app is None:  # a copy of a .htaccess on the volume would miss the latest edit
        return {PurePosixPath(MOUNT_REASON_FILE): "the site's code is on the volume until its next update\n"}
    served = [folder for folder, kind in writable.read_folders(root).items() if kind in writable.SERVED_KINDS]
    uploads_link = app.uploads_url if app.uploads_url in app.links else app.shared
    folders = {PurePosixPath(folder) for folder in (uploads_link, *served) if not folder.startswith("../")}
    parents = {parent for folder in folders for parent in folder.parents if (document_root / parent).is_dir()}
    volume, brick = root.resolve(), get_site_root(read_brick_path(), get_further_name(root))
    links, texts = {}, {}
    for path in {parent / entry.name for parent in parents for entry in (document_root / parent).iterdir()} - parents:
        source = document_root / path
        if path.name == htaccess.FILE_NAME:
            if not source.resolve().is_relative_to(document_root.parent.resolve()) or (
                path.parent.name and source.is_symlink()
            ):
                # Root must not copy a file that the site can choose or change.
                return {PurePosixPath(MOUNT_REASON_FILE): f"{path} is a link, or is stored on the volume\n"}
            texts[path] = source.read_text(encoding="utf-8", errors="surrogateescape")
        elif path in folders and (stored := source.resolve()).is_relative_to(volume):
            links[path] = brick / stored.relative_to(volume)
        else:
            links[path] = source
    return {**links, **_adapt_rules(texts, document_root)}


def _adapt_rules(texts: Mapping[PurePosixPath, str], document_root: Path) -> dict[PurePosixPath, str]:
    """Return the copies of the .htaccess files, and the files that tell Apache when to use the mount."""
    brick_root = get_brick_root(document_root)
    files = {path: brick_rules.redirect_file_tests(text, document_root, brick_root) for path, text in texts.items()}
    if relative_rule := brick_rules.find_relative_rule(texts.get(_TOP_LEVEL_FILE, "")):
        files[_TOP_LEVEL_FILE] = f"RewriteBase /\n{files[_TOP_LEVEL_FILE]}"  # the owner's own comes later, and wins
        files[PurePosixPath(RELATIVE_RULE_FILE)] = f"{relative_rule}\n"
    if reasons := [*_list_htaccess_reasons(texts, relative_rule), *list_unmanaged_reasons(document_root)]:
        files[PurePosixPath(MOUNT_REASON_FILE)] = f"{reasons[0]}\n"
    return files


def _list_htaccess_reasons(texts: Mapping[PurePosixPath, str], relative_rule: str | None) -> Iterator[str]:
    for path, text in sorted(texts.items()):
        is_below_top = path != _TOP_LEVEL_FILE
        if rule := brick_rules.find_path_dependent_rule(text) or (
            is_below_top and brick_rules.find_relative_rule(text)
        ):
            yield f"{path} has the rule {rule}"
        elif is_below_top and relative_rule and brick_rules.has_rewrite_options(text):
            yield f"{path} inherits the rule {relative_rule}"


def list_unmanaged_reasons(document_root: Path) -> Iterator[str]:
    """Name the hand-made configuration files that may have a <Directory> section for the DocumentRoot."""
    for path in sorted((APACHE_DIR / "apache2.conf", *APACHE_DIR.glob("conf-enabled/*.conf"))):
        with suppress(FileNotFoundError):
            if not path.name.startswith("webha") and os.fsencode(document_root) in path.read_bytes():
                yield f"{path} names {document_root}"


def _replace_entries(brick_root: Path, entries: Entries) -> None:
    """Switch to a directory with these entries. The previous one stays for the requests that are using it."""
    digest = hashlib.sha256(ascii(sorted(entries.items())).encode()).hexdigest()[:16]
    version = brick_root.with_name(_VERSIONS_DIR) / digest
    previous = brick_root.parent / brick_root.readlink() if brick_root.is_dir() else None
    if version == previous:
        return
    for unused in set(version.parent.glob("*")) - {previous}:
        shutil.rmtree(unused)
    for name, content in entries.items():
        (version / name).parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, Path):
            (version / name).symlink_to(content)
        else:
            write_atomically(version / name, content)
    layout.replace_symlink(brick_root, f"{_VERSIONS_DIR}/{digest}")  # a relative link is quicker to follow
