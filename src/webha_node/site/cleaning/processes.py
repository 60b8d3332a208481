"""End everything that runs or is scheduled under a site's account on this node."""

import os
import pwd
import shutil
from pathlib import Path

from webha_node.site import closure, own_settings, page_store
from webha_node.site.application import Application
from webha_node.site.brick_root import APACHE_DIR
from webha_node.site.transfer.importer import detect_current_app
from webha_node.sql.restoring import end_connections
from webha_node.system import files, sites
from webha_node.system.commands import run, wait_until
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeError, ChangeRefusedError
from webha_node.web import apache, fpm, object_cache
from webha_node.web.account import Account, find_account

KEPT_DIR = Path("/var/lib/webha/cleaned")
TEMPLATE_CACHE = "/var/cache/webha-twig"  # labelled like the site's account
_SPOOL_DIR, _LINGER_DIR = Path("/var/spool/cron"), Path("/var/lib/systemd/linger")
_TIMEOUT_SECONDS = 60


def require_closing_rule(root: Path, path: Path) -> None:
    """Raise ChangeRefusedError unless the site's virtual host uses this file of :mod:`closure`."""
    virtual_host = sites.get_site_path(APACHE_DIR / "sites-enabled/webha.conf", root)
    if str(path) not in virtual_host.read_text(encoding="utf-8"):
        raise ChangeRefusedError(f"Apache's configuration is too old to close a site: run {TaskHint('deploy')} first")


def set_site_closed(application: Application, is_closed: bool) -> None:
    """Close or open the site on the volume. The nodes follow with their next check of the release.

    Prints a line if the site stays closed for its owner.
    """
    root = application.root
    require_closing_rule(root, closure.get_local_marker(root))
    closure.set_marker(root / closure.MARKER, is_closed)
    if (root / closure.OWNER_MARKER).exists():
        print(closure.BY_OWNER)


def create_kept_dir(label: str) -> Path:
    KEPT_DIR.mkdir(mode=0o700, exist_ok=True)
    (KEPT_DIR / label).mkdir(mode=0o700, exist_ok=True)
    return KEPT_DIR / label


def stop_site(application: Application, label: str) -> None:
    """Stop the site's processes, jobs and queries, and discard its compiled code. Print the jobs that were found."""
    root, account, kept = application.root, find_account(application.root), create_kept_dir(label)
    closure.follow_marker(root)
    _keep_settings(root, kept)
    with (kept / "processes.txt").open("a", encoding="utf-8") as listing:
        listing.write(run("ps", "-U", account.user, "-wwo", "pid,ppid,lstart,args", seconds=_TIMEOUT_SECONDS).stdout)
    run("systemctl", "stop", "--no-block", sites.get_site_path(sites.CRON_SERVICE, root))
    _remove_jobs(account, kept)
    _kill_processes(account)
    empty_folder(Path(sites.add_label(TEMPLATE_CACHE, account.label)))
    for folder in account.temporary_dir.glob("*"):
        empty_folder(folder)
    empty_folder(sites.add_label(page_store.FOLDER, account.label))  # the reload creates its subfolders again
    (root / page_store.POPULAR_FILE).unlink(missing_ok=True)
    _reload_php(account)
    _kill_processes(account)  # workers may have started from the former opcache, and a process may have added a job
    _remove_jobs(account, kept)
    end_connections(application.site.user)
    object_cache.empty_cache(root)
    files.sync_file_system(kept)


def empty_folder(folder: Path) -> None:
    """Delete a folder's contents. find follows no link, and copes with any depth."""
    if not folder.is_dir():
        return
    result = run("find", str(folder), "-ignore_readdir_race", "-mindepth", "1", "-delete", seconds=None)
    if result.returncode:
        raise ChangeError(f"{folder} could not be emptied: {result.stderr[-300:]}")


def _keep_settings(root: Path, kept: Path) -> None:
    app = detect_current_app(root)
    for path in own_settings.list_shared_files(root / app.shared, app):
        copy = kept / "settings" / path.relative_to(root / app.shared)
        if not copy.exists():  # the second pass would bring the new salts
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, copy, follow_symlinks=False)


def _remove_jobs(account: Account, kept: Path) -> None:
    """Move away the account's crontab and at jobs, and stop its own systemd, which could have timers."""
    uid = pwd.getpwnam(account.user).pw_uid
    at_jobs = [path for path in _SPOOL_DIR.glob("atjobs/*") if path.lstat().st_uid == uid]
    for path in filter(os.path.lexists, (_SPOOL_DIR / "crontabs" / account.user, *at_jobs, _LINGER_DIR / account.user)):
        shutil.move(path, kept / f"{path.parent.name}.{path.name}")
        files.sync_folder(path.parent)
        print(path)
    run("systemctl", "stop", "--no-block", f"user@{uid}.service")


def _kill_processes(account: Account) -> None:
    """Kill all of the account's processes. kill(2) with -1 does that in one step, which no fork can outrun."""

    def list_processes() -> set[str]:
        listing = run("ps", "-U", account.user, "-o", "state=,pid=,lstart=", seconds=_TIMEOUT_SECONDS).stdout
        return {line[1:].strip() for line in listing.splitlines() if not line.startswith("Z")}

    def kill_all() -> bool:
        run(*account.switch_user, "sh", "-c", "kill -s KILL -- -1", seconds=_TIMEOUT_SECONDS)
        return wait_until(lambda: not former & list_processes(), 5, 0.1)

    former = list_processes()
    if not wait_until(kill_all, _TIMEOUT_SECONDS, 0):
        raise ChangeError(f"processes of {account.user} do not end (ps -fU {account.user}): reboot this node")


def _reload_php(account: Account) -> None:
    """Give PHP a new opcache and APCu. Unlike a restart, this keeps the sockets open, so no health check fails."""
    unit = sites.add_label(fpm.SITE_UNIT, account.label)
    if (result := run("systemctl", "reload-or-restart", unit, seconds=2 * _TIMEOUT_SECONDS)).returncode:
        raise ChangeError(f"{unit} could not be reloaded: {result.stderr.strip()}")
    apache.reload_apache()
