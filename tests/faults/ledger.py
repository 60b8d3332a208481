"""Record what the client was told about its files, and compare every brick with that record."""

import hashlib
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from tests.faults.node_commands import map_nodes, query_node
from tests.lab.nodes import ADDRESSES, DOCROOT
from webha_node.bricks.model import EXCHANGE_DIR_NAME

BRICK = "/gluster"
Listing = Mapping[str, str]  # each file's checksum or size, by path
_END_OF_LISTING = "@@end"
_MAX_EXAMPLES = 3


def compute_checksum(content: str) -> str:
    return hashlib.md5(content.encode(), usedforsecurity=False).hexdigest()


def build_content(name: str, version: int) -> str:
    """Return what probe.php writes. Both versions have the same size."""
    return f"{name} {version}\n" * 500


@dataclass(frozen=True, order=True)
class Damage:
    """A file that is not as it should be."""

    place: str
    problem: str
    path: str


class Ledger:
    """The acceptable states of the files in one folder of the volume."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self._allowed: dict[str, set[str | None]] = {}  # checksums; None means that the file is absent
        self._required: list[tuple[str, ...]] = []  # at least one name of each group must exist

    def expect(self, name: str, *contents: str | None) -> None:
        """Require the file to have one of these contents. None stands for a missing file."""
        self._allowed[name] = {None if content is None else compute_checksum(content) for content in contents}

    def record(self, operation: str, name: str, *, is_acknowledged: bool) -> None:
        """Record an operation of probe.php. A file is changed at most once, after its creation was acknowledged."""
        old, new, renamed = build_content(name, 1), build_content(name, 2), f"{name}-renamed"
        if is_acknowledged:
            results: dict[str, dict[str, str | None]] = {
                "create": {name: old},
                "overwrite": {name: new},
                "replace": {name: new, f"{name}-new": None},
                "rename": {name: None, renamed: old},
                "delete": {name: None},
            }
            for path, content in results[operation].items():
                self.expect(path, content)
        elif operation == "overwrite":  # not atomic, so any content is possible
            del self._allowed[name]
            self._required.append((name,))
        elif operation == "replace":
            self.expect(name, old, new)
        elif operation == "rename":
            self.expect(name, old, None)
            self.expect(renamed, old, None)
            self._required.append((name, renamed))
        elif operation == "delete":
            self.expect(name, old, None)

    def compare(self, place: str, listing: Listing) -> set[Damage]:
        """Return the files of one copy that contradict what the client was told."""
        problems = {names[0]: "missing" for names in self._required if not any(name in listing for name in names)}
        labels = {None: "missing", compute_checksum(""): "empty"}
        for name, allowed in self._allowed.items():
            if (checksum := listing.get(name)) not in allowed:
                problems[name] = "back after deletion" if allowed == {None} else labels.get(checksum, "wrong content")
        return {Damage(place, problem, f"{self.folder}/{name}") for name, problem in problems.items()}

    def check_bricks(self, nodes: Collection[str] = ADDRESSES) -> set[Damage]:
        """Compare the bricks with the ledger and with each other. Unlike a read of the mount, this heals nothing."""
        listings = map_nodes(nodes, lambda node: read_checksums(node, self.folder.replace(DOCROOT, BRICK, 1)))
        damage = {item for node, listing in listings.items() for item in self.compare(f"brick of {node}", listing)}
        reported = {item.path for item in damage}
        return damage | {item for item in find_differences(self.folder, listings) if item.path not in reported}

    def check_mount(self, node: str, subfolder: str) -> set[Damage]:
        """Compare a subfolder with the ledger, as the node's applications see it. Unreadable files count as missing."""
        listing = read_checksums(node, f"{self.folder}/{subfolder}")
        damage = self.compare(f"mount of {node}", {f"{subfolder}/{name}": value for name, value in listing.items()})
        return {item for item in damage if item.path.startswith(f"{self.folder}/{subfolder}/")}


def read_checksums(node: str, folder: str) -> Listing:
    """Return the checksums of all readable files below a folder of a node."""
    return _read_listing(node, f"cd {folder} && find . -type f -exec md5sum {{}} +")


def compare_whole_bricks() -> set[Damage]:
    """Compare names, sizes and link targets on all bricks, except for Gluster's data and the nodes' messages."""
    command = (
        f"cd {BRICK} && find . -path './.glusterfs*' -prune -o -path ./{EXCHANGE_DIR_NAME} -prune "
        "-o -type d -printf 'd  %p\\n' -o -printf '%y%s%l  %p\\n'"
    )
    return find_differences(DOCROOT, map_nodes(ADDRESSES, lambda node: _read_listing(node, command)))


def _read_listing(node: str, command: str) -> Listing:
    lines = query_node(node, f"{command}; echo {_END_OF_LISTING}", 180).splitlines()
    if lines[-1:] != [_END_OF_LISTING]:
        return {f"(no answer from {node})": ""}
    return {path: value for value, _, path in (line.partition("  ./") for line in lines) if path}


def find_differences(folder: str, listings: Mapping[str, Listing]) -> set[Damage]:
    """Return the paths that are not the same in all listings."""
    return {
        Damage("bricks", "different", f"{folder}/{path}")
        for path in {path for listing in listings.values() for path in listing}
        if len({listing.get(path) for listing in listings.values()}) > 1
    }


def describe_damage(damage: Iterable[Damage]) -> list[str]:
    """Return one finding for each place and kind of problem."""
    groups: dict[tuple[str, str], list[str]] = {}
    for item in sorted(damage):
        groups.setdefault((item.place, item.problem), []).append(item.path.removeprefix(f"{DOCROOT}/"))
    return [
        f"{place}: {len(paths)} {problem} ({', '.join(paths[:_MAX_EXAMPLES])})"
        for (place, problem), paths in groups.items()
    ]
