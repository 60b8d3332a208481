"""Disaster recovery as in docs/rebuild.md, with only three bare machines, the repository and its password."""

import pytest

from tests.lab.nodes import boot_packaged_nodes, converge, everywhere, on, page, wait_for_healthy_cluster
from tests.lab.restorepoints import (
    DRUPAL_SQL,
    TARGET_OPTIONS,
    hash_site_files,
    keep_only_backup_password,
    provide_backup_target,
)

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
_backup_target = pytest.fixture(scope="module", autouse=True)(provide_backup_target)


def test_site_is_restored_onto_three_bare_machines_with_only_the_backup_and_its_password(
    suite: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    on("nodoha", f"{DRUPAL_SQL} 'CREATE OR REPLACE TABLE kept (word TEXT); INSERT INTO kept VALUES (\"acknowledged\")'")
    title = page().split("served by")[0]
    converge("tasks/backup.py", *TARGET_OPTIONS)
    before = hash_site_files()
    boot_packaged_nodes(suite)
    keep_only_backup_password()
    monkeypatch.delenv("WEBHA_DRUPAL_ARCHIVE")
    run = converge("tasks/restore.py", *TARGET_OPTIONS)
    assert "restored the site from the point" in run.text
    assert "The site is quiet" in run.text
    wait_for_healthy_cluster()
    assert page().split("served by")[0] == title
    assert hash_site_files() == before
    assert set(everywhere(f"{DRUPAL_SQL} 'SELECT word FROM kept'").values()) == {"acknowledged"}
    rerun = converge("deploy.py", *TARGET_OPTIONS)
    assert rerun.converged, rerun.changed
