"""Restore points of database and files on real nodes: made under writes, tried, damaged, and brought back whole and
in parts.
"""

import re
from typing import Any

import pytest

from tests.faults.points import TARGET, WITH, inside
from tests.faults.saving import FOLDER, saving
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, converge, everywhere, on, page, refused, whole
from tests.lab.restorepoints import CONFIRM, begin, point, share, status
from webha_node.backup import gate

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]


_a_share = pytest.fixture(scope="module", autouse=True)(share)


@pytest.fixture
def _a_point() -> None:
    """A restore point, and the timers that come with it."""
    if not on("nodoha", f"ls {TARGET}"):
        converge("tasks/backup.py", *WITH)


def test_backup_taken_during_writes_has_matching_database_rows_and_files() -> None:
    """A row's file and a file's row: of rows that come and go twenty times a second, two points."""
    begin()  # without a drill of another test's
    everywhere("chmod 770 /run/webha")  # as MariaDB makes it in a boot before restore points were turned on
    client: dict[str, Any] = {}
    with saving(client):
        made = [point(converge("tasks/backup.py", *WITH)) for _ in range(2)]
    assert set(everywhere(f"runuser -u www-data -- cat {gate.GATE_LOCK_FILE} > /dev/null && echo open").values()) == {
        "open"
    }
    assert client["failed"] == 0
    assert client["longest_s"] < 2
    assert status()["problems"] == ["no restore point was ever tested: run tasks/drill.py"]
    rows = set(on("nodoha", "mariadb -N -B drupal -e 'SELECT name FROM saving'").split())
    assert set(client["saved"]) - set(client["gone"]) - rows == set()
    for one in made:
        named, there = inside(one)
        assert len(named) > 20
        assert named == there


@pytest.mark.usefixtures("_a_point")
def test_a_backup_runs_on_a_passive_node_and_is_incremental() -> None:
    run = converge("tasks/backup.py", *WITH)
    found = re.search(r"made on (\w+) in (\d+) s: .*, of which ([0-9.]+) MB were new", run.text)
    assert found is not None
    assert on(found[1], f"ip -4 -o address show | grep -c ' {VIP}/' || :") == "0"
    assert float(found[3]) < 5  # restic of Debian 12 counts before it packs


@pytest.mark.usefixtures("_a_point")
def test_restore_drill_verifies_the_backup_and_cleans_up_afterwards() -> None:
    run = converge("tasks/drill.py", *WITH)
    assert re.search(r"the restore point [0-9a-f]{8,} works: \d+ files, \d+ rows in \d+ tables", run.text)
    known = status()
    assert known["healthy"], known
    assert set(everywhere("ls /var/lib/webha/backup/drill 2>/dev/null | wc -l; pgrep -c mariadbd").values()) == {"0\n1"}


@pytest.mark.usefixtures("_a_point")
def test_the_backup_and_drill_timers_are_enabled() -> None:
    assert set(everywhere("systemctl is-enabled webha-backup.timer webha-drill.timer").values()) == {"enabled\nenabled"}
    assert converge("tasks/backups.py", *WITH).converged


def test_single_table_and_single_directory_can_be_restored_from_a_backup() -> None:
    before = on("nodoha", f"mariadb -N -B drupal -e 'SELECT name FROM saving ORDER BY 1'; ls {FOLDER}")
    made = point(converge("tasks/backup.py", *WITH))
    on("nodoha", f"mariadb drupal -e 'DROP TABLE saving'; rm -r {FOLDER}")
    named = (*WITH, "--data", f"point={made}")
    said = refused("tasks/restore.py", *named, "--data", "table=saving")
    assert "--data confirm=hacloud" in said
    assert f"restore point {made} of " in said
    converge("tasks/restore.py", *named, *CONFIRM, "--data", "table=saving")
    converge("tasks/restore.py", *named, *CONFIRM, "--data", "path=sites/default/files/saving")
    assert on("nodoha", f"mariadb -N -B drupal -e 'SELECT name FROM saving ORDER BY 1'; ls {FOLDER}") == before


@pytest.mark.core
def test_full_restore_first_backs_up_the_current_state_and_then_restores_files_and_tables() -> None:
    made = point(converge("tasks/backup.py", *WITH))
    code = on(
        "nodoha", f"cd {DOCROOT}; find . -path './.webha-*' -prune -o -type f -print0 | sort -z | xargs -0 sha256sum"
    )
    tables = everywhere("mariadb -N -B -e 'CHECKSUM TABLE drupal.users, drupal.saving'")
    on(
        "nodoha",
        (
            f"rm -rf {DOCROOT}/core {DOCROOT}/sites/default/files/*; mariadb drupal -e 'DROP TABLE users; "
            "DELETE FROM saving'"
        ),
    )
    run = converge("tasks/restore.py", *WITH, *CONFIRM, "--data", f"point={made}")
    assert "the previous state is saved as the restore point" in run.text
    assert (
        on(
            "nodoha",
            f"cd {DOCROOT}; find . -path './.webha-*' -prune -o -type f -print0 | sort -z | xargs -0 sha256sum",
        )
        == code
    )
    assert everywhere("mariadb -N -B -e 'CHECKSUM TABLE drupal.users, drupal.saving'") == tables
    whole()
    assert "<title>" in page()


def test_restore_drill_detects_one_corrupted_byte_in_the_backup_repository() -> None:
    converge("tasks/backup.py", *WITH)
    pack = on("nodoha", f"find {TARGET}/data -type f -printf '%s %p\\n' | sort -n | tail -n 1 | cut -d' ' -f2")
    flip = (
        f"python3 -c \"f = open('{pack}', 'r+b'); f.seek(5000); b = f.read(1)[0]; f.seek(5000); "
        'f.write(bytes([b ^ 1]))"'
    )
    on("nodoha", f"chmod u+w {pack}; {flip}")
    said = refused("tasks/drill.py", *WITH)
    assert "is damaged" in said
    assert "the last drill failed" in " ".join(status()["problems"])
    on("nodoha", flip)
    converge("tasks/drill.py", *WITH)


@pytest.mark.usefixtures("_a_point")
def test_backup_reports_a_missing_repository_and_a_wrong_repository_password() -> None:
    on("nodoha", f"mv {TARGET} {TARGET}.away; mkdir {TARGET}")
    said = refused("tasks/backup.py", *WITH)
    assert "has no repository: is the disk or share mounted?" in said
    assert all(f"{name}: {TARGET} has no repository" in " ".join(status()["problems"]) for name in ADDRESSES)
    on("nodoha", f"rmdir {TARGET}; mv {TARGET}.away {TARGET}")
    said = refused("tasks/backup.py", *WITH, WEBHA_BACKUP_PASSWORD="another")
    assert "wrong password for this repository" in said
    converge("tasks/backup.py", *WITH)
