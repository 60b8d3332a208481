"""Measure a command's time, the nodes' memory and disk space, and what visitors see meanwhile."""

import json
import re
import shutil
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Any

from lab.cgroup import Cgroup
from lab.layout import NODES, STATE_DIR
from tests.faults.saving_client import run_saving_client
from tests.large.cluster import Site

Figures = dict[str, Any]
_UPLOADS_PER_SECOND = 8
_PROGRAMS = {"program_mb": rb"python3\0.*node\.pyz\0(backup|site|copy)\0", "restic_mb": rb"^restic\0"}


def _read_memory() -> Counter[str]:
    """Return the peaks of our program and of restic, and the memory of all processes on the fullest node."""
    megabytes = Counter[str]()
    for node in NODES:
        total_kb = 0
        for pid in Cgroup(f"{node.name}/machine").list_pids():
            with suppress(OSError, KeyError):  # the process has ended
                sizes = dict(re.findall(r"(VmHWM|RssAnon):\s+(\d+)", Path(f"/proc/{pid}/status").read_text()))
                command = Path(f"/proc/{pid}/cmdline").read_bytes()
                total_kb += int(sizes["RssAnon"])
                for name in (name for name, pattern in _PROGRAMS.items() if re.search(pattern, command)):
                    megabytes |= {name: int(sizes["VmHWM"]) // 1024}
        megabytes |= {"node_mb": total_kb // 1024}
    return megabytes


def _count_oom_kills() -> int:
    return int(re.findall(r"oom_kill (\d+)", Path("/proc/vmstat").read_text())[0])


@contextmanager
def measure(label: str, visited: Site | None = None) -> Iterator[Figures]:
    """Yield the figures of the block, which are complete at its end. A client writes to the site ``visited``.

    The extra disk space is that of the whole machine, so it includes all nodes and the repository.
    """
    figures: Figures = {}
    client: Figures = {}
    peaks, ended = Counter[str](), threading.Event()
    used_bytes, oom_kills = shutil.disk_usage(STATE_DIR).used, _count_oom_kills()

    def sample() -> None:
        nonlocal peaks
        while not ended.wait(1):
            peaks |= _read_memory()
            peaks |= {"extra_disk_mb": (shutil.disk_usage(STATE_DIR).used - used_bytes) // 10**6}

    threading.Thread(target=sample, daemon=True).start()
    try:
        with run_saving_client(client, visited.host, _UPLOADS_PER_SECOND) if visited else nullcontext():
            started_at = time.monotonic()
            yield figures
            figures["seconds"] = round(time.monotonic() - started_at, 1)
    finally:
        ended.set()
    figures |= peaks
    if visited:
        assert client["saved"], f"{label}: the client could not write to {visited.name}"
        figures |= {name: client[name] for name in ("tried", "failed", "longest_s", "closed_s")}
    print(f"bench: {time.strftime('%T')} {label}: {json.dumps(figures)}", file=sys.stderr, flush=True)
    assert _count_oom_kills() == oom_kills, f"{label}: a node ran out of memory"
