"""Manual changes that leave a site running, and how the status reports them."""

import os
import shutil
import subprocess
from dataclasses import replace

import pytest

from tests.unit.status.healthy_stack import SITE, B, build_nodes_with, find_problems_by_layer
from webha.ground import probe
from webha.ground.problem import list_messages
from webha.site.decisions import find_site_problems
from webha.site.facts import SiteInstallation
from webha_node.site import layout

from .test_drupal import build_site_state

ROOT = "/var/www/html/drupal"
HEALTHY = build_site_state(tables=70)


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"settings": "absent"}, "the site's settings.php is gone: run tasks/drupal.py"),
        (
            {"release": None, "unmarked": True},
            f"{ROOT}/.webha-release is gone, so readiness no longer tries a write: run tasks/drupal.py",
        ),
        ({"writable": ("index.php", "core")}, "code in the docroot is writable by the site (index.php, core): "),
        ({"tables": 0}, "or its database was emptied: import its dump, or run tasks/drupal.py"),
        (
            {"tables": 0, "release": None, "unmarked": True},
            "or its database was emptied: import its dump, or run tasks/drupal.py",
        ),
        ({"tables": 0, "settings": "absent"}, "the site is not installed: run tasks/drupal.py"),
        ({"code": "partial"}, "the code on the volume is partial: run tasks/drupal.py"),
    ],
)
def test_each_problem_in_the_sites_code_settings_or_database_gives_exactly_one_status_message(changes, message):
    (problem,) = list_messages(find_site_problems(replace(HEALTHY, **changes), ROOT))
    assert message in problem


@pytest.mark.parametrize(
    "state",
    [
        HEALTHY,
        build_site_state(tables=70, release=None),
        build_site_state(tables=70, release=None, settings="foreign", writable=("core",)),
        build_site_state(tables=70, mounted=False, settings="absent"),
    ],
    ids=["healthy", "unmanaged code", "unmanaged site with writable code", "not mounted (reported under gluster)"],
)
def test_no_site_problem_is_reported_if_the_site_is_healthy_installed_by_hand_or_not_mounted(state):
    assert list_messages(find_site_problems(state, ROOT)) == []


def test_status_names_the_node_on_which_settings_php_is_missing():
    assert find_problems_by_layer(build_nodes_with(B, drupal=replace(SITE, settings="absent"))) == {
        "drupal": [f"{B}: the site's settings.php is gone: run tasks/drupal.py"]
    }


def probe_settings(root):
    result = subprocess.run(
        ["sh", "-c", SiteInstallation().command(str(root), "drupal", "drupal")],
        capture_output=True,
        text=True,
        check=False,
    )
    return probe.parse_answers(result.stdout.splitlines())["settings"].lines


def test_site_check_reports_a_deleted_version_file_and_world_writable_code(tmp_path):
    for folder in ("sites/default", "core"):
        (tmp_path / folder).mkdir(parents=True)
    for name in ("index.php", "sites/default/settings.php", ".webha-release", ".webha-ready.nodoha"):
        (tmp_path / name).write_text("")
        (tmp_path / name).chmod(0o644)
    (tmp_path / "core").chmod(0o755)
    assert probe_settings(tmp_path) == ["foreign", "app drupal"]
    (tmp_path / "index.php").chmod(0o666)
    assert probe_settings(tmp_path) == ["foreign", "app drupal", "writable index.php"]
    (tmp_path / ".webha-release").unlink()
    assert probe_settings(tmp_path) == ["foreign", "app drupal", "unmarked", "writable index.php"]
    (tmp_path / ".webha-ready.nodoha").unlink()
    (tmp_path / "index.php").unlink()
    assert probe_settings(tmp_path) == ["foreign", "app drupal"]


@pytest.mark.skipif(os.geteuid() != 0, reason="gives a folder away")
def test_site_check_reports_code_owned_by_www_data_as_writable_by_the_web_server(tmp_path):
    (tmp_path / "core").mkdir(mode=0o755)
    shutil.chown(tmp_path / "core", "www-data")
    assert "writable core" in probe_settings(tmp_path)
    shutil.chown(tmp_path / "core", "root", "www-data")
    assert "writable core" not in probe_settings(tmp_path)


@pytest.mark.skipif(os.geteuid() != 0, reason="gives files away")
@pytest.mark.parametrize("folder", ["www", "www/.webha-further/blog"])
def test_advice_for_writable_code_spares_uploads_sessions_and_other_sites(tmp_path, monkeypatch, folder):
    monkeypatch.setattr(layout, "LOCAL_RELEASES_DIR", tmp_path / "local")
    root = tmp_path / folder
    code = [root / "core", root / ".webha-releases/1/core", layout.get_local_dir(root) / "2/core"]
    data = [root / name for name in ("sites/default/files", ".webha-state/sessions", ".webha-further/shop/sites")]
    fences = [root / ".webha-releases" if folder == "www" else root]
    for path in (*code, *data, *fences):
        path.mkdir(parents=True, exist_ok=True)
        shutil.chown(path, "www-data")
        path.chmod(0o550 if path in fences else 0o775)
    (root / ".webha-releases/1/uploads").symlink_to(data[0])
    (message,) = list_messages(find_site_problems(replace(HEALTHY, writable=("core",)), str(root)))
    subprocess.run(["sh", "-c", message.split('"')[1]], check=True)
    for paths, expected in ((code, ("root", 0o755)), (data, ("www-data", 0o775)), (fences, ("www-data", 0o550))):
        assert {(path.owner(), path.stat().st_mode & 0o777) for path in paths} == {expected}
