"""Refusals on a running site: rollback, another application, a second import, and export to an existing folder."""

import json

import pytest

from webha.site.source import download
from webha_node.site import drush_runner
from webha_node.site.change import ChangeError

from ..stubs import NAMES, ROOT
from .nodes import CONVERGED, answer, on_all_nodes, refused

DUMP = ROOT / "tests/unit/site/mysql8.sql"
NEW, OLD = "3.0.0-bbbbbbbb", "2.0.0-aaaaaaaa"


def build_site_answer(**changed):
    return answer("drupal", CONVERGED, **changed)


def build_updated_site(active_node="nodoha"):
    """Return the answers of nodes whose last site update changed the database."""
    listed = "\n".join([f"{NEW}.json", f"{OLD}.json", f"{OLD}.sql.gz", ".journal.json"])
    journal = json.dumps({"phase": "done", "old": OLD, "new": NEW, "schema": True})
    volume = {"running": f".webha-releases/{NEW}", "top": "", "placed": listed, "journal": journal, "told": NEW}
    return {
        name: [
            build_site_answer(),
            answer("releases", CONVERGED, **volume, holds=("", 0 if name == active_node else 1)),
        ]
        for name in NAMES
    }


@pytest.mark.parametrize("options", [{}, {"release": OLD}])
def test_rollback_of_a_site_release_that_changed_the_database_schema_requires_confirmation(options):
    output = refused("tasks/rollback.py", build_updated_site(), suite=CONVERGED, at="Site: previous release", **options)
    assert "discards what was written since" in output
    assert "repeat with --data confirm=" in output


@pytest.mark.parametrize("step", ["drupal", "apache", "site", "rollback"])
def test_deploying_drupal_over_an_existing_wordpress_site_is_refused(step):
    output = refused(
        f"tasks/{step}.py", on_all_nodes(build_site_answer(settings="ours\napp wordpress")), suite=CONVERGED
    )
    assert "the volume has a WordPress site, but the setting app is 'drupal'" in output


def test_update_of_a_plain_php_site_is_refused_if_the_site_source_setting_is_missing():
    output = refused(
        "tasks/site.py", on_all_nodes(build_site_answer(settings="ours\napp php")), suite=CONVERGED, app="php"
    )
    assert "set site_source to its folder or archive" in output


def test_importing_a_dump_into_a_database_that_has_tables_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr(download, "CACHE_DIR", tmp_path)
    answers = on_all_nodes(build_site_answer(tables="node\nstate\nusers"))
    output = refused("tasks/import_site.py", answers, suite=CONVERGED, at="Site: import database", database=str(DUMP))
    assert "the database already has 3 tables (a site, or an earlier import), and a dump needs an empty one" in output


def test_site_export_to_an_existing_directory_is_refused(tmp_path):
    output = refused(
        "tasks/export_site.py",
        build_updated_site(),
        suite=CONVERGED,
        at="Site: export code, database",
        to=str(tmp_path),
    )
    assert f"{tmp_path} already exists" in output


def test_drush_task_shows_the_active_nodes_error_if_the_site_has_no_drush(tmp_path):
    with pytest.raises(ChangeError) as error:
        drush_runner.run_drush(tmp_path, "10.0.0.250", ["status"])
    programs = {'"do": "drush"': f"!{error.value}"}
    output = refused(
        "tasks/drush.py",
        build_updated_site("nodoha3"),
        suite=CONVERGED,
        at="Site: run drush",
        programs=programs,
        run="status",
    )
    assert "nodoha3: the site has no drush" in output
