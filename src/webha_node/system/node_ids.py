"""Lookup of Corosync node IDs, which are the only way its log and votequorum identify nodes."""

import re
from collections.abc import Collection
from pathlib import Path

ACTIVE_CONFIG_PATH = Path("/run/webha/corosync.conf")  # The configuration that Corosync last loaded.
_NODE_PATTERN = re.compile(r"^\s*name: (\S+)\n\s*nodeid: (\d+)$", re.MULTILINE)


def read_names_by_id(names: Collection[str]) -> dict[int, str]:
    """Return a mapping from Corosync node ID to name for the nodes in ``names``.

    If Corosync has not run since boot, the nodes are numbered from 1.
    """
    try:
        text = ACTIVE_CONFIG_PATH.read_text(encoding="utf-8")
    except OSError:
        text = ""
    return {int(node_id): name for name, node_id in _NODE_PATTERN.findall(text) if name in names} or dict(
        enumerate(names, 1)
    )
