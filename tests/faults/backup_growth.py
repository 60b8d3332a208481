"""Measure how daily restore points grow the repository: ``script/bench backup-growth``.

It runs on a lab node that is deployed with backups, in a separate repository. The real backup code (restic with the
default retention) saves one point per simulated day, of files and a dump that change a little each day. Prints one JSON
object.
"""

import argparse
import json
from pathlib import Path
from typing import Any

from tests.faults.report import describe_machine, print_result
from tests.lab.nodes import on

KEEP = {"daily": "7", "weekly": "5", "monthly": "12"}  # group_data's
SHOWN = (1, 2, 7, 14, 30, 60, 90, 180, 365)
_SIMULATED = """
import json, os, random, shutil, sys, time
sys.path.insert(0, "/usr/local/lib/webha/node.pyz")
from pathlib import Path
from webha_node.backup import repository, retention
days, files, new, dump, changed, keep = json.loads(sys.argv[1])
place = Path("/var/tmp/webha-curve")
shutil.rmtree(place, ignore_errors=True)
place.mkdir()
(place / "env").write_text(f"RESTIC_REPOSITORY={place}/repository\\nRESTIC_PASSWORD=of-a-simulation\\n")
repository.ENVIRONMENT_FILE, repository.CACHE_DIR = place / "env", place / "cache"
repository.run_restic("init")
site = place / "site"
site.mkdir()
def put(name, size):
    (site / name).write_bytes(os.urandom(size))
for number in range(files):
    put(f"old-{number}", 1 << 20)
rows = [os.urandom(250).hex() for _ in range(dump * 2000)]
begin = time.time() - days * 86400
for day in range(days):
    for number in range(new):
        put(f"day-{day}-{number}", 1 << 20)
    for number in random.sample(range(len(rows)), int(len(rows) * changed)):
        rows[number] = os.urandom(250).hex()
    (site / "database.sql").write_text("\\n".join(rows))
    since = time.monotonic()
    said = repository.save_snapshot(site, "ha", (repository.RESTORE_POINT_TAG,), begin + day * 86400, 0)
    retention.prune_snapshots("ha", keep)
    size = sum(path.stat().st_size for path in (place / "repository").rglob("*") if path.is_file())
    print(json.dumps([day + 1, size, said.get("data_added_packed", said.get("data_added")), len(repository.list_restore_points("ha")), round(time.monotonic() - since, 1)]), flush=True)
site = sum(path.stat().st_size for path in site.rglob("*"))
print(json.dumps(["site", site]))
shutil.rmtree(place)
"""  # noqa: E501


def main() -> None:
    """Run the simulation on the running lab."""
    parser = argparse.ArgumentParser(prog="script/bench backup-growth")
    parser.add_argument("--days", type=int, default=90)
    parser.add_argument("--files", type=int, default=100, help="MB at the beginning")
    parser.add_argument("--new", type=int, default=1, help="MB of files that come a day")
    parser.add_argument("--dump", type=int, default=20, help="MB of the database")
    parser.add_argument("--changed", type=float, default=0.02, help="of its rows, a day")
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    parameters = json.dumps([arguments.days, arguments.files, arguments.new, arguments.dump, arguments.changed, KEEP])
    output = on("nodoha3", f"python3 - '{parameters}' <<'END'\n{_SIMULATED}\nEND", timeout=7200)
    *days, last = [json.loads(line) for line in output.splitlines()]
    names = ("day", "repository_mb", "added_mb", "points", "seconds")
    curve = [dict(zip(names, (day, *(round(size / 1e6, 1) for size in sizes), *rest), strict=True)) for day, *sizes, rest in  # noqa: E501
             ((row[0], row[1], row[2], row[3:]) for row in days)]  # fmt: skip
    result: dict[str, Any] = {
        "machine": describe_machine(),
        "files_mb": arguments.files,
        "new_mb_a_day": arguments.new,
        "dump_mb": arguments.dump,
        "rows_changed_a_day": arguments.changed,
        "site_mb_at_the_end": round(last[1] / 1e6, 1),
        "curve": [entry for entry in curve if entry["day"] in SHOWN],
        "largest_mb": max(entry["repository_mb"] for entry in curve),
    }
    print_result(result, arguments.json)


if __name__ == "__main__":
    main()
