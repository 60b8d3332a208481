"""Name the sites that are quiet, and those whose mail waits."""

import os
import re
import time
from collections.abc import Container, Iterator
from contextlib import suppress
from ipaddress import ip_address
from pathlib import Path

from webha_node.monitor.state import Problem, create_problem
from webha_node.site import mode
from webha_node.site.state_folders import MAIL_QUEUE_DIR
from webha_node.system import sites
from webha_node.system.hints import TaskHint
from webha_node.system.progress import format_duration
from webha_node.web.front_page import LOGIN_FILE

ALERT_CODES, NOTE_CODES = ("site-quiet-visited", "mail-waiting"), ("site-quiet",)
ACCESS_LOG = Path("/var/log/apache2/access.log")
MIN_VISITORS = 5  # addresses; an owner who tries the copy has fewer
_LOG_TAIL_BYTES = 2 << 20
# The client and the Referer's host, in Apache's combined format. Scanners send no Referer, or one with an address.
_REQUEST_PATTERN = re.compile(rb'(?m)^(\S+) .*" [23]\d\d \S+ "https?://([\w.-]+\.[A-Za-z][\w-]+)[:/"]')


def find_problems(volume: str, brick: str, codes: Container[str]) -> list[Problem]:
    return [problem for problem in _check_sites(volume, brick) if problem.code in codes]


def _check_sites(volume: str, brick: str) -> Iterator[Problem]:
    modes = mode.read_local_modes()
    for name in sites.list_sites_if_several() or [sites.FIRST_SITE]:
        if (sites.CONFIG_DIR / name / LOGIN_FILE).exists():  # a staging site
            continue
        if reason := modes.get(name, mode.Mode()).quiet:
            yield _describe_quiet_site(sites.get_site_root(volume, name), reason)
        elif times := _list_mail_times(Path(sites.get_site_root(brick, name), MAIL_QUEUE_DIR)):
            text = (
                f"the site {name} has unsent mail ({len(times)}), the oldest for "
                f"{format_duration(max(0, time.time() - min(times)))}: check site_mail_relay (docs/mail.md)"
            )
            yield create_problem("mail-waiting", text, "journalctl -t msmtp -t webha-mail", name)


def _describe_quiet_site(root: str, reason: str) -> Problem:
    name = sites.get_site_name(root)
    text = f"the site {name} is quiet, so it runs no cron, sends no mail and calls no other server"
    if reason == mode.QUIET_BY_SETTING:
        text, command = f"{text}. To go live, remove site_quiet", TaskHint("deploy").line
    else:
        command = TaskHint("live", site=name if sites.list_sites_if_several() else "").line
    if count_visitors(sites.get_site_path(ACCESS_LOG, root)) >= MIN_VISITORS:
        return create_problem("site-quiet-visited", f"although it has visitors, {text}", command, name)
    return create_problem("site-quiet", text, command, name)


def count_visitors(log: Path) -> int:
    """Return how many addresses have lately loaded something that a page under a host name led them to."""
    try:
        with log.open("rb") as file:
            file.seek(max(0, log.stat().st_size - _LOG_TAIL_BYTES))
            clients = {match[1].decode() for match in _REQUEST_PATTERN.finditer(file.read())}
    except FileNotFoundError:
        return 0
    networks = set()
    for client in clients:
        with suppress(ValueError):
            networks.add(ip_address(client).packed[:8])  # one IPv6 client has many addresses
    return len(networks)


def _list_mail_times(queue: Path) -> list[float]:
    times = []
    with suppress(FileNotFoundError), os.scandir(queue) as entries:
        for entry in entries:
            with suppress(FileNotFoundError):
                times += [entry.stat(follow_symlinks=False).st_mtime] * entry.name.endswith(".mail")
    return times
