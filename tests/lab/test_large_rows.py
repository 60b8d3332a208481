"""Backup, drill and restore of a table that exceeds Galera's transaction limit, with current and older dumps."""

from collections.abc import Iterator

import pytest

from tests.faults.restore_points import TARGET_OPTIONS
from tests.lab.nodes import converge, everywhere, expect_refusal, on, wait_for_healthy_cluster
from tests.lab.restorepoints import CONFIRM, parse_restore_point_id, provide_backup_target

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]

LIMIT, ROWS, ROW_BYTES = 4 << 20, 200, 65536  # the transaction limit in bytes, and a table of 13 MB
# Imitate the dumps in older restore points: by default, Debian 13's mariadb-dump puts a whole table in one transaction.
DUMP_WRAPPER = "/usr/local/bin/mariadb-dump"
INSTALL_DUMP_WRAPPER = f"""cat > {DUMP_WRAPPER} <<'END' && chmod 755 {DUMP_WRAPPER}
#!/bin/sh
for word; do shift; [ "$word" = --skip-no-autocommit ] || set -- "$@" "$word"; done
exec /usr/bin/mariadb-dump "$@"
END"""
READ_CHECKSUMS = "mariadb -N -B -e 'CHECKSUM TABLE drupal.large; SELECT COUNT(*) FROM drupal.large'"

_backup_target = pytest.fixture(scope="module", autouse=True)(provide_backup_target)


@pytest.fixture(autouse=True)
def _low_transaction_limit(_backup_target: None) -> Iterator[None]:
    before = on("nodoha", "mariadb -N -B -e 'SELECT @@wsrep_max_ws_size'").strip()
    on(
        "nodoha",
        "mariadb drupal -e 'CREATE OR REPLACE TABLE large (id INT PRIMARY KEY, v LONGTEXT); "
        f"INSERT INTO large SELECT seq, REPEAT(CHAR(65 + seq % 26), {ROW_BYTES}) FROM seq_1_to_{ROWS}'",
    )
    everywhere(f"mariadb -e 'SET GLOBAL wsrep_max_ws_size={LIMIT}'")
    yield
    everywhere(f"mariadb -e 'SET GLOBAL wsrep_max_ws_size={before}'; rm -f {DUMP_WRAPPER}")
    on("nodoha", "mariadb drupal -e 'DROP TABLE IF EXISTS large'")


@pytest.mark.parametrize("old_dump_format", [False, True], ids=["as dumped now", "as dumped before"])
def test_table_larger_than_galeras_transaction_limit_is_restored_completely(old_dump_format: bool) -> None:
    output = on("nodoha", "mariadb drupal -e 'INSERT INTO large SELECT id + 1000, v FROM large' 2>&1 || :")
    assert "ERROR" in output  # proves that the table exceeds the limit
    if old_dump_format:
        everywhere(INSTALL_DUMP_WRAPPER)
    before = everywhere(READ_CHECKSUMS)
    point_id = parse_restore_point_id(converge("tasks/backup.py", *TARGET_OPTIONS))
    converge("tasks/drill.py", *TARGET_OPTIONS)
    for selection in ("table=large", "part=database"):
        on("nodoha", "mariadb drupal -e 'DROP TABLE large'")
        converge("tasks/restore.py", *TARGET_OPTIONS, *CONFIRM, "--data", f"point={point_id}", "--data", selection)
        assert everywhere(READ_CHECKSUMS) == before, selection
    assert len(set(before.values())) == 1
    wait_for_healthy_cluster()


def test_trial_restore_reports_a_row_larger_than_galeras_transaction_limit() -> None:
    """A row cannot be split across transactions."""
    everywhere("mariadb -e 'SET GLOBAL wsrep_max_ws_size=2147483647'")
    on("nodoha", f"mariadb drupal -e 'INSERT INTO large SELECT 0, REPEAT(\"x\", {2 * LIMIT})'")
    converge("tasks/backup.py", *TARGET_OPTIONS)
    everywhere(f"mariadb -e 'SET GLOBAL wsrep_max_ws_size={LIMIT}'")
    assert "raise wsrep_max_ws_size" in expect_refusal("tasks/drill.py", *TARGET_OPTIONS)
