"""The cluster lock: concurrent runs from two folders, and the lock that a killed run leaves behind."""

import json
import os
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from lab.patience import scale_timeout
from tests.lab.nodes import ADDRESSES, ROOT, Run, everywhere, on, start, wait_until

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]

READ_LOCK = "cat /var/lib/webha/lock 2>/dev/null || true"
SHORT_TASK = "tasks/hosts.py"  # one operation, and nothing to change
TAKEOVER = ("--data", "takeover=True")


@pytest.fixture
def other_folder(tmp_path: Path) -> Path:
    """A colleague's folder with the same inventory and secrets."""
    folder = tmp_path / "colleague"
    folder.mkdir()
    for name in ("tasks", "group_data"):
        shutil.copytree(ROOT / name, folder / name)
    for name in ("inventory.py", "config.py", "deploy.py"):
        shutil.copy(ROOT / name, folder / name)
    (folder / "secrets").symlink_to(ROOT / "secrets")
    return folder


def run_from(folder: Path, *arguments: str) -> Run:
    result = subprocess.run(
        [str(ROOT / "script/lab"), "run", "pyinfra", "inventory.py", *arguments, "-y", "--json"],
        cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=scale_timeout(120),
    )  # fmt: skip
    return Run(
        result.returncode,
        result.stdout + result.stderr,
        json.loads(result.stdout) if result.stdout.startswith("{") else None,
    )


def read_status(file: Path) -> tuple[dict[str, Any], str]:
    """Return the status as JSON and as text."""
    result = subprocess.run(
        [str(ROOT / "script/lab"), "run", "pyinfra", "inventory.py", "tasks/status.py", "--data", f"report={file}"],
        cwd=ROOT, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=scale_timeout(60),
    )  # fmt: skip
    return json.loads(file.read_text()), result.stdout


def start_locked_deploy() -> subprocess.Popen[str]:
    """Start a deploy and wait until it holds the lock on every node."""
    run = start("deploy.py", "-y", "--json")
    wait_until(lambda: on("nodoha3", READ_LOCK) != "" or run.poll() is not None, 60, "a deploy holds the lock")
    assert run.poll() is None, run.communicate()
    return run


def assert_refused_by_lock(run: Run) -> None:
    assert run.code == 1, run.text[-3000:]
    assert run.json is None, "nothing was executed"
    assert "nothing was changed on any node:\n    a run of " in run.text
    assert f" from {ROOT} (deploy.py, pid " in run.text
    assert "wait for it (--data wait=SECONDS); if it is dead: --data takeover=True" in run.text
    assert "Traceback" not in run.text


def test_concurrent_deploy_is_refused_with_a_message_naming_the_lock_owner(other_folder: Path) -> None:
    first_run = start_locked_deploy()
    first_run.send_signal(signal.SIGSTOP)  # otherwise it may finish before the second run starts
    try:
        assert_refused_by_lock(run_from(other_folder, "deploy.py"))
    finally:
        first_run.send_signal(signal.SIGCONT)
    out, err = first_run.communicate(timeout=scale_timeout(120))
    assert first_run.returncode == 0, err[-3000:]
    totals = json.loads(out)["results"]["totals"]
    assert (totals["success"], totals["error"]) == (0, 0), "the lock is no operation and no change"
    assert set(everywhere(READ_LOCK).values()) == {""}
    assert run_from(other_folder, SHORT_TASK).converged


def test_lock_of_a_killed_deploy_blocks_other_runs_until_one_explicitly_takes_it_over(
    other_folder: Path, tmp_path: Path
) -> None:
    before = everywhere("cat /var/lib/webha/journal | wc -l")
    killed_run = start_locked_deploy()
    os.killpg(killed_run.pid, signal.SIGKILL)
    killed_run.communicate()
    (lock,) = set(everywhere(READ_LOCK).values())
    assert on("nodoha", "stat -c '%a %U' /var/lib/webha/lock") == "644 root"

    assert_refused_by_lock(run_from(other_folder, SHORT_TASK))
    report, screen = read_status(tmp_path / "held.json")
    assert report["healthy"], "a lock that is held is no problem"
    assert [held["nodes"] for held in report["lock"]["held"]] == [list(ADDRESSES)]
    assert f"from {ROOT} (deploy.py, pid {json.loads(lock)['pid']}, " in screen

    takeover_run = run_from(other_folder, SHORT_TASK, *TAKEOVER)
    assert takeover_run.converged, takeover_run.text[-3000:]
    assert f"Replaced the lock on {', '.join(ADDRESSES)} of a run of " in takeover_run.text
    assert set(everywhere(READ_LOCK).values()) == {""}

    after = everywhere("cat /var/lib/webha/journal | wc -l")
    assert {name: int(after[name]) - int(before[name]) for name in ADDRESSES} == dict.fromkeys(ADDRESSES, 1)
    (line,) = {json.dumps(json.loads(text)) for text in everywhere("tail -n 1 /var/lib/webha/journal").values()}
    entry = json.loads(line)
    assert (entry["run"]["folder"], entry["run"]["task"], entry["result"]) == (str(other_folder), SHORT_TASK, "done")
    assert [replaced["run"] for replaced in entry["took"]] == [json.loads(lock)]
    report, screen = read_status(tmp_path / "free.json")
    assert report["lock"] == {"held": [], "unknown": []}
    assert report["journal"][-1] == entry
    assert "lock     free" in screen
    assert "replaced the lock of " in screen.splitlines()[-1]


@pytest.mark.long
def test_stale_deploy_lock_left_on_only_some_nodes_is_cleared_by_the_next_run(other_folder: Path) -> None:
    """This happens when a node is unreachable at the end of a run."""
    killed_run = start_locked_deploy()
    os.killpg(killed_run.pid, signal.SIGKILL)
    killed_run.communicate()
    on("nodoha", "rm /var/lib/webha/lock")
    next_run = run_from(other_folder, SHORT_TASK)
    assert next_run.converged, next_run.text[-3000:]
    assert "Replaced the lock on nodoha2, nodoha3 of a run of " in next_run.text
    assert set(everywhere(READ_LOCK).values()) == {""}


PROGRAM = """python3 -c '
import sys, time
sys.path.insert(0, "/usr/local/lib/webha/node.pyz")
from webha_node.system import lock
try:
    with lock.hold_cluster_turn("a test", "its turn"):
        print("begun", flush=True)
        time.sleep(5)
except lock.LockedError as error:
    print(error)
'"""


@pytest.mark.long
def test_only_one_of_three_jobs_started_on_the_nodes_gets_the_cluster_lock_and_it_blocks_a_deploy(
    other_folder: Path,
) -> None:
    with ThreadPoolExecutor() as pool:
        futures = {name: pool.submit(on, name, PROGRAM) for name in ADDRESSES}
        wait_until(lambda: any(everywhere(READ_LOCK).values()), 30, "a program holds the lock")
        refused_run = run_from(other_folder, SHORT_TASK)
        outputs = [future.result() for future in futures.values()]
    assert refused_run.code == 1, refused_run.text
    assert "a test from " in refused_run.text
    assert outputs.count("begun") == 1, outputs
    assert sum("it is the turn of nodoha" in output for output in outputs) == 2, outputs
    assert set(everywhere(READ_LOCK).values()) == {""}
    assert "webha-turn" not in on("nodoha", "cibadmin --query")


def test_interrupting_a_deploy_with_ctrl_c_releases_the_cluster_lock() -> None:
    run = start_locked_deploy()
    os.killpg(run.pid, signal.SIGINT)
    run.communicate(timeout=scale_timeout(60))
    assert set(everywhere(READ_LOCK).values()) == {""}
