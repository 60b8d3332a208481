"""Point-in-time disaster recovery onto machines with other names and addresses. This destroys the lab's cluster."""

import os
from pathlib import Path

import pytest

from tests.lab.nodes import converge, everywhere, lab, on, wait_for_healthy_cluster
from tests.lab.restorepoints import (
    BINLOG_OPTIONS,
    DRUPAL_SQL,
    hash_site_files,
    keep_only_backup_password,
    prepare_backup_target,
)
from tests.lab.standin import write

pytestmark = [pytest.mark.needs("bare"), pytest.mark.spoils, pytest.mark.any_release, pytest.mark.long]
INVENTORY = "tests/lab/elsewhere.py"
# Each node's new name and address (see tests/lab/elsewhere.py), and the new cluster's other settings.
NEW_IDENTITIES = {
    "nodoha": ("web-a", "10.0.0.143"),
    "nodoha2": ("web-b", "10.0.0.144"),
    "nodoha3": ("web-c", "10.0.0.145"),
}
VIP = "10.0.0.251"
NEW_CLUSTER_OPTIONS = (
    "--data",
    f"vip={VIP}",
    "--data",
    "cluster_name=elsewhere",
    "--data",
    "galera_cluster_name=others",
)


def readdress_nodes() -> None:
    """Give the bare nodes new names and source addresses. The old addresses remain only for this test's SSH access."""
    for node, (name, address) in NEW_IDENTITIES.items():
        on(
            node,
            (
                f"dev=$(ip -o route get 10.0.0.1 | sed 's/.* dev \\([^ ]*\\) .*/\\1/'); ip address add {address}/24 "
                f"dev $dev; ip route replace 10.0.0.0/24 dev $dev proto kernel scope link src {address}; ip route "
                f"replace default via 10.0.0.1 dev $dev src {address}; hostname {name}; echo {name} > /etc/hostname"
            ),
        )


def test_point_in_time_restore_works_on_new_machines_with_different_names_and_addresses(
    archive: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lab("reset")
    os.environ["WEBHA_DRUPAL_ARCHIVE"] = str(archive)
    converge("deploy.py")
    prepare_backup_target()
    on("nodoha", f"{DRUPAL_SQL} 'CREATE TABLE kept (word TEXT); INSERT INTO kept VALUES (\"acknowledged\")'")
    converge("deploy.py", *BINLOG_OPTIONS)
    converge("tasks/site.py", "--data", f"drupal_archive={write(tmp_path / 'new.tar', '7.7.7')}", *BINLOG_OPTIONS)
    converge("tasks/backup.py", *BINLOG_OPTIONS)
    before = hash_site_files()
    on("nodoha2", f"{DRUPAL_SQL} 'INSERT INTO kept VALUES (\"later\")'")
    wait = "sleep 2; t=$(($(date +%s) + 2)); while [ $(date +%s) -lt $t ]; do sleep 0.02; done"
    drop_time = on("nodoha3", f"{wait}; {DRUPAL_SQL} 'DROP TABLE kept'; date -d @$t '+%F %T'")
    wait_for_healthy_cluster()
    everywhere("systemctl start webha-logs.service")
    lab("reset")
    keep_only_backup_password()
    monkeypatch.delenv("WEBHA_DRUPAL_ARCHIVE")
    readdress_nodes()
    options = (*BINLOG_OPTIONS, *NEW_CLUSTER_OPTIONS)
    run = converge("tasks/restore.py", *options, "--data", f"until={drop_time}", inventory=INVENTORY)
    assert "restored the site from the point" in run.text
    assert "The site is quiet" in run.text
    assert "7.7.7" in lab("run", "curl", "-s", "-m", "30", f"http://{VIP}/")
    assert hash_site_files() == before
    assert set(everywhere(f"{DRUPAL_SQL} 'SELECT GROUP_CONCAT(word ORDER BY 1) FROM kept'").values()) == {
        "acknowledged,later"
    }
    rerun = converge("deploy.py", *options, inventory=INVENTORY)
    assert rerun.converged, rerun.changed
    on("nodoha", "rm -rf /srv/share/points")
    keep_only_backup_password()
