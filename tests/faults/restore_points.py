"""Measure the cost and consistency of restore points: ``script/bench restore-points``.

It needs the deployed lab with the stand-in site (script/demo). It adds files and rows, and saves two restore points of
the same data. Then it saves more while a client writes a file and its row twenty times a second, and checks that each
point has a file for every row and a row for every file. ``--pages`` first measures the page rate with and without a
full backup. ``--apart`` pins the active node and its visitors to one CPU and the other nodes to the rest, because real
nodes do not share CPUs. ``--bare`` finally resets the nodes and restores onto them. Prints one JSON object.
"""

import argparse
import os
import re
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any

from lab import limits
from lab.layout import NODES
from tests.faults.report import describe_machine, print_result
from tests.faults.saving_client import FOLDER, clear, prepare, run_saving_client
from tests.lab.nodes import DOCROOT, Run, converge, everywhere, find_active_node, lab, on

TARGET = "/srv/share/points"
TARGET_OPTIONS = ("--data", f"backup_target={TARGET}")
STAGE = "/var/lib/webha/backup/point"
MANY = f"{DOCROOT}/sites/default/files/many"
WINDOW = 5  # seconds
ALL_CPUS = os.sched_getaffinity(0)
_FILL = """
import concurrent.futures, os, sys
folder, count = sys.argv[1], int(sys.argv[2])
def some(part):
    for n in range(part, count, 16):
        os.makedirs(f"{folder}/{n // 500}", exist_ok=True)
        with open(f"{folder}/{n // 500}/{n}.bin", "wb") as file:
            file.write(os.urandom(4096))
with concurrent.futures.ThreadPoolExecutor(16) as pool:
    list(pool.map(some, range(16)))
"""
# saving.php writes its name, line after line.
_LIST_COMPLETE_FILES = """
import pathlib
for path in pathlib.Path(".").iterdir():
    data, line = path.read_bytes(), f"{path.stem}\\n".encode()
    print(path.stem if data and data == line * (len(data) // len(line)) else f"{path.stem}:torn")
"""


def fill_site(files: int, megabytes: int) -> None:
    """Add this many 4 KB files and megabytes of rows to the site."""
    on(
        "nodoha",
        f"mkdir -p {MANY}; python3 - {MANY} {files} <<'END'\n{_FILL}\nEND\nchown -R webha-main: {MANY}",
        timeout=3000,
    )
    on(
        "nodoha",
        "mariadb drupal -e 'CREATE OR REPLACE TABLE many (id INT AUTO_INCREMENT PRIMARY KEY, word MEDIUMTEXT)'",
    )
    row = "SELECT REPEAT(SHA2(CONCAT(seq, RAND()), 512), 80) FROM seq_1_to_1000"  # 10 MB
    for _ in range(megabytes // 10):
        on("nodoha", f"mariadb drupal -e 'INSERT INTO many (word) {row}'", timeout=300)


def parse_point(run: Run) -> dict[str, Any]:
    """Parse a run's report of the restore point that it saved."""
    match = re.search(
        (
            r"restore point ([0-9a-f]{8,}), made on (\w+) in (\d+) s: (\d+) files, (\d+) rows, (\d+) MB, "
            r"of which ([0-9.]+) MB"
        ),
        run.text,
    )
    assert match is not None, run.text[-3000:]
    is_consistent = "from different moments" not in run.text
    return dict(zip(("point", "node", "seconds", "files", "rows", "mb", "added_mb"), match.groups(), strict=True)) | {
        "moment": is_consistent
    }


def read_point_contents(point_id: str) -> tuple[set[str], set[str]]:
    """Return the names in a restore point's rows and those of its files. An incomplete file's name ends in ":torn"."""
    output = on(
        "nodoha",
        (
            f"set -a; . /etc/webha/backup.env; rm -rf /var/tmp/point; restic restore {point_id} "
            f"--target /var/tmp/point --include {STAGE}/database.sql "
            f"--include {STAGE}/volume/sites/default/files/saving >&2; "
            f"cd /var/tmp/point{STAGE}; sed -n '/^INSERT INTO `saving`/,/;$/p' database.sql; echo ---; "
            f"cd volume/sites/default/files/saving; python3 - <<'END'\n{_LIST_COMPLETE_FILES}\nEND\n"
            "rm -rf /var/tmp/point"
        ),
    )
    rows, files = output.split("---")
    return set(re.findall(r"'(w[0-9-]+)'", rows)), set(files.split())


def list_page_waits() -> list[float]:
    """Return how long each backup so far has blocked pages, on any node."""
    output = everywhere("journalctl -q -o cat -u webha-backup | sed -n 's/^pages waited \\([0-9.]*\\) s.*/\\1/p'")
    return [float(word) for lines in output.values() for word in lines.split()]


def measure_page_rate(clients: int) -> float:
    """Return the pages per second that ``clients`` sequential clients get."""
    program = f"from tests.faults.pages import Way, pages; print(pages(Way('http', kept=True), {WINDOW}, {clients}))"
    return float(lab("run", ".venv/bin/python", "-c", program, timeout=120).split()[-1])


@contextmanager
def separate_cpus() -> Iterator[None]:
    """Pin the active node and this thread's children to one CPU, and the other nodes to the rest."""
    first, *rest = sorted(ALL_CPUS)
    try:
        for node in NODES:
            limits.pin_to_cpus(node, [first] if node.name == find_active_node() else rest)
        os.sched_setaffinity(0, [first])
        yield
    finally:
        os.sched_setaffinity(0, ALL_CPUS)
        for node in NODES:
            limits.unpin_from_cpus(node)


def back_up_on_other_cpus() -> dict[str, Any]:
    """Run a backup on the CPUs that this thread does not use, if it is pinned."""
    os.sched_setaffinity(0, ALL_CPUS - os.sched_getaffinity(0) or ALL_CPUS)
    return parse_point(converge("tasks/backup.py", *TARGET_OPTIONS))


def measure_pages_during_backup(clients: int, rounds: int) -> dict[str, Any]:
    """Return the page rates with and without a full backup. They alternate because the machine's speed varies."""
    measure_page_rate(clients)  # caches fill
    plain = [measure_page_rate(clients) for _ in range(3)]
    during: list[float] = []
    reports: list[dict[str, Any]] = []
    for _ in range(rounds):
        everywhere("rm -rf /var/lib/webha/backup/{point,checksums.db,cache}")
        with ThreadPoolExecutor(1) as pool:
            run = pool.submit(back_up_on_other_cpus)
            time.sleep(4)  # skip pyinfra's own CPU-heavy start
            while not run.done():
                rate = measure_page_rate(clients)
                during += [] if run.done() else [rate]
            reports.append(run.result())
        plain += [measure_page_rate(clients) for _ in range(3)]
    return {
        "clients": clients,
        "without": [round(rate, 1) for rate in plain],
        "with": [round(rate, 1) for rate in during],
        "ratio": round(sum(during) / len(during) / (sum(plain) / len(plain)), 2) if during else None,
        "seconds": [int(report["seconds"]) for report in reports],
        "of one moment": sum(report["moment"] for report in reports),
    }


def restore_on_bare_nodes(point_id: str, expected: tuple[set[str], set[str]]) -> dict[str, Any]:
    """Restore the point onto bare nodes. Return the seconds, and whether the rows and files match ``expected``."""
    hashes = (
        f"cd {DOCROOT}/sites/default/files && find . -type f ! -path '*/saving/*' -print0 | sort -z | xargs -0 "
        "sha256sum | sha256sum"
    )
    rows = "mariadb -N -B -e 'CHECKSUM TABLE drupal.many, drupal.users'"
    before = on("nodoha", hashes, timeout=900), on("nodoha", rows, timeout=300)
    lab("reset")
    begin = time.monotonic()
    converge("tasks/restore.py", *TARGET_OPTIONS, "--data", f"point={point_id}")
    seconds = round(time.monotonic() - begin)
    after = on("nodoha", hashes, timeout=900), on("nodoha", rows, timeout=300)
    names = set(on("nodoha", "mariadb -N -B drupal -e 'SELECT name FROM saving'").split())
    files = {name.removesuffix(".txt") for name in on("nodoha", f"ls {FOLDER}").split()}
    second_run = converge("deploy.py", *TARGET_OPTIONS)
    return {
        "seconds": seconds,
        "as it was": before == after and (names, files) == expected,
        "a second run changes": second_run.changed,
    }


def main() -> None:
    """Measure, on the lab that is up."""
    parser = argparse.ArgumentParser(prog="script/bench restore-points")
    parser.add_argument("--files", type=int, default=24000, help="of 4 KB each")
    parser.add_argument("--megabytes", type=int, default=500, help="of rows")
    parser.add_argument("--times", type=int, default=10, help="points under writes")
    parser.add_argument("--bare", action="store_true", help="then the lab is reset, and the last point comes back")
    parser.add_argument(
        "--pages", type=int, nargs="*", default=[1, 4], help="visitors at once, beside whom a point is made"
    )
    parser.add_argument("--apart", action="store_true", help="while pages are counted, nodes do not share processors")
    parser.add_argument("--rounds", type=int, default=4, help="points beside each number of visitors")
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    result: dict[str, Any] = {"machine": describe_machine(), "files": arguments.files, "megabytes": arguments.megabytes}
    on("nodoha", f"rm -rf {TARGET} {DOCROOT}/.webha-backup; mkdir {TARGET}")
    prepare()
    try:
        fill_site(arguments.files, arguments.megabytes)
        result["first"] = parse_point(converge("tasks/backup.py", *TARGET_OPTIONS))
        result["again"] = parse_point(converge("tasks/backup.py", *TARGET_OPTIONS))
        with separate_cpus() if arguments.apart else nullcontext():
            result["pages"] = [
                {"apart": arguments.apart, **measure_pages_during_backup(clients, arguments.rounds)}
                for clients in arguments.pages
            ]
        before, client = len(list_page_waits()), dict[str, Any]()
        with run_saving_client(client):
            reports = [parse_point(converge("tasks/backup.py", *TARGET_OPTIONS)) for _ in range(arguments.times)]
        contents = [read_point_contents(report["point"]) for report in reports]
        if not all(rows and files for rows, files in contents):
            raise SystemExit("a point has nothing of what was saved")
        saved_rows = set(on("nodoha", "mariadb -N -B drupal -e 'SELECT name FROM saving'").split())
        result["under writes"] = {
            "points": len(reports),
            "of one moment": sum(report["moment"] for report in reports),
            "rows without a file": [len(rows - files) for rows, files in contents],
            "files without a row": [len(files - rows) for rows, files in contents],
            "seconds": [int(report["seconds"]) for report in reports],
            "pages_waited_s": list_page_waits()[before:],
            "longest_request_s": client["longest_s"],
            "acknowledged": len(client["saved"]),
            "lost": len(set(client["saved"]) - set(client["gone"]) - saved_rows),
            "failed": client["failed"],
        }
        if arguments.bare:
            result["three bare machines"] = restore_on_bare_nodes(reports[-1]["point"], contents[-1])
    finally:
        on("nodoha", f"rm -rf {MANY}; mariadb drupal -e 'DROP TABLE IF EXISTS many'", timeout=900)
        clear()
        on("nodoha", f"rm -rf {TARGET} {DOCROOT}/.webha-backup")
    print_result(result, arguments.json)


if __name__ == "__main__":
    main()
