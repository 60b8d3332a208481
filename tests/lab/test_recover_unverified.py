"""A node returns from an absence, and the other two fail before it has received the files that it missed."""

import json
import re

import pytest

from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab import nodes
from tests.lab.restorepoints import CONFIRM
from tests.lab.test_recover import RECOVER, destroy_all_but_one, read_status_screen

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]
UPLOADS, UPLOAD_COUNT = "sites/default/files/late", 1500
_BACKUP_PROGRAM = "python3 -I /usr/local/lib/webha/node.pyz backup"


def list_restore_points() -> list[dict[str, str]]:
    return list(json.loads(nodes.on("nodoha3", f"""echo '{{"do": "points"}}' | {_BACKUP_PROGRAM}""")))


def count_uploads() -> int:
    return int(nodes.on("nodoha3", f"ls {nodes.DOCROOT}/{UPLOADS} 2>/dev/null | wc -l"))


def test_recovering_the_cluster_from_an_outdated_node_warns_of_missing_files_that_a_backup_restores() -> None:
    nodes.on("nodoha", f"rm -rf {TARGET}; mkdir {TARGET}")
    nodes.converge("tasks/backups.py", *TARGET_OPTIONS)
    nodes.converge("tasks/repair.py", *TARGET_OPTIONS)  # until the first comparison, a backup needs all bricks
    nodes.lab("cut", "nodoha3")
    folder = f"{nodes.DOCROOT}/{UPLOADS}"
    nodes.on("nodoha", f"mkdir {folder}; cd {folder}; for i in $(seq {UPLOAD_COUNT}); do echo $i > $i.txt; done")
    screen = read_status_screen(*TARGET_OPTIONS)
    assert screen[0].split(maxsplit=1) == ["cause", "nodoha3 does not answer"]
    assert "tasks/replace.py --data node=nodoha3" in screen[1]
    assert not [line for line in screen[2:] if "- " in line and "nodoha3" in line]
    nodes.converge("tasks/backup.py", *TARGET_OPTIONS)
    for name in ("nodoha", "nodoha2"):
        nodes.on(name, "pkill -STOP -f '^/usr/sbin/glusterfs .*glustershd'")  # stands for a long heal
    nodes.lab("boot", "nodoha3")
    is_written_to = "find /gluster/.webha-ready.nodoha2 -newer /proc/1"
    nodes.wait_until(lambda: bool(nodes.on("nodoha3", is_written_to)), 120, "nodoha3 receives writes again")
    query = "mariadb -NBe \"SHOW STATUS LIKE 'wsrep_local_state_comment'\""
    nodes.wait_until(lambda: "Synced" in nodes.on("nodoha3", query, check=False), 120, "its database is in sync")
    confirmation = destroy_all_but_one("nodoha3")
    first_point, complete_point = list_restore_points()
    assert ["first" in point["tags"] for point in (first_point, complete_point)] == [True, False]
    nodes.on("nodoha3", "truncate -c -s 0 /gluster/.webha-backup/state.json")  # as a heal that has only begun leaves it

    refusal = nodes.expect_refusal(*RECOVER, *confirmation)
    print(refusal[-1400:])
    assert re.search(r"UNVERIFIED: it was still catching up, and lacks at least 15\d\d files", refusal)
    assert "--data accept_missing_files=True" in refusal
    assert "not a majority" in nodes.expect_refusal("tasks/backup.py", *TARGET_OPTIONS)
    assert nodes.on("nodoha3", f"ip -o address show to {nodes.VIP}/32") == ""

    nodes.converge(*RECOVER, *confirmation, "--data", "accept_missing_files=True")
    assert count_uploads() < UPLOAD_COUNT
    assert ["unverified" in point["tags"] for point in list_restore_points()] == [False, False, True]
    nodes.converge(
        "tasks/restore.py",
        *TARGET_OPTIONS,
        *CONFIRM,
        "--data",
        f"path={UPLOADS}",
        "--data",
        f"point={complete_point['id']}",
    )
    assert count_uploads() == UPLOAD_COUNT
