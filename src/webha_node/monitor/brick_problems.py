"""The problems of this node's brick."""

from collections.abc import Iterator
from pathlib import Path

from webha_node.bricks import durability, record
from webha_node.bricks.model import EXCHANGE_DIR_NAME
from webha_node.bricks.repair import format_path, format_path_count
from webha_node.gluster.counters import OUTDATED_MARKER_PATH
from webha_node.monitor.state import Problem, create_problem
from webha_node.system.hints import TaskHint

CODES = ("brick-outdated", "brick-differs")


def find_problems(brick: str) -> tuple[Problem, ...]:
    """Return the problems with one of ``CODES``."""
    command = TaskHint("repair").line
    if OUTDATED_MARKER_PATH.exists():
        text = "its brick has gone back in time, as after a revert to a snapshot, and is kept offline"
        return (create_problem("brick-outdated", text, command),)
    stored = record.read_record(Path(brick, EXCHANGE_DIR_NAME))
    paths = stored.differences
    if not paths:
        return ()
    text = f"the bricks differ at {format_path_count(len(paths))}, such as {format_path(min(paths))}"
    text += f" (in doubt: {', '.join(stored.doubted_nodes)})"
    return (create_problem("brick-differs", text, command),)


def check_durability(brick: str) -> Iterator[Problem]:
    if Path(brick, ".glusterfs").is_dir() and (risk := durability.describe_risk(Path(brick))):
        text = f"a power cut can undo recent changes of files, because {risk} (docs/power-cuts.md)"
        yield create_problem("brick-not-durable", text, f"findmnt -T {brick}")
