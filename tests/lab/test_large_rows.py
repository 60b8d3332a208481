"""A table that is larger than what Galera takes in one transaction: saved, tried, lost and brought back, whoever
made its dump.
"""

from collections.abc import Iterator

import pytest

from tests.faults.points import WITH
from tests.lab.nodes import converge, everywhere, on, refused, whole
from tests.lab.restorepoints import CONFIRM, point, share

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]

LIMIT, ROWS, ROW = 4 << 20, 200, 65536  # bytes of a transaction; a table of 13 MB
# Dumps as points of before have them: Debian 13's mariadb-dump makes one transaction of a table where nobody says
# otherwise.
FORMER = "/usr/local/bin/mariadb-dump"
FORMERLY = f"""cat > {FORMER} <<'END' && chmod 755 {FORMER}
#!/bin/sh
for word; do shift; [ "$word" = --skip-no-autocommit ] || set -- "$@" "$word"; done
exec /usr/bin/mariadb-dump "$@"
END"""
SUMS = "mariadb -N -B -e 'CHECKSUM TABLE drupal.large; SELECT COUNT(*) FROM drupal.large'"

_a_share = pytest.fixture(scope="module", autouse=True)(share)


@pytest.fixture(autouse=True)
def _a_limit(_a_share: None) -> Iterator[None]:
    before = on("nodoha", "mariadb -N -B -e 'SELECT @@wsrep_max_ws_size'").strip()
    on(
        "nodoha",
        "mariadb drupal -e 'CREATE OR REPLACE TABLE large (id INT PRIMARY KEY, v LONGTEXT); "
        f"INSERT INTO large SELECT seq, REPEAT(CHAR(65 + seq % 26), {ROW}) FROM seq_1_to_{ROWS}'",
    )
    everywhere(f"mariadb -e 'SET GLOBAL wsrep_max_ws_size={LIMIT}'")
    yield
    everywhere(f"mariadb -e 'SET GLOBAL wsrep_max_ws_size={before}'; rm -f {FORMER}")
    on("nodoha", "mariadb drupal -e 'DROP TABLE IF EXISTS large'")


@pytest.mark.parametrize("former", [False, True], ids=["as dumped now", "as dumped before"])
@pytest.mark.parametrize("what", ["table=large", "part=database"])
def test_table_larger_than_galeras_transaction_limit_is_restored_completely(former: bool, what: str) -> None:
    copied = on("nodoha", "mariadb drupal -e 'INSERT INTO large SELECT id + 1000, v FROM large' 2>&1 || :")
    assert "ERROR" in copied  # or this would show nothing
    if former:
        everywhere(FORMERLY)
    before = everywhere(SUMS)
    made = point(converge("tasks/backup.py", *WITH))
    converge("tasks/drill.py", *WITH)
    on("nodoha", "mariadb drupal -e 'DROP TABLE large'")
    converge("tasks/restore.py", *WITH, *CONFIRM, "--data", f"point={made}", "--data", what)
    assert everywhere(SUMS) == before
    assert len(set(before.values())) == 1
    whole()


def test_restore_drill_reports_a_row_larger_than_galeras_transaction_limit() -> None:
    """One row is never in two transactions."""
    everywhere("mariadb -e 'SET GLOBAL wsrep_max_ws_size=2147483647'")
    on("nodoha", f"mariadb drupal -e 'INSERT INTO large SELECT 0, REPEAT(\"x\", {2 * LIMIT})'")
    converge("tasks/backup.py", *WITH)
    everywhere(f"mariadb -e 'SET GLOBAL wsrep_max_ws_size={LIMIT}'")
    assert "raise wsrep_max_ws_size" in refused("tasks/drill.py", *WITH)
