"""The owners of a site's files, and the folders that keep other sites away from them."""

import errno
import os
import pwd
import subprocess
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from webha_node.site.apps import PHP, App
from webha_node.site.layout import RELEASES_DIR
from webha_node.site.state_folders import STATE_DIR
from webha_node.system import sites
from webha_node.system.progress import ProgressMeter
from webha_node.trees.copying import PARALLEL_WRITERS
from webha_node.trees.paths import split_into_batches
from webha_node.web import account


def list_inner_fences(app: App) -> tuple[str, ...]:
    """Return the folders that hold the first site's data. Its own folder contains the other sites, and stays open."""
    return RELEASES_DIR, STATE_DIR, app.shared


def read_own_uid(root: Path) -> int:
    """Return the ID of the site's user and group, or 0 if the site runs as Apache's user."""
    site_account = account.find_account(root)
    return pwd.getpwnam(site_account.user).pw_uid if site_account.label else 0


def adopt_files(copy: Path, former_uid: int, root: Path, app: App) -> None:
    """Give a copy of a site's folder the owners that it needs in order to replace the folder ``root``.

    ``former_uid`` is the result of :func:`read_own_uid` for the site that was copied.
    """
    uid = read_own_uid(root)
    if not (uid or former_uid) or not copy.is_dir():
        return
    apache_uid = pwd.getpwnam(account.WEB_SERVER_USER).pw_uid
    old, new = former_uid or apache_uid, uid or apache_uid
    for prefix in ("", ":") if old != new else ():  # the owner, and then the group
        subprocess.run(("chown", "-RP", f"--from={prefix}{old}", f"{prefix}{new}", copy), check=True)
    inner_folders = [copy / name for name in list_inner_fences(app) if (copy / name).is_dir()]
    fences = [copy] if sites.get_further_name(root) else inner_folders if uid else []
    for folder in (copy, *inner_folders):
        os.chown(folder, *((apache_uid, uid) if folder in fences else (0, 0)))
        folder.chmod(account.FENCE_MODE if folder in fences else 0o755)


def hand_over_files(root: Path) -> None:
    """Give the first site's files that belong to Apache's user or group to the site's own, in one parallel pass."""
    apache, own = pwd.getpwnam(account.WEB_SERVER_USER), pwd.getpwnam(account.Account(sites.FIRST_SITE).user)

    def hand_over(folder_descriptor: int | None, name: str) -> None:
        try:
            status = os.lstat(name, dir_fd=folder_descriptor)
            if status.st_uid == apache.pw_uid or status.st_gid == apache.pw_gid:
                uid = own.pw_uid if status.st_uid == apache.pw_uid else -1
                os.chown(name, uid, own.pw_gid, dir_fd=folder_descriptor, follow_symlinks=False)
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ESTALE):  # the site has deleted it meanwhile
                raise

    # The state comes first, because PHP refuses a session that belongs to another user.
    tops = [root / STATE_DIR, root / PHP.shared, *root.glob("[!.]*")]
    with ThreadPoolExecutor(PARALLEL_WRITERS) as pool, ProgressMeter("changing owners", 0, "files") as meter:
        for top in (path for path in tops if path.exists() and not path.is_symlink()):
            hand_over(None, str(top))
            # fwalk follows no symlink, even if the site replaces a folder by one meanwhile.
            for _, folders, names, descriptor in os.fwalk(top):
                for batch in split_into_batches((*folders, *names), 1000):
                    meter.advance(len(list(pool.map(partial(hand_over, descriptor), batch))))
