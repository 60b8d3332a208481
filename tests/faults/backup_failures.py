"""Inject faults during a backup or a restore: ``script/bench backup-failures``.

It needs the deployed lab with the stand-in site (script/demo). For each fault it records the task's message, removes
the fault and repeats the task, which must then succeed. Meanwhile a client saves files and rows, and no acknowledged
write may be lost. Prints one JSON object.
"""

import argparse
import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from tests.faults.report import describe_machine, print_result
from tests.faults.restore_points import STAGE, TARGET, TARGET_OPTIONS
from tests.faults.saving_client import FOLDER, clear, prepare, run_saving_client
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    Run,
    everywhere,
    find_active_node,
    find_gluster_problem,
    find_health_problem,
    lab,
    on,
    pyinfra,
    use_own_disks,
    wait_for_deploy_lock,
    wait_for_healthy_cluster,
    wait_until,
)
from tests.lab.restorepoints import status
from webha_node.site.state_folders import REPLACEMENT_MARKER

BALLAST = f"{DOCROOT}/sites/default/files/ballast"
SLOW_LIMIT = 200  # KiB a second: a point of the ballast takes a minute
CONFIRM = ("--data", "confirm=hacloud")


def run_backup(limit: int = 0) -> Run:
    """Run a backup, which may fail. The limit is always given, because the nodes would keep the previous one."""
    return pyinfra("tasks/backup.py", *TARGET_OPTIONS, "--data", f"backup_limit={limit}", "-y")


def extract_message(run: Run) -> str:
    """Return a run's error message, or its line about the new restore point."""
    patterns = r"(?:refused|failed|changed on any node):\s+(.*)", r"(restore point [0-9a-f]{8,}, made on \w+)"
    match = next(filter(None, (re.search(pattern, run.text) for pattern in patterns)), None)
    return match[1] if match else run.text[-500:]


def add_ballast(megabytes: int, node: str = "nodoha") -> None:
    """Write this much new random data to the volume."""
    on(node, f"mkdir -p {BALLAST}; head -c {megabytes}M /dev/urandom > {BALLAST}/$(date +%s%N)", timeout=600)


def find_saving_node(seconds: float = 60) -> str:
    """Return the node on which restic is saving a backup."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for name, count in everywhere("pgrep -fc '[r]estic .* backup ' || :").items():
            if int(count or 0):
                return name
    raise SystemExit("no node saves anything")


def fill_target() -> Iterator[None]:
    everywhere(
        f"mkdir -p /srv/kept; cp -a {TARGET}/. /srv/kept; size=$(($(du -sk /srv/kept | cut -f1) + 3000)); "
        f"mount -t tmpfs -o size=${{size}}k tmpfs {TARGET}; cp -a /srv/kept/. {TARGET}"
    )
    add_ballast(8)
    yield
    everywhere(f"umount {TARGET}; rm -rf /srv/kept")


def make_target_read_only() -> Iterator[None]:
    everywhere(f"mount --bind {TARGET} {TARGET}; mount -o remount,ro,bind {TARGET}")
    yield
    everywhere(f"umount {TARGET}")


def remove_target() -> Iterator[None]:
    on("nodoha", f"mv {TARGET} {TARGET}.away; mkdir {TARGET}")
    yield
    on("nodoha", f"rmdir {TARGET}; mv {TARGET}.away {TARGET}")


def force_state_transfer() -> Iterator[None]:
    """Make a node receive a full state transfer during the backup."""
    node = next(name for name in ADDRESSES if name != find_active_node())
    on(node, "systemctl stop mariadb; rm -rf /var/lib/mysql/*; systemctl start --no-block mariadb")
    yield
    wait_for_healthy_cluster(300)


def cause_pending_heals() -> Iterator[None]:
    """Make a node return with pending heals during the backup."""
    serving = find_active_node()
    node = next(name for name in ADDRESSES if name != serving)
    lab("cut", node)
    time.sleep(15)
    add_ballast(20, serving)
    lab("boot", node)
    time.sleep(20)
    yield
    wait_for_healthy_cluster(400)


SIMPLE: dict[str, Callable[[], Iterator[None]]] = {
    "target full": fill_target,
    "target read-only": make_target_read_only,
    "target gone": remove_target,
    "a full copy under way": force_state_transfer,
    "files to heal": cause_pending_heals,
}


def back_up_during_fault(name: str) -> dict[str, Any]:
    """Run one backup during the fault and one after it."""
    with contextmanager(SIMPLE[name])():
        begin = time.monotonic()
        run = run_backup()
        result = {"said": extract_message(run), "code": run.code, "seconds": round(time.monotonic() - begin)}
        result["status"] = status()["problems"]
    if name == "files to heal":
        result["right"] = has_the_ballast(run)
    return {**result, "again": extract_message(run_backup())}


def has_the_ballast(run: Run) -> bool:
    """Return whether the run's restore point has the same ballast files as the volume."""
    made = re.search(r"restore point ([0-9a-f]{8,})", run.text)
    if made is None:
        return False
    sums, inner = "sha256sum * | sort", BALLAST.removeprefix(DOCROOT)
    restored = on(
        "nodoha",
        (
            f"set -a; . /etc/webha/backup.env; rm -rf /var/tmp/point; restic restore {made[1]} "
            f"--target /var/tmp/point --include {STAGE}/volume{inner} >&2; cd /var/tmp/point{STAGE}/volume{inner} && {sums}; "  # noqa: E501
            "rm -rf /var/tmp/point"
        ),
    )
    return restored == on("nodoha", f"cd {BALLAST} && {sums}") != ""


def back_up_to_slow_target() -> dict[str, Any]:
    """Back up to a target that accepts 200 KiB a second."""
    add_ballast(4)
    begin = time.monotonic()
    message = extract_message(run_backup(SLOW_LIMIT))
    return {"said": message, "seconds": round(time.monotonic() - begin), "again": extract_message(run_backup())}


def cut_power_during_backup() -> dict[str, Any]:
    """Cut the power of the node that is saving a backup. The next backup must succeed."""
    add_ballast(8)
    with ThreadPoolExecutor(1) as pool:
        run = pool.submit(run_backup, SLOW_LIMIT)
        node = find_saving_node()
        time.sleep(3)
        lab("cut", node)
        message = extract_message(run.result())
    result = {"node": node, "said": message}
    problems = status()["problems"]
    lab("boot", node)
    wait_for_healthy_cluster(400)
    return {**result, "status": problems, "again": extract_message(run_backup())}


def are_nodes_healthy() -> bool:
    """Return True if everything works, apart from the site, which an interrupted restore keeps closed."""
    return find_health_problem() in ("", "no page at the VIP") and not find_gluster_problem()


def cut_power_during_restore() -> dict[str, Any]:
    """Cut the power of the node that is restoring. A second restore must recover everything."""
    add_ballast(40)
    first = extract_message(run_backup())
    made = re.search(r"restore point ([0-9a-f]{8,})", first)
    if made is None:
        raise SystemExit(f"no point: {first}")
    files = (
        f"cd {DOCROOT} && find . -type f ! -path './.webha-*' ! -path '*/saving/*' -print0 | sort -z | xargs -0 "
        "sha256sum | sha256sum"
    )
    before, node = on("nodoha", files, timeout=600), find_active_node()
    arguments = (
        "tasks/restore.py",
        *TARGET_OPTIONS,
        *CONFIRM,
        "--data",
        f"point={made[1]}",
        "--data",
        "before=False",
        "-y",
    )
    with ThreadPoolExecutor(1) as pool:
        on("nodoha", f"rm -rf {BALLAST}/* {DOCROOT}/core; mariadb drupal -e 'DROP TABLE users'")
        run = pool.submit(pyinfra, *arguments)
        end = time.monotonic() + 120
        while not on(node, f"cat {DOCROOT}/{REPLACEMENT_MARKER}", check=False):
            if time.monotonic() > end:
                raise SystemExit("nothing was seen to come back")
        lab("cut", node)
        ended = run.result()
    lab("boot", node)
    wait_until(are_nodes_healthy, 400, "the nodes are healthy")
    again = pyinfra(*arguments, "--data", "takeover=True")
    wait_for_healthy_cluster(400)
    return {
        "node": node,
        "said": extract_message(ended),
        "code": ended.code,
        "again": again.code,
        "as it was": on("nodoha", files, timeout=600) == before,
        "users": on("nodoha", "mariadb -N -B drupal -e 'SELECT COUNT(*) FROM users'", check=False),
    }


def back_up_during_deploy() -> dict[str, Any]:
    """Start a backup during a deploy."""
    with ThreadPoolExecutor(1) as pool:
        deploy = pool.submit(pyinfra, "deploy.py", *TARGET_OPTIONS, "-y")
        wait_for_deploy_lock()
        message = extract_message(run_backup())
        code = deploy.result().code
    return {"said": message, "deploy": code, "again": extract_message(run_backup())}


def back_up_after_future_point() -> dict[str, Any]:
    """Add a restore point with a future date. It must not count as the newest."""
    on(
        "nodoha",
        (
            "set -a; . /etc/webha/backup.env; mkdir -p /var/tmp/ahead; "
            "restic backup -q --host hacloud --tag webha --time '2035-01-01 00:00:00' /var/tmp/ahead"
        ),
    )
    made = extract_message(run_backup())
    drill = pyinfra("tasks/drill.py", *TARGET_OPTIONS, "-y")
    match = re.search(r"the restore point ([0-9a-f]{8,}) works|(?:refused|failed): (.*)", drill.text)
    on(
        "nodoha",
        (
            "set -a; . /etc/webha/backup.env; restic forget -q $(restic snapshots --json | python3 -c 'import "
            "json,sys; "
            'print(*[one["short_id"] for one in json.load(sys.stdin) if one["time"] > "2034"])\')'
        ),
    )
    return {
        "said": made,
        "drill": match[0] if match else drill.text[-300:],
        "right": bool(match and match[1] and match[1] in made),
        "again": extract_message(run_backup()),
    }


MISHAPS: dict[str, Callable[[], dict[str, Any]]] = {
    **{name: partial(back_up_during_fault, name) for name in SIMPLE},
    "target slow": back_up_to_slow_target,
    "a clock that was ahead": back_up_after_future_point,
    "a deploy at the same time": back_up_during_deploy,
    "power cut while it is saved": cut_power_during_backup,
    "power cut while it comes back": cut_power_during_restore,
}


def run_mishap(name: str) -> dict[str, Any]:
    """Run a fault, and return its messages and the number of acknowledged writes that were lost."""
    client: dict[str, Any] = {}
    with run_saving_client(client):
        result = MISHAPS[name]()
    rows = set(on("nodoha", "mariadb -N -B drupal -e 'SELECT name FROM saving'").split())
    files = {filename.removesuffix(".txt") for filename in on("nodoha", f"ls {FOLDER}").split()}
    expected = set(client["saved"]) - set(client["gone"])
    lost = 0 if "comes back" in name else len(expected - rows | expected - files)  # a restore replaces the database
    return {**result, "acknowledged": len(client["saved"]), "lost": lost}


def main() -> None:
    """Run the selected faults on the running lab."""
    parser = argparse.ArgumentParser(prog="script/bench backup-failures")
    parser.add_argument("names", nargs="*", choices=[*MISHAPS, []], help="all, where none is named")
    parser.add_argument("--json", type=Path, help="keep the result there")
    arguments = parser.parse_args()
    result: dict[str, Any] = {"machine": describe_machine(), "mishaps": {}}
    on("nodoha", f"rm -rf {TARGET} {DOCROOT}/.webha-backup; mkdir {TARGET}")
    prepare()
    try:
        run_backup()
        for name in arguments.names or MISHAPS:
            use_own_disks()
            result["mishaps"][name] = run_mishap(name)
            print(name, result["mishaps"][name], flush=True)
    finally:
        on("nodoha", f"rm -rf {BALLAST}", check=False)
        clear()
        on("nodoha", f"rm -rf {TARGET} {DOCROOT}/.webha-backup")
    print_result(result, arguments.json)


if __name__ == "__main__":
    main()
