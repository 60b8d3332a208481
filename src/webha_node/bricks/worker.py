"""The jobs that a node runs on its own brick when another node asks (:mod:`webha_node.bricks.exchange`)."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from webha_node.bricks import durability, exchange, listing, replacement, unfinished
from webha_node.bricks.model import KEPT_DIR, Copy, Values
from webha_node.gluster import counters, verification
from webha_node.gluster.healing import LocalBrick
from webha_node.system.boot import read_boot_id
from webha_node.system.refusal import ChangeError

_MAX_PENDING_HEALS = 2000  # with more, the comparison would mostly list what Gluster already knows

EncodedCopies = Mapping[str, Sequence[Any]]  # by path


def answer_question(values: Values, question: str) -> None:
    """Answer the question in the exchange folder that has this file name."""
    exchange.answer_question(values.exchange_dir / question, lambda job, arguments: JOBS[job](values, **arguments))


def summarize_brick(values: Values, top: str, skipped: str, with_contents: bool) -> dict[str, object]:
    brick, backlog = Path(values.brick), LocalBrick(values.name, values.brick, values.volume).read_backlog()
    if backlog > _MAX_PENDING_HEALS or verification.UNFILLED_MARKER_PATH.exists():
        raise ChangeError("it is still being filled")
    for path in (*brick.glob(".webha-*"), *values.local_exchange_dir.glob("*")):  # the nodes' messages are not compared
        unfinished.remove_if_unfinished(brick, str(path.relative_to(brick)))
    return {
        "folders": listing.summarize_folders(brick, top, skipped, with_contents=with_contents),
        "boot": read_boot_id(),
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


def send_files(values: Values, copies: EncodedCopies, prefix: str) -> dict[str, str]:
    """Copy files and empty folders from the brick into the exchange folder, and return their names there by path."""
    names: dict[str, str] = {}
    for path, source in replacement.iterate_unchanged(Path(values.brick), _decode_copies(copies)):
        names[path] = Path(f"{prefix}.{values.name}.{len(names)}").name
        replacement.copy_entry(source, values.exchange_dir / names[path])
    return names


def keep_copies(values: Values, copies: EncodedCopies, label: str) -> None:
    replacement.keep_copies(Path(values.brick), _decode_copies(copies), _get_kept_dir(values, label))


def delete_files(values: Values, copies: EncodedCopies) -> None:
    replacement.delete_files(values, _decode_copies(copies))


def remove_copies(values: Values, copies: EncodedCopies, label: str) -> None:
    replacement.remove_copies(Path(values.brick), _decode_copies(copies), _get_kept_dir(values, label))


def spread_copies(values: Values, copies: EncodedCopies, label: str) -> None:
    replacement.spread_copies(values, _decode_copies(copies), _get_kept_dir(values, label))


def _get_kept_dir(values: Values, label: str) -> Path:
    return Path(values.brick, KEPT_DIR, Path(label).name)


def _decode_copies(copies: EncodedCopies) -> dict[str, Copy]:
    return {path: Copy(*fields) for path, fields in copies.items()}


JOBS: dict[str, Callable[..., object]] = {
    "summarize": summarize_brick,
    "list": list_entries,
    "inspect": inspect_paths,
    "send": send_files,
    "keep": keep_copies,
    "delete": delete_files,
    "remove": remove_copies,
    "spread": spread_copies,
}
