"""The owners of a site's files, and the folders that keep other sites away from them."""

import os
import pwd
import subprocess
from pathlib import Path

from webha_node.site.apps import App
from webha_node.site.layout import RELEASES_DIR
from webha_node.site.state_folders import STATE_DIR
from webha_node.system import sites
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
