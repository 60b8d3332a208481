"""Read the last day's traffic for the HTML status page."""

import json
from collections.abc import Mapping
from shlex import quote
from typing import Any

from pyinfra.api.command import StringCommand
from pyinfra.context import inventory

from webha.ground.manifest import build_program_command
from webha.run import fact_cache
from webha.run.remote import run_or_none
from webha.status.state import NodeStatus
from webha_node.monitor.traffic.store import DAY_SECONDS
from webha_node.protocol import ReadTraffic

_TIMEOUT_SECONDS = 20


def read_last_day(statuses: Mapping[str, NodeStatus | None], now: float) -> tuple[Mapping[str, Any], ...]:
    """Return the sites' reports from the active node, or else another. There are none if that fails."""
    is_active = {name: bool(status.vip.held) for name, status in statuses.items() if status is not None}
    if not is_active:
        return ()
    node, request = max(is_active, key=is_active.__getitem__), ReadTraffic(now - DAY_SECONDS, now)
    command = StringCommand(f"echo {quote(request.encode())} | {build_program_command(request.program)}")
    with fact_cache.read_only():
        output = run_or_none(inventory.get_host(node), command, _TIMEOUT_SECONDS)
    return tuple(json.loads(output[-1])) if output else ()
