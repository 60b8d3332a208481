"""Read the last day's traffic for the HTML status page."""

import json
from collections.abc import Mapping
from shlex import quote
from typing import Any

from pyinfra.api.command import StringCommand
from pyinfra.context import inventory

from webha.ground.manifest import build_program_command
from webha.run.remote import run_or_none
from webha.status.state import NodeStatus
from webha_node.monitor.traffic.store import DAY_SECONDS
from webha_node.protocol import ReadTraffic


def read_last_day(statuses: Mapping[str, NodeStatus | None], now: float) -> tuple[Mapping[str, Any], ...]:
    """Return the sites' reports from the active node, or else another. There are none if that fails."""
    is_active = {name: bool(status.vip.held) for name, status in statuses.items() if status is not None}
    request = ReadTraffic(now - DAY_SECONDS, now)
    command = f"echo {quote(request.encode())} | {build_program_command(request.program)}"
    if not is_active:
        return ()
    output = run_or_none(inventory.get_host(max(is_active, key=is_active.__getitem__)), StringCommand(command), 20)
    return tuple(json.loads(output[-1])) if output else ()
