"""Site import and export on a node, with real archives and stub scripts for MariaDB's programs."""

import gzip
import io
import json
import os
import shutil
import tarfile
from contextlib import nullcontext
from pathlib import Path

import pytest

from webha_node.site import change, drush_runner, layout, release_store
from webha_node.site.apps import DRUPAL
from webha_node.site.transfer import exporter, importer
from webha_node.sql import database

from ...stubs import fake_program
from .volume import OLD, Site, volume

FOREIGN = "<?php\n$databases['default'] = [];\n"
HASH = "*" + 40 * "A"
OURS = "<?php\n// Written by pyinfra-webha (tasks/drupal.py).\n"


@pytest.fixture
def root(tmp_path, monkeypatch):
    (tmp_path / "www").mkdir()
    root = volume(tmp_path / "www")
    (root / DRUPAL.settings).write_text(FOREIGN)
    programs = tmp_path / "bin"
    programs.mkdir()
    fake_program(
        programs,
        "setpriv",
        f"cat >> {tmp_path}/sql; [ ! -e {tmp_path}/fails ] || {{ cat {tmp_path}/fails >&2; exit 1; }}",
    )
    fake_program(programs, "mariadb-dump", "echo 'CREATE TABLE x;'")
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    monkeypatch.setattr(shutil, "chown", lambda *_, **__: None)
    monkeypatch.setattr(release_store, "create_files_as", lambda _: nullcontext())
    return root


@pytest.fixture
def asked(monkeypatch):
    """Record root's SQL statements, and answer the counts of all tables and of the import and install markers."""
    said = {"statements": [], "tables": 0, "ours": 0, "installing": 0}

    def ask(statements):
        said["statements"].append(statements)
        if "global_priv" in statements:
            return json.dumps({"authentication_string": HASH})
        if "AND table_type<>" in statements:
            return "1 0 0 0 0 0 OFF"
        if any(one in statements for one in ("schema.views", "schema.triggers", "'BASE TABLE'")):
            return ""
        if "COUNT" in statements:
            return str(
                said[
                    "ours"
                    if importer.IMPORT_MARKER_TABLE in statements
                    else "installing"
                    if importer.INSTALL_MARKER_TABLE in statements
                    else "tables"
                ]
            )
        return "0\n"

    monkeypatch.setattr(database, "run_sql", ask)
    monkeypatch.setattr(database, "drop_all_objects", lambda _: said["statements"].append("EMPTY"))
    return said


def dump(tmp_path: Path, *lines: bytes) -> Path:
    path = tmp_path / "d.sql.gz"
    with gzip.open(path, "wb") as file:
        file.writelines(lines or (b"CREATE TABLE x (a int);\n", b"INSERT INTO x VALUES (1);\n"))
    return path


def take(root: Path, path: Path, updates: int = 0) -> Site:
    site = Site(root, updates=updates)
    site.run_database_updates = lambda release: site.step(f"update {release}")
    importer.import_database(site, "drupal", path, "sha256:1")
    return site


def test_database_import_runs_its_steps_in_order_and_records_the_dumps_checksum(root, asked, tmp_path):
    take(root, dump(tmp_path))
    assert (tmp_path / "sql").read_text().startswith("CREATE TABLE x (a int);\nINSERT INTO x VALUES (1);\n")
    text = " ".join(asked["statements"])
    order = (
        "EMPTY",
        "CREATE TABLE `drupal`.`webha_importing`",
        f"IDENTIFIED VIA mysql_native_password USING '{HASH}' OR ",
        "DROP TABLE `drupal`.`webha_importing`",
    )
    places = [text.index(one) for one in order]
    assert places == sorted(places)
    assert importer.read_import_checksums(root) == {"database": "sha256:1"}


def test_database_import_refuses_a_non_empty_database_unless_an_earlier_import_was_interrupted(root, asked, tmp_path):
    asked["tables"] = 3
    with pytest.raises(change.ChangeError, match="is not empty any more"):
        take(root, dump(tmp_path))
    assert "EMPTY" not in asked["statements"]
    asked["ours"] = 1
    take(root, dump(tmp_path))
    assert "EMPTY" in asked["statements"]
    asked["installing"] = 1
    with pytest.raises(change.ChangeError, match="run tasks/drupal"):
        take(root, dump(tmp_path))


@pytest.mark.parametrize(
    ("line", "fails", "words"),
    [
        (b"\\! ls\n", "", "a command of the mariadb client"),
        (b"CREATE TABLE x;\n", "ERROR 1064 at line 1: near x", "ERROR 1064 at line 1: near x"),
    ],
)
def test_failed_database_import_removes_the_temporary_password_and_is_not_recorded(  # noqa: PLR0917 (fixtures)
    root, asked, tmp_path, line, fails, words
):
    if fails:
        (tmp_path / "fails").write_text(fails)
    with pytest.raises(change.ChangeError, match=words):
        take(root, dump(tmp_path, line))
    assert "log_bin_trust_function_creators=0" in asked["statements"][-2]
    assert asked["statements"][-1].endswith(f"IDENTIFIED VIA mysql_native_password USING '{HASH}'")
    assert importer.read_import_checksums(root) == {}


def test_database_import_reports_a_truncated_dump_as_damaged(root, asked, tmp_path):
    path = dump(tmp_path)
    path.write_bytes(path.read_bytes()[:-12])
    with pytest.raises(change.ChangeError, match="the dump could not be imported: it is damaged"):
        take(root, path)
    assert asked


@pytest.mark.parametrize(
    ("before", "changes"),
    [
        (FOREIGN, True),
        ("<?php\n$a = 1;\n?>\n", True),
        (OURS, False),
        (FOREIGN + "include 'settings.webha.php';\n", False),
    ],
)
def test_import_adds_the_cluster_settings_include_to_an_unmanaged_settings_php_only_once(
    root, asked, tmp_path, before, changes
):
    path = root / DRUPAL.settings
    path.write_text(before)
    for _ in range(2):
        take(root, dump(tmp_path))
    after = path.read_text()
    assert after.startswith(before.rstrip())
    assert (after != before) is changes
    assert after.count("settings.webha.php'") == (0 if before == OURS else 1)
    assert "?>" not in after or "?>\n<?php" in after
    assert asked


def uploads(tmp_path: Path, **files: str) -> Path:
    path = tmp_path / "files.tar.gz"
    with tarfile.open(path, "w:gz") as archive:
        for name, content in files.items():
            info = tarfile.TarInfo(f"files/{name.replace('__', '/')}")
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content.encode()))
    return path


def test_uploads_import_adds_new_files_without_overwriting_existing_ones(root, tmp_path, capsys):
    home = root / DRUPAL.uploads
    (home / "a").mkdir()
    (home / "a/x").write_text("mine")
    importer.import_uploads(root, uploads(tmp_path, a__x="theirs", a__y="theirs", b__z="theirs"), "sha256:2")
    assert {str(one.relative_to(home)): one.read_text() for one in home.rglob("*") if one.is_file()} == {
        "a/x": "mine",
        "a/y": "theirs",
        "b/z": "theirs",
    }
    assert capsys.readouterr().out == "2 uploads were imported, 1 already existed and were not changed\n"
    assert importer.read_import_checksums(root) == {"files": "sha256:2"}
    assert not (root / "sites/default/.webha-files").exists()


def test_uploads_import_adds_nothing_if_files_are_missing_from_the_transfer(root, tmp_path):
    with pytest.raises(change.ChangeError, match="1 of 2 uploads arrived on the volume, so none was imported"):
        importer.import_uploads(root, uploads(tmp_path, x="1"), "sha256:2", files=2)
    assert importer.read_import_checksums(root) == {}
    assert not (root / DRUPAL.uploads / "x").exists()


@pytest.mark.parametrize("settings", [OURS, FOREIGN])
@pytest.mark.parametrize("flat", [True, False])
def test_site_export_contains_code_uploads_and_database_but_no_managed_settings(
    root, monkeypatch, tmp_path, settings, flat
):
    monkeypatch.setattr(exporter.tempfile, "mkdtemp", lambda **_: str((tmp_path / "out").mkdir() or tmp_path / "out"))
    (root / DRUPAL.settings).write_text(settings)
    (root / "sites/default/settings.webha.php").write_text("secrets")
    (root / DRUPAL.uploads / "a.png").write_text("image")
    (root / DRUPAL.uploads / "css").mkdir()
    if not flat:
        layout.move_flat_code_to_release(root, OLD, [])
    folder = exporter.create_export_archives(root, "drupal")
    with tarfile.open(folder / exporter.CODE_ARCHIVE) as archive:
        code = set(archive.getnames())
    assert {"site/index.php", "site/core/lib/Drupal.php", "site/sites/default"} <= code
    assert ("site/sites/default/settings.php" in code) is (settings == FOREIGN)
    assert not any("webha" in one or one.endswith("/files") for one in code)
    with tarfile.open(folder / exporter.UPLOADS_ARCHIVE) as archive:
        assert archive.getnames() == ["files/a.png"]
    assert gzip.decompress((folder / exporter.DATABASE_ARCHIVE).read_bytes()) == b"CREATE TABLE x;\n"


def test_failed_site_export_leaves_no_temporary_folder(root, monkeypatch, tmp_path):
    monkeypatch.setattr(exporter.tempfile, "mkdtemp", lambda **_: str((tmp_path / "out").mkdir() or tmp_path / "out"))
    fake_program(tmp_path / "bin", "mariadb-dump", "echo 'disk full' >&2; exit 2")
    with pytest.raises(change.ChangeError, match="disk full"):
        exporter.create_export_archives(root, "drupal")
    assert not (tmp_path / "out").exists()


def test_drush_runs_from_the_sites_release_as_www_data(root, tmp_path):
    with pytest.raises(change.ChangeError, match="composer require drush/drush"):
        drush_runner.run_drush(root, "10.0.0.250", ["status"])
    found = root / drush_runner.DRUSH_PATHS[0]
    found.parent.mkdir(parents=True)
    found.write_text("<?php")
    fake_program(tmp_path / "bin", "setpriv", f'printf "%s\\n" "$@" > {tmp_path}/words; exit 3')
    assert drush_runner.run_drush(root, "10.0.0.250", ["status", "a b"]) == 3
    words = (tmp_path / "words").read_text().splitlines()
    assert words[:2] == ["--reuid=www-data", "--regid=www-data"]
    assert words[-4:] == [f"--root={root}", "--uri=http://10.0.0.250", "status", "a b"]


@pytest.mark.parametrize(
    ("scripts", "entry_point"),
    [
        ({"bin/drush": "sh", "bin/drush.php": "php", "drush/drush/drush": "bash"}, "bin/drush.php"),
        ({"bin/drush": "sh", "drush/drush/drush": "bash", "drush/drush/drush.php": "php"}, "drush/drush/drush.php"),
        ({"bin/drush": "php"}, "bin/drush"),
        ({"bin/drush": "sh"}, None),
    ],
)
def test_drush_lookup_picks_the_php_entry_point_and_never_the_shell_launcher(tmp_path, scripts, entry_point):
    for name, interpreter in scripts.items():
        path = tmp_path / "vendor" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"#!/usr/bin/env {interpreter}\n{'<?php' if interpreter == 'php' else 'exec drush.php'}\n")
    assert drush_runner.find_drush(tmp_path) == (entry_point and tmp_path / "vendor" / entry_point)


def test_checksums_of_imported_database_and_uploads_are_recorded_as_json(root):
    importer.record_import(root, "database", "sha256:1")
    importer.record_import(root, "files", "sha256:2")
    assert json.loads((root / importer.IMPORT_RECORD_FILE).read_text()) == {"database": "sha256:1", "files": "sha256:2"}
