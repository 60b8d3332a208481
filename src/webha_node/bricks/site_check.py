"""Compare one site's files before a backup, an export or a copy reads them from the local brick."""

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from webha_node.bricks import decisions, exchange, listing, record, replacement
from webha_node.bricks.comparison import Comparison, compare_bricks
from webha_node.bricks.model import FILE, FOLDER, Copy, CopyByNode, Values
from webha_node.bricks.repair import format_path, format_path_count
from webha_node.gluster.healing import LocalBrick
from webha_node.system import sites
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeRefusedError
from webha_node.trees.paths import TOP, Exclusions, join_path

_SEND_TIMEOUT_SECONDS = 3600


@dataclass
class SiteCheck:
    """The faults of the local brick's copy of a site. Paths are relative to the site's folder ``top``."""

    values: Values
    top: str
    failure: str = ""  # why the bricks could not be compared
    has_all_bricks: bool = False
    doubted: set[str] = field(default_factory=set)  # the paths whose local copy is wrong, or may be
    replaceable: dict[str, tuple[str, CopyByNode]] = field(default_factory=dict)  # with the node that has a good copy

    def describe_doubt(self) -> str:
        """Return why the site's files are unverified, or an empty string."""
        if not self.doubted:
            return self.failure
        return f"the bricks differ at {format_path_count(len(self.doubted))}, such as {format_path(min(self.doubted))}"

    def require_no_difference(self) -> None:
        if self.doubted:
            raise ChangeRefusedError(f"{self.describe_doubt()}: first run {TaskHint('repair')}")

    def fetch_good_copies(self, staged_dir: Path) -> None:
        """Put the other nodes' good copies into a copy of the local brick. Those that do not arrive stay in doubt."""
        if not self.replaceable:
            return
        self.doubted.update(self.replaceable)
        folder, copies_by_node = self.values.exchange_dir, defaultdict[str, dict[str, Copy]](dict)
        for path, (winner, copies) in self.replaceable.items():
            copies_by_node[winner][join_path(self.top, path)] = copies[winner]
        with suppress(OSError), exchange.reserve_prefix(folder) as prefix:
            arguments = {node: {"copies": copies, "prefix": prefix} for node, copies in copies_by_node.items()}
            names_by_node = exchange.ask_nodes(folder, "send", arguments, _SEND_TIMEOUT_SECONDS).results
            for path, (winner, _) in sorted(self.replaceable.items()):
                if name := names_by_node.get(winner, {}).get(join_path(self.top, path)):
                    with suppress(OSError), listing.pin_path(staged_dir, path) as target:
                        target.unlink(missing_ok=True)
                        replacement.copy_entry(folder / name, target)
                        self.doubted.remove(path)


def check_site(brick: LocalBrick, root: Path, excluded: Exclusions) -> SiteCheck:
    """Compare the names and sizes in the site's folder ``root``. A failure is part of the result."""
    values = Values(brick.name, brick.volume, brick.brick, str(sites.get_volume_mount(root)))
    further_name = sites.get_further_name(root)
    check = SiteCheck(values, join_path(sites.FURTHER_SITES_DIR, further_name) if further_name else TOP)
    try:
        result = compare_bricks(values, check.top, sites.FURTHER_SITES_DIR)
        stored = record.read_record(values.exchange_dir)
    except (OSError, ValueError) as error:
        result, stored = Comparison(), record.read_record(values.local_exchange_dir)
        check.failure = f"the bricks could not be compared: {error}"
    check.has_all_bricks = bool(result.boots) and not result.absent
    # A missing node may have the only good copy, unless all bricks were compared earlier.
    can_do_without = bool(stored.compared_at) and (result.is_durable or len(result.boots) > 1)
    if brick.name in result.absent or (result.absent and not can_do_without):
        check.failure = result.describe_absence()
    winners, prefix = decisions.choose_winners(result.differences), join_path(check.top, "")
    for volume_path, nodes in stored.differences.items():
        path = volume_path.removeprefix(prefix)
        may_be_read = brick.name in nodes or not brick.is_present()  # the mount can read any of the copies
        if may_be_read and volume_path.startswith(prefix) and path not in excluded:
            check.doubted.add(path)
            if (winner := winners.get(volume_path)) and result.differences[volume_path][winner].kind in (FILE, FOLDER):
                check.replaceable[path] = winner, result.differences[volume_path]
    return check
