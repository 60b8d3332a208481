"""Estimate how far the heal of a new brick has got.

Gluster's own count covers only the folders that the heal has reached. Each brick links its files under their random
IDs, so a few of the 256 folders in ``.glusterfs`` are a sample of all files. Gluster first creates the files and
fills them later, which takes about as long. An empty file therefore counts as half healed.
"""

import time
from collections.abc import Sequence
from dataclasses import dataclass

from webha.ground import shell
from webha.run.remote import NodeRunner
from webha_node.system.progress import format_progress

_COUNT_SAMPLE_SCRIPT = (
    '[ ! -d "$1/.glusterfs" ] || find "$1"/.glusterfs/0[0-3] -type f -print -size +0 -print 2>/dev/null | wc -l'
)
_SAMPLE_FACTOR = 256 // 4 // 2


@dataclass
class HealProgress:
    """The bricks of the nodes ``names``, and the time and result of their first count."""

    runner: NodeRunner
    names: Sequence[str]
    brick: str
    first_count: tuple[float, int] | None = None

    def describe(self) -> str:
        """Return a line of progress, or "" if the bricks seem equal. Raises PyinfraError."""
        outputs = self.runner.run_on_all(self.names, shell.build_script(_COUNT_SAMPLE_SCRIPT, self.brick))
        counts = [int(output) * _SAMPLE_FACTOR for output in outputs.values() if output.strip().isdigit()]
        if len(set(counts)) <= 1:
            return ""
        done, now = min(counts), time.monotonic()
        started_at, first_done = self.first_count = self.first_count or (now, done)
        per_second = (done - first_done) / max(now - started_at, 1)
        return format_progress("healing (estimated)", done, max(counts), "files", per_second)
