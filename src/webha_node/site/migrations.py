"""Move a cluster's only site from Apache's user, as which it ran in 0.7.0, to its own account while it serves.

:mod:`webha.site.account_migration` gives the order of these steps.
"""

import errno
import os
import pwd
import stat
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

from webha_node.site import writable
from webha_node.site.apps import APPS, PHP
from webha_node.site.state_folders import SESSIONS_DIR, STATE_DIR
from webha_node.system import sites
from webha_node.system.progress import ProgressMeter
from webha_node.trees.copying import PARALLEL_WRITERS
from webha_node.trees.paths import split_into_batches
from webha_node.web import account

_SESSION_WATCH_SECONDS = 3600  # if the deploy is interrupted; the next one watches again


def share_files(root: Path, app_name: str) -> None:
    """Make the files of Apache's user usable for both the old and the new PHP workers, and afterwards for Apache."""
    app = APPS[app_name]
    served = (
        root / writable.get_volume_path(app, folder, kind)
        for folder, kind in writable.read_folders(root).items()
        if kind in writable.SERVED_KINDS
    )
    uploads = root.glob(app.uploads.replace("/default/", "/*/"))  # of every site in a Drupal multisite
    is_closed = ("-type", "f", "-perm", "-u=r", "!", "-perm", "-o=r", "-o", "-type", "d", "!", "-perm", "-o=rx")
    _change_modes([*uploads, *served], is_closed, "o+rX")

    is_folder = ("-type", "d", "!", "-perm", "-g=rwx", "!", "-perm", f"{account.FENCE_MODE:o}")
    is_recent = ("-type", "f", "-mtime", "-1", "-perm", "-u=w", "!", "-perm", "-g=rw")  # such as a plugin's log
    _change_modes([root / STATE_DIR, root / app.shared], (*is_folder, "-o", *is_recent), "g+rwX")

    _share_sessions(set((root / SESSIONS_DIR).glob("sess_*")))


def _change_modes(folders: list[Path], test: tuple[str, ...], mode: str) -> None:
    # Not as root, which the site's symlinks could lead elsewhere. The site may delete files meanwhile.
    find = ("find", *map(str, folders), "-user", account.WEB_SERVER_USER, "(", *test, ")")
    command = (*account.APACHE_ACCOUNT.switch_user, *find, "-exec", "chmod", mode, "{}", "+")
    if folders:
        subprocess.run(command, cwd="/", stderr=subprocess.DEVNULL, check=False)


def share_new_sessions(root: Path) -> None:
    """Share each session that an old PHP worker begins, until the site's folders are closed to other sites."""
    known: set[Path] = set()
    deadline = time.monotonic() + _SESSION_WATCH_SECONDS
    while time.monotonic() < deadline and stat.S_IMODE((root / STATE_DIR).stat().st_mode) != account.FENCE_MODE:
        started = time.monotonic()
        sessions = set((root / SESSIONS_DIR).glob("sess_*"))
        _share_sessions(sessions - known)
        known = sessions
        time.sleep(min(1, 0.05 + time.monotonic() - started))


def _share_sessions(paths: set[Path]) -> None:
    """Give the sessions of Apache's user to root and Apache's group. PHP accepts only its own user's and root's."""
    apache = pwd.getpwnam(account.WEB_SERVER_USER)
    for path in paths:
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
