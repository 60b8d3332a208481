"""What is refused of a site that runs: its way back, another application, a second import, an export over another."""

import json

import pytest

from webha.site.source import download
from webha_node.site import drush_runner
from webha_node.site.change import ChangeError

from ..stubs import NAMES, ROOT
from .nodes import CONVERGED, answer, everywhere, refused

DUMP = ROOT / "tests/unit/site/mysql8.sql"
NEW, OLD = "3.0.0-bbbbbbbb", "2.0.0-aaaaaaaa"


def site(**changed):
    return answer("drupal", CONVERGED, **changed)


def updated(holder="nodoha"):
    """Return nodes whose site was updated with its database."""
    listed = "\n".join([f"{NEW}.json", f"{OLD}.json", f"{OLD}.sql.gz", ".journal.json"])
    journal = json.dumps({"phase": "done", "old": OLD, "new": NEW, "schema": True})
    volume = {"running": f".webha-releases/{NEW}", "top": "", "placed": listed, "journal": journal, "told": NEW}
    return {
        name: [site(), answer("releases", CONVERGED, **volume, holds=("", 0 if name == holder else 1))]
        for name in NAMES
    }


@pytest.mark.parametrize("named", [{}, {"release": OLD}])
def test_rollback_of_a_release_that_changed_the_database_schema_requires_confirmation(named):
    said = refused("tasks/rollback.py", updated(), suite=CONVERGED, at="Site: previous release", **named)
    assert "discards what was written since" in said
    assert "repeat with --data confirm=" in said


@pytest.mark.parametrize("step", ["drupal", "apache", "site", "rollback"])
def test_deploying_drupal_over_an_existing_wordpress_site_is_refused(step):
    said = refused(f"tasks/{step}.py", everywhere(site(settings="ours\napp wordpress")), suite=CONVERGED)
    assert "the volume has a WordPress site, but the setting app is 'drupal'" in said


def test_update_of_a_plain_php_site_is_refused_without_site_source():
    said = refused("tasks/site.py", everywhere(site(settings="ours\napp php")), suite=CONVERGED, app="php")
    assert "name yours (site_source)" in said


def test_importing_a_dump_into_a_database_that_has_tables_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr(download, "CACHE_DIR", tmp_path)
    told = everywhere(site(tables="node\nstate\nusers"))
    said = refused("tasks/import_site.py", told, suite=CONVERGED, at="Site: import database", database=str(DUMP))
    assert "the database already has 3 tables (a site, or an earlier import), and a dump needs an empty one" in said


def test_site_export_to_an_existing_directory_is_refused(tmp_path):
    said = refused(
        "tasks/export_site.py", updated(), suite=CONVERGED, at="Site: export code, database", to=str(tmp_path)
    )
    assert f"{tmp_path} already exists" in said


def test_drush_task_shows_the_active_nodes_error_if_the_site_has_no_drush(tmp_path):
    with pytest.raises(ChangeError) as error:
        drush_runner.run_drush(tmp_path, "10.0.0.250", ["status"])
    programs = {'"do": "drush"': f"!{error.value}"}
    said = refused(
        "tasks/drush.py", updated("nodoha3"), suite=CONVERGED, at="Site: run drush", programs=programs, run="status"
    )
    assert "nodoha3: the site has no drush" in said
