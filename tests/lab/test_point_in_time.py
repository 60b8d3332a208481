"""Point-in-time restores, which replay the binary logs of the node that made the restore point."""

import re
import time
from collections.abc import Iterator
from typing import Any

import pytest

from tests.faults.restore_points import TARGET_OPTIONS
from tests.faults.saving_client import run_saving_client
from tests.lab.nodes import converge, everywhere, expect_refusal, on, wait_for_healthy_cluster
from tests.lab.restorepoints import (
    BINLOG_OPTIONS,
    CONFIRM,
    DRUPAL_SQL,
    backdate_backup_schedule,
    parse_restore_point_id,
    provide_backup_target,
    status,
)

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]


_backup_target = pytest.fixture(scope="module", autouse=True)(provide_backup_target)


@pytest.fixture(scope="module")
def binlog_options() -> Iterator[tuple[str, ...]]:
    for task in ("galera", "backups"):
        converge(f"tasks/{task}.py", *BINLOG_OPTIONS)
    yield BINLOG_OPTIONS
    on("nodoha", f"{DRUPAL_SQL} 'DROP EVENT IF EXISTS yearly; DROP TABLE IF EXISTS dropped, words, large'")
    if on("nodoha", "mariadb -N -B -e 'SELECT @@log_bin'") != "0":
        converge("tasks/galera.py")
    wait_for_healthy_cluster()


def test_point_in_time_restore_recovers_a_table_as_it_was_just_before_the_drop(binlog_options: tuple[str, ...]) -> None:
    """Restoring the whole database works too, and discards exactly the writes after that second."""
    on(
        "nodoha",
        f"{DRUPAL_SQL} 'CREATE OR REPLACE TABLE dropped (a INT PRIMARY KEY); INSERT INTO dropped VALUES (1), (2)'",
    )
    converge("tasks/backup.py", *binlog_options)
    client: dict[str, Any] = {}
    with run_saving_client(client):
        on("nodoha3", f"{DRUPAL_SQL} 'INSERT INTO dropped VALUES (3)'")
        on(
            "nodoha3", f"{DRUPAL_SQL} 'CREATE TABLE dropped (a INT PRIMARY KEY)'", check=False
        )  # uses a GTID that is in no log
        on(
            "nodoha2",
            f"{DRUPAL_SQL} \"CREATE TABLE words (w TEXT); INSERT INTO words VALUES ('see GTID 0-1-99'), ('ñ€😀')\"",
        )
        on(
            "nodoha2", f"{DRUPAL_SQL} 'CREATE TABLE large AS SELECT REPEAT(0x61, 1000) AS w FROM seq_1_to_30000'"
        )  # 30 MB in one transaction
        on("nodoha", f"{DRUPAL_SQL} 'CREATE EVENT yearly ON SCHEDULE EVERY 1 YEAR DO DELETE FROM words'")
        on(
            "nodoha2",
            "mariadb -e 'CREATE DATABASE other; CREATE TABLE other.t (a INT PRIMARY KEY); DROP DATABASE other'",
        )
        time.sleep(4)
        wait = "t=$(($(date +%s) + 2)); while [ $(date +%s) -lt $t ]; do sleep 0.02; done"
        drop_second = int(on("nodoha", f"{wait}; {DRUPAL_SQL} 'DROP TABLE dropped'; echo $t"))
        time.sleep(4)
    stamp = on("nodoha", f"date -d @{drop_second} '+%F %T'")
    until = ("--data", f"until={stamp}")
    log = [(entry[0], entry[1], entry[2], entry[3:]) for entry in client["log"]]
    table_restore = converge("tasks/restore.py", *binlog_options, *CONFIRM, *until, "--data", "table=dropped")
    assert re.search(r"restored the table .*, and \d+ transactions after it, up to", table_restore.text)
    assert set(everywhere(f"{DRUPAL_SQL} 'SELECT GROUP_CONCAT(a ORDER BY a) FROM dropped'").values()) == {"1,2,3"}
    assert read_saved_rows() == {name for *_, name, _ in log} - {
        deleted_name for *_, deleted in log for deleted_name in deleted
    }  # the other tables keep their later writes
    on("nodoha", f"{DRUPAL_SQL} 'DROP EVENT yearly; DROP TABLE large, words'")
    converge("tasks/restore.py", *binlog_options, *CONFIRM, *until, "--data", "part=database")
    assert on(
        "nodoha2",
        (
            f"{DRUPAL_SQL} 'SELECT COUNT(*) FROM large; SELECT w FROM words ORDER BY w NOT LIKE 0x73656525; "
            "SHOW EVENTS' | cut -f1-2"
        ),
    ) == ("30000\nsee GTID 0-1-99\nñ€😀\ndrupal\tyearly")
    # Writes acknowledged before that second must exist, and those begun after it must not. Writes in flight may go
    # either way.
    required = {name for _, end, name, _ in log if end <= drop_second} - {
        deleted_name for begin, *_, deleted in log if begin < drop_second for deleted_name in deleted
    }
    permitted = {name for begin, _, name, _ in log if begin < drop_second} - {
        deleted_name for _, end, _, deleted in log if end <= drop_second for deleted_name in deleted
    }
    assert required <= read_saved_rows() <= permitted
    assert len([None for begin, *_ in log if begin >= drop_second]) > 40


def read_saved_rows() -> set[str]:
    return set(on("nodoha", f"{DRUPAL_SQL} 'SELECT name FROM saving'").split())


@pytest.mark.long
def test_point_in_time_restore_is_refused_if_the_binary_logs_cannot_be_replayed(
    binlog_options: tuple[str, ...],
) -> None:
    """Two cases: a full state transfer followed the backup, and a schema change came from another database."""
    backup = converge("tasks/backup.py", *binlog_options)
    node = re.search(r"made on (\w+) in", backup.text)
    assert node is not None
    on(node[1], "systemctl stop mariadb; rm -rf /var/lib/mysql/*; systemctl start mariadb", timeout=300)
    wait_for_healthy_cluster()
    options = (*binlog_options, *CONFIRM, "--data", "table=dropped", "--data")
    now = on("nodoha", "sleep 1; date '+%F %T'; sleep 1")
    output = expect_refusal(
        "tasks/restore.py", *options, f"until={now}", "--data", f"point={parse_restore_point_id(backup)}"
    )
    assert (
        f"{node[1]}'s binary logs no longer reach back to the restore point {parse_restore_point_id(backup)}: "
        "the node took a full copy" in output
    )
    converge("tasks/backup.py", *binlog_options)
    on("nodoha", "mariadb -e 'ALTER TABLE drupal.dropped ADD b INT'")
    now = on("nodoha", "sleep 2; date '+%F %T'; sleep 1")
    output = expect_refusal("tasks/restore.py", *options, f"until={now}")
    assert "'ALTER TABLE drupal.dropped ADD b INT' from a session in another database" in output, output[-900:]
    backdate_backup_schedule()
    assert status(binlog_options)["notes"] == ["no restore point was ever tested: run tasks/drill.py"]


@pytest.mark.long
def test_turning_binary_logging_off_leaves_no_log_files_or_failed_units(binlog_options: tuple[str, ...]) -> None:
    """A timer that fires in between must not leave a failed unit either."""
    on("nodoha", "systemctl start webha-logs.service")
    assert binlog_options
    converge("tasks/galera.py", *TARGET_OPTIONS)
    on("nodoha2", "systemctl start webha-logs.service", check=False)
    converge("tasks/backups.py", *TARGET_OPTIONS)
    list_leftovers = (
        "ls -d /var/lib/mysql/webha-bin.* /var/lib/webha/backup/logs 2>/dev/null; systemctl --failed --no-legend"
    )
    assert set(everywhere(list_leftovers).values()) == {""}
    rerun = converge("tasks/backups.py", *TARGET_OPTIONS)
    assert rerun.converged, rerun.changed
