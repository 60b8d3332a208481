"""Maintenance jobs that run on a node in a transient systemd unit.

A job runs to completion even if the pyinfra run is killed or loses its connection.
"""

import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.context import inventory

from webha.ground import probe, shell
from webha.ground.manifest import RUNTIME_DIR, build_program_command
from webha.run import concurrency
from webha.run.remote import NodeRefusedError, NodeRunner, run_or_none
from webha_node.protocol import UpkeepRequest
from webha_node.system.hints import STYLE_VARIABLE, build_style_assignment
from webha_node.system.refusal import REFUSED_PREFIX

JOB_UNIT = "webha-upkeep.service"
REQUEST_FILE, OUTPUT_FILE = f"{RUNTIME_DIR}/upkeep.asked", f"{RUNTIME_DIR}/upkeep.said"
NO_RESPONSE_TIMEOUT_SECONDS = 120.0  # the run then gives up on the node, but the job there continues
REBOOT_TIMEOUT_SECONDS = 900.0  # a server's firmware may take minutes
POLL_TIMEOUT_SECONDS = 20.0
MAX_POLL_PAUSE_SECONDS = 10.0  # between two polls of a slow node
DONE_PREFIX, FAILED_PREFIX = "done", "failed: "
_START_JOB_SCRIPT = f"""
mkdir -p {RUNTIME_DIR}; cat > {REQUEST_FILE}; : > {OUTPUT_FILE}; systemctl reset-failed {JOB_UNIT} 2>/dev/null || :
systemd-run -q --collect --unit={JOB_UNIT} --description='Planned work on this node' -p \
StandardInput=file:{REQUEST_FILE} \\
  -p StandardOutput=append:{OUTPUT_FILE} -p StandardError=append:{OUTPUT_FILE} -p Environment=LC_ALL=C.UTF-8 \
-E {STYLE_VARIABLE} {build_program_command("upkeep")}
"""
# The unit's state is read before its output, so the output is complete whenever the job is reported as finished.
_POLL_JOB_SCRIPT = probe.build_script(
    {
        "state": f"systemctl show -p ActiveState --value {JOB_UNIT}",
        "said": f"[ ! -e {OUTPUT_FILE} ] || cat {OUTPUT_FILE}",
    }
)


def run_job(nodes: NodeRunner, name: str, request: UpkeepRequest) -> str:
    """Run ``request`` as a job on the node ``name``, print its progress and return its result.

    Waits first for any job that an earlier run started there. Raises PyinfraError with the reason if the job fails.
    """
    if _poll_job(nodes, name)[0]:
        print(f"    {name}: waiting for a job from an earlier run", file=sys.stderr)
        _follow_job_output(nodes, name)
    script = f"export {build_style_assignment()}{_START_JOB_SCRIPT}"
    nodes.run(name, shell.build_script(script, stdin=request.encode()))
    return parse_job_result(name, _follow_job_output(nodes, name))


def run_action_on_all(nodes: NodeRunner, names: Sequence[str], request: UpkeepRequest) -> list[str]:
    """Run ``request`` on the named nodes in parallel, without a unit of its own, and return the results."""
    outputs = nodes.call_program_on_all(names, request)
    return [parse_job_result(name, text.splitlines()) for name, text in outputs.items()]


def parse_job_result(name: str, lines: Sequence[str]) -> str:
    """Return the text after "done" in a job's last output line.

    Raises PyinfraError if the job failed or did not finish.
    """
    last = lines[-1] if lines else ""
    if last.startswith(REFUSED_PREFIX):
        raise NodeRefusedError(f"{name}: {last.removeprefix(REFUSED_PREFIX)}")
    if last.startswith(FAILED_PREFIX):
        raise PyinfraError(f"{name}: {last.removeprefix(FAILED_PREFIX)}")
    if last.partition(" ")[0] != DONE_PREFIX:
        last_output = " ".join(lines[-3:]) or "another process stopped it"
        raise PyinfraError(f"{name}: the maintenance job did not finish: {last_output} (journalctl -u {JOB_UNIT})")
    return last.removeprefix(DONE_PREFIX).strip()


def _follow_job_output(nodes: NodeRunner, name: str) -> list[str]:
    """Print the job's output until the job ends, then return all its lines."""
    shown_count = 0
    while True:
        started = time.monotonic()
        is_running, lines = _poll_job(nodes, name)
        for line in lines[shown_count:]:
            if line.partition(" ")[0] != DONE_PREFIX and not line.startswith((FAILED_PREFIX, REFUSED_PREFIX)):
                print(f"    {name}: {line}", file=sys.stderr, flush=True)
        shown_count = len(lines)
        if not is_running:
            return lines
        pause_after_poll(started, 1)


def pause_after_poll(started: float, minimum: float) -> None:
    """Sleep as long as the poll took, so that polling leaves a slow node CPU time for its job."""
    concurrency.sleep(min(max(minimum, time.monotonic() - started), MAX_POLL_PAUSE_SECONDS))


def reboot_node(nodes: NodeRunner, name: str) -> None:
    """Reboot the node ``name`` and wait until it accepts connections again."""
    boot_id_command = "cat /proc/sys/kernel/random/boot_id"
    old_boot_id = nodes.run(name, shell.build_script(boot_id_command)).strip()
    host, deadline = inventory.get_host(name), time.monotonic() + REBOOT_TIMEOUT_SECONDS
    run_or_none(host, shell.build_script("systemctl --no-block reboot"), POLL_TIMEOUT_SECONDS, nodes.privileges)
    while True:
        concurrency.sleep(2)
        lines = run_or_none(host, shell.build_script(boot_id_command), POLL_TIMEOUT_SECONDS, nodes.privileges)
        if lines and old_boot_id not in lines:
            return
        if time.monotonic() > deadline:
            raise PyinfraError(
                f"{name} did not come back within {REBOOT_TIMEOUT_SECONDS / 60:.0f} minutes after its reboot: "
                "look at its console"
            )
        if not lines:
            _reconnect_host(host)


def _reconnect_host(host: Host) -> None:
    """Try once to reconnect to ``host``.

    On failure the old SSH client is put back. It only reports a closed connection, whereas a client that never
    connected would abort the run.
    """
    connector: Any = host.connector
    old_client = getattr(connector, "client", None)
    with suppress(Exception), concurrency.limit_time(POLL_TIMEOUT_SECONDS):  # the connection may already be dead
        host.disconnect()
    host.connected = False
    host.connect(show_errors=False)
    if not host.connected:
        connector.client = old_client


def _poll_job(nodes: NodeRunner, name: str) -> tuple[bool, list[str]]:
    """Return a flag that is true while the job is running, and the job's output lines so far.

    Retries and reconnects if the node is slow or the connection broke.
    """
    host, deadline = inventory.get_host(name), time.monotonic() + NO_RESPONSE_TIMEOUT_SECONDS
    while True:
        answers = probe.parse_answers(
            run_or_none(host, StringCommand(_POLL_JOB_SCRIPT), POLL_TIMEOUT_SECONDS, nodes.privileges) or ()
        )
        if answers.keys() >= {"state", "said"}:
            return answers["state"].text.strip() not in ("inactive", "failed", ""), answers["said"].lines
        if time.monotonic() > deadline:
            raise PyinfraError(
                f"{name} has not answered for {NO_RESPONSE_TIMEOUT_SECONDS:.0f} s; its maintenance job keeps running: "
                "run this again"
            )
        _reconnect_host(host)
        concurrency.sleep(1)
