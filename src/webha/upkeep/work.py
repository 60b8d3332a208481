"""Maintenance jobs that run on a node in a transient systemd unit.

A job runs to completion even if the pyinfra run is killed or loses its connection.
"""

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
SILENT = 120.0  # the run then gives up on the node, but the job there continues
BOOT = 900.0  # a server's firmware may take minutes
EACH = 20.0
MAX_PAUSE = 10.0  # between two polls of a slow node
DONE, FAILED = "done", "failed: "
_BEGIN = f"""
mkdir -p {NOTES}; cat > {ASKED}; : > {SAID}; systemctl reset-failed {UNIT} 2>/dev/null || :
systemd-run -q --collect --unit={UNIT} --description='Planned work on this node' -p StandardInput=file:{ASKED} \\
  -p StandardOutput=append:{SAID} -p StandardError=append:{SAID} -p Environment=LC_ALL=C.UTF-8 {program("upkeep")}
"""
# The unit's state is read before its output, so the output is complete whenever the job is reported as finished.
_LOOK = probe.script(
    {"state": f"systemctl show -p ActiveState --value {UNIT}", "said": f"[ ! -e {SAID} ] || cat {SAID}"}
)


def do(nodes: Nodes, name: str, request: Mapping[str, Any]) -> str:
    """Run ``request`` as a job on the node ``name``, print its progress and return its result.

    Waits first for any job that an earlier run started there. Raises PyinfraError with the reason if the job fails.
    """
    if _look(nodes, name)[0]:
        print(f"    {name}: an earlier run's work goes on, and is waited for", file=sys.stderr)
        _follow(nodes, name)
    nodes.run(name, shell.script(_BEGIN, stdin=json.dumps(request)))
    return result(name, _follow(nodes, name))


def result(name: str, lines: Sequence[str]) -> str:
    """Return the text after "done" in a job's last output line.

    Raises PyinfraError if the job failed or did not finish.
    """
    last = lines[-1] if lines else ""
    if last.startswith(FAILED):
        raise PyinfraError(f"{name}: {last.removeprefix(FAILED)}")
    if last.partition(" ")[0] != DONE:
        last_output = " ".join(lines[-3:]) or "it was ended from outside"
        raise PyinfraError(f"{name}: the work did not come to its end: {last_output} (journalctl -u {UNIT})")
    return last.removeprefix(DONE).strip()


def _follow(nodes: Nodes, name: str) -> list[str]:
    """Print the job's output until the job ends, then return all its lines."""
    shown_count = 0
    while True:
        started = time.monotonic()
        is_running, lines = _look(nodes, name)
        for line in lines[shown_count:]:
            if line.partition(" ")[0] != DONE and not line.startswith(FAILED):
                print(f"    {name}: {line}", file=sys.stderr, flush=True)
        shown_count = len(lines)
        if not is_running:
            return lines
        pause_after_poll(started, 1)


def pause_after_poll(started: float, minimum: float) -> None:
    """Sleep as long as the poll took, so that polling leaves a slow node CPU time for its job."""
    gevent.sleep(min(max(minimum, time.monotonic() - started), MAX_PAUSE))


def restart_machine(nodes: Nodes, name: str) -> None:
    """Reboot the node ``name`` and wait until it accepts connections again."""
    boot_id_command = "cat /proc/sys/kernel/random/boot_id"
    old_boot_id = nodes.run(name, shell.script(boot_id_command)).strip()
    host, deadline = inventory.get_host(name), time.monotonic() + BOOT
    run_or_none(host, shell.script("systemctl --no-block reboot"), EACH, nodes.privileges)
    while True:
        gevent.sleep(2)
        lines = run_or_none(host, shell.script(boot_id_command), EACH, nodes.privileges)
        if lines and old_boot_id not in lines:
            return
        if time.monotonic() > deadline:
            raise PyinfraError(
                f"{name} did not come back within {BOOT / 60:.0f} minutes after its reboot: look at its console"
            )
        if not lines:
            _connect_again(host)


def _connect_again(host: Host) -> None:
    """Try once to reconnect to ``host``.

    On failure the old SSH client is put back. It only reports a closed connection, whereas a client that never
    connected would abort the run.
    """
    connector: Any = host.connector
    old_client = getattr(connector, "client", None)
    with suppress(Exception), gevent.Timeout(EACH, False):  # the connection may already be dead
        host.disconnect()
    host.connected = False
    host.connect(show_errors=False)
    if not host.connected:
        connector.client = old_client


def _look(nodes: Nodes, name: str) -> tuple[bool, list[str]]:
    """Return a flag that is true while the job is running, and the job's output lines so far.

    Retries and reconnects if the node is slow or the connection broke.
    """
    host, deadline = inventory.get_host(name), time.monotonic() + SILENT
    while True:
        answers = probe.read(run_or_none(host, StringCommand(_LOOK), EACH, nodes.privileges) or ())
        if answers.keys() >= {"state", "said"}:
            return answers["state"].text.strip() not in ("inactive", "failed", ""), answers["said"].lines
        if time.monotonic() > deadline:
            raise PyinfraError(
                f"{name} does not answer for {SILENT:.0f} s; what was begun there goes on: run this again"
            )
        _connect_again(host)
        gevent.sleep(1)
