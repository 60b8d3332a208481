"""The owners of a site's files, and the folders that keep other sites away from them."""

import errno
import os
import pwd
import stat
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

from webha_node.site import writable
from webha_node.site.apps import PHP, App
from webha_node.site.layout import RELEASES_DIR
from webha_node.site.state_folders import SESSIONS_DIR, STATE_DIR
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
    if not former_uid or not account.is_apache_in_group(uid):
        publish_uploads(copy, root, app)
    inner_folders = [copy / name for name in list_inner_fences(app) if (copy / name).is_dir()]
    fences = [copy] if sites.get_further_name(root) else inner_folders if uid else []
    for folder in (copy, *inner_folders):
        os.chown(folder, *((apache_uid, uid) if folder in fences else (0, 0)))
        folder.chmod(account.FENCE_MODE if folder in fences else 0o755)


def publish_uploads(tree: Path, root: Path, app: App) -> None:
    """Let everybody read the site's public files, so that Apache needs to be neither their owner nor in their group.

    ``tree`` is the site's folder ``root``, or a copy of it. Private files keep their modes.
    """
    served = (
        writable.get_volume_path(app, folder, kind)
        for folder, kind in writable.read_folders(root).items()
        if kind in writable.SERVED_KINDS
    )
    uploads = tree.glob(app.uploads.replace("/default/", "/*/"))  # of every site in a Drupal multisite
    folders = [str(path) for path in (*uploads, *(tree / name for name in served)) if path.is_dir()]
    is_closed = ("(", "-type", "f", "!", "-perm", "-o=r", "-o", "-type", "d", "!", "-perm", "-o=rx", ")")
    for owner in {account.APACHE_ACCOUNT, account.find_account(root)} if folders else ():
        # A running site could lead root elsewhere with a symlink, and may delete files meanwhile.
        launcher = owner.switch_user if tree == root else ()
        find = ("find", *folders, "-user", owner.user, "-perm", "-u=r", *is_closed, "-exec", "chmod", "o+rX", "{}", "+")
        subprocess.run((*launcher, *find), cwd="/", stderr=subprocess.DEVNULL, check=tree != root)


def share_writable_files(root: Path, app: App) -> None:
    """Let Apache's group write to the folders of Apache's user, and to its recent files, such as a plugin's log."""
    is_folder = ("-type", "d", "!", "-perm", "-g=rwx", "!", "-perm", f"{account.FENCE_MODE:o}")
    is_recent = ("-type", "f", "-mtime", "-1", "-perm", "-u=w", "!", "-perm", "-g=rw")
    folders = (str(root / name) for name in (STATE_DIR, app.shared))
    find = ("find", *folders, "-user", account.WEB_SERVER_USER, "(", *is_folder, "-o", *is_recent, ")")
    # Not as root, which the site's symlinks could lead elsewhere. The site may delete files meanwhile.
    command = (*account.APACHE_ACCOUNT.switch_user, *find, "-exec", "chmod", "g+rwX", "{}", "+")
    subprocess.run(command, cwd="/", stderr=subprocess.DEVNULL, check=False)


def share_sessions(root: Path) -> None:
    """Give the PHP sessions of Apache's user to root and Apache's group.

    PHP refuses a session that belongs to any other user than its own or root.
    """
    apache = pwd.getpwnam(account.WEB_SERVER_USER)
    for path in (root / SESSIONS_DIR).glob("sess_*"):
        with suppress(OSError):  # the site has deleted it meanwhile, or it is a symlink
            descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
            try:
                status = os.fstat(descriptor)
                if stat.S_ISREG(status.st_mode) and status.st_uid == apache.pw_uid:
                    os.fchmod(descriptor, 0o660)
                    os.fchown(descriptor, 0, apache.pw_gid)
            finally:
                os.close(descriptor)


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
