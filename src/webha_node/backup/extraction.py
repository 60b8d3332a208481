"""Extract all or part of a snapshot onto the local disk, if it fits there."""

import json
import re
import shutil
from collections.abc import Collection
from pathlib import Path

from webha_node.backup import repository
from webha_node.system.disk_space import BLOCK_BYTES, require_free_space, round_to_blocks


def extract_snapshot(
    snapshot_id: str, original_path: Path, target: Path, space_factor: float = 1, include: Collection[str] = ()
) -> Path:
    """Empty ``target``, extract a snapshot into it, and return where ``original_path`` is in there.

    ``include`` limits the extraction to those paths. Raises NoSpaceError unless ``space_factor`` times their size is
    free, because the database is on the same disk. restic verifies everything that it extracts.
    """
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(mode=0o700, parents=True)
    size = measure_snapshot(snapshot_id, include)
    require_free_space({target: int(size * space_factor)}, f"the restore point {snapshot_id}")
    # Escape the paths: restic treats them as filepath.Match patterns (internal/filter/filter.go).
    include_options = [word for path in include for word in ("--include", re.sub(r"[\\\[\]*?]", r"\\\g<0>", path))]
    options = ("--no-lock", "--target", str(target), *include_options)
    repository.run_with_progress("extracting", "restore", snapshot_id, *options)
    return target / str(original_path).lstrip("/")


def measure_snapshot(snapshot_id: str, paths: Collection[str] = ()) -> int:
    """Return the space that a snapshot takes on a disk, or only its ``paths``."""
    total = 0

    def add_entry(line: str) -> None:
        nonlocal total
        if line.startswith("{"):
            total += round_to_blocks(json.loads(line).get("size", BLOCK_BYTES))

    repository.run_restic("ls", "--no-lock", "--recursive", snapshot_id, *paths, on_line=add_entry)
    return total
