"""With default settings, erased data can be restored, and a copy does not act as the original.

The tests build on each other, and need a cluster with one site. ``WEBHA_LAB_FOLDER`` works as in test_power_cuts.py.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab import lifecycle
from tests.faults.cluster_folder import ClusterFolder
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.lab import nodes
from tests.lab.alert_recipients import AlertRecipients
from tests.lab.test_moving_in import CALL_OUT, recipients
from tests.lab.test_power_cuts import FOLDER, cluster

__all__ = ["cluster", "recipients"]

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
ERASE_SITE = ("reset", "--layer", "vip,backup,drupal", "--confirm", "hacloud")


def run(cluster: ClusterFolder, *arguments: str, code: int = 0) -> str:
    command = cluster.start(*arguments)
    assert command.finish() == code, command.output[-3000:]
    return " ".join(command.output.split())


def is_quiet() -> bool:
    """Return whether the site is quiet. All nodes must agree, in their connections and their cron."""
    (answer,) = set(nodes.everywhere(CALL_OUT).values())
    cron = "systemctl start webha-cron; systemctl show -P ConditionResult webha-cron"
    assert nodes.on(nodes.find_active_node(), cron) == {"blocked": "no", "called": "yes"}[answer]
    return answer == "blocked"


@pytest.fixture(scope="module", autouse=True)
def _marked_site(recipients: AlertRecipients) -> Iterator[None]:  # noqa: ARG001 (the site calls them)
    nodes.on("nodoha", "mariadb drupal -e 'CREATE OR REPLACE TABLE orders (id INT KEY); INSERT INTO orders VALUES (7)'")
    yield
    nodes.on("nodoha", f"rm -f {nodes.DOCROOT}/.webha-state/mail/.msmtpqueue/*")


def read_order() -> str:
    return nodes.on("nodoha", "mariadb -Ne 'SELECT id FROM drupal.orders'")


def test_first_deploy_has_made_a_restore_point_on_the_nodes(cluster: ClusterFolder) -> None:
    assert "made by a deploy" in run(cluster, "points")
    assert "torn" not in run(cluster, "points", "--json")
    run(cluster, "drill")
    run(cluster, "status")
    assert not is_quiet()


def test_reset_refuses_to_erase_what_it_cannot_save(cluster: ClusterFolder) -> None:
    assert "--no-before" in run(cluster, *ERASE_SITE, "--data", "backups=False", code=3)
    assert read_order() == "7"


def test_site_that_a_reset_has_erased_is_restored_and_stays_quiet_until_it_is_made_live(cluster: ClusterFolder) -> None:
    assert "The erased data is saved" in run(cluster, *ERASE_SITE)
    assert "webha live" in run(cluster, "restore")[-700:]
    assert (read_order(), is_quiet()) == ("7", True)
    run(cluster, "deploy")
    assert "is quiet" in run(cluster, "status")
    assert is_quiet()
    run(cluster, "live")
    assert not is_quiet()
    run(cluster, "restore", "--confirm", "hacloud")
    assert not is_quiet()


def test_site_without_data_has_no_open_installer_and_is_quiet_after_its_import(
    cluster: ClusterFolder, tmp_path: Path
) -> None:
    run(cluster, "export", "--to", str(tmp_path / "old"))
    run(cluster, *ERASE_SITE, "--no-before")
    run(cluster, "deploy", "--data", "site_install=False")
    installer = {"drupal": "core/install.php", "wordpress": "wp-admin/install.php"}[cluster.sites[0].app]
    status = nodes.lab("run", "curl", "-so", "/dev/null", "-w", "%{http_code}", f"http://{nodes.VIP}/{installer}")
    assert status in ("401", "403")
    assert "webha live" in run(cluster, "import", "--database", str(tmp_path / "old/database.sql.gz"))[-700:]
    assert (read_order(), is_quiet()) == ("7", True)
    run(cluster, "live")
    assert not is_quiet()


def test_repeated_import_brings_new_files_in_a_plugins_own_folder(cluster: ClusterFolder, tmp_path: Path) -> None:
    site = cluster.sites[0]
    gallery = "wp-content/gallery" if site.app == "wordpress" else "gallery"
    for folder in (site.upload_path, gallery):
        (tmp_path / folder).mkdir(parents=True)
        (tmp_path / folder / "photo.txt").write_text("since the rehearsal")
    writable = ("--data", f"writable_folders={json.dumps({gallery: 'public'})}")
    run(cluster, "deploy", *writable)
    run(cluster, "import", "--replace", "--live", "--confirm", "hacloud", "--files", str(tmp_path), *writable)
    assert nodes.lab("run", "curl", "-s", f"http://{nodes.VIP}/{gallery}/photo.txt") == "since the rehearsal"


@pytest.mark.long
def test_rehearsed_rebuild_is_quiet_and_a_real_one_does_not_take_its_point(
    cluster: ClusterFolder, recipients: AlertRecipients
) -> None:
    def replace_nodes() -> None:
        nodes.boot_packaged_nodes(lifecycle.get_running_suite() or "")
        recipients.restart()  # the lab's network may be new

    nodes.on("nodoha", f"rm -rf {TARGET}; mkdir {TARGET}")
    run(cluster, "deploy", *TARGET_OPTIONS)
    run(cluster, "backup", *TARGET_OPTIONS)
    replace_nodes()
    run(cluster, "restore", *TARGET_OPTIONS)
    nodes.on("nodoha", "mariadb drupal -e 'UPDATE orders SET id = 8'")
    run(cluster, "backup", *TARGET_OPTIONS)
    assert is_quiet()
    replace_nodes()
    run(cluster, "restore", "--live", *TARGET_OPTIONS)
    assert (read_order(), is_quiet()) == ("7", False)
