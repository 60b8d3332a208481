"""The node program behind ``webha logs``.

It prints one JSON array ``[time, source, text]`` per entry, oldest first, and then ``null``. New entries follow if the
request asks for them.
"""

import gzip
import heapq
import json
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import datetime
from functools import lru_cache
from pathlib import Path
from typing import IO, cast

from webha_node.protocol import ReadLogs
from webha_node.system import sites
from webha_node.system.hangup import call_on_hangup
from webha_node.values import NodeName as Values
from webha_node.web import fpm

LOG_DIR = Path("/var/log")
# Each kind's files, with a pattern for the lines that belong to it. PHP's errors are in Apache's error log.
FILES = {
    "web": {"apache2/access.log": "", "apache2/error.log": ""},
    "php": {"apache2/error.log": r"\[(php\d*|proxy_fcgi):|PHP ", "php*-fpm.log": r"\] (WARNING|ERROR|ALERT)"},
    "slow": {"apache2/php-slow.log": ""},
}
UNITS = {
    "database": ("mariadb.service", "webha-galera-keeper.service"),
    "cron": ("webha-cron.service",),
    "cluster": (
        "corosync.service",
        "pacemaker.service",
        "glusterd.service",
        "webha-guard.service",
        "webha-ready.service",
        "webha-aside.service",
        "webha-docroot.service",
    ),
}
KINDS = (*FILES, *UNITS)
# The times in Apache's access log, its error log and PHP-FPM's log. A visitor chooses the user name, which precedes
# the first, but Apache escapes quotes in it.
_TIME_FORMATS = (
    (re.compile(r'\[(\d\d/\w{3}/\d{4}:[\d:]{8} [+-]\d{4})()\] "'), "%d/%b/%Y:%H:%M:%S %z"),
    (re.compile(r"^\[\w{3} (\w{3} \d\d [\d:]{8})(\.\d+)? (\d{4})\] "), "%b %d %H:%M:%S %Y"),
    (re.compile(r"^\[(\d\d-\w{3}-\d{4} [\d:]{8})(\.\d+)?\] "), "%d-%b-%Y %H:%M:%S"),
)

LogEntry = tuple[float, str, str]


def main(_: Values) -> None:
    """Print the logs that the request on standard input names."""
    request, now = ReadLogs(**json.load(sys.stdin)), time.time()
    call_on_hangup(lambda: os._exit(1))
    # In this order, the whole error log replaces PHP's part of it.
    files = {
        name: lines for kind in ("slow", "php", "web") if kind in request.kinds for name, lines in FILES[kind].items()
    }
    patterns = {
        path: lines
        for name, lines in files.items()
        for labelled in _select_site_names(name, request.site)
        for path in LOG_DIR.glob(labelled)
    }
    sizes = {path: path.stat().st_size for path in patterns}
    units = [f"--unit={unit}" for unit in _list_units(request)]
    history = [
        parse_lines(_read_history(path, sizes[path], request.since), path.name, patterns[path]) for path in sizes
    ]
    history += [read_journal(*units, f"--since=@{request.since:.6f}", f"--until=@{now:.6f}")] if units else []
    _print_entries(entry for entry in heapq.merge(*history) if entry[0] >= request.since)
    print("null", flush=True)
    if request.follow:
        sources = []
        for path, size in sizes.items():
            new_lines = _read_output("tail", "-F", "-s", "0.3", "-c", f"+{size + 1}", str(path))
            sources.append(parse_lines(new_lines, path.name, patterns[path]))
        sources += [read_journal(*units, f"--since=@{now:.6f}", "--follow", "--no-tail")] if units else []
        for source in sources:
            threading.Thread(target=_print_entries, args=(source, True)).start()


def _select_site_names(name: str, site: str) -> list[str]:
    """Return the patterns of one site's version of a log or unit, or of every site's if ``site`` is empty."""
    if site:
        return [name if site == sites.FIRST_SITE else sites.add_label(name, site)]
    return [name, sites.add_label(name, "*")] if sites.CONFIG_DIR.exists() else [name]


def _list_units(request: ReadLogs) -> Iterator[str]:
    for kind in request.kinds:
        for unit in UNITS.get(kind, ()):
            yield from _select_site_names(unit, request.site) if kind == "cron" else (unit,)
    if "php" in request.kinds and sites.CONFIG_DIR.exists():
        yield sites.add_label(fpm.SITE_UNIT, request.site or "*")


def _print_entries(entries: Iterable[LogEntry], flush: bool = False) -> None:
    for entry in entries:
        print(f"{json.dumps(entry)}\n", end="", flush=flush)  # one write, because threads share the stream


def _read_history(path: Path, size: int, since: float) -> Iterator[bytes]:
    """Yield the lines of the rotated files that may be recent enough, and the first ``size`` bytes of ``path``."""
    rotated = sorted((older.stat().st_mtime, older) for older in path.parent.glob(f"{path.name}[.-]*"))
    for older in (older for modified, older in rotated if modified >= since):
        with suppress(OSError, EOFError), gzip.open(older) if older.suffix == ".gz" else older.open("rb") as file:
            yield from file
    with path.open("rb") as current:
        while current.tell() < size and (line := current.readline()):
            yield line


def parse_lines(lines: Iterable[bytes], source: str, pattern: str) -> Iterator[LogEntry]:
    """Yield the entries that match ``pattern``. A line without a time continues the previous entry."""
    at, is_wanted = 0.0, False
    for line in lines:
        text = line.decode(errors="backslashreplace").rstrip("\n")
        for time_pattern, time_format in _TIME_FORMATS[:1] if source.startswith("access") else _TIME_FORMATS[1:]:
            if match := time_pattern.search(text):
                clock, fraction, *year = match.groups()
                with suppress(ValueError):
                    at = _parse_time(" ".join((clock, *year)), time_format) + float(fraction or 0)
                is_wanted = re.search(pattern, text) is not None
                text = text[: match.start()] + text[match.end() :] if match.start() == 0 else text
        if is_wanted:
            yield at, source, text


@lru_cache(maxsize=64)
def _parse_time(text: str, time_format: str) -> float:
    return datetime.strptime(text, time_format).timestamp()


def read_journal(*options: str) -> Iterator[LogEntry]:
    fields = "--output-fields=MESSAGE,SYSLOG_IDENTIFIER"
    for line in _read_output("journalctl", "--quiet", "--all", "--output=json", fields, *options):
        record = json.loads(line)
        message = record.get("MESSAGE") or ""
        if isinstance(message, list):  # the journal writes text with control characters as bytes
            message = bytes(message).decode(errors="backslashreplace") if isinstance(message[0], int) else str(message)
        if "Setting webha-watch[" not in message:  # Pacemaker logs each encoded report that the nodes exchange
            yield int(record["__REALTIME_TIMESTAMP"]) / 1e6, str(record.get("SYSLOG_IDENTIFIER", "journal")), message


def _read_output(*argv: str) -> Iterator[bytes]:
    """Yield a command's output. The command ends with this process."""
    command = ("setpriv", "--pdeathsig=TERM", "--", *argv)
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        yield from cast("IO[bytes]", process.stdout)
