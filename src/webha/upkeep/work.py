"""A piece of planned work on a node, in a unit of its own there: it comes to its end when this run is killed or loses its connection."""

import json
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

import gevent
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.context import inventory

from webha.ground import probe, shell
from webha.ground.manifest import NOTES, program
from webha.run.across import Nodes, run_or_none

UNIT = "webha-upkeep.service"
ASKED, SAID = f"{NOTES}/upkeep.asked", f"{NOTES}/upkeep.said"
SILENT = 120.0  # seconds without any answer of the node until the run gives up; its work goes on
BOOT = 900.0  # seconds for a machine's restart: a server's firmware may take minutes
EACH = 20.0  # seconds for one look
MAX_PAUSE = 10.0  # seconds between two polls of a slow node
DONE, FAILED = "done", "failed: "
_BEGIN = f"""
mkdir -p {NOTES}; cat > {ASKED}; : > {SAID}; systemctl reset-failed {UNIT} 2>/dev/null || :
systemd-run -q --collect --unit={UNIT} --description='Planned work on this node' -p StandardInput=file:{ASKED} \\
  -p StandardOutput=append:{SAID} -p StandardError=append:{SAID} -p Environment=LC_ALL=C.UTF-8 {program("upkeep")}
"""
# Whether it is over comes first: what it says after that is there in the next look.
_LOOK = probe.script(
    {"state": f"systemctl show -p ActiveState --value {UNIT}", "said": f"[ ! -e {SAID} ] || cat {SAID}"}
)


def do(nodes: Nodes, name: str, asked: Mapping[str, Any]) -> str:
    """Do on the node ``name`` what is ``asked``, show what it says meanwhile, and return its result. Raises PyinfraError with its reason where it fails.

    What an earlier run began there comes to its end first.
    """
    if _look(nodes, name)[0]:
        print(f"    {name}: an earlier run's work goes on, and is waited for", file=sys.stderr)
        _follow(nodes, name)
    nodes.run(name, shell.script(_BEGIN, stdin=json.dumps(asked)))
    return result(name, _follow(nodes, name))


def result(name: str, lines: Sequence[str]) -> str:
    """Return what the last of the program's ``lines`` tells beside "done"; raise PyinfraError where it is another one."""
    last = lines[-1] if lines else ""
    if last.startswith(FAILED):
        raise PyinfraError(f"{name}: {last.removeprefix(FAILED)}")
    if last.partition(" ")[0] != DONE:
        words = " ".join(lines[-3:]) or "it was ended from outside"
        raise PyinfraError(f"{name}: the work did not come to its end: {words} (journalctl -u {UNIT})")
    return last.removeprefix(DONE).strip()


def _follow(nodes: Nodes, name: str) -> list[str]:
    """Show what the work says until it is over; return its lines."""
    shown = 0
    while True:
        started = time.monotonic()
        alive, lines = _look(nodes, name)
        for line in lines[shown:]:
            if line.partition(" ")[0] != DONE and not line.startswith(FAILED):
                print(f"    {name}: {line}", file=sys.stderr, flush=True)
        shown = len(lines)
        if not alive:
            return lines
        pause_after_poll(started, 1)


def pause_after_poll(started: float, minimum: float) -> None:
    """Sleep as long as the poll took, so that polling leaves a slow node CPU time for its work."""
    gevent.sleep(min(max(minimum, time.monotonic() - started), MAX_PAUSE))


def restart_machine(nodes: Nodes, name: str) -> None:
    """Start the machine ``name`` anew and wait until it lets this run in again."""
    boot = "cat /proc/sys/kernel/random/boot_id"
    before = nodes.run(name, shell.script(boot)).strip()
    host, end = inventory.get_host(name), time.monotonic() + BOOT
    run_or_none(host, shell.script("systemctl --no-block reboot"), EACH, nodes.privileges)
    while True:
        gevent.sleep(2)
        lines = run_or_none(host, shell.script(boot), EACH, nodes.privileges)
        if lines and before not in lines:
            return
        if time.monotonic() > end:
            raise PyinfraError(
                f"{name} did not come back within {BOOT / 60:.0f} minutes after its reboot: look at its console"
            )
        if not lines:
            _connect_again(host)


def _connect_again(host: Host) -> None:
    """Try once. Where it fails the old connection stays: it says that it is closed, one that never was would end the run."""
    connector: Any = host.connector
    before = getattr(connector, "client", None)
    with suppress(Exception), gevent.Timeout(EACH, False):  # of a connection that is gone
        host.disconnect()
    host.connected = False
    host.connect(show_errors=False)
    if not host.connected:
        connector.client = before


def _look(nodes: Nodes, name: str) -> tuple[bool, list[str]]:
    """Return whether work is under way, and what it has said; patient with a node that is slow or whose connection broke."""
    host, end = inventory.get_host(name), time.monotonic() + SILENT
    while True:
        answers = probe.read(run_or_none(host, StringCommand(_LOOK), EACH, nodes.privileges) or ())
        if answers.keys() >= {"state", "said"}:
            return answers["state"].text.strip() not in ("inactive", "failed", ""), answers["said"].lines
        if time.monotonic() > end:
            raise PyinfraError(
                f"{name} does not answer for {SILENT:.0f} s; what was begun there goes on: run this again"
            )
        _connect_again(host)
        gevent.sleep(1)
