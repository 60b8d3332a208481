"""The stored tallies. Each node appends JSON lines to a file of its own for each site and day, on the volume.

A record first waits in memory, so a volume that hangs delays nothing. Readers use the node's brick for the same reason.
"""

import json
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from webha_node.monitor.traffic.tally import Tally
from webha_node.site.state_folders import STATE_DIR
from webha_node.system import files, sites

SPOOL_DIR = Path("/run/webha-watch/traffic")
FOLDER = f"{STATE_DIR}/traffic"  # in a site's folder on the volume
KEPT_DAYS, DAY_SECONDS = 8, 86400
_KEYS_PER_SUBJECT, _MAX_WAITING_RECORDS = 8, 2000
_TIME_FIELD = slice(1, 11)  # of a line, so that a reader need not parse the others


class Record(NamedTuple):
    at: int  # the Unix time at which its period begins
    node: str
    tables: dict[str, Any]


def _name_day(at: float) -> str:
    return time.strftime("%Y-%m-%d", time.gmtime(at))


def add_record(site: str, at: int, node: str, tally: Tally) -> None:
    tally.prune(_KEYS_PER_SUBJECT)
    tables = {
        subject: {key: [count, round(seconds, 3)] for key, (count, seconds) in table.items()}
        for subject, table in tally.tables.items()
        if table
    }
    line = json.dumps(Record(at, node, tables), separators=(",", ":"))
    files.write_atomically(SPOOL_DIR / f"{time.time_ns()}.{site}.record", f"{line}\n", 0o600)


def drop_excess_records() -> None:
    for path in sorted(SPOOL_DIR.glob("*.record"))[:-_MAX_WAITING_RECORDS]:
        path.unlink(missing_ok=True)


def move_records_to_volume(volume: str) -> None:
    """Append the waiting records to their files, and delete the files of old days. Raises OSError."""
    for path in sorted(SPOOL_DIR.glob("*.record")):
        folder = Path(sites.get_site_root(volume, path.name.split(".")[1]), FOLDER)
        if not folder.parent.is_dir():  # the volume is not mounted, or the site is gone
            continue
        line = path.read_text(encoding="utf-8")
        record = Record(*json.loads(line))
        target = folder / f"{_name_day(record.at)}.{record.node}.jsonl"
        if not target.exists():
            folder.mkdir(mode=0o700, exist_ok=True)
            for former in folder.iterdir():
                if former.name < _name_day(time.time() - KEPT_DAYS * DAY_SECONDS):
                    former.unlink(missing_ok=True)
        with target.open("a", encoding="utf-8") as file:
            file.write(f"\n{line.rstrip()}")  # after a power cut, the last line may be incomplete
        path.unlink()


def read_records(brick: str, site: str, since: float, until: float) -> Iterator[Record]:
    """Yield all nodes' records of a period, in order."""
    paths = sorted(Path(sites.get_site_root(brick, site), FOLDER).glob("*.jsonl"))
    waiting = [line for path in SPOOL_DIR.glob(f"*.{site}.record") for line in _read_lines(path, since, until)]
    for day in sorted({path.name[:10] for path in paths} | {_name_day(int(line[_TIME_FIELD])) for line in waiting}):
        lines = {line for line in waiting if _name_day(int(line[_TIME_FIELD])) == day}
        for path in paths if _name_day(since) <= day <= _name_day(until) else ():
            lines.update(_read_lines(path, since, until) if path.name.startswith(day) else ())
        for line in sorted(lines):  # a record that is just being moved counts once
            with suppress(ValueError, TypeError):
                yield Record(*json.loads(line))


def _read_lines(path: Path, since: float, until: float) -> Iterator[bytes]:
    with suppress(FileNotFoundError), path.open("rb") as file:
        for line in file:
            if line[_TIME_FIELD].isdigit() and since <= int(line[_TIME_FIELD]) < until:
                yield line.rstrip()
