"""Tell a site's processes from those of the daemons. A process can take any name, but not any user."""

import pwd
import re
from contextlib import suppress
from pathlib import Path

from webha_node.web.account import SITE_USER_PREFIX, WEB_SERVER_USER

JOB_PATTERN = "php[0-9.]*"  # the process name of cron jobs, wp and drush, but not of PHP-FPM


def _read_status_number(process: Path, field: bytes) -> int:
    return int((process / "status").read_bytes().partition(b"\n%s:" % field)[2].split()[0])


def read_parent_pid(process: Path) -> int:
    """Return the parent of the process with this directory in /proc. Raises OSError if it has exited."""
    return _read_status_number(process, b"PPid")


def is_site_process(process: Path) -> bool:
    """Return True if the real user of the process is a site's account. Raises OSError if it has exited."""
    try:
        user = pwd.getpwuid(_read_status_number(process, b"Uid")).pw_name
    except KeyError:
        return False
    return user == WEB_SERVER_USER or user.startswith(SITE_USER_PREFIX)


def has_running_jobs() -> bool:
    """Return True if a site is running a cron job, wp or drush on this node."""
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has exited
            if re.fullmatch(JOB_PATTERN.encode(), (process / "comm").read_bytes().strip()) and is_site_process(process):
                return True
    return False
