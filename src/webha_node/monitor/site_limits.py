"""Name the site that has reached one of its limits, fills the volume, or is closed."""

import json
import re
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from uuid import uuid4

from webha_node.gluster import heal_pause
from webha_node.gluster.verification import PROBE_PREFIX
from webha_node.monitor.space_users import describe_site_sizes
from webha_node.monitor.state import Problem, create_problem
from webha_node.site.closure import BY_OWNER, get_local_marker
from webha_node.site.model import Site, list_further_sites
from webha_node.system import files, sites, sql
from webha_node.system.commands import capture_stdout
from webha_node.system.hints import TaskHint
from webha_node.values import load_values
from webha_node.web import fpm
from webha_node.web.account import SITES_SLICE, Account

CODES = ("site-limit", "site-closed", "volume-full", "heal-paused")
CGROUP_DIR, EVENTS_PATH = Path("/sys/fs/cgroup", SITES_SLICE), Path("/run/webha/site-limits.json")
SOCKETS_PATH = Path("/proc/net/unix")
REPORTED_SECONDS = 600
_MAX_QUEUED_REQUESTS = 10
_WRITE_SCRIPT = """trap 'rm -f "$1"' EXIT; dd if=/dev/zero of="$1" bs=4k count=1 conv=fsync"""
_FULL_ACCOUNTS_QUERY = (
    "SELECT a.User FROM mysql.user a JOIN information_schema.processlist p ON BINARY p.user = a.User "
    "WHERE a.Host = 'localhost' AND a.max_user_connections > 0 GROUP BY a.User "
    "HAVING COUNT(*) >= MAX(a.max_user_connections)"
)


def find_problems(volume: str, brick: str, cluster: str) -> Iterator[Problem]:
    names = sites.list_sites_if_several()
    for key in _list_recent_events(names) if names else ():
        name, _, resource = key.partition("/")
        text = f"the site {name} has used all of its {resource}"
        yield create_problem("site-limit", text, f"systemctl status {Account(name).slice}", key)
    for name in names or [sites.FIRST_SITE]:
        marker = get_local_marker(sites.get_site_root(volume, name))
        if files.read_text_or_empty(marker) == BY_OWNER:
            command = TaskHint("open", site=name if names else "").line
            yield create_problem("site-closed", f"the site {name} was closed by webha close", command, name)
        elif marker.exists():
            command = TaskHint("clean", site=name, confirm=cluster).line
            text = f"the site {name} was closed by webha clean. Patch it first: the next clean opens it"
            yield create_problem("site-closed", text, command, name)
    if _is_volume_full(volume):
        text = "the volume is full, so uploads fail" + (f". Its sites: {describe_site_sizes(brick)}" if names else "")
        yield create_problem("volume-full", text, f"du -hd 4 -t 100M --exclude=.glusterfs {brick}")
    elif short_nodes := heal_pause.read_short_nodes():
        yield create_problem("heal-paused", heal_pause.describe_pause(short_nodes), "du -xhd 3 -t 200M /")


def _is_volume_full(volume: str) -> bool:
    """Gluster reports the space of the fullest brick, but two bricks accept a write without it. So a write decides."""
    if capture_stdout("stat", "-f", "-c", "%a %t", volume, seconds=2) != "0 65735546\n":  # that is FUSE's type
        return False
    return capture_stdout("sh", "-c", _WRITE_SCRIPT, "sh", f"{volume}/{PROBE_PREFIX}{uuid4().hex}", seconds=3) is None


def _list_recent_events(names: list[str]) -> list[str]:
    """Return SITE/RESOURCE for the limits that were reached lately. The kernel only counts, so the times are stored."""
    stored: dict[str, list[float]] = {}  # a counter, and when it last grew
    with suppress(OSError, ValueError):
        stored = json.loads(EVENTS_PATH.read_text(encoding="utf-8"))
    now, events, full = time.monotonic(), {}, _list_sites_without_connections()
    for name in names:
        folder = CGROUP_DIR / Account(name).slice
        counters = {
            "memory": _sum_counters([folder / "memory.events"], "oom_kill"),
            "processes": _sum_counters(list(folder.rglob("pids.events")), "max"),  # not hierarchical before Linux 6.11
            "database connections": now * (name in full),
            "PHP workers": now * (_count_queued_requests(name) > _MAX_QUEUED_REQUESTS),
        }
        for resource, count in counters.items():
            former_count, grown_at = stored.get(f"{name}/{resource}", (0, 0))
            events[f"{name}/{resource}"] = [count, now if count > former_count else grown_at]
    if events != stored:
        with suppress(OSError):
            files.write_atomically(EVENTS_PATH, json.dumps(events))
    return [key for key, (_, grown_at) in events.items() if grown_at and now < grown_at + REPORTED_SECONDS]


def _sum_counters(paths: list[Path], name: str) -> int:
    total = 0
    for path in paths:
        with suppress(OSError):  # the unit has ended, or the kernel lacks this controller
            total += sum(map(int, re.findall(rf"(?m)^{name} (\d+)", path.read_text(encoding="utf-8"))))
    return total


def _count_queued_requests(name: str) -> int:
    """Return the connections that the site's PHP-FPM has not accepted. Such a socket has no inode yet."""
    return SOCKETS_PATH.read_bytes().count(f" 0 {fpm.get_socket_path(name)}\n".encode())


def _list_sites_without_connections() -> list[str]:
    users = sql.run_query(_FULL_ACCOUNTS_QUERY, seconds=2).stdout.split()
    if not users:
        return []
    return [site.name for site in (load_values(Site, "site"), *list_further_sites()) if site.user in users]
