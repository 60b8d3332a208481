"""Merge the nodes' logs by time, and print them so that they cannot control the terminal."""

import heapq
import json
import queue
import re
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from typing import IO, NamedTuple, cast

from webha.console import ssh
from webha.ground.manifest import build_program_command
from webha.ground.text import escape_text
from webha_node.protocol import ReadLogs

_SECONDS_BY_UNIT = {"s": 1, "m": 60, "h": 3600, "d": 86400}
_REORDER_SECONDS = 0.5  # new entries are collected for this long, and then sorted


class Entry(NamedTuple):
    at: float
    node: str
    source: str
    text: str


def parse_since(text: str, now: float) -> float:
    """Return the Unix time for an age such as ``2h``, a time of today, or a date and time. Raises ValueError."""
    if age := re.fullmatch(r"(\d{1,6})([smhd])", text):
        return max(0, now - int(age[1]) * _SECONDS_BY_UNIT[age[2]])
    today = time.strftime("%Y-%m-%d ", time.localtime(now)) if re.fullmatch(r"\d\d:\d\d", text) else ""
    return max(0, datetime.fromisoformat(today + text).timestamp())


class NodeLog:
    """The entries that one node sends."""

    def __init__(self, login: ssh.Login, request: ReadLogs) -> None:
        script = f"exec {build_program_command(request.program)}"
        self.name, self.has_answered = login.name, False
        self.process: subprocess.Popen[bytes] = ssh.start(login, script, request.encode().encode())

    def read_entries(self) -> Iterator[Entry]:
        """Yield the past entries at the first call, and new ones at the second. Warn if the node is lost."""
        for line in cast("IO[bytes]", self.process.stdout):
            if line == b"null\n":
                self.has_answered = True
                return
            with suppress(ValueError, TypeError):  # a login's greeting
                at, source, text = json.loads(line)
                yield Entry(float(at), self.name, str(source), str(text))
        errors = cast("IO[bytes]", self.process.stderr).read().decode(errors="replace")
        print(f"{self.name} is left out: {escape_text(ssh.get_last_line(errors))}", file=sys.stderr)


def print_logs(logins: Sequence[ssh.Login], request: ReadLogs) -> bool:
    """Print the logs of all nodes that answer. Return False if none does, or if all are lost while following."""
    logs, width = [NodeLog(login, request) for login in logins], max(len(login.name) for login in logins)
    try:
        for entry in heapq.merge(*(log.read_entries() for log in logs)):
            print(_format_entry(entry, width))
        answering = [log for log in logs if log.has_answered]
        for batch in _follow(answering) if request.follow else ():
            print("".join(f"{_format_entry(entry, width)}\n" for entry in sorted(batch)), end="", flush=True)
        return bool(answering) and not request.follow
    finally:
        for log in logs:
            log.process.kill()


def _follow(logs: Sequence[NodeLog]) -> Iterator[list[Entry]]:
    arrived: queue.Queue[Entry] = queue.Queue(10000)

    def collect(log: NodeLog) -> None:
        for entry in log.read_entries():
            arrived.put(entry)

    threads = [threading.Thread(target=collect, args=(log,), daemon=True) for log in logs]
    for thread in threads:
        thread.start()
    while any(thread.is_alive() for thread in threads) or not arrived.empty():
        time.sleep(_REORDER_SECONDS)
        yield [arrived.get() for _ in range(arrived.qsize())]


def _format_entry(entry: Entry, width: int) -> str:
    clock = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(entry.at))
    return f"{clock} {entry.node:{width}} {escape_text(f'{entry.source}: {entry.text}')}"
