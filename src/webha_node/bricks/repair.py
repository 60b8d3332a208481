"""Repair the differences between the bricks, and describe them to the owner."""

import time
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from pathlib import PurePosixPath

from webha_node import protocol
from webha_node.bricks import decisions, exchange, record
from webha_node.bricks.comparison import Comparison, compare_bricks
from webha_node.bricks.decisions import Differences
from webha_node.bricks.model import FILE, LINK, MISSING, Copy, Values
from webha_node.gluster.healing import run_heal_command
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.refusal import ChangeError, ChangeRefusedError
from webha_node.trees.paths import get_parent

_MAX_LISTED_PATHS = 20
_HEAL_WAIT_SECONDS = 90.0
_MAX_PASSES = 3  # a repaired folder can reveal differences of its entries


def repair_bricks(values: Values, request: protocol.RepairBricks) -> None:
    """Compare the bricks, repair them, and print what was done. Raises ChangeError if a difference remains."""
    with exchange.hold_lock(values.exchange_dir, "repair"):
        result, has_changed = _compare_after_heals(values, with_contents=request.contents), False
        _require_valid_choice(result, request)
        if request.dry:
            print_differences(result.differences, select_winners(result.differences, request), len(result.differences))
        for _ in range(0 if request.dry else _MAX_PASSES):
            if winners := select_winners(result.differences, request):
                replace_losers(values, result.differences, winners)
                if result.absent:  # a comparison without all bricks removes no path from the record
                    _forget_paths(values, winners)
                result, has_changed = _compare_after_heals(values), True
        if result.is_complete and not result.differences:
            with record.edit_record(values.exchange_dir) as stored:
                stored.was_equal = True
        outvoted = [path for path in list_outvoted_paths(values, result) if _is_selected(path, request)]
        if outvoted and request.dry:
            print(f"Note: {describe_outvoted_paths(outvoted, result)}.")
        elif outvoted and not request.prefer:
            raise (ChangeError if has_changed else ChangeRefusedError)(describe_outvoted_paths(outvoted, result))
        elif outvoted:
            _forget_paths(values, outvoted)
    _report_outcome(result, request, has_changed=has_changed)


def list_outvoted_paths(values: Values, result: Comparison) -> list[str]:
    """Return the paths at which the compared bricks agree, although an absent one was known to differ from them all."""
    known = record.read_record(values.exchange_dir).differences if result.absent and result.boots else {}
    return sorted(path for path in known.keys() - result.differences.keys() if result.boots.keys() <= set(known[path]))


def describe_outvoted_paths(paths: Sequence[str], result: Comparison) -> str:
    return (
        f"{' and '.join(sorted(result.absent))} may have the only good copy of {format_path_count(len(paths))}: "
        f"{', '.join(map(format_path, paths[:_MAX_LISTED_PATHS]))}. Bring that node back, or save those files from its "
        f"brick. To go on with the other nodes' copies, run {TaskHint('repair', prefer=min(result.boots))}"
    )


def select_winners(differences: Differences, request: protocol.RepairBricks) -> dict[str, str]:
    """Return the node whose copy replaces the others, by path.

    The preferred node settles the open cases. Below a named path, it also overrides the rules.
    """
    winners = decisions.choose_winners(differences)
    if request.prefer:
        preferred = {path: request.prefer for path, copies in differences.items() if request.prefer in copies}
        winners = preferred if request.path else preferred | winners
    return {path: node for path, node in winners.items() if _is_selected(path, request)}


def replace_losers(values: Values, differences: Differences, winners: Mapping[str, str]) -> None:
    """Replace the losing copies, after every node has kept its own. Raises ChangeError or OSError."""
    label = time.strftime("%Y-%m-%d_%H-%M-%S")
    losing, deleted, conflicting, winning = (defaultdict[str, dict[str, Copy]](dict) for _ in range(4))
    for path, winner in winners.items():
        copies = differences[path]
        file_nodes = [node for node, copy in copies.items() if copy.kind == FILE]
        if copies[winner].kind != MISSING:
            winning[winner][path] = copies[winner]
        elif file_nodes and get_parent(path) not in differences:  # a lookup would spread a folder that differs
            deleted[file_nodes[0]][path] = copies[file_nodes[0]]
        for node in decisions.list_losers(copies, winner):
            if copies[node].kind != MISSING:
                losing[node][path] = copies[node]
                if copies[node].kind != FILE or copies[node].gfid != copies[winner].gfid or not copies[node].gfid:
                    conflicting[node][path] = copies[node]
    _run_job(values, "keep", losing, label=label)
    print_differences({path: differences[path] for path in winners}, winners, _MAX_LISTED_PATHS)
    if losing:
        print(f"The replaced copies are in {values.get_kept_dir(label)} on {', '.join(sorted(losing))}.")
    _run_job(values, "delete", deleted)
    _run_job(values, "remove", conflicting, label=label)
    _run_job(values, "spread", winning, label=label)
    run_heal_command(values.volume)


def print_differences(differences: Differences, winners: Mapping[str, str], limit: int) -> None:
    for path, copies in sorted(differences.items())[:limit]:
        groups = defaultdict[object, list[str]](list)
        for node, copy in sorted(copies.items()):
            groups[copy.version].append(node)
        versions = [f"{' and '.join(nodes)}: {_describe_copy(copies[nodes[0]])}" for nodes in groups.values()]
        right_nodes = groups[copies[winners[path]].version] if path in winners else []
        outcome = f"the copy of {' and '.join(right_nodes)} wins" if right_nodes else "undecided"
        if right_nodes and copies[right_nodes[0]].kind == MISSING:
            outcome = "it is removed"
        print(f"{format_path(path)} ({'; '.join(versions)}): {outcome}")
    if len(differences) > limit:
        print(f"... and {len(differences) - limit} more")


def format_path(path: str) -> str:
    """Return a path that a site has chosen in a form that is safe for a terminal."""
    return path if path.isprintable() else ascii(path)


def format_path_count(count: int) -> str:
    return "1 path" if count == 1 else f"{count} paths"


def _forget_paths(values: Values, paths: Iterable[str]) -> None:
    with record.edit_record(values.exchange_dir) as stored:
        for path in paths:
            stored.differences.pop(path, None)


def _describe_copy(copy: Copy) -> str:
    if copy.kind == LINK:
        return f"link to {format_path(copy.content)}"
    if copy.kind != FILE:
        return copy.kind
    return f"{copy.size} bytes, {time.strftime('%Y-%m-%d %H:%M:%S', time.localtime(copy.mtime_ns / 1e9))}"


def _is_selected(path: str, request: protocol.RepairBricks) -> bool:
    return PurePosixPath(path).is_relative_to(request.path.strip("/"))


def _run_job(values: Values, job: str, copies_by_node: Mapping[str, Mapping[str, Copy]], **options: str) -> None:
    arguments = {node: {"copies": copies, **options} for node, copies in copies_by_node.items()}
    if failures := exchange.ask_nodes(values.exchange_dir, job, arguments).failures:
        reasons = "; ".join(f"{node}: {format_path(reason)}" for node, reason in failures.items())
        raise ChangeError(f"the repair has stopped ({reasons}). Run {TaskHint('repair')} again")


def _compare_after_heals(values: Values, *, with_contents: bool = False) -> Comparison:
    result = compare_bricks(values, with_contents=with_contents)
    deadline = time.monotonic() + _HEAL_WAIT_SECONDS
    while result.healing and time.monotonic() < deadline:
        run_heal_command(values.volume)
        result = compare_bricks(values)
    return result


def _require_valid_choice(result: Comparison, request: protocol.RepairBricks) -> None:
    if len(result.boots) <= 1:
        raise ChangeRefusedError(f"a comparison needs two bricks, but {result.describe_absence()}")
    if request.prefer and request.prefer not in result.boots:
        raise ChangeRefusedError(f"{request.prefer} has no brick that answers: prefer {' or '.join(result.boots)}")
    if result.differences and not any(_is_selected(path, request) for path in result.differences):
        raise ChangeRefusedError(
            f"no differing path begins with {request.path}: {TaskHint('repair', dry=True)} lists the paths"
        )


def _report_outcome(result: Comparison, request: protocol.RepairBricks, *, has_changed: bool) -> None:
    remaining = {path: copies for path, copies in result.differences.items() if _is_selected(path, request)}
    if result.absent:
        print(f"Note: {result.describe_absence()}.")
    if remaining and not request.dry:
        winners = select_winners(remaining, request)
        print_differences(remaining, winners, _MAX_LISTED_PATHS)
        if winners:
            raise ChangeError("the bricks still differ after the repair: see /var/log/glusterfs/glustershd.log")
        raise (ChangeError if has_changed else ChangeRefusedError)(
            f"the right copy of {format_path_count(len(remaining))} is unclear. Choose the node that has it, usually "
            f"one that did not lose power: {TaskHint('repair', prefer='NODE').line}. To choose for one file or folder, "
            f"add {OptionHint('path', 'PATH')}"
        )
    if result.differences:
        print(f"The bricks {'still ' if has_changed else ''}differ at {format_path_count(len(result.differences))}.")
    elif result.healing:
        raise ChangeError(f"Gluster is still healing {format_path_count(result.healing)}: run this again later")
    else:
        extent = "names, sizes and contents" if request.contents else "names and sizes"
        print(f"The bricks of {', '.join(sorted(result.boots))} have the same {extent}.")
