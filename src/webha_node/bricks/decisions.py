"""Decide whether the copies of a path differ, and which one is right (pure functions).

Two nodes that lost power can outvote the only good copy, so a majority alone decides nothing.
"""

from collections import Counter
from collections.abc import Mapping
from pathlib import PurePosixPath

from webha_node.bricks.listing import UNREADABLE
from webha_node.bricks.model import FILE, FOLDER, LINK, MISSING, Copy, CopyByNode

_CLOCK_TOLERANCE_NS = 2 * 10**9  # each brick dates a write by its own clock

Differences = Mapping[str, CopyByNode]  # by path


def is_equal(copies: CopyByNode) -> bool:
    return len({copy.version for copy in copies.values()}) <= 1


def is_same_file(copies: CopyByNode) -> bool:
    """Return True if the name leads to the same file on every brick, whatever its content."""
    return len({(copy.kind, copy.gfid) for copy in copies.values()}) == 1


def is_being_written(earlier: CopyByNode, copies: CopyByNode) -> bool:
    has_changed = any(copy.stamp != earlier[node].stamp for node, copy in copies.items())
    return has_changed or (is_same_file(copies) and any(copy.is_dirty for copy in copies.values()))


def is_healing(copies: CopyByNode) -> bool:
    """Return True if Gluster knows about the difference, and will remove it."""
    gfids = {copy.gfid for copy in copies.values() if copy.kind != MISSING}
    # Gluster only merges a dirty folder, which fails for a name with two IDs (afr-self-heal-entry.c).
    is_stuck = len(gfids) > 1 and any(copy.is_folder_dirty for copy in copies.values())
    return is_equal(select_current_copies(copies)) and not is_stuck


def select_current_copies(copies: CopyByNode) -> CopyByNode:
    """Return the copies that Gluster does not know to be stale. In a split-brain, that leaves all of them."""
    notes = [copy.stale_contents if is_same_file(copies) else copy.stale_names for copy in copies.values()]
    stale = {node for nodes in notes for node in nodes}
    return {node: copy for node, copy in copies.items() if node not in stale} or copies


def choose_winners(differences: Differences) -> dict[str, str]:
    """Return a node with the right copy of each path that needs no choice by the owner."""
    folder_names = Counter(gfid for copies in differences.values() for gfid in _list_folder_ids(copies))
    winners: dict[str, str] = {}
    for path, copies in sorted(differences.items()):
        was_moved = any(folder_names[gfid] > 1 for gfid in _list_folder_ids(copies))
        parent = str(PurePosixPath(path).parent)
        is_parent_open = parent in differences and parent not in winners
        if not was_moved and not is_parent_open and (winner := _choose_winner(select_current_copies(copies))):
            winners[path] = winner
    return winners


def _choose_winner(copies: CopyByNode) -> str | None:
    node = find_longest_copy(copies)
    longest = copies[node]
    others = [copy for copy in copies.values() if copy.version != longest.version]
    has_majority = 2 * len(others) < len(copies)
    if all(_is_inferior(other, longest, has_majority=has_majority) for other in others):
        return node
    return _find_newer_majority(copies) or _find_majority_without_file(copies)


def _find_majority_without_file(copies: CopyByNode) -> str | None:
    """Return a node of the majority if that lacks a file which is empty elsewhere, as a full volume leaves it."""
    missing = sorted(node for node, copy in copies.items() if copy.kind == MISSING)
    is_empty = all(copy.kind == MISSING or (copy.kind == FILE and not copy.size) for copy in copies.values())
    return missing[0] if is_empty and 2 * len(missing) > len(copies) else None


def _find_newer_majority(copies: CopyByNode) -> str | None:
    """Return a node of the majority if its file has content, and was written after all other copies."""
    node = _find_majority(copies)
    if node is None or not copies[node].size or {copy.kind for copy in copies.values()} - {FILE, MISSING}:
        return None
    others = [copy for copy in copies.values() if copy.version != copies[node].version]
    return node if all(_is_newer(copies[node], other) for other in others) else None


def _find_majority(copies: CopyByNode) -> str | None:
    """Return a node whose copy exists, is readable, and is equal on most bricks."""
    votes = Counter(copy.version for copy in copies.values() if copy.kind != MISSING and copy.content != UNREADABLE)
    return next((node for node in sorted(copies) if 2 * votes[copies[node].version] > len(copies)), None)


def _is_newer(copy: Copy, other: Copy) -> bool:
    return copy.mtime_ns > other.mtime_ns + _CLOCK_TOLERANCE_NS


def _is_inferior(copy: Copy, longest: Copy, *, has_majority: bool) -> bool:
    if copy.kind == MISSING:  # two bricks that lack a file have either deleted it or lost it
        return has_majority
    if copy.kind != longest.kind or copy.kind not in (FILE, LINK):
        return False
    if copy.content == UNREADABLE and copy.size <= longest.size:
        return True
    if not copy.size:  # unless most bricks have emptied the file on purpose
        return has_majority or not _is_newer(copy, longest)
    tolerance = _CLOCK_TOLERANCE_NS if copy.gfid == longest.gfid else 0
    return has_majority and copy.size <= longest.size and copy.mtime_ns <= longest.mtime_ns + tolerance


def find_longest_copy(copies: CopyByNode) -> str:
    """Return the node with the longest readable copy. Among equally long ones, the most common wins."""
    votes = Counter(copy.version for copy in copies.values())

    def rank_node(node: str) -> tuple[int, ...]:
        copy = copies[node]
        return copy.kind != MISSING, copy.content != UNREADABLE, copy.size, votes[copy.version], copy.mtime_ns

    return max(sorted(copies), key=rank_node)


def choose_after_interruption(differences: Differences) -> dict[str, str]:
    """Return a winner for each creation, rename or deletion that a lost node has left on only some bricks.

    Nobody was told that such a change had succeeded, but the site may have rewritten the file since. Gluster confirms
    only what most bricks have written, so their copy wins, and otherwise the newest. This holds only for synchronous
    bricks that were equal before the loss. Folders with entries that differ are left to the owner.
    """
    parents = {str(PurePosixPath(path).parent) for path in differences}
    return {
        path: _find_majority(current := select_current_copies(copies)) or _find_newest_copy(current)
        for path, copies in differences.items()
        if not is_same_file(copies) and path not in parents and str(PurePosixPath(path).parent) not in differences
    }


def _find_newest_copy(copies: CopyByNode) -> str:
    def rank_node(node: str) -> tuple[int, ...]:
        copy = copies[node]
        return copy.kind != MISSING, copy.content != UNREADABLE, copy.mtime_ns, copy.size

    return max(sorted(copies), key=rank_node)


def choose_against_damaged_copies(differences: Differences) -> dict[str, str]:
    """Return a winner for each file that is shorter on a minority of the bricks, although Gluster noted no write.

    A confirmed write is on most bricks, so that copy was damaged on its disk, whatever its date. This holds only for
    synchronous bricks.
    """
    return {
        path: node
        for path, copies in differences.items()
        if is_same_file(copies)
        and not any(copy.stale_contents for copy in copies.values())
        and (node := _find_majority(copies))
        and all(copy.version == copies[node].version or copy.size < copies[node].size for copy in copies.values())
        and copies[node].kind == FILE
    }


def list_losers(copies: CopyByNode, winner: str | None) -> list[str]:
    """Return the nodes whose copy differs from the winner's. Without a winner, all of them are in doubt."""
    return sorted(node for node, copy in copies.items() if winner is None or copy.version != copies[winner].version)


def _list_folder_ids(copies: CopyByNode) -> set[str]:
    return {copy.gfid for copy in copies.values() if copy.kind == FOLDER and copy.gfid}
