"""The program that checks and repairs the bricks: ``node.pyz bricks``, with a request on standard input."""

import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from webha_node import protocol
from webha_node.bricks import comparison, durability, record, refill, repair, schedule, stalled_heals, worker
from webha_node.bricks.model import Values
from webha_node.gluster import counters, state_repair
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeError, ChangeRefusedError, exit_with_error
from webha_node.values import Members, ValuesError, load_values

__all__ = ["Values", "main"]

_REQUESTS_NEEDING_MOUNT = (protocol.CompareBricks, protocol.RepairBricks, protocol.RunScheduledComparison)


def main(values: Values) -> None:
    try:
        request = protocol.decode_request(sys.stdin.read(), ACTIONS)
        if isinstance(request, _REQUESTS_NEEDING_MOUNT) and not Path(values.root).is_mount():
            raise ChangeRefusedError(f"the volume is not available at {values.root}: run {TaskHint('status')}")
        ACTIONS[type(request)](values, **vars(request))
    except (ChangeError, OSError, ValueError) as error:
        exit_with_error(error)


def make_brick_synchronous(values: Values) -> None:
    durability.make_synchronous(Path(values.brick))


def check_brick_age(values: Values) -> None:
    """Prepare glusterd's start."""
    with suppress(OSError, ValuesError):
        state_repair.restore_state_files(values.name, load_values(Members, "galera-keeper").nodes, values.volume)
    counters.check_with_peers(values.name, Path(values.brick), values.read_brick_nodes().values())


def release_brick(values: Values) -> None:
    counters.release_brick(Path(values.brick))


def require_equal_bricks(values: Values, without: Sequence[str]) -> None:
    """Refuse unless the bricks from which those of the nodes ``without`` will be filled are equal."""
    sources = set(values.read_brick_nodes().values()).difference(without)
    sources.difference_update(comparison.find_offline_nodes(sources))
    if len(sources) <= 1:
        return
    # If the bricks cannot be compared now, as on a full volume, the last result must do.
    known = record.read_record(values.local_exchange_dir).differences
    paths = [path for path, nodes in known.items() if sources.intersection(nodes)]
    with suppress(OSError):
        result = comparison.compare_bricks(values, without=without)
        if outvoted := repair.list_outvoted_paths(values, result):
            raise ChangeRefusedError(repair.describe_outvoted_paths(outvoted, result))
        if result.differences or result.boots.keys() >= sources:
            paths = list(result.differences)
    if paths:
        raise ChangeRefusedError(
            f"no brick is filled while those of {' and '.join(sorted(sources))} differ at "
            f"{repair.format_path_count(len(paths))}: first run {TaskHint('repair')}"
        )


def repair_bricks(values: Values, **options: Any) -> None:
    repair.repair_bricks(values, protocol.RepairBricks(**options))


ACTIONS: dict[type[protocol.BrickRequest], Callable[..., object]] = {
    protocol.MakeBrickSynchronous: make_brick_synchronous,
    protocol.CheckBrickAge: check_brick_age,
    protocol.ReleaseBrick: release_brick,
    protocol.EmptyBrick: refill.empty_brick,
    protocol.PruneOldFiles: refill.prune_old_files,
    protocol.AnswerBrickQuestion: worker.answer_question,
    protocol.CompareBricks: comparison.compare_bricks,
    protocol.RequireEqualBricks: require_equal_bricks,
    protocol.RepairBricks: repair_bricks,
    protocol.RunScheduledComparison: schedule.run_scheduled_comparison,
    protocol.ResumeHealing: stalled_heals.resume_healing,
}
