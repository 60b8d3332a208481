"""Bring posts that a WordPress site has lost back from its staging site. This runs on the active node."""

import os
import re
import shutil
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any
from uuid import uuid4

from webha_node import protocol
from webha_node.bricks.listing import open_file
from webha_node.site.application import Application
from webha_node.site.apps import SCRIPTS_DIR, WORDPRESS
from webha_node.site.model import Site
from webha_node.site.replacement import read_marker
from webha_node.site.updates.script import clean_text, run_script
from webha_node.site_copy.data import build_url_pattern
from webha_node.system.files import create_files_as, rename_durably
from webha_node.system.refusal import ChangeError, ChangeRefusedError
from webha_node.web.account import find_account

SCRIPT = f"{SCRIPTS_DIR}/wordpress-posts.php"
MAX_LISTED = 200
_TIMEOUT_SECONDS = 900
_UPLOAD_PATH = re.compile(r"(?:[^./\0][^/\0]*/)*[^./\0][^/\0]*")  # relative, and without hidden names


def undelete_posts(source: Site, target: Site, request: protocol.UndeletePosts) -> None:
    """Print one line for each post that comes back, or without ``posts`` for each that could."""
    for site in (source, target):
        if unfinished := read_marker(Path(site.root)):
            raise ChangeRefusedError(f"site {site.name}: {unfinished.describe()}")
    if not request.posts:
        known = [set(_call(site, action="list")["ids"]) for site in (source, target)]
        newest = sorted(known[0] - known[1], reverse=True)[: MAX_LISTED + 1]
        _print_lines(_call(source, action="describe", ids=newest))
        return
    hosts = {"pattern": build_url_pattern(source.hosts.split()), "new_host": target.hosts.split()[0]}
    known_terms = _call(target, action="terms")["ids"]
    exported = _call(source, action="export", ids=request.posts, known_terms=known_terms, **hosts)
    posts = {"ids": request.posts, "posts": exported["posts"]}
    planned = _call(target, action="import", **posts, is_dry=True)
    moves = dict(planned["moves"])
    count = _copy_missing_files(source, target, exported["files"], moves, is_dry=request.is_dry)
    _print_lines(planned if request.is_dry else _call(target, action="import", **posts, moves=moves))
    if count:
        print(f"{count} uploaded {'file' if count == 1 else 'files'}")


def _call(site: Site, **request: object) -> dict[str, Any]:
    """Run one of the script's actions. Only the final import, which has the ``moves``, can have changed something."""
    try:
        return run_script(Application(site), _TIMEOUT_SECONDS, SCRIPT, **request)
    except ChangeError as error:
        if "moves" in request:
            raise
        raise ChangeRefusedError(str(error)) from error


def _print_lines(result: dict[str, Any]) -> None:
    for line in result["lines"]:
        print(clean_text(line))


def _copy_missing_files(
    source: Site, target: Site, names: Iterable[object], moves: Mapping[str, object], *, is_dry: bool
) -> int:
    """Copy the uploads that the target lacks, with each site's own rights, and return their number.

    ``moves`` has the new paths of those whose own path is taken.
    """
    os.setgroups([])
    os.umask(0o022)
    reader, writer = (find_account(site.root).user for site in (source, target))
    count = 0
    for name in _select_upload_paths(list(names)):
        (new_name,) = _select_upload_paths([moves.get(name)]) or [name]
        path, copy = Path(source.root, WORDPRESS.uploads, name), Path(target.root, WORDPRESS.uploads, new_name)
        with create_files_as(reader):
            original = open_file(path) if path.is_file() and not path.is_symlink() else None
        if original:
            with original, create_files_as(writer):
                is_missing = not os.path.lexists(copy)
                count += is_missing
                if is_missing and not is_dry:
                    copy.parent.mkdir(parents=True, exist_ok=True)
                    with (partial_path := copy.with_name(f".webha-{uuid4().hex}")).open("xb") as file:
                        shutil.copyfileobj(original, file)
                    rename_durably(partial_path, copy)
    return count


def _select_upload_paths(names: Sequence[object]) -> list[str]:
    return sorted({name for name in names if isinstance(name, str) and _UPLOAD_PATH.fullmatch(name)})
