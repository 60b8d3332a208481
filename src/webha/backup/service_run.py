"""Start the backup service on all nodes, and wait until one of them has made a restore point."""

import json
import time
from collections.abc import Iterable
from functools import partial
from typing import Any

from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host, inventory

from webha.backup.manifest import BACKUP_SERVICE
from webha.ground import shell
from webha.run import concurrency
from webha.run.node_progress import build_progress_script
from webha.run.progress import Progress
from webha.run.remote import (
    NodeRefusedError,
    NodeRunner,
    run_or_none,
)
from webha.run.summary import add_final_note
from webha_node.backup.consistency import CONTROL_DIR_NAME
from webha_node.backup.record import REQUEST_FILE_NAME, STATE_FILE_NAME
from webha_node.site.model import Site
from webha_node.system.hints import TaskHint
from webha_node.system.progress import SERVICE_PROGRESS_FILE
from webha_node.system.sites import get_site_path

BACKUP_TIMEOUT_SECONDS = 24 * 3600
_POLL_SECONDS = 1.0  # interval between checks on a running backup
_MAX_IDLE_POLLS = 2  # polls to allow with no service running: the recorded result may become visible slightly later


def start_backup_and_wait(names: list[str], where: Site, all_nodes: NodeRunner) -> dict[str, Any]:
    """Start the backup service on all nodes and return the backup state once one of them has finished."""
    folder, service = f"{where.root}/{CONTROL_DIR_NAME}", get_site_path(BACKUP_SERVICE, where.root)
    start_script = f"systemctl reset-failed {service} 2>/dev/null || :; systemctl start --no-block {service}"
    # An unverified brick may have the file without its content.
    read_state_script = f'grep -s . "$1"/{STATE_FILE_NAME} || echo "{{}}"'
    request_script = (
        f'mkdir -p -m 700 "$1"; date +%s.%N > "$1"/.{REQUEST_FILE_NAME}; '
        f'mv "$1"/.{REQUEST_FILE_NAME} "$1"/{REQUEST_FILE_NAME}; cat "$1"/{REQUEST_FILE_NAME}; {read_state_script}'
    )
    time_text, state_json = (
        all_nodes.run(host.name, shell.build_script(request_script, folder), 60).strip().split("\n", 1)
    )
    request_time, previous_point = float(time_text), json.loads(state_json).get("last", {}).get("point")
    all_nodes.run_on_all(names, shell.build_script(start_script))
    progress_script = f"{build_progress_script(SERVICE_PROGRESS_FILE)}; echo"
    poll_script = f"systemctl is-active {service} || :; {progress_script}; {read_state_script}"
    poll_command = shell.build_script(poll_script, folder)
    deadline, idle_polls, responding_nodes = time.monotonic() + BACKUP_TIMEOUT_SECONDS, 0, names
    while time.monotonic() < deadline:
        concurrency.sleep(_POLL_SECONDS)
        answers = _poll_nodes(responding_nodes, poll_command, all_nodes)
        responding_nodes = list(answers)
        Progress.detail = max("".join(lines[1:-1]) for lines in answers.values())
        backup_state: dict[str, Any] = max(
            (json.loads(lines[-1]) for lines in answers.values()),
            key=lambda lines: float(lines.get("last", {}).get("when", 0)),
        )
        last = backup_state.get("last", {})
        # Compare the IDs too: the previous restore point may be dated in the future by a wrong clock.
        if last.get("when", 0) > request_time and last["point"] != previous_point:
            if last.get("doubt"):
                add_final_note(
                    f"{where.message_prefix}the new restore point is unverified ({last['doubt']}), so a restore "
                    f"prefers the last good one. Run {TaskHint('status')}"
                )
            return backup_state
        failed = backup_state.get("failed", {})
        # After a failure that is local to one node, keep waiting while another node takes over.
        if failed.get("at", 0) > request_time and (idle_polls > _MAX_IDLE_POLLS or not failed.get("own")):
            raise (NodeRefusedError if failed.get("refused") else PyinfraError)(f"{failed['node']}: {failed['why']}")
        is_running = any(lines[0] in ("active", "activating", "deactivating") for lines in answers.values())
        idle_polls = 0 if is_running else idle_polls + 1
        if idle_polls > _MAX_IDLE_POLLS + 1:
            raise PyinfraError(f"no node made a restore point: journalctl -u {service} on the nodes shows why")
    raise PyinfraError(
        f"no restore point was made within {BACKUP_TIMEOUT_SECONDS / 3600:.0f} hours: see journalctl -u "
        f"{service} on the nodes"
    )


def _poll_nodes(names: Iterable[str], command: StringCommand, all_nodes: NodeRunner) -> dict[str, list[str]]:
    """Run ``command`` on each node and return its output lines by node name.

    A node that no longer answers is left out, because another node takes over its work.
    """
    outputs = concurrency.call_in_parallel(
        {name: partial(run_or_none, inventory.get_host(name), command, 120, all_nodes.privileges) for name in names}
    )
    answers = {name: lines for name, lines in outputs.items() if lines}
    if lost := sorted(outputs.keys() - answers.keys()):
        add_final_note(f"{', '.join(lost)} no longer answered while the restore point was made")
    if not answers:
        raise PyinfraError(f"no node answers any more while the restore point is made: run {TaskHint('status')}")
    return answers
