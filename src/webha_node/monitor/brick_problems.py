"""The problems of this node's brick. webha-watch alerts on them, and this program tells the status."""

import json
from dataclasses import asdict
from pathlib import Path

from webha_node.bricks import durability, record
from webha_node.bricks.model import EXCHANGE_DIR_NAME
from webha_node.bricks.repair import format_path, format_path_count
from webha_node.gluster.counters import OUTDATED_MARKER_PATH
from webha_node.monitor.capacity import Values
from webha_node.monitor.state import Problem
from webha_node.system.hints import TaskHint

__all__ = ["Values", "main"]

CODES = ("brick-outdated", "brick-differs")


def find_problems(brick: str) -> tuple[Problem, ...]:
    """Return the problems with one of ``CODES``."""
    command = TaskHint("repair").line
    if OUTDATED_MARKER_PATH.exists():
        text = "its brick has gone back in time, as after a revert to a snapshot, and is kept offline"
        return (Problem("brick-outdated", "gluster", text, command),)
    stored = record.read_record(Path(brick, EXCHANGE_DIR_NAME))
    paths = stored.differences
    if not paths:
        return ()
    text = f"the bricks differ at {format_path_count(len(paths))}, such as {format_path(min(paths))}"
    text += f" (in doubt: {', '.join(stored.doubted_nodes)})"
    return (Problem("brick-differs", "gluster", text, command),)


def main(values: Values) -> None:
    """Print the problems as JSON, including a note if the brick is not durable."""
    problems, brick = list(find_problems(values.brick)), Path(values.brick)
    if (brick / ".glusterfs").is_dir() and (risk := durability.describe_risk(brick)):
        text = f"a power cut can undo recent changes of files, because {risk}"
        problems.append(Problem("brick-not-durable", "gluster", text, f"findmnt -T {brick}"))
    print(json.dumps([asdict(problem) for problem in problems]))
