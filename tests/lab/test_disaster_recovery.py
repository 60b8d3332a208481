"""The worst day: three bare machines, the repository and its password, docs/backup.md by the word."""

import pytest

from tests.lab.nodes import boot_packaged_nodes, converge, everywhere, on, page, whole
from tests.lab.restorepoints import DRUPAL, WITH, hashes, only_the_password, share

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release]
_a_share = pytest.fixture(scope="module", autouse=True)(share)


def test_site_is_restored_onto_three_bare_machines_with_only_the_backup_and_its_password(
    suite: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    on("nodoha", f"{DRUPAL} 'CREATE OR REPLACE TABLE kept (word TEXT); INSERT INTO kept VALUES (\"acknowledged\")'")
    title = page().split("served by")[0]
    converge("tasks/backup.py", *WITH)
    before = hashes()
    boot_packaged_nodes(suite)
    only_the_password()
    monkeypatch.delenv("WEBHA_DRUPAL_ARCHIVE")
    run = converge("tasks/restore.py", *WITH)
    assert "is back" in run.text
    whole()
    assert page().split("served by")[0] == title
    assert hashes() == before
    assert set(everywhere(f"{DRUPAL} 'SELECT word FROM kept'").values()) == {"acknowledged"}
    again = converge("deploy.py", *WITH)
    assert again.converged, again.changed
