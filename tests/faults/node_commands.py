"""Run commands on the lab's nodes during faults. Every command has a timeout, and a timeout is a normal result."""

import os
import subprocess
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor

from lab import access, topology
from lab.layout import NODES
from lab.patience import scale_timeout
from tests.lab.nodes import ROOT

BY_NAME = {node.name: node for node in NODES}
PROFILES = ("balanced", "document", "fast")


def _run(name: str, command: str, seconds: float) -> subprocess.CompletedProcess[str] | None:
    """Run ``command`` on the node. Return None if it times out."""
    try:
        return subprocess.run(
            access.build_ssh_command(BY_NAME[name], command),
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=scale_timeout(seconds), check=False,
        )  # fmt: skip
    except subprocess.TimeoutExpired:
        return None


def query_node(name: str, command: str, seconds: float = 30) -> str:
    """Run ``command`` on the node and return its output, or "" if it times out."""
    result = _run(name, command, seconds)
    return "" if result is None else result.stdout.strip()


def try_command(name: str, command: str, seconds: float) -> str:
    """Run ``command`` on the node. Return a description of its failure, or "" if it succeeds."""
    result = _run(name, command, seconds)
    if result is None:
        return f"{name}: {command}: not done after {seconds:.0f} s"
    last_line = (result.stderr.strip() or result.stdout.strip()).splitlines()[-1:]
    return "" if result.returncode == 0 else f"{name}: {command}: exit code {result.returncode}: {''.join(last_line)}"


def try_lab_command(*arguments: str, seconds: float = 120) -> str:
    """Run a script/lab command. Return a description of its failure, or "" if it succeeds."""
    command = [str(ROOT / "script" / "lab"), *arguments]
    try:
        result = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=scale_timeout(seconds),
            check=False,
        )
    except subprocess.TimeoutExpired:
        return f"script/lab {' '.join(arguments)}: not done after {seconds:.0f} s"
    return "" if result.returncode == 0 else f"script/lab {' '.join(arguments)}: {result.stderr.strip()[-300:]}"


def map_nodes[Answer](names: Iterable[str], query: Callable[[str], Answer]) -> dict[str, Answer]:
    """Call ``query`` for all nodes in parallel."""
    node_names = list(names)
    with ThreadPoolExecutor(max(1, len(node_names))) as pool:
        return dict(zip(node_names, pool.map(query, node_names), strict=True))


def start_task(task: str, *options: str) -> subprocess.Popen[str]:
    """Start a task on the lab's cluster. All its output goes to ``stdout``."""
    return subprocess.Popen(
        _build_task_command(task, *options),
        cwd=os.environ.get("WEBHA_LAB_FOLDER", ROOT),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def _build_task_command(task: str, *options: str) -> list[str]:
    pyinfra = [str(ROOT / "script" / "lab"), "run", "pyinfra", "inventory.py"]
    return [*pyinfra, f"tasks/{task}.py", *options, *topology.list_data_arguments()]


def status(seconds: float = 90) -> tuple[int, str]:
    """Return the exit code and output of tasks/status.py."""
    command = _build_task_command("status")
    try:
        result = subprocess.run(
            command,
            cwd=os.environ.get("WEBHA_LAB_FOLDER", ROOT),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=scale_timeout(seconds),
            check=False,
        )
    except subprocess.TimeoutExpired:
        return -1, f"no answer within {seconds:.0f} s"
    return result.returncode, result.stdout + result.stderr


def detect_failover_profile() -> str:
    """Return the deployed failover profile, identified by Corosync's running token timeout."""
    token = query_node("nodoha", "corosync-cmapctl -g runtime.config.totem.token")
    return {"1000": "fast", "2300": "balanced", "": "unknown"}.get(token.split(" ")[-1], "document")
