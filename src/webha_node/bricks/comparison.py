"""Compare the bricks while the sites are in use. Each node reads its own brick.

The nodes first send a checksum for each folder, then the entries of the folders that differ. After a pause, they
inspect the entries that differ. An entry counts only if it has not changed meanwhile, and Gluster is not healing it.
"""

import time
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Any

from webha_node.bricks import decisions, exchange, record
from webha_node.bricks.model import Copy, CopyByNode, Values
from webha_node.system.reachability import GLUSTERD_PORT, probe_tcp_port
from webha_node.trees.paths import TOP

PAUSE_SECONDS = 1.0
# A heal can end between two nodes' answers. One then shows the stale copy, and the other no note about it.
_INSPECTIONS = 2
_LISTING_TIMEOUT_SECONDS, _READING_TIMEOUT_SECONDS = 1800, 2 * 86400  # for a node whose disk hangs


@dataclass
class Comparison:
    """The result of a comparison."""

    boots: dict[str, str] = field(default_factory=dict)  # identifies the start of each brick that took part
    absent: dict[str, str] = field(default_factory=dict)  # the reason of each node that did not
    differences: dict[str, CopyByNode] = field(default_factory=dict)
    healing: int = 0  # the number of further paths that differ until Gluster has healed them
    is_durable: bool = False  # all of these bricks write synchronously

    @property
    def is_complete(self) -> bool:
        return not self.absent and not self.healing

    def describe_absence(self) -> str:
        return "; ".join(f"the brick of {node} was not compared: {why}" for node, why in sorted(self.absent.items()))


def find_offline_nodes(nodes: Collection[str]) -> list[str]:
    return [node for node in nodes if not probe_tcp_port(node, GLUSTERD_PORT, 1.3)]


def compare_bricks(
    values: Values, top: str = TOP, skipped: str = "", *, with_contents: bool = False, without: Collection[str] = ()
) -> Comparison:
    """Compare the folder ``top`` and the paths that differed earlier, and record the result. Raises OSError.

    The folder ``skipped`` and the nodes ``without`` are left out.
    """
    nodes = set(values.read_brick_nodes().values())
    offline = [*nodes.intersection(without), *find_offline_nodes(nodes.difference(without))]
    result = Comparison(absent=dict.fromkeys(offline, "it is offline"))

    def ask(job: str, **arguments: object) -> dict[str, Any]:
        questions = dict.fromkeys(nodes - result.absent.keys(), arguments)
        timeout = _READING_TIMEOUT_SECONDS if with_contents else _LISTING_TIMEOUT_SECONDS
        answers = exchange.ask_nodes(values.exchange_dir, job, questions, timeout)
        result.absent |= answers.failures
        return answers.results

    known = list(record.read_record(values.exchange_dir).differences)
    summaries = ask("summarize", top=top, skipped=skipped, with_contents=with_contents)
    folders = _find_differing_folders([summary["folders"] for summary in summaries.values()])
    suspects: list[str] = []
    if folders or known:
        listed = _group_by_path(ask("list", folders=folders, paths=known, with_contents=with_contents))
        result.differences = {path: copies for path, copies in listed.items() if not decisions.is_equal(copies)}
        suspects = list(result.differences)
        for _ in range(_INSPECTIONS):
            if result.differences:
                time.sleep(PAUSE_SECONDS)
                _confirm_differences(result, _group_by_path(ask("inspect", paths=list(result.differences))))
    result.boots = {node: summary["boot"] for node, summary in summaries.items() if node not in result.absent}
    result.is_durable = all(summary["is_durable"] for summary in summaries.values())
    with record.edit_record(values.exchange_dir) as stored:
        _update_differences(stored, result, set(known).difference(suspects))
        if result.is_complete and top == TOP and not skipped:
            stored.compared_at = time.time()
        if with_contents and not result.absent:
            stored.contents_at = time.time()
    return result


def _find_differing_folders(checksums: Collection[Mapping[str, str]]) -> list[str]:
    folders = {folder for by_folder in checksums for folder in by_folder}
    return sorted(folder for folder in folders if len({by_folder.get(folder) for by_folder in checksums}) > 1)


def _group_by_path(entries_by_node: Mapping[str, Mapping[str, Any]]) -> dict[str, CopyByNode]:
    paths = sorted({path for entries in entries_by_node.values() for path in entries})
    return {path: {node: Copy(*entries.get(path, ())) for node, entries in entries_by_node.items()} for path in paths}


def _confirm_differences(result: Comparison, inspected: decisions.Differences) -> None:
    earlier, result.differences = result.differences, {}
    for path, copies in inspected.items():
        if decisions.is_equal(copies) or decisions.is_being_written(earlier[path], copies):
            continue
        if decisions.is_healing(copies):
            result.healing += 1
        else:
            result.differences[path] = copies


def _update_differences(stored: record.Record, result: Comparison, equal_paths: Collection[str]) -> None:
    """Add the new differences. An earlier one is dropped only if all bricks were compared."""
    for path in () if result.absent else equal_paths:
        stored.differences.pop(path, None)
    if result.differences and result.boots == stored.boots:  # no interruption explains them
        stored.was_equal = False
    winners = decisions.choose_winners(result.differences)
    for path, copies in result.differences.items():
        stored.differences[path] = decisions.list_losers(copies, winners.get(path))
