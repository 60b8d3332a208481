"""Restore points on real nodes: backups under load, drills, a damaged repository, and full and partial restores."""

import re
import shlex
from typing import Any

import pytest

from tests.faults.restore_points import TARGET, TARGET_OPTIONS, read_point_contents
from tests.faults.saving_client import FOLDER, run_saving_client
from tests.lab.nodes import (
    ADDRESSES,
    AS_SITE,
    DOCROOT,
    VIP,
    converge,
    everywhere,
    expect_refusal,
    on,
    page,
    wait_for_healthy_cluster,
)
from tests.lab.restorepoints import (
    CONFIRM,
    backdate_backup_schedule,
    parse_restore_point_id,
    prepare_backup_target,
    provide_backup_target,
    status,
)
from webha.ground.manifest import NODE_ARCHIVE
from webha_node.backup import gate
from webha_node.system.sites import add_label

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.any_release]


_backup_target = pytest.fixture(scope="module", autouse=True)(provide_backup_target)


@pytest.fixture
def _restore_point() -> None:
    """Ensure that a restore point and the backup timers exist."""
    if not on("nodoha", f"ls {TARGET}"):
        converge("tasks/backup.py", *TARGET_OPTIONS)


def build_python_command(program: str) -> str:
    return f"PYTHONPATH={NODE_ARCHIVE} python3 -c {shlex.quote(program)}"


def test_backup_taken_during_writes_has_matching_database_rows_and_files() -> None:
    """In each of two restore points, every row has its file and vice versa, despite twenty changes a second."""
    prepare_backup_target()  # discard any drill from another test
    everywhere("chmod 770 /run/webha")  # as MariaDB creates it if the node booted before backups were enabled
    client: dict[str, Any] = {}
    with run_saving_client(client):
        point_ids = [parse_restore_point_id(converge("tasks/backup.py", *TARGET_OPTIONS)) for _ in range(2)]
    open_gate = f"{AS_SITE} cat {add_label(gate.GATE_LOCK_FILE, 'main')} > /dev/null && echo open"
    assert set(everywhere(open_gate).values()) == {"open"}
    assert client["failed"] == 0
    assert client["longest_s"] < 2
    backdate_backup_schedule()
    assert status()["notes"] == ["no restore point was ever tested: run tasks/drill.py"]
    rows = set(on("nodoha", "mariadb -N -B drupal -e 'SELECT name FROM saving'").split())
    assert set(client["saved"]) - set(client["gone"]) - rows == set()
    for point_id in point_ids:
        in_database, on_volume = read_point_contents(point_id)
        assert len(in_database) > 20
        assert in_database == on_volume


@pytest.mark.usefixtures("_restore_point")
def test_a_backup_runs_on_a_passive_node_and_is_incremental() -> None:
    run = converge("tasks/backup.py", *TARGET_OPTIONS)
    match = re.search(r"made on (\w+) in (\d+) s: .*, of which ([0-9.]+) MB were new", run.text)
    assert match is not None
    assert on(match[1], f"ip -4 -o address show | grep -c ' {VIP}/' || :") == "0"
    assert float(match[3]) < 5  # Debian 12's restic reports the size before compression


@pytest.mark.usefixtures("_restore_point")
def test_trial_restore_verifies_the_backup_and_leaves_no_temporary_files_or_database_server() -> None:
    run = converge("tasks/drill.py", *TARGET_OPTIONS)
    assert re.search(r"the restore point [0-9a-f]{8,} works: \d+ files, \d+ rows in \d+ tables", run.text)
    backup_status = status()
    assert backup_status["healthy"], backup_status
    assert set(everywhere("ls /var/lib/webha/backup/drill 2>/dev/null | wc -l; pgrep -c mariadbd").values()) == {"0\n1"}


@pytest.mark.usefixtures("_restore_point")
def test_systemd_timers_for_backups_and_trial_restores_are_enabled_on_all_nodes() -> None:
    assert set(everywhere("systemctl is-enabled webha-backup.timer webha-drill.timer").values()) == {"enabled\nenabled"}
    assert converge("tasks/backups.py", *TARGET_OPTIONS).converged


def test_single_table_and_single_directory_can_be_restored_from_a_backup() -> None:
    before = on("nodoha", f"mariadb -N -B drupal -e 'SELECT name FROM saving ORDER BY 1'; ls {FOLDER}")
    point_id = parse_restore_point_id(converge("tasks/backup.py", *TARGET_OPTIONS))
    on("nodoha", f"mariadb drupal -e 'DROP TABLE saving'; rm -r {FOLDER}")
    options = (*TARGET_OPTIONS, "--data", f"point={point_id}")
    output = expect_refusal("tasks/restore.py", *options, "--data", "table=saving")
    assert "--data confirm=hacloud" in output
    assert f"restore point {point_id} of " in output
    converge("tasks/restore.py", *options, *CONFIRM, "--data", "table=saving")
    converge("tasks/restore.py", *options, *CONFIRM, "--data", "path=sites/default/files/saving")
    assert on("nodoha", f"mariadb -N -B drupal -e 'SELECT name FROM saving ORDER BY 1'; ls {FOLDER}") == before


@pytest.mark.core
def test_full_restore_first_backs_up_the_current_state_and_then_restores_files_and_tables() -> None:
    point_id = parse_restore_point_id(converge("tasks/backup.py", *TARGET_OPTIONS))
    checksums = on(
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
    run = converge("tasks/restore.py", *TARGET_OPTIONS, *CONFIRM, "--data", f"point={point_id}")
    assert "the previous state is saved as the restore point" in run.text
    assert (
        on(
            "nodoha",
            f"cd {DOCROOT}; find . -path './.webha-*' -prune -o -type f -print0 | sort -z | xargs -0 sha256sum",
        )
        == checksums
    )
    assert everywhere("mariadb -N -B -e 'CHECKSUM TABLE drupal.users, drupal.saving'") == tables
    wait_for_healthy_cluster()
    assert "<title>" in page()


def test_trial_restore_detects_one_corrupted_byte_in_the_backup_repository() -> None:
    converge("tasks/backup.py", *TARGET_OPTIONS)
    pack = on("nodoha", f"find {TARGET}/data -type f -printf '%s %p\\n' | sort -n | tail -n 1 | cut -d' ' -f2")
    flip = (
        f"python3 -c \"f = open('{pack}', 'r+b'); f.seek(5000); b = f.read(1)[0]; f.seek(5000); "
        'f.write(bytes([b ^ 1]))"'
    )
    on("nodoha", f"chmod u+w {pack}; {flip}")
    output = expect_refusal("tasks/drill.py", *TARGET_OPTIONS)
    assert "is damaged" in output
    assert "the last drill failed" in " ".join(status()["problems"])
    on("nodoha", flip)
    converge("tasks/drill.py", *TARGET_OPTIONS)


@pytest.mark.usefixtures("_restore_point")
def test_backup_reports_a_missing_repository_and_a_wrong_repository_password() -> None:
    on("nodoha", f"mv {TARGET} {TARGET}.away; mkdir {TARGET}")
    output = expect_refusal("tasks/backup.py", *TARGET_OPTIONS)
    assert "has no backup repository: is the disk or share mounted?" in output
    assert all(f"{name}: {TARGET} has no backup repository" in " ".join(status()["problems"]) for name in ADDRESSES)
    on("nodoha", f"rmdir {TARGET}; mv {TARGET}.away {TARGET}")
    output = expect_refusal("tasks/backups.py", *TARGET_OPTIONS, WEBHA_BACKUP_PASSWORD="another")
    assert "wrong password" in output
    assert "into secrets/backup_password" in output
    assert "another" not in on("nodoha", "cat /etc/webha/backup.env")
    converge("tasks/backup.py", *TARGET_OPTIONS, WEBHA_BACKUP_PASSWORD="another")  # it uses the nodes' password


def test_restore_brings_back_a_hard_linked_archive_that_another_node_has_deleted() -> None:
    """The restoring node's Gluster client still knows the deleted name."""
    source, target = "/root/linked", f"{DOCROOT}/.webha-faults/linked"
    restore = build_python_command(
        "from webha_node.backup.file_restore import *\n"
        f"with plan_replacement(Path('{source}'), Path('{target}'), healing.LocalBrick('', '/none', '')) as plan:\n"
        "    plan.apply()"
    )
    links = "echo code > a.tar.gz; ln -f a.tar.gz b.tar.gz; ln -f a.tar.gz d.tar.gz"
    on("nodoha", f"mkdir -p {target} {source}/.webha-releases; cd $_; {links}; {restore}; ls -l {target}/.webha-*")
    on("nodoha2", f"cd {target}/.webha-releases; rm d.tar.gz; ln a.tar.gz c.tar.gz; sleep 2.2")
    on("nodoha", f"{restore} && rm -r {source}")
    names = on("nodoha3", f"ls {target}/.webha-releases; rm -r {target}").split()
    assert names == ["a.tar.gz", "b.tar.gz", "d.tar.gz"]


@pytest.mark.core
def test_every_kind_of_write_to_the_volume_is_noticed_on_the_brick_without_a_scan() -> None:
    writes = "echo >> appended; echo > rewritten; truncate -s 0 emptied; mv renamed moved; rm deleted; mkdir new"
    program = (
        "from webha_node.gluster.brick_changes import *\n"
        "with watch_brick(Path('/gluster'), Path('/gluster/.webha-faults/w'), Path.cwd(), Exclusions()) as changes:\n"
        f"    os.system('{writes}')\n"
        "    print(*changes.take_paths())"
    )
    names, folder = ["appended", "rewritten", "emptied", "renamed", "deleted"], f"{DOCROOT}/.webha-faults/w"
    create = f"mkdir -p {folder}; cd $_; echo text | tee untouched {' '.join(names)} > /dev/null; sleep 3"
    output = on("nodoha2", f"{create}; {build_python_command(program)}; rm -r {folder}")
    assert set(output.split()) == {*names, "moved", "new"}
