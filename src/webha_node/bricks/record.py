"""The result of the last comparisons, which is stored on the volume.

Each version has a new name, because a power cut can leave a replaced name with different files on the bricks.
"""

import json
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path

from webha_node.bricks import exchange


@dataclass
class Record:
    """The stored results of the comparisons. Times are seconds since the epoch, and 0 means never."""

    differences: dict[str, list[str]] = field(default_factory=dict)  # the nodes whose copy is in doubt, by path
    compared_at: float = 0.0  # the last comparison of the whole volume on all bricks
    comparison_seconds: float = 0.0  # the duration of the last scheduled one
    contents_at: float = 0.0  # the last one that included the contents
    boots: dict[str, str] = field(default_factory=dict)  # each brick's start, as of the last scheduled comparison
    was_equal: bool = False  # that comparison, or a later repair, left no difference

    @property
    def doubted_nodes(self) -> list[str]:
        return sorted({node for nodes in self.differences.values() for node in nodes})


def list_versions(folder: Path) -> list[Path]:
    """Return the record's files, oldest first."""
    return sorted(folder.glob("record.*.json"))


def read_record(folder: Path) -> Record:
    """Return the newest readable record in ``folder``, or an empty one."""
    for path in reversed(list_versions(folder)):
        with suppress(OSError, ValueError, AttributeError):
            stored = json.loads(path.read_bytes())
            return Record(**{name: value for name, value in stored.items() if name in Record.__dataclass_fields__})
    return Record()


@contextmanager
def edit_record(folder: Path) -> Iterator[Record]:
    """Yield the record, and store it if the block changes it. Raises OSError."""
    with exchange.hold_lock(folder, "record"):
        versions, record = list_versions(folder), read_record(folder)
        original = asdict(record)
        yield record
        if asdict(record) != original:
            number = int(versions[-1].name.split(".")[1]) + 1 if versions else 1
            exchange.write_message(folder / f"record.{number:09}.{uuid.uuid4().hex[:8]}.json", asdict(record))
            for path in versions:
                path.unlink(missing_ok=True)
