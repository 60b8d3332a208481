"""The free space at which the volume refuses writes, so that a database on the same disk keeps running."""

from math import ceil
from shlex import quote

from webha.ground import probe
from webha.ground.fact import Probe
from webha_node.system.disk_space import compute_database_margin

OPTION, DEFAULT_PERCENT = "storage.reserve", 1
_MAX_ROOT_SHARE = 0.1


def choose_percent(disk_bytes: int, root_bytes: int) -> int:
    """Return the reserve for a disk on which the file system keeps ``root_bytes`` for root.

    MariaDB cannot use those, but Gluster counts them as free (f_bfree in posix_disk_space_check).
    """
    reserve = compute_database_margin(disk_bytes) + min(_MAX_ROOT_SHARE * disk_bytes, root_bytes)
    return ceil(round(100 * reserve / disk_bytes, 6))


class NeededReserve(Probe[int]):
    """The percentage of the brick's disk that the volume must leave free.

    + brick: path of the brick, which need not exist yet
    """

    def command(self, brick: str) -> str:
        script = (
            f'for path in {quote(brick)} /var/lib/mysql; do until [ -e "$path" ]; do path=$(dirname "$path"); done; '
            """stat -f -c '%b %S %f %a' "$path"; done"""
        )
        return probe.build_script({"brick and database disks": script})

    def answer(self, answers: probe.Answers) -> int:
        brick, database = map(str.split, answers["brick and database disks"].lines)
        blocks, size, free, available = map(int, brick)
        is_shared = blocks and brick[:2] == database[:2]  # by size, because subvolumes of one disk have different IDs
        return choose_percent(blocks * size, (free - available) * size) if is_shared else DEFAULT_PERCENT
