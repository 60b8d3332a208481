"""The jobs that a node runs on its own brick when another node asks (:mod:`webha_node.bricks.exchange`)."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from webha_node.bricks import durability, exchange, listing, replacement, unfinished
from webha_node.bricks.model import Copy, Values
from webha_node.gluster import counters, verification
from webha_node.gluster.former_port import find_brick_process
from webha_node.gluster.healing import LocalBrick
from webha_node.system.boot import read_boot_id
from webha_node.system.refusal import ChangeError

_MAX_PENDING_HEALS = 2000  # with more, the comparison would mostly list what Gluster already knows


def answer_question(values: Values, question: str) -> None:
    """Answer the question in the exchange folder that has this file name."""

    def run_job(job: str, arguments: dict[str, Any]) -> object:
        if "copies" in arguments:  # JSON has turned each one into a list
            arguments["copies"] = {path: Copy(*fields) for path, fields in arguments["copies"].items()}
        return JOBS[job](values, **arguments)

    exchange.answer_question(values.exchange_dir / question, run_job)


def identify_brick_start(volume: str) -> str:
    """Return a value that changes after a power cut, an eviction or a network outage, since each restarts the brick."""
    process = find_brick_process(volume)
    return f"{read_boot_id()}:{process.pid if process else ''}"


def summarize_brick(values: Values, top: str, skipped: str, with_contents: bool) -> dict[str, object]:
    brick, backlog = Path(values.brick), LocalBrick(values.name, values.brick, values.volume).read_backlog()
    if backlog > _MAX_PENDING_HEALS or verification.UNFILLED_MARKER_PATH.exists():
        raise ChangeError("it is still being filled")
    for path in (*brick.glob(".webha-*"), *values.local_exchange_dir.glob("*")):  # the nodes' messages are not compared
        unfinished.remove_if_unfinished(brick, str(path.relative_to(brick)))
    return {
        "folders": listing.summarize_folders(brick, top, skipped, with_contents=with_contents),
        "boot": identify_brick_start(values.volume),
        "is_durable": not durability.describe_risk(brick) and not counters.RELEASED_MARKER_PATH.exists(),
    }


def list_entries(values: Values, folders: Sequence[str], paths: Sequence[str], with_contents: bool) -> dict[str, Copy]:
    entries: dict[str, Copy] = {}
    for folder in folders:
        entries |= listing.list_folder(Path(values.brick), folder, with_contents=with_contents)
    for path in (path for path, copy in entries.items() if not copy.gfid):
        unfinished.remove_if_unfinished(Path(values.brick), path)
    return entries | inspect_paths(values, paths)


def inspect_paths(values: Values, paths: Sequence[str]) -> dict[str, Copy]:
    node_by_brick_id = values.read_brick_nodes()
    return {path: listing.inspect_path(Path(values.brick), path, node_by_brick_id) for path in paths}


def send_files(values: Values, copies: Mapping[str, Copy], prefix: str) -> dict[str, str]:
    """Copy files and empty folders from the brick into the exchange folder, and return their names there by path."""
    names: dict[str, str] = {}
    for path, source in replacement.iterate_unchanged(Path(values.brick), copies):
        names[path] = Path(f"{prefix}.{values.name}.{len(names)}").name
        replacement.copy_entry(source, values.exchange_dir / names[path])
    return names


JOBS: dict[str, Callable[..., object]] = {
    "summarize": summarize_brick,
    "list": list_entries,
    "inspect": inspect_paths,
    "send": send_files,
    "keep": replacement.keep_copies,
    "delete": replacement.delete_files,
    "remove": replacement.remove_copies,
    "spread": replacement.spread_copies,
}
