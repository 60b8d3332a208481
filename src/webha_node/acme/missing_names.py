"""Find the names that should be in the certificate by now and are not."""

import json
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

from webha_node.system import files

NEW_NAME_GRACE_SECONDS = 3600  # for a new DNS record to spread


def list_overdue_names(path: Path, names: Sequence[str], covered: Collection[str], now: float) -> list[str]:
    """Return the ``names`` that are not ``covered``, except new ones that never were.

    The file at ``path`` holds the time at which each name is due, so that a restart does not hide a missing name.
    """
    try:
        stored = {name: float(due_at) for name, due_at in json.loads(path.read_text()).items()}
    except (OSError, ValueError, TypeError, AttributeError):
        stored = {}
    due_times = {name: 0.0 if name in covered else stored.get(name, now + NEW_NAME_GRACE_SECONDS) for name in names}
    if due_times != stored:
        with suppress(OSError):
            files.write_atomically(path, json.dumps(due_times), 0o600)
    return [name for name in names if name not in covered and now >= due_times[name]]
