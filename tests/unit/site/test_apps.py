"""Behaviour common to all applications: detection from the settings file, and from an archive's contents."""

import re
import subprocess
import tarfile
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from webha.formats.archive_reader import iter_members
from webha.ground import probe
from webha.ground.problem import list_messages
from webha.site import settings_files as written
from webha.site.decisions import find_data_conflicts, find_site_problems
from webha.site.facts import SiteInstallation
from webha.site.source import download
from webha.site.source.archive import PackageCandidate, ReleaseError, verify_archive
from webha.site.source.composer import pack_project
from webha.site.source.download import choose_release
from webha.site.source.feed import ReleaseSettings
from webha.site.source.requested import resolve_release
from webha_node.site.apps import APPS, DRUPAL, PHP, WORDPRESS, detect_app_from_paths
from webha_node.site.apps import detect_app_in_directory as known_of

from ..captured_facts import CONVERGED, read_capture
from ..prepared import prepare
from ..settings.skeleton import extract_structure
from .test_drupal import build_site_state


@pytest.mark.parametrize("app", APPS.values(), ids=list(APPS))
def test_site_settings_file_reveals_which_application_it_is_for_and_whether_it_is_being_installed(app, tmp_path):
    """The fact's real script runs on rendered settings, both closed for the installation and open."""
    values = {
        "database": "d",
        "user": "u",
        "password": "p",
        "hash_salt": "s",
        "trusted_hosts": [],
        "trusted_proxies": [],
        "twig_cache": "/c",
        "temporary": "/t",
        "server_name": "www.example.org",
        "certified": True,
        "floating_ip_file": None,
    }
    path = tmp_path / app.settings
    path.parent.mkdir(parents=True)
    script = SiteInstallation().command(str(tmp_path), "drupal", "drupal")
    for closed in (True, False):
        path.write_text(written.render_site_settings(app, str(tmp_path), values, closed=closed).raw.decode())
        result = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False)
        lines = probe.parse_answers(result.stdout.splitlines())["settings"].lines
        assert lines == ["ours", *(["closed"] if closed and app.tables else []), f"app {app.name}"]


RELEASE_SETTINGS = ReleaseSettings(
    None, None, None, False, ("https://example.org/d.tar.gz", "sha256:" + "0" * 64), WORDPRESS
)


def write_archive(path, *names, top="site"):
    with tarfile.open(path, "w") as archive:
        for name in names:
            archive.addfile(tarfile.TarInfo(f"{top}/{name}"))
    return path


WORDPRESS_FILES = ("index.php", "wp-settings.php", "wp-admin/index.php", "wp-includes/version.php")


def test_archive_that_does_not_match_the_app_setting_is_refused_with_the_detected_app(tmp_path):
    path = write_archive(tmp_path / "w.tar", *WORDPRESS_FILES)
    verify_archive(path, None, WORDPRESS)
    with pytest.raises(ReleaseError, match=r"is WordPress in site, but the setting app is 'php'"):
        verify_archive(path, None, PHP)
    with pytest.raises(ReleaseError, match=r"is WordPress in site, but the setting app is 'drupal'"):
        verify_archive(path, None)
    verify_archive(write_archive(tmp_path / "p.tar", "public/index.php", "src/Kernel.php"), None, PHP)


def test_wordpress_is_installed_from_debians_package_if_no_archive_is_configured(tmp_path):
    release = choose_release(RELEASE_SETTINGS, 13, None, False, PackageCandidate("6.8.3+dfsg1-0+deb13u1", fresh=True))
    assert release.package_version == "6.8.3+dfsg1-0+deb13u1"
    assert resolve_release(release).name.startswith("6.8.3+dfsg1-0+deb13u1-")
    assert resolve_release(release).name.endswith("-local")
    assert choose_release(RELEASE_SETTINGS, 13, None, True) is None
    for unknown, message in (
        (None, "wordpress: check"),
        (PackageCandidate(None, fresh=False), "could not be updated: check"),
    ):
        with pytest.raises(ReleaseError, match=f"apt on the first node has no package .*{message}"):
            choose_release(RELEASE_SETTINGS, 13, None, False, unknown)
    path = write_archive(tmp_path / "w.tar", *WORDPRESS_FILES)
    assert choose_release(replace(RELEASE_SETTINGS, archive=str(path)), 13, None, False, None).package_version is None


def test_plain_php_site_without_configured_code_is_deployed_with_placeholder_code(tmp_path, monkeypatch):
    monkeypatch.setattr(download, "CACHE_DIR", tmp_path)
    release = choose_release(replace(RELEASE_SETTINGS, app=PHP), 13, None, False)
    verify_archive(Path(release.archive), None, PHP)
    first = resolve_release(release)
    assert first.name.startswith("site-")
    assert resolve_release(choose_release(replace(RELEASE_SETTINGS, app=PHP), 13, None, False)) == first
    with pytest.raises(ReleaseError, match="your own application has no default release to download: set site_source"):
        choose_release(replace(RELEASE_SETTINGS, app=PHP), 13, None, None)


def test_wordpress_folder_is_packed_without_uploads_or_wp_config_and_needs_no_vendor_folder(tmp_path):
    owner_files = (
        "wp-config.php",
        "wp-config.local.php",
        "wp-content/uploads/2026/a.png",
        "wp-content/themes/x/style.css",
    )
    for name in (*WORDPRESS_FILES, *owner_files):
        (tmp_path / "project" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "project" / name).write_text("")
    path = pack_project(tmp_path / "project", tmp_path / "cache", WORDPRESS)
    names = [member.name for member, _ in iter_members(path)]
    assert "project/wp-content/themes/x/style.css" in names
    assert [name for name in names if "uploads" in name or "config" in name] == ["project/wp-config.local.php"]
    with pytest.raises(ReleaseError, match="project is WordPress, but the setting app is 'drupal'"):
        pack_project(tmp_path / "project", tmp_path / "cache")


def test_deploy_refuses_an_app_setting_that_differs_from_the_installed_application():
    (problem,) = find_data_conflicts({"a": build_site_state(tables=12, app="wordpress")}, "/srv/www", None, "drupal")
    assert "the volume has a WordPress site, but the setting app is 'drupal'" in problem
    assert find_data_conflicts({"a": build_site_state(tables=12, app="wordpress")}, "/srv/www", None, "wordpress") == []
    assert (
        find_data_conflicts(
            {"a": build_site_state(tables=12, app="wordpress", mounted=False)}, "/srv/www", None, "drupal"
        )
        == []
    )


@pytest.mark.parametrize("app", ["wordpress", "php"])
def test_deploy_refuses_a_wordpress_or_php_site_whose_code_or_settings_were_put_there_by_hand(app):
    (problem,) = find_data_conflicts(
        {"a": build_site_state(tables=0, release=None, settings="absent", made=False)}, "/srv/www", None, app
    )
    assert "has code that pyinfra-webha did not put there: move it away and set site_source to it" in problem
    (problem,) = find_data_conflicts(
        {"a": build_site_state(tables=0, settings="foreign", app=app)}, "/srv/www", None, app
    )
    assert f"/srv/www/{APPS[app].settings} was replaced or has lost its first lines" in problem
    assert (
        find_data_conflicts(
            {"a": build_site_state(tables=0, release=None, unmarked=True, app=app)}, "/srv/www", None, app
        )
        == []
    )


@pytest.mark.parametrize("suite", CONVERGED)
def test_installed_site_is_assumed_to_be_drupal_if_its_version_file_names_no_application(suite):
    output = read_capture(suite, "drupal").replace("app drupal\n", "")
    assert SiteInstallation().process(output.splitlines()).app == "drupal"
    wordpress_output = output.replace('"checksum"', '"app": "wordpress", "checksum"', 1)
    assert SiteInstallation().process(wordpress_output.splitlines()).app == "wordpress"


@pytest.mark.parametrize("app", APPS)
@pytest.mark.parametrize("proxies", [[], ["10.9.0.0/16"]])
def test_apache_configuration_is_well_formed_for_every_application(app, proxies):
    rendered = {
        template: text for _, template, _, text in prepare("tasks/apache.py", app=app, trusted_proxies=proxies).rendered
    }
    for template in ("apache/webha.conf.j2", "apache/webha-protection.conf.j2"):
        extract_structure(template, rendered[template])
    sections = rendered["apache/webha-protection.conf.j2"]
    for kind in ("Directory", "DirectoryMatch", "FilesMatch", "Files"):
        assert len(re.findall(f"<{kind} ", sections)) == sections.count(f"</{kind}>")
    assert ("HTTPS=on" in rendered["apache/webha.conf.j2"]) == bool(proxies)


def test_plain_php_site_counts_as_installed_without_database_tables():
    state = build_site_state(tables=0, app="php")
    assert state.is_installed
    assert not state.has_lost_tables
    assert list_messages(find_site_problems(state, "/srv/www")) == []
    assert list_messages(find_site_problems(build_site_state(tables=0, app="wordpress"), "/srv/www")) != []
    (problem,) = list_messages(
        find_site_problems(build_site_state(tables=12, app="wordpress", writable=("index.php",)), "/srv/www")
    )
    assert re.search(r"'\(' -path /srv/www/.webha-site [^)]*'\)' -prune", problem)


@pytest.mark.parametrize(
    ("files", "app", "docroot"),
    [
        (("index.php", "core/lib/Drupal.php"), DRUPAL, ""),
        (("web/index.php", "web/core/lib/Drupal.php", "vendor/autoload.php"), DRUPAL, "web"),
        (WORDPRESS_FILES, WORDPRESS, ""),
        (("public/index.php", "public/wp-includes/version.php"), WORDPRESS, "public"),
        (("index.php", "core/Kernel.php"), PHP, ""),
        (("public/index.php", "src/Kernel.php"), PHP, "public"),
    ],
)
def test_application_and_docroot_are_detected_from_the_sites_file_names(files, app, docroot, tmp_path):
    assert detect_app_from_paths(files) == (app, docroot)
    for name in files:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("")
    assert known_of(tmp_path) == (app, docroot)


def test_no_application_is_detected_in_code_without_index_php(tmp_path):
    assert detect_app_from_paths(("core/lib/Drupal.php", "readme.txt")) is None
    assert known_of(tmp_path) is None


@given(st.sampled_from(sorted(APPS)), st.text(max_size=40), st.text(max_size=40))
@settings(max_examples=60)
def test_any_database_password_is_escaped_in_the_php_settings_file(app, password, salt):
    values = {
        "database": "d",
        "user": "u",
        "password": password,
        "hash_salt": salt,
        "trusted_hosts": [r"^a\.example$"],
        "trusted_proxies": [],
        "twig_cache": "/c",
        "temporary": "/t",
        "server_name": "www.example.org",
        "certified": False,
        "floating_ip_file": None,
    }
    text = written.render_site_settings(APPS[app], "/srv/www", values).raw.decode()
    escaped = password.replace("\\", "\\\\").replace("'", "\\'")
    assert f"'{escaped}'" in text
